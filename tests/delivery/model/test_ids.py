"""Ids are derived from content, and must not change between releases."""

from __future__ import annotations

from hashlib import sha256
from uuid import UUID, uuid5

import pytest

from axis.delivery.model.ids import derive_delivery_id, derive_package_id
from axis.directory.reach import derive_connection_check_id, is_connection_check_id
from tests.delivery.builders import NOW


def test_package_and_delivery_ids_are_name_based_uuids() -> None:
    package_id = derive_package_id("sys-a", b"\x01\xff")
    assert package_id == uuid5(UUID("8c9d5a3e-6f1b-5d0e-9a44-1c7d0b5e2f10"), "sys-a|01ff")
    assert derive_delivery_id(package_id, "A") == uuid5(package_id, "A")
    assert not is_connection_check_id(package_id)


@pytest.mark.parametrize("system", ["sys-a", "sys-b", "sys-c", "sys-d"])
def test_a_connection_check_id_is_a_hash_with_the_uuid_version_8(system: str) -> None:
    expected = bytearray(sha256(f"{system} {NOW.timestamp()}".encode()).digest()[:16])
    expected[6], expected[8] = expected[6] & 0x0F | 0x80, expected[8] & 0x3F | 0x80
    check_id = derive_connection_check_id(system, NOW)
    assert check_id.bytes == expected
    assert is_connection_check_id(check_id)
