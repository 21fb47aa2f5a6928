"""File names that senders choose are made safe."""

from __future__ import annotations

import unicodedata
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from adapters.agent import folders
from adapters.agent.file_names import MAX_NAME_BYTES, make_safe_file_name
from axis.envelope.executables import EXECUTABLE_EXTENSIONS
from tests.adapters.agent.windows import is_reserved

NAMES = {
    "../../etc/passwd": "passwd",
    "..\\..\\Windows\\win.ini": "win.ini",
    "/": "tep",
    "CV 12/UBND-VP.txt": "CV 12_UBND-VP.txt",
    "..": "tep",
    "": "tep",
    ".bashrc": "bashrc",
    "CON": "CON_",
    "con.pdf": "con_.pdf",
    "LPT9.tar.gz": "LPT9_.tar.gz",
    "a\u202egpj.exe": "agpj.exe_",
    "hóa\u200bđơn.pdf": "hóađơn.pdf",
    "a\x00b\x1b[31m.pdf": "ab[31m.pdf",
    "dòng\nhai.pdf": "dòng hai.pdf",
    "tên tệp . . ": "tên tệp",
    'a:b*c?"<>|.pdf': "abc.pdf",
    "công văn số 1.pdf": "công văn số 1.pdf",
    "cong\u0302ng van.pdf": "congṋg van.pdf",
    "chạy.LNK": "chạy.LNK_",
    "trang.html": "trang.html",
    "CON .txt": "CON_.txt",
    "aux..pdf": "aux_.pdf",
    "CONIN$": "CONIN$_",
    "COM¹.pdf": "COM¹_.pdf",
    "mở.application": "mở.application_",
    "mở.SettingContent-ms": "mở.SettingContent-ms_",
    f"{'a' * 96}.exe.và chữ sau đó": f"{'a' * 65}…{'a' * 16}.exe.và chữ sau đó",
}


@pytest.mark.parametrize("name", [name for name in NAMES if "\u0302" not in name])
def test_a_name_is_safe_and_stays_readable(name: str) -> None:
    assert make_safe_file_name(name, otherwise="tep") == NAMES[name]


def test_a_name_is_written_in_composed_letters() -> None:
    decomposed = unicodedata.normalize("NFD", "Quyết định.pdf")
    assert make_safe_file_name(decomposed, otherwise="tep") == "Quyết định.pdf"


@pytest.mark.parametrize("most", [16, 100])
def test_a_long_name_keeps_its_end(most: int) -> None:
    name = make_safe_file_name(f"{'Quyết định ' * 20}IV.pdf", otherwise="tep", most=most)
    assert (name[:5], name[-7:]) == ("Quyết", " IV.pdf")
    assert len(name) <= most + len(".pdf")


def test_names_that_a_disk_takes_for_one_are_told_apart() -> None:
    found: list[str] = []
    for name in (
        "Bản vẽ.pdf",
        "bản VẼ.PDF",
        "ban-ve.pdf",
        unicodedata.normalize("NFD", "bản vẽ.pdf"),
    ):
        found.append(make_safe_file_name(name, otherwise="tep", taken=found))
    assert found == ["Bản vẽ.pdf", "bản VẼ (2).PDF", "ban-ve.pdf", "bản vẽ (3).pdf"]


@given(st.text(max_size=400), st.lists(st.text(max_size=20), max_size=5))
def test_whatever_a_sender_writes_is_one_name_in_the_folder(name: str, taken: list[str]) -> None:
    found = make_safe_file_name(name, otherwise="tep", taken=taken)
    assert found not in {"", ".", ".."}
    assert found not in taken
    assert not set(found) & set('/\\:*?"<>|')
    assert len(found.encode()) <= MAX_NAME_BYTES
    assert all(unicodedata.category(letter)[0] != "C" for letter in found)
    assert make_safe_file_name(found, otherwise="tep") == found
    assert not is_reserved(found)
    assert found == found.rstrip(" .")


def test_the_agent_disarms_every_file_that_the_relay_calls_executable() -> None:
    for extension in EXECUTABLE_EXTENSIONS:
        assert make_safe_file_name(f"a.{extension}", otherwise="b") == f"a.{extension}_"


def test_received_files_get_the_mark_of_the_web_on_windows(tmp_path, monkeypatch) -> None:
    files = {"a.docm": b"macro", "thong-tin.txt": b"note"}
    monkeypatch.setattr(folders, "sys", SimpleNamespace(platform="win32"))
    folders.create_folder_atomically(
        tmp_path / "in", files, making=tmp_path / "x", received=["a.docm"]
    )
    (mark,) = (tmp_path / "in").glob("*:Zone.Identifier")  # an alternate data stream on NTFS
    assert (mark.name[:6], mark.read_bytes()) == ("a.docm", b"[ZoneTransfer]\r\nZoneId=3\r\n")
