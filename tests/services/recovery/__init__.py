"""Tests of the recovery after a restore."""
