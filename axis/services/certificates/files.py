"""Find certificates in files, folders, bundles and lists, and register all that can be used.

A list is a table with the column ``file``, relative to the list's own folder, and ``office``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Final

import sqlalchemy as sa

from axis.directory.column_names import OFFICE_COLUMNS
from axis.errors import AxisError, Fault
from axis.formats.problems import Problems, TableRefusedError
from axis.formats.reading import load_list, read_table
from axis.formats.spelling import fold
from axis.services.certificates.registry import register_certificate
from axis.services.offices.queries import current_directory
from axis.trust.certificates import Certificate, read_each

#: Endings of files with certificates; a folder may contain others, such as keys.
_CERTIFICATES: Final = frozenset(
    {".pem", ".crt", ".cer", ".der", ".p7b", ".p7c", ".spc", ".p12", ".pfx"}
)
_LISTS: Final = frozenset({".csv", ".tsv", ".txt", ".xlsx", ".xls", ".ods"})
_COLUMNS: Final = {
    "file": "tệp; tên tệp; tệp chứng thư; tệp chứng thư số; chứng thư; chứng thư số; certificate",
    "office": f"{OFFICE_COLUMNS['code']}; code",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class FoundCertificate:
    """A certificate in a file, or why it cannot be read; and the office that it shall sign for."""

    file: str
    certificate: Certificate | AxisError
    office: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class RegisteredFile:
    """What became of a certificate."""

    found: FoundCertificate
    is_new: bool = False  #: it was not registered before
    is_bound: bool = False  #: it may newly sign for the office
    error: AxisError | None = None  #: why it was not registered


def find_certificates(
    paths: Sequence[Path], *, office: str | None, password: bytes | None
) -> list[FoundCertificate]:
    """Return the certificates of files, folders and lists, without those of authorities.

    Args:
        paths: what to look at.
        office: the code of the office of those for which a list names none.
        password: of P12 files.

    Raises:
        TableRefusedError: a list cannot be read.
    """
    return [
        FoundCertificate(
            file=str(path if isinstance(file, AxisError) else file),
            certificate=certificate,
            office=code,
        )
        for path in paths
        for file, code in _files(path, office)
        for certificate in _certificates(file, password)
    ]


def register_certificates(
    engine: sa.Engine,
    certificates: Sequence[FoundCertificate],
    *,
    valid_from: datetime | None,
    valid_to: datetime | None,
    now: datetime,
) -> Iterator[RegisteredFile]:
    """Register certificates one by one; what is wrong with one does not stop the others.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    directory = current_directory(engine) if len(certificates) > 1 else None
    for found in certificates:
        try:
            if isinstance(found.certificate, AxisError):
                raise found.certificate
            is_new, is_bound = register_certificate(
                engine,
                found.certificate,
                office=found.office,
                valid_from=valid_from if found.office else None,
                valid_to=valid_to if found.office else None,
                now=now,
                directory=directory,
            )
        except AxisError as error:
            if error.fault is not Fault.INPUT:
                raise
            yield RegisteredFile(found=found, error=error)
        else:
            yield RegisteredFile(found=found, is_new=is_new, is_bound=is_bound)


def _files(path: Path, office: str | None) -> Iterator[tuple[Path | AxisError, str | None]]:
    """Yield the files with certificates, each with the code of its office."""
    if path.is_dir():
        files = (file for file in path.rglob("*") if file.suffix.lower() in _CERTIFICATES)
        yield from ((file, office) for file in sorted(files))
    elif path.suffix.lower() not in _LISTS or b"BEGIN CERT" in (data := load_list(path)):
        yield path, office
    else:
        problems = Problems()
        table = read_table(
            data, problems, required=("file",), optional=("office",), filled=(), names=_COLUMNS
        )
        if problems:
            raise TableRefusedError.of(problems.sorted(), source=path.name)
        beside: dict[str, list[Path]] = {}
        for line in table.lines:
            code = line.cells.get("office") or office
            if line.cells["file"]:
                yield _named(path.parent, line.cells["file"], beside), code
            else:
                place = line.place("file")
                yield AxisError("directory.missing-value", place=place, column="file"), code


def _named(folder: Path, written: str, beside: dict[str, list[Path]]) -> Path | AxisError:
    """Return the file that a list names, as a path or with a name that people take for the same.

    Args:
        folder: of the list.
        written: the name; letter case and marks do not count, the ending may be missing.
        beside: the files of the folder by their names, which are read when they are needed.
    """
    path = folder / written.replace("\\", "/")
    if path.exists():
        return path
    for file in [] if beside else folder.iterdir():
        if file.suffix.lower() in _CERTIFICATES:
            for name in {fold(file.name), fold(file.stem)}:
                beside.setdefault(name, []).append(file)
    found = beside.get(fold(path.name), [])
    if len(found) == 1:
        return found[0]
    return AxisError("certificate.no-file", file=path.name, folder=str(folder))


def _certificates(
    file: Path | AxisError, password: bytes | None
) -> Sequence[Certificate | AxisError]:
    if isinstance(file, AxisError):
        return [file]
    try:
        return read_each(load_list(file), source=str(file), password=password)
    except AxisError as error:
        return [error]
