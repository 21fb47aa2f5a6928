"""Check an installation and report each problem with its impact and remedy."""
