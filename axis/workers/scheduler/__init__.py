"""The scheduler: notifies queues again, releases held deliveries, expires old ones, reminds."""
