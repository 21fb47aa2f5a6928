"""The command line: each command parses its arguments, calls a service and prints the result."""
