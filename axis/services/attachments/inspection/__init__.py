"""Inspect attachments to report on PDF signatures and to block malware."""
