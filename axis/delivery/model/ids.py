"""Derive the ids of packages and deliveries from their content.

The same bytes from the same system are the same package, however often and through whichever API
they arrive, and have the same deliveries. This makes every later step idempotent.
"""

from __future__ import annotations

import uuid
from typing import Final

PACKAGE_ID_NAMESPACE: Final = uuid.UUID("8c9d5a3e-6f1b-5d0e-9a44-1c7d0b5e2f10")


def derive_package_id(system_id: str, digest: bytes) -> uuid.UUID:
    """Derive a package id from the submitting system and the package's digest.

    The id is a UUIDv5, and the digest is the SHA-256 of the package's bytes.
    """
    return uuid.uuid5(PACKAGE_ID_NAMESPACE, f"{system_id}|{digest.hex()}")


def derive_delivery_id(package_id: uuid.UUID, address: str) -> uuid.UUID:
    """Derive a delivery id from the package id and the recipient's address.

    The address is the OrganId exactly as the sender wrote it.
    """
    return uuid.uuid5(package_id, address)
