"""Resources of an installation: database, body store, key files and alarms."""
