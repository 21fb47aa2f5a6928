"""A detached attachment is handed out under a name that fits its bytes."""

import hashlib
from uuid import uuid4

import pytest

from axis.services.deliveries.detached_attachments import choose_file_name
from axis.store.bodies.disk import DiskBodyStore
from axis.store.detached_attachments import PackageAttachmentRecord
from tests.support.attachments import build_zip


@pytest.mark.parametrize(
    ("name", "content", "expected"),
    [
        ("scan.bmp", b"BM", "002-scan.bmp"),
        ("scan.bmp", build_zip({"a.bmp": b"BM"}), "002-scan.bmp.zip"),
        ("a.zip.001", build_zip({"a.bmp": b"BM"})[:40], "002-a.zip.001"),
        ("a.docx", build_zip({"[Content_Types].xml": b""}), "002-a.docx"),
    ],
    ids=["plain", "wrapped", "volume", "document"],
)
def test_only_a_wrapped_file_is_named_as_an_archive(tmp_path, name, content, expected):
    bodies = DiskBodyStore(tmp_path)
    bodies.put(content)
    part = PackageAttachmentRecord(
        package_id=uuid4(),
        content_id="1",
        position=2,
        name=name,
        content_type=None,
        digest=hashlib.sha256(content).digest(),
        size_bytes=len(content),
    )
    assert choose_file_name(bodies, part, 2) == expected
