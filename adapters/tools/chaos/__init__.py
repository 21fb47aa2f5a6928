"""Inject faults under load and count the lost and duplicated documents."""
