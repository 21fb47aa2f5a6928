"""The body store, which keeps the bytes of packages and attachments under their SHA-256."""

from __future__ import annotations

from axis.store.bodies.disk import DiskBodyStore
from axis.store.bodies.opening import open_configured_body_store
from axis.store.bodies.store import BodyStore, BodyWriter, StoredBody

__all__ = ["BodyStore", "BodyWriter", "DiskBodyStore", "StoredBody", "open_configured_body_store"]
