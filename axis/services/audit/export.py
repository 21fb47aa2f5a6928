"""Export ledger entries to signed part files, resumably and in constant memory.

Each export is recorded in the ledger.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import sqlalchemy as sa

from axis.directory.snapshot import Directory
from axis.durable import replace_durably, write_durably
from axis.errors import AxisError, Lang
from axis.ledger.canonical import encode_canonical
from axis.ledger.gap import GapStatement
from axis.ledger.note import VerifierKey
from axis.services.accounts.access_log import DocumentAccess, record_access
from axis.services.audit.access import authorize_auditor, create_export_sealer, record_audit_export
from axis.services.audit.branch import build_directory_branch
from axis.services.audit.export_source import (
    ProgressCallback,
    iter_entry_ranges,
    iter_matching_rows,
)
from axis.services.audit.export_xlsx import describe_selection
from axis.services.audit.formats import EXPORT_WRITERS, ExportLayout
from axis.services.audit.labels import add_readable_columns
from axis.services.audit.manifest import (
    MANIFEST_KIND,
    ExportFile,
    ExportManifest,
    hash_file,
    load_export_signer,
    sign_manifest,
)
from axis.services.audit.rows import ExportFilter, ExportRow
from axis.services.ledger.checkpoints import require_latest_checkpoint, resolve_period_log
from axis.services.ledger.gaps import list_gaps
from axis.settings import Settings
from axis.store.checkpoints import find_first_checkpoint_above
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.structs import prepare_struct_type

_PROGRESS_FILE: Final = ".progress.json"


class _ExportProgress(msgspec.Struct, frozen=True):
    identity: str
    files: list[ExportFile]
    size: int | None = None  #: size of the checkpoint; None: the latest checkpoint
    lang: Lang | None = None  #: see :class:`ExportLayout`


@dataclass(frozen=True, slots=True, kw_only=True)
class _ExportParameters:
    """The parameters of an export."""

    log: int
    size: int  #: size of the checkpoint that the export is based on
    root: bytes
    choice: ExportFilter
    format: str  #: a key of ``EXPORT_WRITERS``
    part_rows: int
    lang: Lang | None
    max_rows: int | None
    stem: str

    @property
    def identity(self) -> str:
        """A hash of the parameters, used to recognise an interrupted export."""
        choice = _describe_filter(self.choice)
        fields = [self.log, self.size, self.root.hex(), choice, self.format, self.part_rows]
        return hashlib.sha256(encode_canonical(fields)).hexdigest()


class AuditExport(NamedTuple):
    """The manifest and verifier key of a finished audit export."""

    manifest: ExportManifest
    key: VerifierKey  #: verifies the manifest


def export_audit_rows(
    engine: sa.Engine,
    settings: Settings,
    folder: Path,
    choice: ExportFilter,
    *,
    why: str,
    form: str,
    now: datetime,
    log: int | None = None,
    part_rows: int = 500_000,
    branch: str | None = None,
    branch_at: datetime | None = None,
    as_of: str = "",
    lang: Lang = "vi",
    who: str | None = None,
    max_rows: int | None = None,
    progress: ProgressCallback = lambda done, size: None,
    stem: str = "part",
) -> AuditExport:
    """Export signed ledger entries for an auditor and record the export in the ledger.

    Args:
        engine: the database, with an auditor's rights.
        settings: the settings of the installation.
        folder: an empty folder, or one with an interrupted run of the same export.
        choice: the rows to export.
        why: the reason, for the ledger.
        form: a key of ``EXPORT_WRITERS``.
        now: the current time.
        log: year of the log; default: that of the period's last day, or else the newest.
        part_rows: the maximum number of rows per file.
        branch: an office code, to select the rows of that office and its subordinates.
        branch_at: the time at which membership of the branch is determined; default: ``now``.
        as_of: that time as the auditor typed it.
        lang: the language of the readable columns. A resumed export keeps its language.
        who: the auditor's console account; default: the operating system account.
        max_rows: the maximum number of rows.
        progress: called with the number of processed entries and the total.
        stem: the beginning of the names of the files with the rows.

    Raises:
        AxisError: ``audit.not-an-auditor``: the account or the database user is not authorised.
        AxisError: ``audit.no-reason``: no reason is given.
        AxisError: ``ledger.no-checkpoint``: nothing is signed yet.
        OfficeUnknownError: no office has the code of the branch.
        AxisError: ``audit.other-export``: the folder holds another export.
        AxisError: ``export.too-large``: more than ``max_rows`` rows match.
        AxisError: ``ledger.entry-malformed``: a stored entry was modified.
        AxisError: a key cannot be used.
    """
    # 1. Authorise the auditor and log the access before reading anything, and select the rows.
    with transaction(engine) as connection:
        auditor = authorize_auditor(connection, settings.audit, why, who=who)
        year = resolve_period_log(connection, log, choice.end)
        directory = load_directory(connection)
        earlier = _read_progress(folder)
        checkpoint = require_latest_checkpoint(connection, year)
        if earlier and earlier.size:  # the ledger may have grown since the interruption
            begun_at = find_first_checkpoint_above(connection, year, earlier.size - 1)
            checkpoint = begun_at or checkpoint
    if branch is not None:
        offices = build_directory_branch(directory, branch, branch_at or now, as_of=as_of)
        choice = replace(choice, branch=offices)
    access = DocumentAccess(
        who=auditor.who,
        action="audit export",
        text=choice.document or "",
        criteria=sorted(_describe_filter(choice)),
        why=why,
    )
    record_access(engine, None, access, now=now)
    parameters = _ExportParameters(
        log=year,
        size=checkpoint.size,
        root=checkpoint.root,
        choice=choice,
        format=form,
        part_rows=part_rows,
        lang=earlier.lang if earlier else lang,
        max_rows=max_rows,
        stem=stem,
    )
    signer, sealer = load_export_signer(settings, year, engine), create_export_sealer(settings)
    # 2. Resume an interrupted run of the same export; complete parts are kept.
    if earlier and earlier.identity != parameters.identity:
        raise AxisError("audit.other-export", folder=str(folder))
    folder.mkdir(parents=True, exist_ok=True)
    files = earlier.files if earlier else []
    # 3. Write the parts; after a crash, the last, incomplete part is written again.
    rows = _iter_rows(engine, directory, parameters, files[-1].until if files else 0, progress)
    gaps = tuple(list_gaps(engine))
    layout = _build_layout(parameters, settings.console.operator, gaps)
    _write_part_files(rows, parameters, layout, folder, files)
    # 4. Write and sign the manifest.
    manifest = ExportManifest(
        kind=MANIFEST_KIND,
        origin=signer.verifier.name.removesuffix("/export"),
        size=parameters.size,
        root=parameters.root.hex(),
        choice=_describe_filter(parameters.choice),
        format=parameters.format,
        rows=sum(file.rows for file in files),
        files=files,
        gaps=gaps,
    )
    digest = sign_manifest(folder, manifest, signer)
    # 5. Record it; repeating the same export does not add a second entry.
    with transaction(engine) as connection:
        facts = {"rows": manifest.rows}
        record_audit_export(connection, sealer, auditor, digest=digest, facts=facts, now=now)
    # Delete this last, so that if recording fails, a retry can reuse the existing part files.
    (folder / _PROGRESS_FILE).unlink(missing_ok=True)
    return AuditExport(manifest, signer.verifier)


def _build_layout(
    parameters: _ExportParameters, operator: str, gaps: Sequence[GapStatement]
) -> ExportLayout:
    if parameters.lang is None:
        return ExportLayout(lang=None)
    notes = describe_selection(
        parameters.choice,
        operator=operator,
        log=parameters.log,
        size=parameters.size,
        lang=parameters.lang,
    )
    notes += [gap.describe().in_language(parameters.lang) for gap in gaps]
    return ExportLayout(lang=parameters.lang, notes=notes)


def _write_part_files(
    source: Iterator[ExportRow],
    parameters: _ExportParameters,
    layout: ExportLayout,
    folder: Path,
    files: list[ExportFile],
) -> None:
    """Write the remaining files of a multi-part export.

    Each file is appended to ``files`` as soon as it is complete.
    """
    start = files[-1].until if files else 0
    while start < parameters.size:
        name = f"{parameters.stem}-{len(files):05}.{parameters.format}"
        counter = _RowCounter(islice(source, parameters.part_rows))
        EXPORT_WRITERS[parameters.format](folder / f".{name}", counter, layout)
        if not counter.count and files:
            (folder / f".{name}").unlink()
            return
        start = counter.last + 1 if counter.count == parameters.part_rows else parameters.size
        replace_durably(folder / f".{name}", folder / name)
        digest = hash_file(folder / name)
        files.append(ExportFile(name=name, rows=counter.count, sha256=digest, until=start))
        state = _ExportProgress(
            identity=parameters.identity, files=files, size=parameters.size, lang=layout.lang
        )
        write_durably(folder / _PROGRESS_FILE, msgspec.json.encode(state))


class _RowCounter:
    """An iterator that counts the rows written to a file."""

    def __init__(self, rows: Iterator[ExportRow]) -> None:
        self._rows = rows
        self.count = 0
        self.last = 0

    def __iter__(self) -> Iterator[ExportRow]:
        for row in self._rows:
            self.count += 1
            self.last = int(row["index"] or 0)
            yield row


def _iter_rows(
    engine: sa.Engine,
    directory: Directory,
    parameters: _ExportParameters,
    start: int,
    progress: ProgressCallback,
) -> Iterator[ExportRow]:
    """Yield the rows of an export from the ledger index ``start``."""
    choice, lang, limit = parameters.choice, parameters.lang, parameters.max_rows
    ranges, matches = [], 0
    for found in iter_entry_ranges(engine, parameters.log, start, parameters.size, choice):
        ranges.append(found)
        matches += found.matches
        progress(0, max(matches, 1))
        if limit is not None and matches > limit and choice.is_period_only:
            raise AxisError("export.too-large", limit=limit)
    rows = iter_matching_rows(engine, parameters.log, ranges, choice, progress)
    for count, row in enumerate(rows, start=1):
        if limit is not None and count > limit:
            raise AxisError("export.too-large", limit=limit)
        yield add_readable_columns(row, directory, lang) if lang else row


def _read_progress(folder: Path) -> _ExportProgress | None:
    """Return the state of the interrupted export in a folder, or None if there is none."""
    path = folder / _PROGRESS_FILE
    if path.exists():
        return msgspec.json.decode(path.read_bytes(), type=prepare_struct_type(_ExportProgress))
    if any(folder.glob("part-*")):
        raise AxisError("audit.other-export", folder=str(folder))
    return None


def _describe_filter(choice: ExportFilter) -> dict[str, str]:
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
