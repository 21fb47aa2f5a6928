"""Sign and verify the manifest of an export, which lists its files and their digests."""

from __future__ import annotations

import hashlib
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.durable import write_durably
from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.ledger.canonical import encode_canonical
from axis.ledger.gap import GapStatement
from axis.ledger.note import (
    NoteSigner,
    VerifierKey,
    parse_note,
    verify_current_signature,
)
from axis.services.installation.key_files import read_signer
from axis.services.ledger.signing import get_log_origin, load_current_signer
from axis.settings import Settings
from axis.structs import prepare_struct_type

MANIFEST_KIND: Final = "axis-export/v1"
_MANIFEST_FILE: Final = "manifest.json"
_NOTE_FILE: Final = "manifest.note"


class ExportFile(msgspec.Struct, frozen=True):
    """The name, row count and digest of one file of an audit export."""

    name: str
    rows: int
    sha256: str
    until: int  #: log index after the last processed entry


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
    write_durably(folder / _MANIFEST_FILE, content)
    digest = hashlib.sha256(content).digest()
    text = _format_note_text(digest)
    write_durably(folder / _NOTE_FILE, signer.sign_note(text).encode())
    return digest


def verify_export(folder: Path, key: VerifierKey) -> ExportManifest:
    """Verify an audit export's manifest and every file that it lists.

    Raises:
        AxisError: the manifest is not signed by ``key``.
        AxisError: ``audit.export-damaged``: a file is missing or was modified.
    """
    try:
        content = read_file(folder / _MANIFEST_FILE)
        note = parse_note(read_file(folder / _NOTE_FILE))
    except OSError as error:
        raise AxisError("audit.export-damaged", path=str(error.filename)) from error
    verify_current_signature(note, key.for_origin(note.signatures[0].name))
    if note.text != _format_note_text(hashlib.sha256(content).digest()):
        raise AxisError("audit.export-damaged", path=str(folder / _MANIFEST_FILE))
    manifest = msgspec.json.decode(content, type=prepare_struct_type(ExportManifest))
    for file in manifest.files:
        path = folder / file.name
        if not path.is_file() or hash_file(path) != file.sha256:
            raise AxisError("audit.export-damaged", path=str(path))
    return manifest


def hash_file(path: Path) -> str:
    """Return a file's SHA-256 hash as a hex string."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _format_note_text(digest: bytes) -> str:
    return f"{MANIFEST_KIND}\n{digest.hex()}\n"
