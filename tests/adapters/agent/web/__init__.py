"""Tests of the agent's web mailbox."""
