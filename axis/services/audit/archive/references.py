"""Read what an auditor has got elsewhere: checkpoints, receipts, exports and ledger copies."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path

import msgspec

from axis.errors import AxisError, FaultCategory
from axis.formats.bounded import SMALL_FILE_BYTES
from axis.ledger.checkpoint import Checkpoint, parse_checkpoint
from axis.ledger.events import LedgerEvent
from axis.ledger.logs import parse_log_number
from axis.ledger.note import parse_note
from axis.ledger.proof import PROOF_HEADER, parse_proof
from axis.ledger.saved_text import restore_saved_text
from axis.sections import ProxySettings
from axis.services.audit.archive.layout import ARCHIVE_KIND, AuditManifest, Position
from axis.services.audit.export_files import open_export
from axis.services.audit.manifest import MANIFEST_FILE, ExportManifest
from axis.services.ledger.tilesource import TileSource, open_copied_logs
from axis.structs import prepare_struct_type


@dataclass(frozen=True, slots=True)
class Reference:
    """A checkpoint that the auditor trusts, and where it is from."""

    name: str
    checkpoint: Checkpoint
    copy: TileSource | None = None  #: the entries, if it is from a ledger copy
    manifest: AuditManifest | None = None  #: set if it is from an audit file

    @property
    def created_at(self) -> str:
        """The time of its audit file, or an empty text."""
        return self.manifest.created_at if self.manifest else ""

    @property
    def position(self) -> Position:
        """The checkpoint's log and size."""
        return parse_log_number(self.checkpoint.origin), self.checkpoint.size


def load_references(name: str, proxy: ProxySettings | str = "") -> list[Reference]:
    """Return the checkpoints in a file, a folder or a published ledger.

    Raises:
        AxisError: ``audit.not-a-reference``: it has none.
    """
    try:
        return _load_references(name, Path(name), proxy)
    except (AxisError, FileNotFoundError) as error:
        if isinstance(error, AxisError) and error.fault is not FaultCategory.INPUT:
            raise
        raise AxisError("audit.not-a-reference", source=name) from error


def _load_references(name: str, path: Path, proxy: ProxySettings | str) -> list[Reference]:
    if path.exists() and not path.is_dir():
        with path.open("rb") as file:
            if not (head := file.read(SMALL_FILE_BYTES)).startswith(b"PK"):
                return parse_references(name, head)
    if path.exists() and not (path / "checkpoint").is_file():
        with open_export(path) as files:
            if any(each.rpartition("/")[2] == MANIFEST_FILE for each in files.sizes):
                found = (each.read(MANIFEST_FILE) for each in files.split(MANIFEST_FILE))
                return [one for content in found for one in parse_references(name, content)]
    return [
        replace(parse_references(name, (copy.read_checkpoint() or "").encode())[0], copy=copy)
        for copy in open_copied_logs(name, proxy).values()
    ]


def parse_references(name: str, content: bytes) -> list[Reference]:
    """Return the checkpoints in a signed checkpoint, a receipt, an export or its manifest."""
    try:
        if content.startswith(b"PK"):
            with open_export(Path(name), content) as files:
                content = files.split(MANIFEST_FILE)[-1].read(MANIFEST_FILE)
        text = restore_saved_text(content)
        if not text.startswith("{"):
            note = parse_proof(content).checkpoint if text.startswith(PROOF_HEADER) else text
            return [Reference(name, parse_checkpoint(parse_note(note).text))]
        if msgspec.json.decode(text).get("kind") == ARCHIVE_KIND:
            return list_references(
                name, msgspec.json.decode(text, type=prepare_struct_type(AuditManifest))
            )
        export = msgspec.json.decode(text, type=prepare_struct_type(ExportManifest))
        root = bytes.fromhex(export.root)
        return [Reference(name, Checkpoint(origin=export.origin, size=export.size, root=root))]
    except (AxisError, ValueError, IndexError, RecursionError) as error:
        raise AxisError("audit.not-a-reference", source=name) from error


def list_references(name: str, manifest: AuditManifest) -> list[Reference]:
    """Return the checkpoints of an audit file. The last one has the manifest."""
    *earlier, last = manifest.logs
    found = [Reference(name, log.checkpoint) for log in earlier]
    return [*found, Reference(name, last.checkpoint, manifest=manifest)]


def read_link(first_entry: str) -> Reference | None:
    """Return the end of the previous log that a log's first entry names, if it names one."""
    leaf = msgspec.json.decode(first_entry)
    facts = leaf.get("facts", {})
    if leaf["event"] == LedgerEvent.LEDGER_CONTINUATION:
        log, size, root = parse_log_number(facts["origin"]), facts["size"], facts["root"]
    elif leaf["event"] == LedgerEvent.LEDGER_GAP and facts["kept"]:
        log, size, root = facts["kept"].split()
    else:
        return None
    return Reference("", Checkpoint(origin=f"/{log}", size=int(size), root=bytes.fromhex(root)))
