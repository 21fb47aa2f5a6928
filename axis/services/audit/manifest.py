"""Sign and verify the manifest of an export, which lists its files and their digests."""

from __future__ import annotations

import hashlib
from dataclasses import replace
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.bilingual import BilingualText
from axis.durable import write_durably
from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.gap import GapStatement
from axis.ledger.logs import get_log_year, is_same_ledger, parse_log_number
from axis.ledger.note import (
    NoteSigner,
    VerifierKey,
    parse_note,
    verify_current_signature,
)
from axis.services.audit.export_files import ExportFiles, open_export
from axis.services.audit.rows import ExportFilter
from axis.services.audit.selection import FILTER_LABELS, describe_filter
from axis.services.audit.texts import describe_period, say
from axis.services.installation.key_files import read_signer
from axis.services.ledger.signing import get_log_origin, load_current_signer
from axis.settings import Settings

MANIFEST_KIND: Final = "axis-export/v1"
MANIFEST_FILE: Final = "manifest.json"
NOTE_FILE: Final = "manifest.note"


class ExportFile(msgspec.Struct, frozen=True):
    """The name, row count and digest of one file of an audit export."""

    name: str
    rows: int
    sha256: str
    until: int  #: log index after the last processed entry
    log: int = 0  #: the log of that index; 0 before version 1.2


class ExportManifest(msgspec.Struct, frozen=True, omit_defaults=True):
    """The manifest of an audit export, listing its checkpoint, filter and files."""

    kind: str
    origin: str
    size: int  #: number of processed log entries
    root: str  #: root of the checkpoint with that size
    choice: dict[str, str]
    format: str
    rows: int
    files: list[ExportFile]
    gaps: tuple[GapStatement, ...] = ()  #: all gaps of the ledger
    #: the logs that were read; the fields above describe the last. Empty before version 1.2.
    logs: tuple[int, ...] = ()
    unsigned: int = 0  #: entries of the period that were left out because they were not signed yet


def load_export_signer(settings: Settings, log: int, engine: sa.Engine | None = None) -> NoteSigner:
    """Load the signer for export manifests, falling back to the notary's key.

    Raises:
        AxisError: the key cannot be used.
    """
    name = f"{get_log_origin(settings, log)}/export"
    if settings.audit.key:
        return read_signer(settings.path(settings.audit.key), name)
    return load_current_signer(engine, settings, name, datetime.now(UTC))


def sign_manifest(folder: Path, manifest: ExportManifest, signer: NoteSigner) -> bytes:
    """Write and sign an export manifest, and return its SHA-256 hash."""
    content = encode_canonical(manifest)
    write_durably(folder / MANIFEST_FILE, content)
    digest = hashlib.sha256(content).digest()
    text = format_note_text(MANIFEST_KIND, digest)
    write_durably(folder / NOTE_FILE, signer.sign_note(text).encode())
    return digest


def verify_export(folder: Path, key: VerifierKey) -> ExportManifest:
    """Verify an audit export's manifest and every file that it lists.

    Raises:
        AxisError: the manifest is not signed by ``key``.
        AxisError: ``audit.export-damaged``: a file is missing or was modified.
        AxisError: ``audit.file-unlisted``: the folder has a file that the manifest does not list.
    """
    with open_export(folder) as files:
        return verify_folder(files, key)


def verify_folder(files: ExportFiles, key: VerifierKey) -> ExportManifest:
    """Verify the files of one export like :func:`verify_export`."""
    content, note = files.read(MANIFEST_FILE), parse_note(files.read(NOTE_FILE))
    name = note.signatures[0].name
    if is_same_ledger(key.name.removesuffix("/export"), name.removesuffix("/export")):
        key = replace(key, name=name)  # by default, the ledger's key signs under this name
    try:
        verify_current_signature(note, key)
    except AxisError as error:
        if any(line.key_id == key.key_id for line in note.signatures):
            raise
        raise AxisError("audit.other-export-key") from error
    if note.text != format_note_text(MANIFEST_KIND, hashlib.sha256(content).digest()):
        raise AxisError("audit.export-damaged", path=files.locate(MANIFEST_FILE))
    manifest = files.decode(MANIFEST_FILE, ExportManifest)
    files.verify({file.name: file.sha256 for file in manifest.files}, (MANIFEST_FILE, NOTE_FILE))
    return manifest


def describe_export(manifest: ExportManifest) -> tuple[list[BilingualText], list[BilingualText]]:
    """Return the lines that name an export's period and filters, and those on its limits."""
    begin, end = (
        (date if len(text) == len("2026-12-15") else datetime).fromisoformat(text) if text else None
        for text in (manifest.choice.get("begin"), manifest.choice.get("end"))
    )
    period = ExportFilter(begin=begin, end=end)
    filters = {key: value for key, value in manifest.choice.items() if key in FILTER_LABELS}
    lines = [describe_period(*period.time_bounds)]
    lines.append(say("filters" if filters else "unfiltered", filters=describe_filter(filters)))
    log, (since, until) = parse_log_number(manifest.origin), period.utc_bounds
    years = {since.year, (until - timedelta(microseconds=1)).year}
    is_one_log = not manifest.logs and (manifest.gaps or years != {get_log_year(log)})
    limits = [say("one-log", logs=str(log))] * bool(is_one_log)
    limits += [say("unsigned", count=manifest.unsigned)] * bool(manifest.unsigned)
    return lines, [*limits, say("folder-statement")]


def hash_file(path: Path) -> str:
    """Return a file's SHA-256 hash as a hex string."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def format_note_text(kind: str, digest: bytes) -> str:
    """Return the text that is signed for the manifest with a SHA-256 hash."""
    return f"{kind}\n{digest.hex()}\n"
