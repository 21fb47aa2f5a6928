"""Packages: intake, validation, recording, and the results that senders receive."""
