"""Derive what each office has to do by a due date, and whether it has replied."""
