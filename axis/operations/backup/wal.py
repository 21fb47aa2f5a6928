"""Compare the write-ahead log in a backup with the point at which its replay has ended.

PostgreSQL takes a missing, unreadable or corrupt segment for the regular end of the log.
"""

from __future__ import annotations

import re
import struct
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

_SEGMENT_PATTERN: Final = "[0-9A-F]" * 24
_HISTORY_PATTERN: Final = re.compile(rb"(\s*\d+\t[0-9A-F]+/[0-9A-F]+\t.*\n)+\s*")
_PAGE_BYTES: Final = 8192
_HEADER_BYTES: Final = 24  #: of a record, and of a page other than a segment's first
_LONG_HEADER_BYTES: Final = 40
_MAX_RECORD_BYTES: Final = 1 << 30


def list_segments(folder: Path) -> list[Path]:
    """Return the segments in a folder in order, except one that has received nothing yet."""
    partial = folder.glob(f"{_SEGMENT_PATTERN}.partial")
    begun = (path for path in partial if (data := _read(path)) is None or data.strip(b"\0"))
    return sorted({*begun, *folder.glob(_SEGMENT_PATTERN)})


def has_gap(folder: Path, generation: Path) -> bool:
    """Return whether a segment is missing between a generation and the newest one in a folder."""
    if not (own := list_segments(generation / "data/pg_wal")):
        return False
    per_log = (1 << 32) // own[0].stat().st_size
    first, *others = (
        int(path.name[8:16], 16) * per_log + int(path.name[16:24], 16)
        for path in (own[-1], *folder.glob(f"{_SEGMENT_PATTERN}*"))
    )
    later = {number for number in others if number > first}
    return len(later) < max(later, default=first) - first


class WalEnd(NamedTuple):
    """The last page that a receiver has written."""

    system_id: int  #: of the cluster
    timeline: int
    segment_bytes: int
    start: int  #: the page's position in the log
    page: bytes  #: without the zeros that follow the log

    @property
    def position(self) -> int:
        """The position up to which the log has been received."""
        return self.start + len(self.page)

    def name_segment(self, offset: int = 0) -> str:
        """Return the name of the page's segment, or of one at an offset from it."""
        high, low = divmod(
            self.start // self.segment_bytes + offset, (1 << 32) // self.segment_bytes
        )
        return f"{self.timeline:08X}{high:08X}{low:08X}"

    def differs_from(self, folder: Path) -> bool:
        """Return whether a folder has other bytes there. Zeros may be holes from a power cut."""
        segment = _read(folder / f"{self.name_segment()}.partial") or b""
        other = segment[self.start % self.segment_bytes :]
        return any(own and own != byte for own, byte in zip(self.page, other, strict=False))


def read_wal_end(folder: Path) -> WalEnd | None:
    """Return the end of the log in a folder, or None if its last page is missing or damaged."""
    last = max(list_segments(folder), default=None)
    content = (_read(last) if last else None) or b""
    if last is None or len(content) < _LONG_HEADER_BYTES:
        return None
    system_id, size = struct.unpack_from("=QI", content, _HEADER_BYTES)
    timeline, high, low = struct.unpack(">III", bytes.fromhex(last.stem))
    written = content.rstrip(b"\0")
    offset = max(len(written) - 1, 0) // _PAGE_BYTES * _PAGE_BYTES
    start = (high << 32) + low * size + offset
    if size != len(content) or struct.unpack_from("=Q", content, offset + 8) != (start,):
        return None
    return WalEnd(system_id, timeline, size, start, written[offset:])


class WalSnapshot:
    """The extent of a WAL folder before a replay. A running receiver may add to it afterwards."""

    def __init__(self, folder: Path, generation: Path) -> None:
        self.folder, self._own = folder, list_segments(generation / "data/pg_wal")
        self.segment_bytes = self._own[0].stat().st_size
        next(folder.iterdir(), None)  # glob would take an unreadable folder for an empty one
        self._last = max(list_segments(folder), default=None)
        self._tail = _read(self._last) if self._last else None

    def link_preferred_files(self, target: Path) -> None:
        """Link the valid history files, and the generation's segments that the stream lacks."""
        for path in self.folder.glob("*.history"):
            if _HISTORY_PATTERN.fullmatch(_read(path) or b""):
                (target / path.name).symlink_to(path)
        for path in self._own:
            streamed = _read(self.folder / f"{path.name}.partial") or b""
            if len(path.read_bytes().rstrip(b"\0")) >= len(streamed.rstrip(b"\0")):
                (target / path.name).symlink_to(path)

    def find_damage(self, data: Path) -> Path | None:
        """Return the file at which the replay into a data folder has ended early, if it has."""
        if self._last is None:
            return None
        history = max(data.glob("pg_wal/*.history")).read_text().strip().splitlines()
        parent, position = history[-1].split()[:2]
        high, low = (int(part, 16) for part in position.split("/"))
        timeline, last_high, last_low = struct.unpack(">III", bytes.fromhex(self._last.stem))
        start = (last_high << 32) + last_low * self.segment_bytes
        path = self.folder / f"{int(parent):08X}{high:08X}{low // self.segment_bytes:08X}"
        if timeline != int(parent):
            return self.folder / f"{timeline:08X}.history" if timeline > int(parent) else None
        return None if self._is_last_record(path, (high << 32) + low, start) else path

    def _is_last_record(self, path: Path, end: int, start: int) -> bool:
        """Return whether at most a part of one record follows ``end``, as after any lost stream.

        ``path`` is the segment of that position, and the last segment begins at ``start``.
        """
        tail, size = self._tail or b"", self.segment_bytes
        if end >= start + size:
            return True
        written = len(tail.rstrip(b"\0")) if self._last and self._last.suffix else size
        if len(tail) != size:
            return False
        if end % _PAGE_BYTES == 0:
            end += _HEADER_BYTES if end % size else _LONG_HEADER_BYTES
        if start + written <= end + _HEADER_BYTES:
            return True
        header = (tail if end >= start else _read(path) or b"")[end % size :][:16]
        length, _, previous = struct.unpack("=IIQ", header.ljust(16, b"\0"))
        page = (written - 1) // _PAGE_BYTES * _PAGE_BYTES
        if start + page < end:
            return bool(0 < end - previous < _MAX_RECORD_BYTES and end + length >= start + written)
        # A page's header has the remaining length of the record that continues on it.
        (rest,) = struct.unpack_from("=I", tail, page + 16)
        is_same_record = 0 <= start + page - end - (length - rest) <= length // 100 + _HEADER_BYTES
        return bool(is_same_record and page + _LONG_HEADER_BYTES + rest >= written)


def _read(path: Path) -> bytes | None:
    """Return a file's content, or None. A partial segment may just have been completed."""
    for name in (path, path.with_name(path.name.removesuffix(".partial"))):
        with suppress(OSError):
            return name.read_bytes()
    return None
