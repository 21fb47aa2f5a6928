"""Inspect attachments: report on the signatures of PDF files, and stop malware."""
