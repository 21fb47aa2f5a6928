"""The AMQP API, through which a system consumes delivery notices from RabbitMQ queues."""
