"""Executables are found by name and by content, also inside ZIP files, at a bounded cost."""

from __future__ import annotations

import hashlib
import io
import random
import re
import shutil
import subprocess
import zipfile

import pytest

from adapters.agent.completeness import find_file_problem
from axis.envelope.executables import describe_executable
from axis.envelope.lint import lint_package
from axis.envelope.package import parse_package
from axis.envelope.screening import MAX_ENTRIES, MAX_UNPACKED_BYTES, screen_package
from axis.envelope.unzip import is_zip_wrapped
from tests.support.attachments import PROGRAM, build_package, build_zip
from tests.support.documents import document

WORKBOOK = build_zip({"[Content_Types].xml": b"<Types/>", "xl/printerSettings1.bin": bytes(99)})


def screen(files, *, lean=True):
    return screen_package(parse_package(build_package(document(), files), lean=lean))


def find(name, content):
    (screened,) = screen({name: content})
    return screened.finding and screened.finding.code.value


@pytest.mark.parametrize(
    "name",
    [
        *("Chi thi.pdf.exe", "CHI THI.EXE", "a.scr", "a.bat", "a.js", "a.vbs", "a.ps1", "a.lnk"),
        *("a.url", "a.hta", "a.msi", "a.iso", "a.exe. .", "a.exe::$DATA", "a.e\u200bxe"),
        *("a\u202efdp.exe", "a．ｅｘｅ", ".cmd"),
    ],
)
def test_an_executable_is_recognised_by_its_name(name):
    assert describe_executable(name, b"harmless") is not None


@pytest.mark.parametrize(
    "head",
    [
        PROGRAM,
        b"\x7fELF\x02\x01",
        b"\xcf\xfa\xed\xfe",
        b"#!/bin/sh\n",
        b"\xef\xbb\xbf\r\n@ECHO OFF\r\n",
        b"L\x00\x00\x00\x01\x14\x02\x00\x00\x00",
        b"[InternetShortcut]\nURL=file:///x",
        "Windows Registry Editor Version 5.00".encode("utf-16"),
        b"<html><head><HTA:APPLICATION id='a'>",
    ],
)
def test_an_executable_is_recognised_by_its_content(head):
    assert describe_executable("Chi thi.pdf", head) is not None


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("exe.pdf", b"%PDF-1.7"),
        ("bao-cao.exe.txt", b"MZ la ma cua Mozambique"),
        ("bieu-mau.xlsx", WORKBOOK),
        ("bieu-mau.xlsx", build_zip({"0000.xlsx": WORKBOOK})),
        ("cong-van.doc", b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + bytes(600)),
        ("trang.html", b"<html>" + b"<a>" * 400),
        ("ho-so.zip", build_zip({"a.pdf": b"%PDF-1.4", "thu-muc/b.docx": WORKBOOK})),
    ],
)
def test_ordinary_documents_have_no_finding(name, content):
    assert find(name, content) is None


@pytest.mark.parametrize("lean", [True, False])
@pytest.mark.parametrize("padding", [0, 2_000_000])
def test_small_and_large_attachments_are_screened_alike(lean, padding):
    filler = random.Random(1).randbytes(padding)
    files = {"a.pdf": PROGRAM + filler, "b.zip": build_zip({"x": filler, "b.pdf": PROGRAM})}
    details = [screened.finding.detail for screened in screen(files, lean=lean)]
    assert details == ["Windows program", "b.pdf: Windows program"]


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("ho-so.zip", build_zip({"thu-muc/Chi thi.pdf.exe": b"x"})),
        ("cong-van.docx", build_zip({"[Content_Types].xml": b"", "word/a.lnk": b"x"})),
        ("a.xlsx", build_zip({"1.xlsx": build_zip({"2.zip": build_zip({"a.txt": PROGRAM})})})),
        ("ho-so.zip", b"leading bytes" + build_zip({"a.bat": b"x"})),
        ("ho-so.zip", build_zip({"a.rar": b"Rar!\x1a\x07\x00", "b.exe": b"x"})),
    ],
)
def test_an_executable_is_found_inside_zip_files(name, content):
    assert find(name, content) == "attachment.executable"


def _encrypt(archive: bytes) -> bytes:
    flags = archive.index(b"PK\x01\x02") + 8
    return archive[:flags] + b"\x01" + archive[flags + 1 :]


def _nest(depth: int) -> bytes:
    return build_zip({"a.zip": _nest(depth - 1)} if depth > 1 else {"a.txt": b"x"})


@pytest.mark.parametrize(
    "build",
    [
        lambda: build_zip({"a.txt": b"x" * 999})[:60],
        lambda: _encrypt(build_zip({"a.txt": b"x"})),
        lambda: _nest(5),
        lambda: build_zip({"a.txt": bytes(MAX_UNPACKED_BYTES + 1)}),
        lambda: build_zip(dict.fromkeys(map(str, range(MAX_ENTRIES + 1)), b"")),
    ],
    ids=["truncated", "encrypted", "nested", "bomb", "entries"],
)
def test_a_zip_file_that_cannot_be_inspected_is_indeterminate(build):
    (screened,) = screen({"ho-so.zip": build()})
    assert screened.finding.code == "attachment.archive-unreadable"
    assert screened.finding.is_indeterminate


def test_the_limits_apply_to_all_archives_of_a_package_together(monkeypatch):
    opened = []
    monkeypatch.setattr("axis.envelope.screening.MAX_ENTRIES", 10)
    original = zipfile.ZipFile.open
    archive = build_zip(dict.fromkeys("abcdef", b""))
    monkeypatch.setattr(zipfile.ZipFile, "open", lambda *a: opened.append(1) or original(*a))
    first, *others = screen(dict.fromkeys(("a.zip", "b.zip", "c.zip"), archive))
    assert first.finding is None
    assert all(other.finding.is_indeterminate for other in others)
    assert len(opened) == 12  # the head and the digest of each entry of the first archive


def test_other_archives_are_reported_as_not_inspected():
    assert find("ho-so.rar", b"Rar!\x1a\x07\x00" + bytes(20)) == "attachment.archive-unsupported"


def _pack(files, method=zipfile.ZIP_DEFLATED):
    with zipfile.ZipFile(written := io.BytesIO(), "w", method) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return written.getvalue()


UNUSUAL = {
    "bzip2": lambda files: _pack(files, zipfile.ZIP_BZIP2),
    "deflate64": lambda files: re.sub(rb"(?s)(PK\x01\x02.{6})\x08", b"\\1\x09", _pack(files)),
    "other slashes": lambda files: _pack(files).replace(b"ho-so/", b"ho-so\\", 1),
    "name in a code page": lambda files: _pack(files).replace("ô".encode(), b"\xf4\xf4"),
    "padded": lambda files: _pack(files) + bytes(70_000),
}


@pytest.mark.parametrize("build", UNUSUAL.values(), ids=UNUSUAL)
def test_an_archive_that_other_tools_extract_is_uninspected_and_not_damaged(build):
    files = {"ho-so/công-van.pdf": b"%PDF-1.4"}
    assert find("a.zip", build(files)) == "attachment.archive-unsupported"
    assert find("a.zip", build(files | {"b.exe": b"x"})) == "attachment.executable"


def test_the_metadata_of_a_mac_and_a_misnamed_file_are_no_damaged_archives():
    files = {
        "a.zip": WORKBOOK,
        "__MACOSX/._a.zip": b"\0\5\x16\7" + bytes(170),
        "b.zip": b"%PDF-1.4",
    }
    assert find("ho-so.zip", build_zip(files)) is None


def test_the_result_does_not_depend_on_the_order_of_entries(monkeypatch):
    monkeypatch.setattr("axis.envelope.screening.MAX_NESTED_BYTES", 0)
    rng = random.Random(1)
    files = [(f"{n}.bmp", bytes([n]) * 9000) for n in range(9)]
    files += [("a.docx", WORKBOOK), ("b.rar", b"Rar!\x1a\x07\0"), ("c.7z", b"7z\xbc\xaf\x27\x1c")]
    results = [screen({"a.zip": _pack(dict(rng.sample(files, len(files))))})[0] for _ in range(9)]
    assert len({(result.finding, result.members) for result in results}) == 1
    assert results[0].finding.code == "attachment.archive-unsupported"


def test_a_dossier_with_hundreds_of_office_files_is_inspected():
    word = build_zip({"[Content_Types].xml": b"", **{f"word/{n}.xml": b"x" for n in range(15)}})
    assert find("ho-so.zip", build_zip({f"{n}.docx": word for n in range(400)})) is None


@pytest.mark.parametrize(
    "head", [b"Rar!\x1a\x07\0", b"a.pdf".ljust(257, b"\0") + b"ustar", b"\xd0\xcf\x11\xe0", b"see "]
)
def test_a_container_or_a_mention_is_not_a_pdf_file(head):
    content = head + b"%PDF-1.4" + (b" files" if head == b"see " else b"\n")
    assert not screen({"ho-so": content})[0].is_pdf


def test_a_wrapped_pdf_is_recognised_with_the_digest_of_the_file_inside():
    (screened,) = screen({"van-ban": build_zip({"1": b"%PDF-1.4"})})
    assert screened.is_pdf
    assert screened.members == (hashlib.sha256(b"%PDF-1.4").digest(),)


def test_lint_warns_of_an_executable():
    remarks = lint_package(build_package(document(), {"Chi thi.pdf.exe": PROGRAM}))
    assert "lint.attachment-executable" in [remark.code for remark in remarks]


def build_misleading_zip(kind):
    """Return an archive from which some tool extracts a program that its table does not show."""
    with zipfile.ZipFile(written := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("a.pdf", b"%PDF-1.4")
        if kind == "unicode":
            info = zipfile.ZipInfo("readme.txt")
            info.extra = b"\x75\x70\x0c\0\x01\0\0\0\0run.bat"
            archive.writestr(info, "dir")
        elif kind == "unlisted":
            archive.writestr("run.exe", PROGRAM)
            archive.filelist.pop()
        elif kind == "empty":
            archive.writestr("inner.zip", build_zip({"run.exe": PROGRAM}))
            archive.filelist[1].file_size = archive.filelist[1].CRC = 0
    return (build_zip({"run.exe": PROGRAM}) if kind == "appended" else b"") + written.getvalue()


@pytest.mark.parametrize("kind", ["unicode", "unlisted", "appended", "empty"])
def test_a_file_that_the_table_of_an_archive_hides_is_not_called_clean(kind):
    expected = "archive-unsupported" if kind == "empty" else "executable"
    assert find("a.zip", build_misleading_zip(kind)) == f"attachment.{expected}"


def test_a_block_finds_a_file_in_an_archive_that_poses_as_a_document():
    (screened,) = screen({"a.zip": build_zip({"mimetype": b"x", "Chi thi.doc": b"blocked"})})
    assert hashlib.sha256(b"blocked").digest() in screened.members


SPLITTERS = {
    "zip": "zip -q -s 64k a.zip",
    "zip64": "zip -q -fz -s 64k a.zip",
    "7-Zip's zip": "7z a -v64k a.zip",
    "7z": "7z a -v64k a.7z",
}


def split(folder, command, last_name="c.pdf"):
    """Return the volumes that a real program makes of three files."""
    if shutil.which(program := command.split()[0]) is None:
        pytest.skip(f"needs {program}")
    files = {"b.docx": WORKBOOK, "b.pdf": random.Random(1).randbytes(150_000), last_name: b"x"}
    for name, content in files.items():
        (folder / name).write_bytes(content)
    subprocess.run([*command.split(), *files], cwd=folder, check=True, capture_output=True)
    return {path.name: path.read_bytes() for path in sorted(folder.glob("a.*"))}


@pytest.mark.parametrize("command", SPLITTERS.values(), ids=SPLITTERS)
def test_the_volumes_of_a_split_archive_are_uninspected_and_not_damaged(tmp_path, command):
    volumes = split(tmp_path, command)
    assert len(volumes) == 3
    for name, content in volumes.items():
        assert find_file_problem(tmp_path / name) is None
        assert find(name, content) == "attachment.archive-unsupported"
        if name != "a.zip":  # the Java SDK never wraps this extension
            assert find(name, build_zip({"wrapped": content})) == "attachment.archive-unsupported"
    assert find("all.zip", build_zip(volumes)) == "attachment.archive-unsupported"


@pytest.mark.parametrize("command", [SPLITTERS["zip"], SPLITTERS["7-Zip's zip"]])
def test_splitting_does_not_hide_a_script(tmp_path, command):
    findings = {find(*volume) for volume in split(tmp_path, command, "c.bat").items()}
    assert "attachment.executable" in findings


@pytest.mark.parametrize("command", ["zip -q -P x -s 64k a.zip", "7z a -px -v64k a.zip"])
def test_splitting_does_not_hide_encryption(tmp_path, command):
    first, *_ = split(tmp_path, command).items()
    assert find(*first) == "attachment.archive-unreadable"


def test_volumes_from_outside_are_uninspected(shared):
    files = sorted((shared / "cases/reports/files").glob("ho-so.z*"))
    assert {find(f.name, f.read_bytes()) for f in files} == {"attachment.archive-unsupported"}


@pytest.mark.parametrize("pattern", ["a.{:03d}", "a.zip.{:02d}"])
def test_volumes_that_were_cut_from_an_archive_keep_their_names(pattern):
    archive = build_zip({"a.pdf": random.Random(1).randbytes(9000)})
    for number, start in enumerate(range(0, len(archive), 4000), 1):
        name, content = pattern.format(number), archive[start : start + 4000]
        assert find(name, content) == "attachment.archive-unsupported"
        assert not is_zip_wrapped(content, name)


def test_an_archive_that_poses_as_a_volume_is_still_inspected():
    archive = build_zip({"a.pdf": PROGRAM})
    assert find("a.z01", archive) == find("a.zip.002", archive) == "attachment.executable"
    assert find("a.zip", archive[:-18] + b"\1" + archive[-17:]) == "attachment.executable"
    assert find("a.z01", PROGRAM) == "attachment.executable"


@pytest.mark.parametrize("lean", [True, False])
@pytest.mark.parametrize("after", [b"", b"\n%%EOF\n"])
@pytest.mark.parametrize("head", [b"%PDF-1.4\n", b"\xff\xd8\xff", b"\xd0\xcf\x11\xe0", b"text"])
def test_an_archive_that_is_appended_to_another_file_is_inspected(head, after, lean):
    host = head + b"x" * 9000
    harmful, clean = (host + build_zip({"a.pdf": c}) + after for c in (PROGRAM, b"%PDF-1.4"))
    locked = host + _encrypt(build_zip({"a": b"x"})) + after
    files = {"a": harmful, "b": build_zip({"b": harmful}), "c": locked, "d": clean}
    *refused, passed = screen(files, lean=lean)
    details = ["a.pdf: Windows program", "b: a.pdf: Windows program", "password-protected"]
    assert [each.finding.detail for each in refused] == details
    assert (passed.finding, passed.is_pdf) == (None, head.startswith(b"%PDF"))
    assert passed.members == (hashlib.sha256(b"%PDF-1.4").digest(),)


def test_a_document_that_stores_an_archive_in_pieces_is_not_damaged():
    theme = build_zip({"theme.xml": random.Random(1).randbytes(2000)})
    pieces = theme[:500] + b"record" + theme[500:] + bytes(512)
    assert find("a.xls", b"\xd0\xcf\x11\xe0" + pieces) is None
    assert find("a.pdf", b"%PDF-1.4\n" + pieces) == "attachment.archive-unsupported"
