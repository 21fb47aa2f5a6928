"""A demo of a national and a provincial axis, joined by an interruptible connection."""
