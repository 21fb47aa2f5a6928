"""Verify an audit file offline: its signature, its proofs, its rows and its workbook."""

from __future__ import annotations

import hashlib
from array import array
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final, NamedTuple

import msgspec
from lxml import etree

from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, verify_checkpoint
from axis.ledger.commitments import compute_commitment
from axis.ledger.events import LedgerEvent
from axis.ledger.logs import get_log_year, is_same_ledger
from axis.ledger.merkle import MerkleFrontier, compute_root_from_proof, hash_leaf
from axis.ledger.note import VerifierKey, parse_note, parse_verifier_key, verify_note
from axis.ledger.receipt import verify_receipt
from axis.services.audit.archive.layout import (
    ARCHIVE_KIND,
    MAX_LINE_BYTES,
    PAGE_FILE,
    PROOFS_FILE,
    RECEIPT_FILE,
    WORKBOOK_FILE,
    AuditManifest,
    Leaf,
    Position,
    ProofLine,
)
from axis.services.audit.archive.page import render_verifier_page
from axis.services.audit.archive.references import read_link
from axis.services.audit.archive.row_check import RowChecker
from axis.services.audit.archive.workbook import list_sheets
from axis.services.audit.archive.workbook_check import check_workbook
from axis.services.audit.export_files import ExportFiles
from axis.services.audit.export_source import ProgressCallback
from axis.services.audit.manifest import MANIFEST_FILE, NOTE_FILE, format_note_text
from axis.structs import prepare_struct_type

#: What data of another shape than the format's can raise while it is checked.
_MALFORMED: Final = (ValueError, LookupError, TypeError, AttributeError, ArithmeticError)
_LINE_DECODER: Final = msgspec.json.Decoder(prepare_struct_type(ProofLine))


class TreeMark(NamedTuple):
    """A log as the file proves it, at a wanted size or at the nearest boundary below that."""

    size: int
    root: bytes
    rows: int  #: the number of steps below ``size``


@dataclass(slots=True, kw_only=True)
class VerifiedArchive:
    """An audit file that agrees with itself and with the ledger key."""

    manifest: AuditManifest
    digest: str  #: the manifest's SHA-256, which the ledger's record of the export has
    key: VerifierKey  #: the newest key that is known
    is_key_retired: bool
    checkpoints: Mapping[int, Checkpoint]
    rows: RowChecker
    marks: dict[Position, TreeMark] = field(default_factory=dict)
    first: Position | None = None  #: the first and the last entry that are shown
    last: Position = (0, 0)
    end_time: str = ""  #: the time of the last entry, if the ledger ends before the period does
    #: the indexes of the entries that only support other rows, by log
    supports: dict[int, array[int]] = field(default_factory=dict)


def verify_archive(
    files: ExportFiles,
    trusted: VerifierKey | Collection[str],
    wanted: Collection[Position] = (),
    progress: ProgressCallback = lambda done, size: None,
) -> VerifiedArchive:
    """Verify an audit file with the ledger key or fingerprints, and mark some sizes of logs.

    The caller must still compare the marks with checkpoints from elsewhere. Without that, the
    holder of the key could have built any ledger.

    Raises:
        AxisError: a check has failed.
    """
    try:
        # 1. The ledger key vouches for the manifest, and the manifest for all other files.
        manifest = files.decode(MANIFEST_FILE, AuditManifest)
        own = parse_verifier_key(manifest.key)
        key = _choose_key(own, trusted)
        digest = hashlib.sha256(files.read(MANIFEST_FILE)).digest()
        _verify_signature(files, digest, own, key)
        files.verify(manifest.files, (MANIFEST_FILE, NOTE_FILE, RECEIPT_FILE))
        # 2. It has signed each log, and each log's first entry is in that log.
        checkpoints = {
            log.number: verify_checkpoint(log.note, key.for_note(log.note)).checkpoint
            for log in manifest.logs
        }
        if list(checkpoints) != sorted(log.number for log in manifest.logs):
            raise ValueError("the logs are not in order")
        for log in manifest.logs:
            _require_inclusion(ProofLine(log.number, 0, log.entry, path=log.path), checkpoints)
        links = list(filter(None, (read_link(log.entry) for log in manifest.logs)))
        # 3. The entries and nodes give the signed roots, and the rows agree with the entries.
        archive = VerifiedArchive(
            manifest=manifest,
            digest=digest.hex(),
            key=key,
            is_key_retired=own.public != key.public,
            checkpoints=checkpoints,
            rows=RowChecker(files, manifest),
        )
        ends = [(log, each.size) for log, each in checkpoints.items()]
        sizes = {*wanted, *ends, *(link.position for link in links)}
        _check_lines(archive, _walk_logs(archive, _read_lines(files, progress), sizes))
        archive.rows.finish()
        # 4. Each log continues the one before it, so none was left out or cut short.
        for link in links:
            mark = archive.marks.get(link.position)
            if mark is None or mark[:2] != (link.checkpoint.size, link.checkpoint.root):
                raise AxisError("audit.proof-invalid", log=link.position[0])
        # 5. What people read shows these rows.
        _check_readable_files(files, manifest, archive.rows)
    except (*_MALFORMED, RecursionError, etree.XMLSyntaxError) as error:
        raise AxisError("audit.file-malformed", path=files.name) from error
    return archive


def _check_readable_files(files: ExportFiles, manifest: AuditManifest, rows: RowChecker) -> None:
    sheets = partial(list_sheets, manifest, rows.iter_rows, rows.get_limits())
    with files.open(WORKBOOK_FILE) as file:
        report = None if rows.is_own_edition else rows.other_wording.add
        check_workbook(file, files.locate(WORKBOOK_FILE), sheets, report)
    if rows.is_own_edition and files.read(PAGE_FILE) != render_verifier_page(manifest):
        raise AxisError("audit.export-damaged", path=files.locate(PAGE_FILE))


def _choose_key(own: VerifierKey, trusted: VerifierKey | Collection[str]) -> VerifierKey:
    """Return the current key, if the trusted one leads to the file's key or back to it."""
    if not isinstance(trusted, VerifierKey):
        known = (own, *own.list_retired())
        digits = (each for each in known if each.fingerprint.replace(" ", "") in trusted)
        start = next(digits, None)
    else:
        is_same = is_same_ledger(trusted.name.removesuffix("/export"), own.name)
        start = replace(trusted, name=own.name) if is_same else None
    key = start and start.follow("\n".join(own.list_lines()))
    if key is None or own not in (key, *key.list_retired()):
        raise AxisError("audit.other-key", fingerprint=own.fingerprint)
    return key


def _verify_signature(
    files: ExportFiles, digest: bytes, own: VerifierKey, key: VerifierKey
) -> None:
    if RECEIPT_FILE in files.sizes:
        leaf = verify_receipt(files.read(RECEIPT_FILE), key).leaf
        facts = leaf.facts if isinstance(leaf.facts, dict) else {}
        is_signed = leaf.event == LedgerEvent.LEDGER_EXPORT and facts.get("sha256") == digest.hex()
    else:
        note = parse_note(files.read(NOTE_FILE))
        verify_note(note, [replace(own, name=f"{own.name}/export")])
        is_signed = note.text == format_note_text(ARCHIVE_KIND, digest)
    if not is_signed:
        raise AxisError("audit.export-damaged", path=files.locate(MANIFEST_FILE))


def _read_lines(files: ExportFiles, progress: ProgressCallback) -> Iterator[ProofLine]:
    with files.open(PROOFS_FILE) as file:
        for number, line in enumerate(iter(lambda: file.readline(MAX_LINE_BYTES), b"")):
            if number % 1000 == 0:
                progress(file.tell(), files.sizes[PROOFS_FILE])
            yield _LINE_DECODER.decode(line)


def _require_inclusion(line: ProofLine, checkpoints: Mapping[int, Checkpoint]) -> None:
    checkpoint, leaf = checkpoints[line.log], hash_leaf(line.entry.encode())
    root = compute_root_from_proof(leaf, line.index, checkpoint.size, line.path or ())
    if root != checkpoint.root or not line.entry:
        raise AxisError("audit.proof-invalid", log=line.log)


def _walk_logs(
    archive: VerifiedArchive, lines: Iterator[ProofLine], wanted: Collection[Position]
) -> Iterator[ProofLine]:
    """Yield all lines. They are proven only once this has ended without an error."""
    for log, checkpoint in archive.checkpoints.items():
        tree, rows = MerkleFrontier(), 0
        sizes = sorted((size for each, size in wanted if each == log), reverse=True)
        while tree.size < checkpoint.size:
            line = next(lines, None)
            if line is None or (line.path is None and (line.log, line.index) != (log, tree.size)):
                raise AxisError("audit.proof-invalid", log=log)
            if line.path is not None:
                _require_inclusion(line, archive.checkpoints)
            else:
                level = 0 if line.entry else min(line.level, 63)
                while sizes and sizes[-1] < tree.size + (1 << level):
                    archive.marks[log, sizes.pop()] = TreeMark(tree.size, tree.root, rows)
                tree.add(hash_leaf(line.entry.encode()) if line.entry else line.hash, level)
                rows += bool(line.entry) and line.open is not None
            yield line
        if (tree.size, tree.root) != (checkpoint.size, checkpoint.root):
            raise AxisError("audit.proof-invalid", log=log)
        archive.marks |= {(log, size): TreeMark(tree.size, tree.root, rows) for size in sizes}
    for line in lines:
        _require_inclusion(line, archive.checkpoints)
        yield msgspec.structs.replace(line, path=line.path or [])


def _check_lines(archive: VerifiedArchive, lines: Iterator[ProofLine]) -> None:
    """Check the rows and, without a filter, that they are all entries of an unbroken range.

    A hidden entry can only precede an entry from before the period, or follow one from after it.
    """
    manifest, after = archive.manifest, archive.manifest.after
    hidden: Position | None = None  # the first hidden entry since the last one that was shown
    last_time, next_start = "", None

    def report_missing(position: Position) -> None:
        if not manifest.filters:
            raise AxisError("audit.rows-missing", entry="{}/{}".format(*position))

    for line in lines:
        position = line.log, line.index
        if not line.entry:
            hidden = hidden or position
            if after and (line.log, line.index + (1 << line.level)) > after.start:
                report_missing(position)
            continue
        leaf, values = _open_line(line)
        if line.path is not None:
            archive.supports.setdefault(line.log, array("q")).append(line.index)
            archive.rows.add_support(position, leaf, values)
            continue
        last_time, is_selected = leaf["time"], manifest.selects(position, leaf["time"])
        if hidden and not after:
            is_first = line.log == min(archive.checkpoints)  # it can begin with older entries
            is_early = is_first or str(get_log_year(line.log)) < manifest.since
            if archive.first or last_time >= manifest.since or not is_early:
                report_missing(hidden)
            if not (archive.first or manifest.filters):  # it is cited for where the period begins
                archive.supports.setdefault(line.log, array("q")).append(line.index)
        if line.open is not None:
            if not is_selected:
                raise ValueError("a row is outside the period")
            archive.rows.add_step(position, leaf, values)
        elif is_selected:
            report_missing(position)
        next_start = next_start or (position if last_time >= manifest.until else None)
        archive.first, archive.last, hidden = archive.first or position, position, None
    if hidden and not after and last_time < manifest.until:
        report_missing(hidden)
    archive.end_time = "" if last_time >= manifest.until else last_time or manifest.created_at
    next_start = next_start or manifest.build_series_position().head
    if manifest.next_start != next_start and not manifest.filters:
        raise ValueError("the next file would leave out entries")


def _open_line(line: ProofLine) -> tuple[Leaf, dict[str, str]]:
    """Return a line's entry, and the values that match its commitments."""
    leaf, values = msgspec.json.decode(line.entry), {}
    for name, (salt, value) in (line.open or {}).items():
        if compute_commitment(salt, name, value) != leaf.get(name):
            raise AxisError("audit.proof-invalid", log=line.log)
        values[name] = value
    return leaf, values
