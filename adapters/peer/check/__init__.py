"""Test the inferred behaviour of the national axis with packages between local offices."""
