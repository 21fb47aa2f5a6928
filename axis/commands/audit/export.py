"""``axis audit export``: write signed exports of the records for auditors."""

from __future__ import annotations

from datetime import datetime
from pathlib import Path

import click

from axis.commands.support.dates import DATE_PARAM_TYPE
from axis.commands.support.file_formats import choose_file_format
from axis.commands.support.language import translate
from axis.commands.support.ledger_files import (
    period_log_option,
    print_gap,
    required_reason_option,
    show_progress_bar,
)
from axis.commands.support.output import json_option, print_json_object, print_message, print_result
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.session import CommandSession

_FORMATS = ("csv", "jsonl", "parquet", "xlsx")


@click.command
@click.argument("folder", type=click.Path(file_okay=False, path_type=Path))
@click.option(
    "--format",
    "form",
    type=click.Choice(_FORMATS),
    help="Format of the exported files. Default: the extension of FOLDER, or csv.",
)
@click.option(
    "--office",
    "offices",
    multiple=True,
    help="Export only documents sent or received by this office. Can be repeated.",
)
@click.option(
    "--branch",
    help="Export only documents sent or received by the office with this code or its subordinate "
    "offices.",
)
@click.option(
    "--at",
    "at_text",
    metavar="DAY",
    help="Use the office hierarchy as of this date or time for --branch. Default: now.",
)
@click.option("--from", "begin", type=DATE_PARAM_TYPE, help="First day of the period to export.")
@click.option("--until", "end", type=DATE_PARAM_TYPE, help="Last day of the period to export.")
@click.option(
    "--document", help="Export only the document with this DocumentId or document number."
)
@click.option(
    "--type",
    "kind",
    cls=RenamedOption,
    formerly=["--kind"],
    metavar="TYPE",
    help="Export only packages of this message type.",
)
@click.option("--event", help="Export only events of this type, such as ContentHandover.")
@click.option("--state", help="Export only deliveries that are currently in this state.")
@required_reason_option
@click.option(
    "--part-rows",
    type=click.IntRange(min=1),
    default=500_000,
    show_default=True,
    help="Maximum number of rows per file.",
)
@period_log_option
@json_option
@click.pass_obj
def export(
    session: CommandSession,
    folder: Path,
    form: str | None,
    offices: tuple[str, ...],
    branch: str | None,
    at_text: str | None,
    begin: datetime | None,
    end: datetime | None,
    document: str | None,
    kind: str | None,
    event: str | None,
    state: str | None,
    why: str,
    part_rows: int,
    log: int | None,
    as_json: bool,
) -> None:
    """Export the audit trail of documents to FOLDER.

    The export includes row counts, file digests and a signature. It shows office names, and
    events, states and causes in your language. Days are in Vietnam time (UTC+7).

    To resume an interrupted export, run the command again. Your account and the reason for the
    export are recorded in the ledger.

    \b
    Examples:
      axis audit export h1 --format xlsx --office 000.00.00.H41 --why "decision 12/QĐ-TTr"
      axis audit export old-h41 --branch H41 --at 2025-06-30 --why "handover of H41"
    """
    from datetime import UTC

    from axis.commands.office.directory import parse_time_option
    from axis.ledger.logs import parse_log_number
    from axis.services.audit.export import export_audit_rows
    from axis.services.audit.rows import ExportFilter
    from axis.services.audit.selection import resolve_export_filter
    from axis.services.ledger.gaps import list_period_logs
    from axis.services.search.selection import SelectionResolver
    from axis.workers.process import restrict_file_permissions

    restrict_file_permissions(0o027)
    if at_text is not None and branch is None:
        raise click.UsageError(translate("--at requires --branch"))
    if begin and end and begin > end:
        raise click.UsageError(translate("--from must not be after --until"))
    # FOLDER is not a file name, so a suffix such as that of 2026.07 is not an error.
    has_extension = folder.suffix[1:].lower() in _FORMATS
    form = choose_file_format(folder, _FORMATS, given=form) if has_extension else form or "csv"
    typed = ExportFilter(
        offices=frozenset(offices),
        begin=begin.date() if begin else None,
        end=end.date() if end else None,
        document=document,
        kind=kind,
        event=event,
        state=state,
    )
    resolver = SelectionResolver(
        engine=session.auditing, settings=session.settings, now=datetime.now(UTC), lang=session.lang
    )
    choice = resolve_export_filter(resolver, typed, why=why)
    with show_progress_bar(translate("export")) as progress:
        manifest, verifier = export_audit_rows(
            session.auditing,
            session.settings,
            folder,
            choice,
            why=why,
            form=form,
            part_rows=min(part_rows, 1_000_000),
            now=datetime.now(UTC),
            log=log,
            branch=branch,
            branch_at=parse_time_option(at_text),
            as_of=at_text or "",
            lang="vi" if session.lang == "vi" else "en",
            progress=progress,
        )
    for gap in manifest.gaps:
        print_gap(gap)
    logs = list_period_logs(session.auditing, *choice.utc_bounds)
    if others := [str(each) for each in logs if each != parse_log_number(manifest.origin)]:
        print_message(
            "this export covers only {origin}; export each of the other logs with --log: {others}",
            origin=manifest.origin,
            others=", ".join(others),
        )
    row = {
        "rows": manifest.rows,
        "files": [file.name for file in manifest.files],
        "size": manifest.size,
        "key": str(verifier),
    }
    if as_json:
        print_json_object(row)
    else:
        print_result(
            "exported {rows} rows to {files} files; verification key: {key}",
            rows=manifest.rows,
            files=len(manifest.files),
            key=verifier,
        )
