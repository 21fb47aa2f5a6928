"""Export ledger entries to signed part files, resumably and in constant memory.

Each export is recorded in the ledger.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import LoggedEntry
from axis.ledger.note import VerifierKey
from axis.services.accounts.access_log import Look, record_look
from axis.services.audit.access import admit_auditor, export_sealer, record
from axis.services.audit.branch import branch_of
from axis.services.audit.formats import WRITERS
from axis.services.audit.manifest import (
    KIND,
    Manifest,
    PartFile,
    digest_of,
    export_signer,
    sign_manifest,
)
from axis.services.audit.rows import Choice, Row, make_row
from axis.services.ledger.checkpoints import choose_log, signed_checkpoint
from axis.services.ledger.tilefolder import write_durably
from axis.settings import Settings
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.ledger import entries_in_bulk
from axis.store.packages import Context, contexts_of
from axis.structs import ready

_CHUNK: Final = 2_000
_PROGRESS: Final = ".progress.json"


class _Progress(msgspec.Struct, frozen=True):
    identity: str
    files: list[PartFile]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Order:
    """The parameters of an export."""

    log: int
    size: int  #: size of the checkpoint that the export is based on
    root: bytes
    choice: Choice
    format: str  #: a key of ``WRITERS``
    part_rows: int

    @property
    def identity(self) -> str:
        """A hex digest of the parameters, to recognise an interrupted export."""
        choice = _describe(self.choice)
        fields = [self.log, self.size, self.root.hex(), choice, self.format, self.part_rows]
        return hashlib.sha256(encode_canonical(fields)).hexdigest()


class Export(NamedTuple):
    """The manifest and verifier key of a finished audit export."""

    manifest: Manifest
    key: VerifierKey  #: verifies the manifest


def export_rows(
    engine: sa.Engine,
    settings: Settings,
    folder: Path,
    choice: Choice,
    *,
    why: str,
    form: str,
    now: datetime,
    log: int | None = None,
    part_rows: int = 500_000,
    branch: str | None = None,
    branch_at: datetime | None = None,
    as_of: str = "",
    progress: Callable[[int, int], None] = lambda done, size: None,
) -> Export:
    """Export signed ledger entries for the current auditor, and record the export.

    Args:
        engine: the database, with an auditor's rights.
        settings: the settings of the installation.
        folder: an empty folder, or one with an interrupted run of the same export.
        choice: the rows to export.
        why: the reason, for the ledger.
        form: a key of ``WRITERS``.
        now: the current time.
        log: year of the log; default: the newest.
        part_rows: the maximum number of rows per file.
        branch: an office code, to select the rows of that office and its subordinates.
        branch_at: the time at which membership of the branch is determined; default: ``now``.
        as_of: that time as the auditor typed it.
        progress: called with the number of processed entries and the total.

    Raises:
        AxisError: ``audit.not-an-auditor``: the account or the database user is not authorised.
        AxisError: ``audit.no-reason``: no reason is given.
        AxisError: ``ledger.no-checkpoint``: nothing is signed yet.
        OfficeUnknownError: no office has the code of the branch.
        AxisError: ``audit.other-export``: the folder holds another export.
        AxisError: ``ledger.entry-malformed``: a stored entry was modified.
        AxisError: a key cannot be used.
    """
    # 1. Authorise the auditor and log the access before reading anything, and select the rows.
    with transaction(engine) as connection:
        auditor = admit_auditor(connection, settings.audit, why)
        year = choose_log(connection, log)
        if branch is not None:
            offices = branch_of(load_directory(connection), branch, branch_at or now, as_of=as_of)
            choice = replace(choice, branch=offices)
        checkpoint = signed_checkpoint(connection, year)
    access = Look(
        who=auditor.who,
        action="audit export",
        text=choice.document or "",
        criteria=sorted(_describe(choice)),
        why=why,
    )
    record_look(engine, None, access, now=now)
    parameters = _Order(
        log=year,
        size=checkpoint.size,
        root=checkpoint.root,
        choice=choice,
        format=form,
        part_rows=part_rows,
    )
    signer, sealer = export_signer(settings, year), export_sealer(settings)
    # 2. Resume an interrupted run of the same export; complete parts are kept.
    folder.mkdir(parents=True, exist_ok=True)
    files = _resume(folder, parameters)
    # 3. Write the parts; after a crash, the last, incomplete part is written again.
    _write_parts(engine, parameters, folder, files, progress)
    # 4. Write and sign the manifest.
    manifest = Manifest(
        kind=KIND,
        origin=signer.verifier.name.removesuffix("/export"),
        size=parameters.size,
        root=parameters.root.hex(),
        choice=_describe(parameters.choice),
        format=parameters.format,
        rows=sum(file.rows for file in files),
        files=files,
    )
    digest = sign_manifest(folder, manifest, signer)
    # 5. Record it; repeating the same export does not add a second entry.
    with transaction(engine) as connection:
        facts = {"rows": manifest.rows}
        record(connection, sealer, auditor, digest=digest, facts=facts, now=now)
    # Delete this last, so that if recording fails, a retry can reuse the existing part files.
    (folder / _PROGRESS).unlink(missing_ok=True)
    return Export(manifest, signer.verifier)


def _write_parts(
    engine: sa.Engine,
    parameters: _Order,
    folder: Path,
    files: list[PartFile],
    progress: Callable[[int, int], None],
) -> None:
    """Write the remaining part files of an export, appending each to ``files`` when done."""
    start = files[-1].until if files else 0
    source = _selected_rows(engine, parameters, start, progress)
    while start < parameters.size:
        name = f"part-{len(files):05}.{parameters.format}"
        counter = _CountedRows(islice(source, parameters.part_rows))
        WRITERS[parameters.format](folder / f".{name}", counter)
        if not counter.count and files:
            (folder / f".{name}").unlink()
            return
        start = counter.last + 1 if counter.count == parameters.part_rows else parameters.size
        (folder / f".{name}").replace(folder / name)
        digest = digest_of(folder / name)
        files.append(PartFile(name=name, rows=counter.count, sha256=digest, until=start))
        state = _Progress(identity=parameters.identity, files=files)
        write_durably(folder / _PROGRESS, msgspec.json.encode(state))


class _CountedRows:
    """An iterator that counts the rows written to a file."""

    def __init__(self, rows: Iterator[Row]) -> None:
        self._rows = rows
        self.count = 0
        self.last = 0

    def __iter__(self) -> Iterator[Row]:
        for row in self._rows:
            self.count += 1
            self.last = int(row["index"] or 0)
            yield row


def _selected_rows(
    engine: sa.Engine, parameters: _Order, start: int, progress: Callable[[int, int], None]
) -> Iterator[Row]:
    for low in range(start, parameters.size, _CHUNK):
        stop = min(low + _CHUNK, parameters.size)
        with transaction(engine) as connection:
            entries = entries_in_bulk(connection, parameters.log, low, stop)
            contexts = contexts_of(connection, {entry.package_id for entry in entries})
        for entry in entries:
            row = make_row(entry, _context(contexts, entry))
            if parameters.choice.wants(row):
                yield row
        progress(stop, parameters.size)


def _context(contexts: dict[object, Context], entry: LoggedEntry) -> Context:
    context = contexts.get(entry.delivery_id) or contexts.get(entry.package_id)
    return context or Context()


def _resume(folder: Path, parameters: _Order) -> list[PartFile]:
    path = folder / _PROGRESS
    if not path.exists():
        if any(folder.glob("part-*")):
            raise AxisError("audit.other-export", folder=str(folder))
        return []
    progress = msgspec.json.decode(path.read_bytes(), type=ready(_Progress))
    if progress.identity != parameters.identity:
        raise AxisError("audit.other-export", folder=str(folder))
    return progress.files


def _describe(choice: Choice) -> dict[str, str]:
    criteria = {
        "offices": ",".join(sorted(choice.offices)),
        "branch": str(choice.branch or ""),
        "begin": str(choice.begin or ""),
        "end": str(choice.end or ""),
        "time_zone": "UTC+7" if choice.begin or choice.end else "",
        "document": choice.document or "",
        "kind": choice.kind or "",
        "event": choice.event or "",
        "state": choice.state or "",
    }
    return {name: value for name, value in criteria.items() if value}
