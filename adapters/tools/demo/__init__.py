"""The demo: a small country with its offices and systems, and one day of documents."""
