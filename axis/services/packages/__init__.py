"""Receive, validate and record packages, and report the results to their senders."""
