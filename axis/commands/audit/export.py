"""``axis audit export``: write signed exports of the records for auditors."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from axis.commands.support.dates import add_period_options
from axis.commands.support.file_formats import choose_file_format
from axis.commands.support.filters import (
    FilterOption,
    add_urgency_options,
    echo_selection,
    filter_option,
    get_urgency,
)
from axis.commands.support.language import translate
from axis.commands.support.ledger_files import print_gap, required_reason_option, show_progress_bar
from axis.commands.support.output import (
    json_option,
    print_json_object,
    print_message,
    print_paragraph,
    print_result,
)
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.session import CommandSession
from axis.errors import AxisError

if TYPE_CHECKING:
    from datetime import datetime

    from axis.services.audit.rows import ExportFilter

_FORMATS = ("csv", "jsonl", "parquet", "xlsx")


class _RenamedFilterOption(FilterOption, RenamedOption):
    """An option that can be repeated and has a former name."""


@click.command
@click.argument("folder", metavar="FILE.zip", type=click.Path(path_type=Path))
@add_period_options
@click.option(
    "--after",
    metavar="FILE",
    help="Instead of a period, export everything that was recorded since this audit file.",
)
@click.option(
    "--with",
    "others",
    metavar="PATH",
    multiple=True,
    help="Add the proof for this checkpoint, receipt or earlier export, so that the file can be "
    "compared with it. Can be repeated.",
)
@filter_option(
    "--office", "offices", metavar="OFFICE", help="Export only what this office sent or received."
)
@filter_option("--sender", "senders", metavar="OFFICE", help="Select only what this office sent.")
@filter_option(
    "--recipient", "recipients", metavar="OFFICE", help="Export only deliveries to this office."
)
@filter_option(
    "--branch",
    metavar="OFFICE",
    help="Export only what this office or its subordinates sent or received.",
)
@click.option(
    "--at",
    "at_text",
    metavar="DAY",
    help="Use the office hierarchy as of this date or time for --branch. Default: all present and "
    "former subordinates.",
)
@filter_option(
    "--province",
    "provinces",
    metavar="OFFICE",
    help="Export only what this province sent or received, including the offices that it "
    "succeeded.",
)
@filter_option(
    "--document",
    "documents",
    metavar="DOCUMENT",
    help="Export only the document with this number or ID, with its changes and statuses.",
)
@filter_option(
    "--system", "systems", metavar="SYSTEM", help="Export only what this system sent or received."
)
@click.option(
    "--type",
    "kinds",
    cls=_RenamedFilterOption,
    multiple=True,
    formerly=["--kind"],
    metavar="TYPE",
    help="Export only packages of this message type.",
)
@filter_option(
    "--event", "events", help="Export only events of this type, such as ContentHandover."
)
@filter_option("--state", "states", help="Export only deliveries that are currently in this state.")
@add_urgency_options
@required_reason_option
@click.option(
    "--format",
    "form",
    type=click.Choice(_FORMATS),
    help="Format of the files in a folder. Default: the extension of the folder's name, or csv.",
)
@click.option(
    "--part-rows",
    type=click.IntRange(min=1),
    default=500_000,
    show_default=True,
    help="Maximum number of rows per file.",
)
@click.option("--log", type=int, help="Read only the log with this number, usually its year.")
@json_option
@click.pass_obj
def export(session: CommandSession, /, folder: Path, **words: Any) -> None:
    """Export the audit trail of any period, with its proofs.

    FILE.zip is the audit file. It has a workbook, the same rows as CSV, their proofs, and a page
    that verifies them in a browser. Days are in Vietnam time (UTC+7). Your account and the reason
    for the export are recorded in the ledger.

    A name without .zip is a folder, which gets only the signed steps in one format. To resume an
    interrupted export to a folder, run the command again.

    \b
    Examples:
      axis audit export 2026-q4.zip --from 2026-Q4 --until 2026-Q4 --why "decision 12/QĐ-TTr"
      axis audit export 2027-01.zip --after 2026-q4.zip --why "monthly audit"
      axis audit export old-h41 --format parquet --branch H41 --at 2025-06-30 --why "handover"
    """
    from datetime import UTC, datetime

    from axis.workers.process import restrict_file_permissions

    restrict_file_permissions(0o027)
    is_archive = folder.suffix.lower() == ".zip" and not folder.is_dir()
    if words["at_text"] is not None and not words["branch"]:
        raise click.UsageError(translate("--at requires --branch"))
    if words["after"] and (words["since"] or words["until"]):
        raise click.UsageError(translate("--after replaces --from and --until"))
    if not is_archive and (words["after"] or words["others"]):
        raise click.UsageError(translate("--after and --with need a name that ends in .zip"))
    if is_archive and words["form"] in ("jsonl", "parquet"):
        raise click.UsageError(
            translate("an audit file has CSV and XLSX; for this format, name a folder")
        )
    if not is_archive and folder.is_file():
        raise AxisError("audit.export-exists", path=str(folder))
    now = datetime.now(UTC)
    choice = _resolve_filter(session, words, now)
    (_write_archive if is_archive else _write_folder)(session, folder, choice, words, now)


def _resolve_filter(session: CommandSession, words: dict[str, Any], now: datetime) -> ExportFilter:
    from axis.commands.office.directory import parse_time_option
    from axis.commands.support.selection import replace_file_by_digest
    from axis.services.audit.selection import resolve_export_filter
    from axis.services.search.selection import SelectionResolver

    resolver = SelectionResolver(
        engine=session.auditing, settings=session.settings, now=now, lang=session.lang
    )
    names = ("offices", "senders", "recipients", "branch", "provinces", "systems", "states")
    at_text = words["at_text"]
    try:
        choice = resolve_export_filter(
            resolver,
            branch_at=(parse_time_option(at_text), at_text) if at_text else None,
            documents=list(map(replace_file_by_digest, words["documents"])),
            urgency=get_urgency(words),
            **{name: words[name] for name in (*names, "kinds", "events", "since", "until", "why")},
        )
    except AxisError as error:
        if error.code == "selection.period":
            raise click.UsageError(translate("--from must not be after --until")) from error
        raise
    echo_selection(choice.selection, is_wanted=not words["as_json"] or None)
    return choice


def _write_archive(
    session: CommandSession, path: Path, choice: ExportFilter, words: dict[str, Any], now: datetime
) -> None:
    from axis.ledger.note import parse_verifier_key
    from axis.services.audit.archive.create import create_audit_file
    from axis.services.audit.archive.plan import AuditOrder
    from axis.services.audit.archive.references import Reference, load_references
    from axis.services.audit.texts import say

    def load(name: str) -> list[Reference]:
        return load_references(name, session.find_proxy(name))

    earlier = load(words["after"]) if words["after"] else []
    order = AuditOrder(
        choice=choice,
        why=words["why"],
        lang=session.lang,
        log=words["log"],
        after=earlier[-1] if earlier else None,
        references=[*earlier, *(one for name in words["others"] for one in load(name))],
        part_rows=min(words["part_rows"], 1_000_000),
    )
    with show_progress_bar(translate("export")) as progress:
        manifest = create_audit_file(
            session.auditing, session.settings, path, order, now=now, progress=progress
        )
    key, rows = parse_verifier_key(manifest.key), manifest.totals.get("steps", 0)
    for line in manifest.list_omissions():
        print_paragraph(f"! {line.in_language(session.lang)}", err=True)
    if words["as_json"]:
        size = manifest.logs[-1].checkpoint.size
        row = {"rows": rows, "files": [path.name], "size": size, "key": str(key)}
        print_json_object(row | {"totals": manifest.totals, "unsigned": manifest.unsigned})
        return
    print_result("exported {rows} steps to {path}", rows=rows, path=path)
    for line in (*manifest.describe()[:2], say("key", key=key.fingerprint)):
        print_paragraph(line.in_language(session.lang))
    print_message("to verify it, open its index.html or run axis audit verify")


def _write_folder(
    session: CommandSession, path: Path, choice: ExportFilter, words: dict[str, Any], now: datetime
) -> None:
    from axis.services.audit.export import export_audit_rows
    from axis.services.audit.texts import say

    # A folder has no extension, so a suffix such as that of 2026.07 is not an error.
    has_extension, form = path.suffix[1:].lower() in _FORMATS, words["form"]
    with show_progress_bar(translate("export")) as progress:
        manifest, verifier = export_audit_rows(
            session.auditing,
            session.settings,
            path,
            choice,
            why=words["why"],
            form=choose_file_format(path, _FORMATS, given=form) if has_extension else form or "csv",
            part_rows=min(words["part_rows"], 1_000_000),
            now=now,
            log=words["log"],
            lang=session.lang,
            progress=progress,
        )
    for gap in manifest.gaps:
        print_gap(gap)
    if manifest.unsigned:
        print_paragraph(
            say("unsigned", count=manifest.unsigned).in_language(session.lang), err=True
        )
    names = [file.name for file in manifest.files]
    if words["as_json"]:
        row = {"rows": manifest.rows, "files": names, "size": manifest.size, "key": str(verifier)}
        print_json_object(row | {"unsigned": manifest.unsigned})
        return
    print_result(
        "exported {rows} rows to {files} files; verification key: {key}",
        rows=manifest.rows,
        files=len(names),
        key=verifier,
    )
    print_message(
        "{path} is a folder without proofs; for one file with a workbook and proofs, name {file}",
        path=path,
        file=f"{path.stem if has_extension else path.name}.zip",
    )
