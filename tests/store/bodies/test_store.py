"""The behaviour that every body store must have, tested on disk and in a bucket."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from uuid import UUID, uuid4

import pytest
from msgspec.structs import replace

from axis.errors import AxisError, FaultCategory
from axis.settings import Settings
from axis.store.bodies import BodyStore, DiskBodyStore, open_configured_body_store
from axis.store.bodies.errors import (
    BodyCorruptError,
    BodyMissingError,
    BodyStoreFullError,
    UploadGoneError,
)
from axis.store.bodies.store import READ_CHUNK_BYTES

#: More than one part of a bucket's store, and not a whole number of them.
LARGE = bytes(range(256)) * 36_000  # 9,216,000 bytes
NEVER = hashlib.sha256(b"never").digest()


def append(bodies: BodyStore, upload_id: UUID, data: bytes) -> None:
    with bodies.uploads.open_for_append(upload_id) as tail:
        view = memoryview(data)
        while view:
            view = view[tail.write(view) :]


def test_what_was_put_comes_back_byte_for_byte(bodies: BodyStore) -> None:
    bodies.check_available()
    stored = bodies.put(b"\x00signed\r\n")
    assert stored.digest == hashlib.sha256(b"\x00signed\r\n").digest()
    assert bodies.read(stored.digest) == b"\x00signed\r\n"
    assert bodies.check(stored.digest) == bodies.get_size(stored.digest) == stored.size_bytes == 9
    assert bodies.has(stored.digest)
    assert abs(time.time() - bodies.get_write_time(stored.digest)) < 120
    with bodies.as_file(stored.digest) as file:
        assert file.read_bytes() == b"\x00signed\r\n"


def test_a_batch_is_stored_like_single_bodies(bodies: BodyStore) -> None:
    batch = {hashlib.sha256(body).digest(): body for body in (b"known", b"new", b"")}
    bodies.put(b"known")
    bodies.put_all(batch)
    assert bodies.read_each(list(batch)) == list(batch.values())
    assert not list(bodies.root.glob("incoming/*"))


def test_pieces_make_the_same_body_as_the_whole_and_put_is_idempotent(
    bodies: BodyStore,
) -> None:
    with bodies.create_writer() as writer:
        for piece in (b"one ", b"", b"two"):
            writer.write(piece)
        stored = writer.commit()
    assert stored == bodies.put(b"one two") == bodies.put(b"one two")
    assert bodies.read(stored.digest) == b"one two"


def test_a_large_body_is_read_from_any_place_in_small_pieces(bodies: BodyStore) -> None:
    with bodies.create_writer() as writer:
        for at in range(0, len(LARGE), 1_000_000):
            writer.write(LARGE[at : at + 1_000_000])
        digest = writer.commit().digest
    pieces = list(bodies.stream(digest))
    assert b"".join(pieces) == LARGE
    assert max(map(len, pieces)) <= READ_CHUNK_BYTES
    for start in (1, len(LARGE) - 3, len(LARGE), len(LARGE) + 5):
        assert b"".join(bodies.stream(digest, start=start)) == LARGE[start:]
    with bodies.create_writer() as writer:
        writer.write(LARGE)
        assert writer.commit().digest == digest


def test_many_bodies_are_read_in_one_go_and_what_is_missing_is_named(bodies: BodyStore) -> None:
    digests = [bodies.put(b"%d" % number).digest for number in range(3)]
    first, absent, *rest = bodies.read_each([digests[0], NEVER, *digests[1:]])
    assert [first, *rest] == [b"0", b"1", b"2"]
    assert isinstance(absent, BodyMissingError)
    assert bodies.read_each([]) == []


def test_a_writer_that_is_left_before_its_end_leaves_nothing(bodies: BodyStore) -> None:
    with suppress(ConnectionError), bodies.create_writer() as writer:
        writer.write(b"half")
        raise ConnectionError
    assert not bodies.has(hashlib.sha256(b"half").digest())
    assert not [path for path in bodies.root.rglob("*") if path.is_file()]


def test_an_absent_body_is_missing_and_removing_it_is_idempotent(bodies: BodyStore) -> None:
    bodies.put(b"neighbour")
    for ask in (bodies.read, bodies.check, bodies.get_size, bodies.get_write_time):
        with pytest.raises(BodyMissingError) as caught:
            ask(NEVER)
        assert caught.value.code == "body.missing"
    with pytest.raises(BodyMissingError), bodies.as_file(NEVER):
        pass
    assert not bodies.has(NEVER)
    bodies.remove(NEVER)
    digest = bodies.put(b"short life").digest
    bodies.remove(digest)
    assert not bodies.has(digest)


@pytest.mark.parametrize("how", ["gone", "no folder", "empty"])
def test_a_folder_that_is_away_as_a_whole_is_an_outage(tmp_path: Path, how: str) -> None:
    bodies = DiskBodyStore(tmp_path / "bodies")
    digest = bodies.put(b"kept").digest
    bodies.root.rename(tmp_path / "aside")
    if how == "no folder":
        bodies.root.write_bytes(b"")
    elif how == "empty":
        DiskBodyStore(bodies.root)  # like a process that starts while the disk is not mounted
    for ask in (bodies.read, bodies.check, bodies.get_size, bodies.get_write_time):
        with pytest.raises(BodyStoreFullError) as caught:
            ask(digest)
        assert caught.value.fault is FaultCategory.OUTAGE


def test_a_bucket_that_is_away_is_an_outage(in_bucket: Settings) -> None:
    own = replace(in_bucket, bodies=replace(in_bucket.bodies, url="s3://no-such-bucket/"))
    for ask in (open_configured_body_store(own).read, open_configured_body_store(own).check):
        with pytest.raises(BodyStoreFullError):
            ask(NEVER)


def test_changed_bytes_are_never_given_out(
    bodies: BodyStore, damage: Callable[[BodyStore, bytes, bytes], None]
) -> None:
    digest = bodies.put(b"true").digest
    for change in (b"flip", b"", b"longer than before"):
        damage(bodies, digest, change)
        with pytest.raises(BodyCorruptError) as caught:
            bodies.read(digest)
        assert caught.value.code == "body.corrupt"
        with pytest.raises(BodyCorruptError):
            bodies.check(digest)


def test_an_upload_grows_over_many_calls_until_it_is_a_body(bodies: BodyStore) -> None:
    upload_id = uuid4()
    bodies.uploads.create(upload_id)
    assert bodies.uploads.size(upload_id) == 0
    append(bodies, upload_id, LARGE[:100])
    with suppress(ConnectionError), bodies.uploads.open_for_append(upload_id) as tail:
        tail.write(memoryview(LARGE[100:150]))
        raise ConnectionError  # the bytes until then are kept
    assert bodies.uploads.size(upload_id) == 150
    append(bodies, upload_id, LARGE[150:])
    with suppress(ValueError), bodies.uploads.finish_upload(upload_id):
        raise ValueError  # like a wrong digest: the upload stays as it is
    assert bodies.uploads.size(upload_id) == len(LARGE)
    with bodies.uploads.finish_upload(upload_id, also=["sha512"]) as (stored, digests):
        assert digests["sha512"] == hashlib.sha512(LARGE).digest()
    assert bodies.check(stored.digest) == len(LARGE)
    with pytest.raises(UploadGoneError) as caught:
        bodies.uploads.size(upload_id)
    assert caught.value.code == "part.upload-gone"


def test_an_empty_upload_is_an_empty_body_and_one_thrown_away_is_gone(bodies: BodyStore) -> None:
    upload_id = uuid4()
    bodies.uploads.create(upload_id)
    with bodies.uploads.finish_upload(upload_id) as (stored, _):
        pass
    assert bodies.read(stored.digest) == b""
    bodies.uploads.create(upload_id)
    append(bodies, upload_id, b"regretted")
    bodies.uploads.remove(upload_id)
    bodies.uploads.remove(upload_id)
    with pytest.raises(UploadGoneError), bodies.uploads.open_for_append(upload_id):
        pass


def test_of_two_calls_that_write_at_one_place_only_one_is_taken(bodies: BodyStore) -> None:
    upload_id = uuid4()
    bodies.uploads.create(upload_id)
    with bodies.uploads.open_for_append(upload_id) as first:
        first.write(memoryview(b"first"))
        # On disk the second call is refused at its start; in a bucket, the one that ends later.
        with suppress(AxisError):
            append(bodies, upload_id, b"other")
            with pytest.raises(AxisError, match=r"^part\.upload-busy:") as caught:
                first.flush()  # type: ignore[attr-defined]
            assert caught.value.code == "part.upload-busy"
    assert bodies.uploads.size(upload_id) == 5
