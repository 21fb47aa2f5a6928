"""Shared fixtures, sample data and servers of the tests."""
