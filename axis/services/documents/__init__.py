"""Load documents for an event, and save its effects."""
