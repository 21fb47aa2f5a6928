"""The administration pages of the console."""
