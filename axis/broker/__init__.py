"""Connect to RabbitMQ, declare its queues, and publish and consume notices.

Messages are notices of a few hundred bytes; RabbitMQ never holds the only copy of anything.
"""
