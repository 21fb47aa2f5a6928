"""The office agent, which exchanges documents with the axis through local folders.

Files placed in ``outbox`` are signed and sent. Received documents are verified and saved in
``inbox``. The agent works over unreliable connections. A spool in SQLite records every step, so
that a power cut loses nothing and sends nothing twice.
"""
