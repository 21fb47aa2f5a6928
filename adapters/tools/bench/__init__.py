"""Repeatable performance measurements of the axis on the machine that runs them."""
