"""An atomic write leaves the old or the new content, and reaches the disk before it returns."""

import os
import stat
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from axis.durable import (
    open_durably,
    open_temporary_folder,
    remove_abandoned_files,
    write_durably,
    write_output_file,
)
from axis.trust.certificates import load_certificate
from axis.trust.pki import KeyKind, init_authority, issue_certificate_files, revoke_certificate
from tests.support.batch_axis import World, build_country
from tests.support.commands import call
from tests.support.documents import H14, document


def test_the_file_and_every_new_folder_are_flushed(tmp_path, monkeypatch):
    flushed, fsync = [], os.fsync
    monkeypatch.setattr(os, "fsync", lambda fd: (flushed.append(os.fstat(fd).st_ino), fsync(fd)))
    path = tmp_path / "a" / "b" / "key"
    write_durably(path, b"secret", mode=0o600)
    expected = tmp_path, tmp_path / "a", path, path.parent
    assert flushed == [each.stat().st_ino for each in expected]
    assert stat.S_IMODE(path.stat().st_mode) == 0o600


def test_a_failed_or_refused_write_changes_nothing(tmp_path):
    write_durably(path := tmp_path / "state", b"old")
    with pytest.raises(TypeError), open_durably(path) as file:
        file.writelines([b"new", None])
    with pytest.raises(FileExistsError), open_durably(path, is_exclusive=True) as file:
        file.write(b"new")
    assert [(each.name, each.read_bytes()) for each in tmp_path.iterdir()] == [("state", b"old")]


def test_every_file_of_a_trial_authority_survives_a_power_failure(tmp_path, syncs, now):
    init_authority(folder := tmp_path / "new" / "ca", now=now)
    certificate, _ = issue_certificate_files(folder, name="xã", now=now, kind=KeyKind.P256)
    revoke_certificate(folder, load_certificate(certificate), now=now)
    files = [path for path in folder.rglob("*") if path.is_file()]
    assert sum(path.suffix == ".key" for path in files) == 3
    assert [path for path in files if not syncs.survives(path, below=tmp_path)] == []


@pytest.mark.parametrize("earlier", [None, "file", "symbolic link", "hard link"])
def test_a_fetched_package_survives_a_power_failure(tmp_path, syncs, earlier):
    world = World(build_country(tmp_path / "country"), tmp_path / "axis")
    (delivery,) = world.deliveries(world.send(document(1, to=(H14,)))).values()
    (folder := tmp_path / "received").mkdir()
    stored = output = folder / "1.edxml"
    if earlier:
        stored.touch(0o640)
    if earlier and earlier != "file":
        output = folder / "link"
        output.symlink_to(stored) if earlier == "symbolic link" else output.hardlink_to(stored)
    result = call(world.axis, "fetch", str(delivery.id), "--system", "khac", "-o", str(output))
    assert result.exit_code == 0, result.exception
    assert stored.read_bytes() == output.read_bytes() == world.take(delivery)
    assert syncs.survives(stored, below=folder)
    assert not earlier or stat.S_IMODE(stored.stat().st_mode) == 0o640
    world.engine.dispose()


def test_an_existing_output_file_keeps_its_identity(tmp_path):
    with (path := tmp_path / "open").open("w+b") as file:
        write_output_file(path, b"package")
        assert file.read() == b"package"


def test_an_output_file_can_be_a_pipe(tmp_path):
    os.mkfifo(pipe := tmp_path / "pipe")
    with os.fdopen(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        write_output_file(pipe, b"package")
        assert reader.read() == b"package"
    assert pipe.is_fifo()


def test_the_folder_of_an_output_file_must_exist(tmp_path):
    with pytest.raises(FileNotFoundError) as caught:
        write_output_file(path := tmp_path / "mistyped" / "1.edxml", b"package")
    assert (caught.value.filename, list(tmp_path.iterdir())) == (str(path), [])


KILLED_WRITER = """
import os, pathlib, sys
from axis.durable import open_durably, open_temporary_folder
folder = pathlib.Path(sys.argv[1])
with open_durably(folder / "a"), open_temporary_folder(folder) as scratch:
    (scratch / "rows").touch()
    os.kill(os.getpid(), 9)
"""


def test_the_next_writer_removes_only_the_files_of_a_killed_one(tmp_path):
    subprocess.run([sys.executable, "-c", KILLED_WRITER, tmp_path], check=False)
    assert len(list(tmp_path.iterdir())) == 3
    foreign = {"a.pdf.part", ".a.part", ".a.20260131.part", ".a.31012026.part", "a.0123abcd.part"}
    for name in foreign:
        (tmp_path / name).touch()
    with open_durably(tmp_path / "b"), open_temporary_folder(tmp_path) as scratch:
        assert len(list(tmp_path.iterdir())) == len(foreign) + 3
        remove_abandoned_files(tmp_path)
        assert scratch.is_dir()
    assert {path.name for path in tmp_path.iterdir()} == {*foreign, "b"}


def test_a_cleaner_never_disturbs_a_writer(tmp_path):
    with ThreadPoolExecutor() as pool:
        writes = [pool.submit(write_durably, tmp_path / "a", b"whole") for _ in range(300)]
        while not all(write.done() for write in writes):
            remove_abandoned_files(tmp_path)
    assert {write.exception() for write in writes} == {None}
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [b"whole"]
