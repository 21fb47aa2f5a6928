"""Export ledger entries to signed part files, resumably and in constant memory.

Each export is recorded in the ledger.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import sqlalchemy as sa

from axis.delivery.visibility import DocumentAccess
from axis.directory.snapshot import Directory
from axis.durable import replace_durably, write_durably
from axis.errors import AxisError, Lang
from axis.ledger.canonical import encode_canonical
from axis.ledger.note import VerifierKey
from axis.services.accounts.access_lists import ListRecorder, format_criteria
from axis.services.accounts.access_log import record_access
from axis.services.audit.access import (
    AuditorIdentity,
    authorize_auditor,
    create_export_sealer,
    record_audit_export,
)
from axis.services.audit.branch import build_directory_branch
from axis.services.audit.export_source import (
    ProgressCallback,
    check_row_limit,
    iter_batches,
    load_signed_logs,
    locate_period,
)
from axis.services.audit.export_xlsx import describe_selection
from axis.services.audit.formats import EXPORT_WRITERS, ExportLayout
from axis.services.audit.labels import add_readable_columns
from axis.services.audit.manifest import (
    MANIFEST_FILE,
    MANIFEST_KIND,
    ExportFile,
    ExportManifest,
    hash_file,
    load_export_signer,
    sign_manifest,
)
from axis.services.audit.rows import ExportFilter, ExportRow
from axis.services.audit.selection import describe_filter, name_filter, record_filter
from axis.services.audit.texts import say
from axis.services.ledger.checkpoints import require_latest_checkpoint, resolve_period_log
from axis.services.ledger.gaps import list_gaps
from axis.settings import Settings
from axis.store.checkpoints import SignedCheckpoint, find_first_checkpoint_above
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.structs import prepare_struct_type

_PROGRESS_FILE: Final = ".progress.json"


class _ExportProgress(msgspec.Struct, frozen=True):
    identity: str
    files: list[ExportFile]
    size: int | None = None  #: size of the checkpoint; None: the latest checkpoint
    lang: Lang | None = None  #: see :class:`ExportLayout`
    sizes: dict[int, int] = {}  #: the size of each log, if there are several


@dataclass(frozen=True, slots=True, kw_only=True)
class _ExportParameters:
    """The parameters of an export."""

    checkpoints: Sequence[SignedCheckpoint]  #: one for each log that is read, oldest first
    choice: ExportFilter
    format: str  #: a key of ``EXPORT_WRITERS``
    part_rows: int
    lang: Lang | None
    max_rows: int | None
    stem: str

    @property
    def identity(self) -> str:
        """A hash of the parameters, used to recognise an interrupted export."""
        logs = [value for c in self.checkpoints for value in (c.log, c.size, c.root.hex())]
        fields = [*logs, record_filter(self.choice), self.format, self.part_rows]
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
        log: the number of the only log to read; default: all that have entries of the period.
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
        AxisError: ``audit.other-export``: the folder holds a finished export, or another one.
        AxisError: ``export.too-large``: more than ``max_rows`` rows match.
        AxisError: ``ledger.entry-malformed``: a stored entry was modified.
        AxisError: a key cannot be used.
    """
    # 1. Authorise the auditor and log the access before reading anything, and select the rows.
    with transaction(engine) as connection:
        auditor = authorize_auditor(connection, settings.audit, why, who=who)
        directory = load_directory(connection)
    earlier = _read_progress(folder)
    if branch is not None:
        offices = build_directory_branch(directory, branch, branch_at or now, as_of=as_of)
        choice = replace(choice, branch=offices)
    recorder = log_export_access(engine, auditor, choice, now=now, form=form)
    checkpoints, unsigned = _choose_checkpoints(engine, choice, log, earlier, now)
    last = checkpoints[-1]
    parameters = _ExportParameters(
        checkpoints=checkpoints,
        choice=choice,
        format=form,
        part_rows=part_rows,
        lang=earlier.lang if earlier else lang,
        max_rows=max_rows,
        stem=stem,
    )
    signer, sealer = load_export_signer(settings, last.log, engine), create_export_sealer(settings)
    # 2. Resume an interrupted run of the same export; complete parts are kept.
    if earlier and earlier.identity != parameters.identity:
        raise _build_occupied_error(folder, "other-export")
    folder.mkdir(parents=True, exist_ok=True)
    files = earlier.files if earlier else []
    # 3. Write the parts; after a crash, the last, incomplete part is written again.
    start = (files[-1].log or last.log, files[-1].until) if files else (0, 0)
    rows = _iter_rows(engine, directory, parameters, start, progress, recorder)
    gaps = tuple(list_gaps(engine))
    notes = describe_selection(
        choice,
        operator=settings.console.operator,
        checkpoints=checkpoints,
        filters=describe_filter(name_filter(choice, directory, now)),
        lang=parameters.lang or lang,
    )
    notes += [gap.describe().in_language(parameters.lang or lang) for gap in gaps]
    layout = ExportLayout(lang=parameters.lang, notes=notes)
    try:
        _write_part_files(rows, parameters, layout, folder, files)
    finally:
        recorder.flush()  # the complete parts of a failed export stay
    # 4. Write and sign the manifest.
    manifest = ExportManifest(
        kind=MANIFEST_KIND,
        origin=signer.verifier.name.removesuffix("/export"),
        size=last.size,
        root=last.root.hex(),
        choice=record_filter(choice) | ({"log": str(log)} if log else {}),
        format=parameters.format,
        rows=sum(file.rows for file in files),
        files=files,
        gaps=gaps,
        logs=tuple(each.log for each in checkpoints),
        unsigned=unsigned,
    )
    digest = sign_manifest(folder, manifest, signer)
    # 5. Record it; repeating the same export does not add a second entry.
    with transaction(engine) as connection:
        facts = {"rows": manifest.rows}
        record_audit_export(connection, sealer, auditor, digest=digest, facts=facts, now=now)
    # Delete this last, so that if recording fails, a retry can reuse the existing part files.
    (folder / _PROGRESS_FILE).unlink(missing_ok=True)
    return AuditExport(manifest, signer.verifier)


def log_export_access(
    engine: sa.Engine,
    auditor: AuditorIdentity,
    choice: ExportFilter,
    *,
    now: datetime,
    form: str = "zip",
) -> ListRecorder:
    """Record that an export begins, and return the recorder for the documents of its rows."""
    parts = record_filter(choice)
    criteria = format_criteria(parts | {"document": "document" in parts, "time_zone": False})
    access = DocumentAccess(
        who=auditor.who, action="audit export", criteria=criteria, why=auditor.why
    )
    record_access(engine, None, access, now=now)
    access = replace(access, criteria=[*criteria, f"file={form}"])
    return ListRecorder(
        access, lambda entry: record_access(engine, None, entry, now=datetime.now(UTC))
    )


def _choose_checkpoints(
    engine: sa.Engine,
    choice: ExportFilter,
    log: int | None,
    earlier: _ExportProgress | None,
    now: datetime,
) -> tuple[list[SignedCheckpoint], int]:
    """Return the checkpoints of the logs to read, and the period's entries that are unsigned."""
    signed, unsigned = load_signed_logs(engine, choice, now)
    sizes = {number: checkpoint.size for number, checkpoint in signed.items()}
    logs = [n for n, found in locate_period(engine, sizes, choice, None).items() if found.spans]
    with transaction(engine) as connection:
        if log or not logs:
            logs = [resolve_period_log(connection, log, choice.end)]
        if earlier and earlier.size:  # the ledger may have grown since the interruption
            begun = earlier.sizes or {logs[-1]: earlier.size}
            found = [find_first_checkpoint_above(connection, n, k - 1) for n, k in begun.items()]
            if all(found):
                return list(filter(None, found)), unsigned
        return [signed.get(n) or require_latest_checkpoint(connection, n) for n in logs], unsigned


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
    sizes = {each.log: each.size for each in parameters.checkpoints}
    end = max(sizes.items())
    while not files or (files[-1].log or end[0], files[-1].until) < end:
        name = f"{parameters.stem}-{len(files):05}.{parameters.format}"
        counter = _RowCounter(islice(source, parameters.part_rows))
        EXPORT_WRITERS[parameters.format](folder / f".{name}", counter, layout)
        if not counter.count and files:
            (folder / f".{name}").unlink()
            return
        log, until = counter.next if counter.count == parameters.part_rows else end
        replace_durably(folder / f".{name}", folder / name)
        digest = hash_file(folder / name)
        files.append(ExportFile(name=name, rows=counter.count, sha256=digest, until=until, log=log))
        state = _ExportProgress(
            identity=parameters.identity, files=files, size=end[1], lang=layout.lang, sizes=sizes
        )
        write_durably(folder / _PROGRESS_FILE, msgspec.json.encode(state))


class _RowCounter:
    """An iterator that counts the rows written to a file."""

    def __init__(self, rows: Iterator[ExportRow]) -> None:
        self._rows = rows
        self.count = 0
        self.next = 0, 0  #: the log and the index after the last row

    def __iter__(self) -> Iterator[ExportRow]:
        for row in self._rows:
            self.count += 1
            self.next = int(row["log"] or 0), int(row["index"] or 0) + 1
            yield row


def _iter_rows(
    engine: sa.Engine,
    directory: Directory,
    parameters: _ExportParameters,
    start: tuple[int, int],
    progress: ProgressCallback,
    recorder: ListRecorder,
) -> Iterator[ExportRow]:
    """Yield the rows of an export from a log and index on."""
    choice, lang, limit = parameters.choice, parameters.lang, parameters.max_rows
    sizes = {each.log: each.size for each in parameters.checkpoints if each.log >= start[0]}
    spans = (
        (log, range(max(span.start, start[1] if log == start[0] else 0), span.stop))
        for log, found in locate_period(engine, sizes, choice, limit).items()
        for span in found.spans
    )
    batches = iter_batches(engine, spans, choice, progress)
    for count, step in enumerate((step for _, steps in batches for step in steps), start=1):
        check_row_limit(count, limit)
        recorder.add([step.entry.package_id])
        yield add_readable_columns(step.row, directory, lang) if lang else step.row


def _read_progress(folder: Path) -> _ExportProgress | None:
    """Return the state of the interrupted export in a folder, or None if there is none."""
    path = folder / _PROGRESS_FILE
    if path.exists():
        return msgspec.json.decode(path.read_bytes(), type=prepare_struct_type(_ExportProgress))
    if (folder / MANIFEST_FILE).exists():
        raise _build_occupied_error(folder, "finished-export")
    if any(folder.glob("part-*")):
        raise _build_occupied_error(folder, "other-export")
    return None


def _build_occupied_error(folder: Path, content: str) -> AxisError:
    text = say(content)
    return AxisError("audit.other-export", folder=str(folder), what_en=text.en, what_vi=text.vi)
