"""The body store, which keeps the bytes of packages and attachments under their SHA-256."""

from __future__ import annotations

from axis.store.bodies.disk import DiskBodies
from axis.store.bodies.opening import open_bodies
from axis.store.bodies.store import Bodies, BodyWriter, StoredBody

__all__ = ["Bodies", "BodyWriter", "DiskBodies", "StoredBody", "open_bodies"]
