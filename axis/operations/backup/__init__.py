"""Back up an installation, verify the backup, and restore it."""
