"""Fault tests: injects faults under load and counts lost and duplicated documents."""
