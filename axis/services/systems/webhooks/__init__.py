"""Manage webhook endpoints, and build, sign and send webhook requests.

The worker that sends the requests is :mod:`axis.workers.webhooks`.
"""
