"""The demo of two axes, national and provincial, joined by a connection that can be interrupted."""
