"""Read documents and their histories, and load and save them for an event."""
