package amqp

import (
	"errors"
	"fmt"
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"
)

// TransientQueueError reports that the broker refused a queue because it is neither durable nor exclusive, which is
// oslo.messaging's default. RabbitMQ refuses such queues from version 4.3, and earlier versions can be configured to.
// The error appears in [Transport.Health] and the log, and the link retries until an operator fixes it.
type TransientQueueError struct {
	Queue string
	// Options lists the [oslo_messaging_rabbit] settings still needed to make all queues durable.
	Options []string
	Err     error // the broker's error
}

// Error returns a message that includes the queue and what to do.
func (e *TransientQueueError) Error() string {
	return fmt.Sprintf("the broker refuses queue '%s', which is neither durable nor exclusive, as RabbitMQ does from 4.3 on: "+
		"set [oslo_messaging_rabbit] %s for all services; or, until RabbitMQ drops such queues, "+
		"deprecated_features.permit.transient_nonexcl_queues = true in rabbitmq.conf on every node", e.Queue, strings.Join(e.Options, " and "))
}

// Unwrap returns the broker's error.
func (e *TransientQueueError) Unwrap() error { return e.Err }

// transientFeature is RabbitMQ's name for queues that are neither durable nor exclusive. It appears in the 541
// INTERNAL_ERROR with which the broker refuses such a queue and closes the connection.
const transientFeature = "transient_nonexcl_queues"

func isTransientQueueRefusal(err error) bool {
	refused, ok := errors.AsType[*amqp091.Error](err)
	return ok && strings.Contains(refused.Reason, transientFeature)
}

// missingDurabilityOptions returns the settings still needed to make all queues durable.
func (o Options) missingDurabilityOptions() (options []string) {
	if !o.Durable && !o.Quorum {
		options = append(options, "rabbit_quorum_queue = true (or amqp_durable_queues = true)")
	}
	if !o.TransientQuorum {
		options = append(options, "rabbit_transient_quorum_queue = true")
	}
	return options
}
