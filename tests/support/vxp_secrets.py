"""Shared secrets, created as the command does."""

from __future__ import annotations

import secrets
from datetime import UTC, datetime, timedelta

from axis.store.access import insert_secret
from axis.store.engine import transaction
from axis.trust.access.sealing import KEY_BYTES, encrypt_secret
from axis.trust.access.values import CredentialValidity, SharedSecret
from tests.support.installation import Installation


def give_secret(axis: Installation, system_id: str, secret: bytes) -> None:
    path = axis.settings.path(axis.settings.access.key)
    if not path.exists():
        path.write_bytes(b"a" * KEY_BYTES)
        path.chmod(0o600)
    secret_id = secrets.token_hex(8)
    with transaction(axis.engine) as connection:
        insert_secret(
            connection,
            SharedSecret(
                id=secret_id,
                system_id=system_id,
                sealed=encrypt_secret(
                    path.read_bytes(), secret, secret_id=secret_id, system_id=system_id
                ),
                term=CredentialValidity(
                    created_at=datetime.now(UTC) - timedelta(days=1), expires_at=None
                ),
                note="",
                created_by="test",
            ),
        )
