"""An atomic write leaves the old or the new content, and reaches the disk before it returns."""

import os
import stat

import pytest

from axis.durable import open_durably, write_durably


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
