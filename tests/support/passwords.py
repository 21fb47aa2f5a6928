"""Argon2id with the cheapest parameters, because its strength is not tested."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from axis.services.accounts import passwords

CHEAP = {"iterations": 1, "lanes": 1, "memory_cost": 8}


@pytest.fixture(scope="session")
def cheap_passwords() -> Iterator[None]:
    """Hash passwords with the cheapest parameters."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(passwords, "_ARGON2_COST", CHEAP)
        yield
