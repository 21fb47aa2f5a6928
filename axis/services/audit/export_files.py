"""Read the files of an export from its ZIP file or its folder, within limits."""

from __future__ import annotations

import hashlib
import io
import re
import zipfile
import zlib
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Final, TypeVar, cast

import msgspec

from axis.envelope.unzip import has_hidden_content, has_stated_size, list_entry_names
from axis.errors import AxisError
from axis.formats.bounded import SMALL_FILE_BYTES
from axis.structs import prepare_struct_type

#: A ZIP file may unpack to this multiple of its size, plus the size of a small file.
MAX_EXPANSION: Final = 100
#: The files that macOS, Windows and office programs leave in a folder that someone has opened.
LITTER: Final = re.compile(
    r"(^|/)(\.DS_Store|\._[^/]*|Thumbs\.db|desktop\.ini|~\$[^/]*|\.~lock\.[^/]*#)$"
)
_READ_ERRORS: Final = (zipfile.BadZipFile, zlib.error, RuntimeError, EOFError, OSError)
_T = TypeVar("_T")


@dataclass(frozen=True, slots=True)
class ExportFiles:
    """The files in one folder of an export, and below it. Failures are ``audit.export-damaged``."""

    name: str  #: the place as the user has named it
    sizes: Mapping[str, int]  #: in bytes, by path
    opener: Callable[[str], IO[bytes]]
    prefix: str = ""

    def locate(self, path: str) -> str:
        """Return the name of a file for messages."""
        return f"{self.name}/{self.prefix}{path}"

    def split(self, marker: str) -> list[ExportFiles]:
        """Return each folder that has a file with this name. No file may be outside them."""
        prefixes = [p.removesuffix(marker) for p in self.sizes if p.rpartition("/")[2] == marker]
        if not prefixes:
            raise AxisError("audit.not-an-export", path=self.name)
        found: dict[str, dict[str, int]] = {p: {} for p in ([""] if "" in prefixes else prefixes)}
        for path, size in self.sizes.items():
            prefix = "" if "" in found else path[: path.rfind("/") + 1]
            if prefix not in found:
                raise AxisError("audit.file-unlisted", path=self.locate(path))
            found[prefix][path.removeprefix(prefix)] = size
        return [replace(self, sizes=found[prefix], prefix=prefix) for prefix in sorted(found)]

    @contextmanager
    def open(self, path: str) -> Iterator[IO[bytes]]:
        """Yield a file for reading."""
        try:
            if path not in self.sizes:
                raise FileNotFoundError(path)
            with self.opener(self.prefix + path) as file:
                yield file
        except PermissionError:
            raise
        except _READ_ERRORS as error:
            raise AxisError("audit.export-damaged", path=self.locate(path)) from error

    def read(self, path: str) -> bytes:
        """Return the content of a small file."""
        if self.sizes.get(path, 0) > SMALL_FILE_BYTES:
            raise AxisError("audit.file-too-large", path=self.locate(path))
        with self.open(path) as file:
            return file.read(SMALL_FILE_BYTES)

    def decode(self, path: str, kind: type[_T]) -> _T:
        """Return the value in a small JSON file."""
        try:
            return msgspec.json.decode(self.read(path), type=prepare_struct_type(kind))
        except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
            raise AxisError("audit.export-damaged", path=self.locate(path)) from error

    def verify(self, digests: Mapping[str, str], unlisted: Collection[str]) -> None:
        """Check that there are exactly the files with these SHA-256 hashes, and ``unlisted``."""
        for path, digest in digests.items():
            with self.open(path) as file:
                if hashlib.file_digest(file, "sha256").hexdigest() != digest:  # type: ignore[call-overload]
                    raise AxisError("audit.export-damaged", path=self.locate(path))
        for path in sorted(self.sizes.keys() - {*digests, *unlisted}):
            raise AxisError("audit.file-unlisted", path=self.locate(path))


@contextmanager
def open_export(path: Path, content: bytes | None = None) -> Iterator[ExportFiles]:
    """Yield the files in a folder or a ZIP file, whose ``content`` may be in memory.

    Raises:
        AxisError: ``audit.not-an-export``, ``audit.file-too-large`` or ``audit.export-damaged``.
    """
    with ExitStack() as stack:  # it also closes the files that a failed check has left open
        if content is None and path.is_dir():
            found = {p.relative_to(path).as_posix(): p for p in path.rglob("*") if p.is_file()}
            sizes = {name: p.stat().st_size for name, p in found.items() if not LITTER.search(name)}
            yield ExportFiles(str(path), sizes, lambda n: stack.enter_context(found[n].open("rb")))
            return
        try:
            archive = stack.enter_context(zipfile.ZipFile(io.BytesIO(content) if content else path))
            refuse_ambiguous_zip(archive)
        except (zipfile.BadZipFile, RuntimeError, ValueError) as error:
            raise AxisError("audit.not-an-export", path=str(path)) from error
        sizes = _list_zip_files(archive, path, len(content) if content else path.stat().st_size)
        if name := find_damaged_entry(archive):
            raise AxisError("audit.export-damaged", path=f"{path}/{name}")
        yield ExportFiles(str(path), sizes, lambda name: stack.enter_context(archive.open(name)))


def refuse_ambiguous_zip(archive: zipfile.ZipFile) -> None:
    """Raise ``zipfile.BadZipFile`` if another program could extract other files than we read."""
    if has_hidden_content(archive, file := cast("IO[bytes]", archive.fp)):
        raise zipfile.BadZipFile("the archive has content that its directory does not list")
    for info in archive.infolist():
        names = list_entry_names(info, file)
        is_ignored = all(name.endswith("/") or LITTER.search(name) for name in names)
        if not is_ignored and len({name.rpartition("/")[2] for name in names}) > 1:
            raise zipfile.BadZipFile("a file has two names")


def find_damaged_entry(archive: zipfile.ZipFile) -> str | None:
    """Return the name of an entry whose data is not exactly what the directory states."""
    for info in archive.infolist():
        with suppress(zlib.error):
            if has_stated_size(info, cast("IO[bytes]", archive.fp)):
                continue
        return info.filename
    return None


def _list_zip_files(archive: zipfile.ZipFile, path: Path, size_bytes: int) -> dict[str, int]:
    sizes = {}
    for info in archive.infolist():
        # zipfile does not limit the output of one decompression step for other methods.
        is_bounded = info.compress_type in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)
        if info.filename in sizes or not is_bounded:
            raise AxisError("audit.file-unlisted", path=f"{path}/{info.filename}")
        if not info.is_dir() and not LITTER.search(info.filename):
            sizes[info.filename] = info.file_size
    unpacked = sum(info.file_size for info in archive.infolist())  # ignored files are checked too
    if unpacked > MAX_EXPANSION * size_bytes + SMALL_FILE_BYTES:
        raise AxisError("audit.file-too-large", path=str(path))
    return sizes
