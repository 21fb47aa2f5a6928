"""Webhooks: notifies systems at their HTTPS endpoints of deliveries that wait for them.

A notice lists deliveries; the system then fetches and confirms them as usual. Pending notifications
are written to the database before their queue message is acknowledged, so every delivery is
notified at least once, whatever crashes. A failing endpoint is tried less and less often, until the
delivery itself has ended.
"""
