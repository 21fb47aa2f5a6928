"""The long-running worker processes; each has a command, and ``axis serve`` starts them all."""
