package amqp

// Exchange is an exchange as a [Transport] declares it.
//
// Deprecated: a Transport declares its own exchanges, and no function accepts an Exchange.
type Exchange = exchange

// Queue is a queue as a [Transport] declares and consumes it.
//
// Deprecated: a Transport declares its own queues, and no function accepts a Queue.
type Queue = queue

// TopicExchange returns the control exchange, which routes requests.
//
// Deprecated: see [Exchange].
func (o Options) TopicExchange(name string) Exchange { return o.topicExchange(name) }

// FanoutExchange returns the exchange for messages to all servers of a topic.
//
// Deprecated: see [Exchange].
func (o Options) FanoutExchange(topic string) Exchange { return o.fanoutExchange(topic) }

// ServerQueues returns the queues of one server.
//
// Deprecated: see [Queue].
func (o Options) ServerQueues(exchange, topic, server, fanout string) []Queue {
	return o.serverQueues(exchange, topic, server, fanout)
}

// ReplyQueue returns the reply queue of a client.
//
// Deprecated: see [Queue].
func (o Options) ReplyQueue(name string) Queue { return o.replyQueue(name) }
