"""The relay inspects only the bytes that the sender submitted, wherever it gets them from."""

from __future__ import annotations

import hashlib
from datetime import UTC, datetime
from uuid import uuid4

import pytest
from msgspec.structs import replace

from axis.broker.notices import IntakeNotice
from axis.envelope.limits import PackageLimits
from axis.envelope.package import EDXML_ONLY_READER
from axis.errors import AxisError
from axis.store.bodies import DiskBodyStore
from axis.trust.inspection.files import PackageChecksum
from axis.workers.relay.contents import PackageContents
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.stages import StageTimer
from tests.support.documents import document, package

pytestmark = pytest.mark.system


@pytest.fixture(scope="module")
def inspectors():
    with PackageInspectors(processes=1, limits=PackageLimits(), second_opinion=True) as pool:
        yield pool


@pytest.fixture
def contents(inspectors, tmp_path):
    return PackageContents(bodies=DiskBodyStore(tmp_path), inspectors=inspectors, urgent=False)


def announce(contents, number: int, how: str) -> IntakeNotice:
    body, checksum = package(document(number)), PackageChecksum()
    checksum.update(body)
    if how != "carried":
        contents.bodies.put(body)
    return IntakeNotice(
        package_id=uuid4(),
        system_id="vpcp",
        digest=hashlib.sha256(body).hexdigest(),
        size_bytes=len(body),
        door="test",
        received_at=datetime.now(UTC),
        content=body if how == "carried" else None,
        checksum=checksum.finish() if how == "file" else None,
    )


def inspect(contents, notices) -> list[str]:
    results = contents.inspect_and_store(notices, EDXML_ONLY_READER, StageTimer())
    return [
        each.code if isinstance(each, AxisError) else each.envelope.code.number for each in results
    ]


def test_a_mixed_group_keeps_its_order_and_ends_up_stored(contents):
    ways = ("file", "carried", "piped", "file", "carried")
    notices = [announce(contents, number, how) for number, how in enumerate(ways, 1)]
    assert inspect(contents, notices) == ["1", "2", "3", "4", "5"]
    assert all(contents.bodies.check(bytes.fromhex(notice.digest)) for notice in notices)


def test_an_intact_file_is_not_read_by_the_relay_itself(contents, monkeypatch):
    monkeypatch.delattr(DiskBodyStore, "read")
    assert inspect(contents, [announce(contents, 1, "file")]) == ["1"]


def test_a_swapped_extended_or_missing_file_is_never_inspected(contents):
    notices = [announce(contents, number, "file") for number in (1, 2, 3, 4)]
    intact, swapped, extended, missing = (
        contents.bodies.get_path(bytes.fromhex(notice.digest)) for notice in notices
    )
    swapped.write_bytes(intact.read_bytes())
    extended.write_bytes(extended.read_bytes() + b"\n")
    missing.unlink()
    assert inspect(contents, notices) == ["1", "body.corrupt", "body.corrupt", "body.missing"]


def test_carried_content_must_have_its_digest(contents):
    first, second = (announce(contents, number, "carried") for number in (1, 2))
    with pytest.raises(AxisError) as raised:
        inspect(contents, [replace(first, content=second.content)])
    assert raised.value.code == "body.corrupt"
    assert not contents.bodies.has(bytes.fromhex(first.digest))
