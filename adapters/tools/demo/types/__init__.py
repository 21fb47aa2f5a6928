"""The demo of message types: three example systems, and the daily report of 17:00 about them."""
