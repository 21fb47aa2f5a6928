"""Notify systems of their pending deliveries through their HTTPS webhook endpoints.

A notification lists deliveries, which the system then fetches and confirms as usual. Pending
notifications are written to the database before their queue message is acknowledged, so every
delivery is notified at least once, even after a crash. A failing endpoint is retried at growing
intervals until the delivery itself has ended.
"""
