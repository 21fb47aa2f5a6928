"""A demo that sends one day's documents between the offices of a small country."""
