"""Produce daily, weekly and monthly statistics on documents, deadlines and backlogs."""
