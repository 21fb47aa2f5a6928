"""The shipped deployment files, run with the real programs."""
