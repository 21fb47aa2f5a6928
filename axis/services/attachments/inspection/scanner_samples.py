"""Build the small, harmless files that show what a virus scanner can look into."""

from __future__ import annotations

import gzip
import io
import struct
import zipfile
import zlib
from typing import Final

#: The test file that all virus scanners report, reversed so that they do not report this module.
_TEST_FILE: Final = b"*H+H$!ELIF-TSET-SURIVITNA-DRADNATS-RACIE$}7)CC7)^P(45XZP\\4[PA@%P!O5X"[::-1]
_NESTING: Final = 40  #: more levels than ClamAV opens by default


def build_samples() -> dict[str, bytes]:
    """Return files that a scanner must not call clean, by what they test. The first is plain."""
    hidden = gzip.compress(_TEST_FILE, mtime=0)  # a scanner sees it only if it opens the archive
    nested = _TEST_FILE
    for _ in range(_NESTING):
        nested = gzip.compress(nested, mtime=0)
    return {
        "plain": _TEST_FILE,
        "zip": _build_zip(hidden),
        "7z": _build_7z(hidden),
        "rar": _build_rar(hidden),
        "encrypted": _build_zip(bytes(64), flags=1),
        "oversized": nested,
    }


def _build_zip(content: bytes, *, flags: int = 0) -> bytes:
    written = io.BytesIO()
    with zipfile.ZipFile(written, "w") as archive:
        archive.writestr("a", content)
    data = bytearray(written.getvalue())
    data[6] = data[data.rindex(b"PK\x01\x02") + 8] = flags
    return bytes(data)


def _build_7z(content: bytes) -> bytes:
    """Return a 7z archive with one stored file of less than 128 bytes."""
    size = bytes([len(content)])
    header = (
        b"\x01\x04\x06\x00\x01\x09" + size + b"\x00"  # one packed stream
        b"\x07\x0b\x01\x00\x01\x01\x00\x0c" + size + b"\x00\x08\x00\x00"  # which is only copied
        b"\x05\x01\x11\x05\x00a\x00\x00\x00\x00\x00"  # into one file named "a"
    )
    start = struct.pack("<QQI", len(content), len(header), zlib.crc32(header))
    return (
        b"7z\xbc\xaf\x27\x1c\x00\x04"
        + struct.pack("<I", zlib.crc32(start))
        + start
        + content
        + header
    )


def _build_rar(content: bytes) -> bytes:
    """Return a RAR 4 archive with one stored file."""

    def build_block(kind: int, flags: int, fields: bytes) -> bytes:
        block = struct.pack("<BHH", kind, flags, 7 + len(fields)) + fields
        return struct.pack("<H", zlib.crc32(block) & 0xFFFF) + block

    size, checksum = len(content), zlib.crc32(content)
    entry = struct.pack("<IIBIIBBHI", size, size, 2, checksum, 0x210000, 20, 0x30, 1, 0x20) + b"a"
    blocks = build_block(0x73, 0, bytes(6)) + build_block(0x74, 0x8000, entry)
    return b"Rar!\x1a\x07\x00" + blocks + content + build_block(0x7B, 0x4000, b"")
