"""Deliveries: mailboxes, notifications, deadlines and operator actions."""

from axis.store.bodies.errors import BodyCorruptError, BodyMissingError

#: Fetching a delivery can raise these errors.
__all__ = ["BodyCorruptError", "BodyMissingError"]
