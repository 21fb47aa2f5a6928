"""Decide what a link to the national axis uploads, delivers, confirms and doubts."""
