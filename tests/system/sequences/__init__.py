"""Everyday sequences of packages and directory changes, processed by the relay's own steps."""
