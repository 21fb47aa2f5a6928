"""The parties of a province's first year: its server, its offices and their calendar."""
