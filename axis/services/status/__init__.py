"""Explain a document or an office: its current state, and the timeline that led to it."""
