"""Password hashes with the cheapest parameters, because their strength is not tested."""

from __future__ import annotations

import hashlib
import hmac
from base64 import b64encode
from collections.abc import Iterator

import psycopg
import pytest

from axis.services.accounts import passwords

CHEAP = {"iterations": 1, "lanes": 1, "memory_cost": 8}


@pytest.fixture(scope="session")
def cheap_passwords() -> Iterator[None]:
    """Hash passwords with the cheapest parameters."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(passwords, "_ARGON2_COST", CHEAP)
        yield


def make_database_login_cheap(url: str) -> None:
    """Store the same password with one SCRAM iteration. Each connection would compute 4,096."""
    with psycopg.connect(url, autocommit=True) as connection:
        salt = b"test"
        salted = hashlib.pbkdf2_hmac("sha256", connection.info.password.encode(), salt, 1)
        stored_key = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
        server_key = hmac.digest(salted, b"Server Key", "sha256")
        encoded = [b64encode(part).decode() for part in (salt, stored_key, server_key)]
        verifier = "SCRAM-SHA-256$1:{}${}:{}".format(*encoded)
        connection.execute(f"alter role current_user password '{verifier}'")
