package amqp

import (
	"errors"
	"fmt"
	"maps"
)

// If a connection dies silently, the broker keeps its consumers until heartbeats time out, which takes minutes, and gives
// them their share of the messages. A listener that finds such a stale consumer therefore consumes with a higher
// priority. That also takes work from the topic's other servers, so the priority ends when the stale consumer does.

// errStaleConsumerGone ends a session in order to consume with the normal priority again.
var errStaleConsumerGone = errors.New("the broker has dropped the consumers of the lost connection")

// choosePriority sets the priority of a session, before it consumes.
func (k *consumer) choosePriority() error {
	if !k.hasConsumed {
		k.hasConsumed = true
		return nil
	}
	stale, err := k.countOwnConsumers()
	switch {
	case err != nil:
		return err
	case stale == 0:
		k.priority = 0
	default:
		k.priority++ // the stale consumer may have a priority too
		k.link.config.Logger.Info("the broker still has a consumer of a lost connection; consuming with a higher priority", "link", k.link.name)
	}
	return nil
}

// checkPriority returns errStaleConsumerGone once the session's priority is no longer needed.
func (k *consumer) checkPriority() error {
	if k.priority == 0 {
		return nil
	}
	consumers, err := k.countOwnConsumers()
	if err != nil || consumers > 1 {
		return err
	}
	if err := k.ackBatch(); err != nil {
		return err
	}
	return errStaleConsumerGone
}

// countOwnConsumers returns the number of consumers of a queue that no other listener uses.
func (k *consumer) countOwnConsumers() (int, error) {
	i := len(k.queues) - 1 // the reply queue or the fanout queue
	if k.isStream(i) {
		i-- // the queue of this server
	}
	name := k.queues[i].Name
	state, err := k.conn.channel.QueueDeclarePassive(name, false, false, false, false, nil)
	if err != nil {
		return 0, fmt.Errorf("count the consumers of %s: %w", name, err)
	}
	return state.Consumers, nil
}

// argumentsFor returns the arguments with which to consume a queue.
func (k *consumer) argumentsFor(q queue) map[string]any {
	if k.priority == 0 {
		return q.Consume
	}
	arguments := map[string]any{"x-priority": k.priority}
	maps.Copy(arguments, q.Consume)
	return arguments
}
