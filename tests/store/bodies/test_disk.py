"""The store on disk keeps exactly the bytes that it was given, or raises an error."""

from __future__ import annotations

import hashlib
import os
from contextlib import suppress
from pathlib import Path
from uuid import uuid4

import pytest

from axis.settings import Settings
from axis.store.bodies import DiskBodyStore, open_configured_body_store
from axis.store.bodies.disk import INCOMING_FOLDER
from axis.store.bodies.errors import BodyCorruptError, BodyStoreFullError


@pytest.fixture
def bodies(tmp_path: Path) -> DiskBodyStore:
    return DiskBodyStore(tmp_path / "bodies")


def test_what_was_put_comes_back_byte_for_byte(bodies: DiskBodyStore) -> None:
    stored = bodies.put(b"\x00signed\r\n")
    assert stored.digest == hashlib.sha256(b"\x00signed\r\n").digest()
    assert stored.size_bytes == 9
    assert bodies.read(stored.digest) == b"\x00signed\r\n"


def test_pieces_make_the_same_body_as_the_whole(bodies: DiskBodyStore) -> None:
    with bodies.create_writer() as writer:
        for piece in (b"one ", b"", b"two"):
            writer.write(piece)
        stored = writer.commit()
    assert stored == bodies.put(b"one two")


def test_the_same_body_twice_is_one_file(bodies: DiskBodyStore) -> None:
    first, second = bodies.put(b"same"), bodies.put(b"same")
    assert first == second
    files = [path for path in bodies.root.rglob("*") if path.is_file()]
    assert files == [bodies.get_path(first.digest)]


def test_a_writer_that_is_left_before_its_end_leaves_nothing(bodies: DiskBodyStore) -> None:
    with suppress(ConnectionError), bodies.create_writer() as writer:
        writer.write(b"half")
        raise ConnectionError
    assert not list((bodies.root / INCOMING_FOLDER).iterdir())


@pytest.mark.parametrize("change", [b"flip", b"", b"longer than before"])
def test_changed_bytes_are_never_given_out(bodies: DiskBodyStore, change: bytes) -> None:
    stored = bodies.put(b"true")
    bodies.get_path(stored.digest).write_bytes(change)
    with pytest.raises(BodyCorruptError) as caught:
        bodies.read(stored.digest)
    assert caught.value.code == "body.corrupt"


def test_two_bodies_that_were_swapped_are_found(bodies: DiskBodyStore) -> None:
    one, two = bodies.put(b"one"), bodies.put(b"two")
    bodies.get_path(one.digest).replace(bodies.get_path(two.digest))
    with pytest.raises(BodyCorruptError):
        bodies.read(two.digest)


def test_a_disk_that_takes_nothing_says_so_before_anything_is_promised(tmp_path: Path) -> None:
    bodies = DiskBodyStore(tmp_path / "bodies")
    (bodies.root / INCOMING_FOLDER).rmdir()
    (bodies.root / INCOMING_FOLDER).write_text("not a folder")
    with pytest.raises(BodyStoreFullError) as caught:
        bodies.put(b"x")
    assert caught.value.code == "body.store-unavailable"


def test_file_and_folders_are_synced_before_the_promise(
    bodies: DiskBodyStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced: list[str] = []
    real = os.fsync

    def watched(descriptor: int) -> None:
        synced.append(str(Path(f"/proc/self/fd/{descriptor}").readlink()))
        real(descriptor)

    monkeypatch.setattr(os, "fsync", watched)
    target = bodies.get_path(bodies.put(b"durable").digest)
    assert synced[0].startswith(
        str(bodies.root / INCOMING_FOLDER)
    )  # the bytes, before the renaming
    assert synced[1] == str(target.parent)  # the new name
    # The names of the folders, before the store returns.
    assert synced[2:] == [str(target.parent.parent), str(bodies.root)]


def test_a_batch_syncs_every_file_before_any_name_and_then_every_folder(bodies, monkeypatch):
    batch = {hashlib.sha256(bytes([n])).digest(): bytes([n]) for n in range(5)}
    synced = []

    def watched(descriptor: int) -> None:
        synced.append((Path(f"/proc/self/fd/{descriptor}").readlink(), any(map(bodies.has, batch))))

    monkeypatch.setattr(os, "fsync", watched)
    bodies.put_all(batch)
    assert len({path for path, is_named in synced if not is_named}) == len(batch)
    folders = {folder for digest in batch for folder in bodies.get_path(digest).parents[:3]}
    assert {path for path, is_named in synced if is_named} == folders


def test_process_that_starts_while_the_disk_is_not_mounted_stores_nothing(tmp_path: Path) -> None:
    settings = Settings(home=str(tmp_path))
    running = open_configured_body_store(settings)
    before = running.put(b"before")
    disk = running.root.rename(tmp_path / "disk")
    running.root.mkdir()
    started = open_configured_body_store(settings)
    for store in (running, started):
        with pytest.raises(BodyStoreFullError):
            store.put(b"meanwhile")
        with pytest.raises(BodyStoreFullError):
            store.uploads.create(uuid4())
        with pytest.raises(BodyStoreFullError):
            store.has(before.digest)
    disk.rename(running.root)  # fails if anything was written there
    assert started.read(started.put(b"after").digest) == b"after"
    assert started.read(before.digest) == b"before"


def test_store_that_was_restored_without_its_temporary_folder_opens(tmp_path: Path) -> None:
    settings = Settings(home=str(tmp_path))
    first = open_configured_body_store(settings)
    first.put(b"before")
    (first.root / INCOMING_FOLDER).rmdir()
    assert first.has(open_configured_body_store(settings).put(b"after").digest)
