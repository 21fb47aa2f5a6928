"""Shared code of the commands: options, output, translation and authorization."""
