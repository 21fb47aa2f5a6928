"""A demo of message types with three example systems and the daily 17:00 report."""
