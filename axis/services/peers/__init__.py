"""Manage the links to peer axis installations, and forward packages to them."""
