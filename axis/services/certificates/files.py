"""Find certificates in files, folders, bundles and lists, and register the usable ones.

A list is a table with the column ``file``, relative to the list's own folder, and ``office``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Final

import sqlalchemy as sa

from axis.bilingual import localize
from axis.directory.column_names import OFFICE_COLUMNS
from axis.errors import AxisError, FaultCategory
from axis.formats.problems import TableErrorCollector, TableRefusedError
from axis.formats.reading import read_table, read_table_file
from axis.formats.spelling import fold_diacritics
from axis.services.certificates.registry import register_certificate
from axis.services.offices.queries import load_current_directory
from axis.store.engine import transaction
from axis.store.review import review_change
from axis.trust.certificates import Certificate, parse_leaf_certificates
from axis.trust.effects import RightChange

#: Extensions of certificate files. A folder may contain other files, such as keys.
_CERTIFICATE_SUFFIXES: Final = frozenset(
    {".pem", ".crt", ".cer", ".der", ".p7b", ".p7c", ".spc", ".p12", ".pfx"}
)
_LIST_SUFFIXES: Final = frozenset({".csv", ".tsv", ".txt", ".xlsx", ".xls", ".ods"})
_COLUMNS: Final = {
    "file": "tệp; tên tệp; tệp chứng thư; tệp chứng thư số; chứng thư; chứng thư số; certificate",
    "office": f"{OFFICE_COLUMNS['code']}; code",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class CertificateCandidate:
    """A certificate that was read from a file and is to be registered for an office.

    If the file could not be read, ``certificate`` holds the error.
    """

    file: str
    certificate: Certificate | AxisError
    office: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class CertificateImportResult:
    """The outcome of registering one certificate from a file."""

    found: CertificateCandidate
    is_new: bool = False  #: it was not registered before
    is_bound: bool = False  #: it was newly bound to the office
    error: AxisError | None = None  #: why it was not registered


def find_certificates(
    paths: Sequence[Path], *, office: str | None, password: bytes | None
) -> list[CertificateCandidate]:
    """Load the non-CA certificates from the given files, folders and certificate lists.

    Args:
        paths: the files, folders and lists to search.
        office: the default office code, used where a list names none.
        password: the password of P12 files.

    Raises:
        TableRefusedError: a list cannot be read.
    """
    return [
        CertificateCandidate(
            file=str(path if isinstance(file, AxisError) else file),
            certificate=certificate,
            office=code,
        )
        for path in paths
        for file, code in _iter_certificate_files(path, office)
        for certificate in _read_certificates(file, password)
    ]


def register_certificates(
    engine: sa.Engine,
    certificates: Sequence[CertificateCandidate],
    *,
    valid_from: datetime | None,
    valid_to: datetime | None,
    now: datetime,
) -> Iterator[CertificateImportResult]:
    """Register each certificate, continuing with the others if one is invalid.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    directory = load_current_directory(engine) if len(certificates) > 1 else None
    if directory is not None:  # an approval is for all of them
        with transaction(engine) as connection:
            review_change(connection, *filter(None, map(_describe_candidate, certificates)))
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
            if error.fault is not FaultCategory.INPUT:
                raise
            yield CertificateImportResult(found=found, error=error)
        else:
            yield CertificateImportResult(found=found, is_new=is_new, is_bound=is_bound)


def _describe_candidate(found: CertificateCandidate) -> RightChange | None:
    if isinstance(certificate := found.certificate, AxisError):
        return None
    named = f"{certificate.subject} → {found.office or '–'}."
    return RightChange(
        commands=("cert register",),
        text=localize("A certificate is registered: {named}", named=named),
        key=f"{certificate.sha256.hex()} {found.office}",
        is_national=True,
    )


def _iter_certificate_files(
    path: Path, office: str | None
) -> Iterator[tuple[Path | AxisError, str | None]]:
    """Yield each certificate file together with its office code."""
    if path.is_dir():
        files = (file for file in path.rglob("*") if file.suffix.lower() in _CERTIFICATE_SUFFIXES)
        yield from ((file, office) for file in sorted(files))
    elif path.suffix.lower() not in _LIST_SUFFIXES or b"BEGIN CERT" in (
        data := read_table_file(path)
    ):
        yield path, office
    else:
        problems = TableErrorCollector()
        table = read_table(
            data, problems, required=("file",), optional=("office",), filled=(), names=_COLUMNS
        )
        if problems:
            raise TableRefusedError.from_problems(problems.sorted(), source=path.name)
        files_by_name: dict[str, list[Path]] = {}
        for line in table.lines:
            code = line.cells.get("office") or office
            if line.cells["file"]:
                yield _resolve_listed_file(path.parent, line.cells["file"], files_by_name), code
            else:
                place = line.place("file")
                yield AxisError("directory.missing-value", place=place, column="file"), code


def _resolve_listed_file(
    folder: Path, filename: str, files_by_name: dict[str, list[Path]]
) -> Path | AxisError:
    """Find the file that a certificate list names, allowing for spelling differences.

    Args:
        folder: the folder of the list.
        filename: the file name; case and diacritics are ignored, and the extension is optional.
        files_by_name: a cache of the folder's files by normalised name, filled on first use.
    """
    path = folder / filename.replace("\\", "/")
    if path.exists():
        return path
    for file in [] if files_by_name else folder.iterdir():
        if file.suffix.lower() in _CERTIFICATE_SUFFIXES:
            for name in {fold_diacritics(file.name), fold_diacritics(file.stem)}:
                files_by_name.setdefault(name, []).append(file)
    found = files_by_name.get(fold_diacritics(path.name), [])
    if len(found) == 1:
        return found[0]
    return AxisError("certificate.no-file", file=path.name, folder=str(folder))


def _read_certificates(
    file: Path | AxisError, password: bytes | None
) -> Sequence[Certificate | AxisError]:
    if isinstance(file, AxisError):
        return [file]
    try:
        return parse_leaf_certificates(read_table_file(file), source=str(file), password=password)
    except AxisError as error:
        return [error]
