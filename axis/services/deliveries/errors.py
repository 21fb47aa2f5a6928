"""The errors of the body store that an adapter can meet when it fetches a delivery."""

from axis.store.bodies.errors import BodyCorruptError, BodyMissingError

__all__ = ["BodyCorruptError", "BodyMissingError"]
