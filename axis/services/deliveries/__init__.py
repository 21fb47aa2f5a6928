"""Deliveries: mailboxes, notifications, deadlines and operator actions."""
