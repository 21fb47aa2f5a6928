"""The office agent: connects an office to the axis by folders, also over an unreliable connection.

Files dropped into ``outbox`` are signed and sent; received documents are verified and saved in
``inbox``. A spool in SQLite records every step, so that a power cut loses nothing and sends nothing
twice.
"""
