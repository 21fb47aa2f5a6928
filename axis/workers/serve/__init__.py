"""Run a whole axis in one process tree, for small installations, demos and tests."""
