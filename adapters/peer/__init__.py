"""Links to other axis installations, which forward packages and track their progress."""
