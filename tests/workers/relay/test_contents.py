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
from axis.store.bodies.errors import BodyStoreFullError
from axis.trust.inspection.inspect import ALL_STEPS
from axis.workers.relay.contents import (
    MAX_GROUP_BYTES,
    MAX_GROUP_PACKAGES,
    PackageContents,
    group_notices,
)
from axis.workers.relay.inspectors import PackageInspectors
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
    body = package(document(number))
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
    )


def inspect(contents, notices) -> list[str]:
    inspections = contents.inspect(notices, EDXML_ONLY_READER, *ALL_STEPS)
    results = [
        error or each for error, each in zip(contents.store(notices), inspections, strict=True)
    ]
    return [
        each.code if isinstance(each, AxisError) else each.envelope.code.number for each in results
    ]


def test_a_mixed_group_keeps_its_order_and_ends_up_stored(contents):
    ways = ("stored", "carried", "stored", "stored", "carried")
    notices = [announce(contents, number, how) for number, how in enumerate(ways, 1)]
    assert inspect(contents, notices) == ["1", "2", "3", "4", "5"]
    assert all(contents.bodies.check(bytes.fromhex(notice.digest)) for notice in notices)


def test_a_swapped_extended_or_missing_file_is_never_inspected(contents):
    notices = [announce(contents, number, "stored") for number in (1, 2, 3, 4)]
    intact, swapped, extended, missing = (
        contents.bodies.get_path(bytes.fromhex(notice.digest)) for notice in notices
    )
    swapped.write_bytes(intact.read_bytes())
    extended.write_bytes(extended.read_bytes() + b"\n")
    missing.unlink()
    assert inspect(contents, notices) == ["1", "body.corrupt", "body.corrupt", "body.missing"]


def test_a_failing_store_is_asked_once_for_a_group_and_hits_only_its_packages(
    contents, monkeypatch
):
    ways = ("stored", "carried", "stored")
    notices = [announce(contents, number, how) for number, how in enumerate(ways, 1)]
    requests = []

    def time_out(digests):
        requests.append(len(digests))
        return [BodyStoreFullError(reason="timed out")] * len(digests)

    monkeypatch.setattr(contents.bodies, "read_each", time_out)
    unavailable = BodyStoreFullError.code
    assert inspect(contents, notices) == [unavailable, "2", unavailable]
    assert inspect(contents, notices[:1]) == [unavailable]
    assert requests == [2, 1]


def test_carried_content_must_have_its_digest(contents):
    first, second = (announce(contents, number, "carried") for number in (1, 2))
    assert inspect(contents, [replace(first, content=second.content), second]) == [
        "body.corrupt",
        "2",
    ]
    assert not contents.bodies.has(bytes.fromhex(first.digest))


def test_groups_keep_the_order_and_an_oversized_package_stands_alone(contents):
    small = announce(contents, 1, "stored")
    large, oversized = replace(small, size_bytes=MAX_GROUP_BYTES), replace(small, stored=False)
    notices = [*[small] * (MAX_GROUP_PACKAGES + 2), large, small, oversized, small]
    groups = list(group_notices(notices))
    assert list(map(len, groups)) == [MAX_GROUP_PACKAGES, 2, 1, 1, 1, 1]
    assert [notice for group in groups for notice in group] == notices
