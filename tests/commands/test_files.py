"""A file is found by the name that people see; one that cannot be used is refused."""

from __future__ import annotations

import errno
import unicodedata
from pathlib import Path

import pytest

from axis.commands.support.files import convert_file_error, normalize_path_argument


def test_a_name_from_a_mac_is_found_as_it_is_typed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    saved = Path("Tài liệu") / unicodedata.normalize("NFD", "danh sách xã.csv")
    saved.parent.mkdir()
    saved.touch()
    for typed in ("Tài liệu/danh sách xã.csv", str(tmp_path / "Tài liệu/danh sách xã.csv")):
        assert Path(normalize_path_argument(typed)).exists()
    for word in ("danh sách", "Tài liệu/khác.csv", "--why", "/", "định\0trung"):
        assert normalize_path_argument(word) == word


@pytest.mark.parametrize(
    ("path", "problem"),
    [("no/a.csv", "file.no-folder"), (".", "file.is-folder"), ("a/b", "file.no-folder")],
)
def test_a_file_that_cannot_be_written_is_refused_with_the_cause(
    tmp_path: Path, path: str, problem: str
) -> None:
    (tmp_path / "a").touch()
    with pytest.raises(OSError) as caught:
        (tmp_path / path).write_bytes(b"")
    refused = convert_file_error(caught.value, ["export", f"--output={tmp_path / path}"])
    assert refused is not None
    assert refused.facts["problem"] == problem
    assert convert_file_error(caught.value, ["export", "other.csv"]) is None  # a bug


@pytest.mark.parametrize(
    ("number", "problem"), [(errno.EACCES, "file.no-right"), (errno.ENOSPC, "file.no-room")]
)
def test_a_full_or_closed_disk_is_named(number: int, problem: str) -> None:
    refused = convert_file_error(OSError(number, "–", "a.csv"), ["a.csv"])
    assert refused is not None
    assert refused.facts["problem"] == problem
