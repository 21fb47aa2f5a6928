"""Read and write user-facing file formats: text, tables, forms and settings."""
