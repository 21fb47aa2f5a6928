"""``axis ledger verify|export|watch``: verify a whole log, export it, and monitor it."""

from __future__ import annotations

from functools import partial
from pathlib import Path

import click

from axis.commands.support.language import translate
from axis.commands.support.ledger_files import (
    get_local_verifier_key,
    load_verifier_key,
    log_source_option,
    log_year_option,
    open_ledger_log,
    print_fields,
    print_gap,
    resolve_log_year,
    show_progress_bar,
    verifier_key_option,
)
from axis.commands.support.output import (
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_refusal,
)
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.session import CommandSession


@click.command("verify")
@click.option(
    "--log",
    type=int,
    help="Number of the log, usually its year. Default: all logs in --source, or else the latest "
    "log.",
)
@click.option(
    "--source",
    "tiles",
    cls=RenamedOption,
    formerly=["--tiles"],
    help="Verify the exported ledger in this folder, ZIP file or URL, without the database.",
)
@verifier_key_option
@click.option("--bodies", is_flag=True, help="Also read and hash the content of accepted packages.")
@click.option(
    "--processes",
    type=click.IntRange(min=1),
    help="Number of worker processes. Default: one per CPU.",
)
@click.option(
    "--resume",
    type=click.Path(dir_okay=False, path_type=Path),
    help="File in which to save progress, so that an interrupted run can be resumed.",
)
@json_option
@click.pass_context
def verify_(
    context: click.Context,
    log: int | None,
    tiles: str | None,
    key: str | None,
    bodies: bool,
    processes: int | None,
    resume: Path | None,
    as_json: bool,
) -> None:
    """Verify the integrity of the ledger.

    The command recomputes every hash up to the signed root hash and lists all invalid entries.

    \b
    Examples:
      axis ledger verify --bodies --resume verify.state
      axis ledger verify --source export/2026 --key axis.vkey
      axis ledger verify --source copy.zip --key axis.vkey
    """
    import os

    from axis.services.ledger.gaps import list_gaps, list_other_logs
    from axis.services.ledger.rollback import find_rollback
    from axis.services.ledger.signing import get_tile_folder
    from axis.services.ledger.verification import verify_log

    session: CommandSession = context.obj
    if tiles is not None:
        _verify_tiles(context, tiles, log, key, as_json=as_json)
        return
    if stop := find_rollback(session.engine, session.settings):  # it explains what follows
        print_refusal(stop.refusal, session.lang)
    year = resolve_log_year(session.engine, log)
    vkey = load_verifier_key(key) if key else get_local_verifier_key(session, year)
    with show_progress_bar(translate("verify")) as progress:
        result = verify_log(
            session.settings.database_url,
            log=year,
            folder=get_tile_folder(session.settings, year),
            key=vkey,
            processes=processes or os.cpu_count() or 1,
            bodies=session.settings if bodies else None,
            resume=resume,
            progress=progress,
        )
    for finding in result.findings:
        row = {"index": finding.at, "until": finding.until, "wrong": finding.wrong.value}
        if as_json:
            print_json_object(row)
        else:
            until = f"–{finding.until - 1}" if finding.until else ""
            print_line(f"#{finding.at}{until}: {finding.wrong}")
    if log is None and (others := list_other_logs(session.engine, year)):
        print_message(
            "only log {log} was verified; select each of the others with --log: {others}",
            log=year,
            others=", ".join(map(str, others)),
        )
    gaps = list_gaps(session.engine)
    for gap in gaps:
        print_gap(gap)
    print_fields(
        {
            "good": result.is_valid,
            "entries": result.entries,
            "findings": len(result.findings),
            "first": result.findings[0].at if result.findings else None,
            "root": result.root.hex() if result.root else None,
            "signed_root": result.checkpoint.root.hex(),
            **({"gaps": [gap.log for gap in gaps]} if gaps else {}),
        },
        as_json=as_json,
    )
    if not result.is_valid:
        context.exit(1)
    if resume is not None:
        resume.unlink(missing_ok=True)


@click.command("export")
@click.option(
    "--output",
    "-o",
    "folder",
    cls=RenamedOption,
    formerly=["--tiles"],
    type=click.Path(path_type=Path),
    required=True,
    help="Folder or .zip file to export the ledger to.",
)
@click.option(
    "--log",
    type=int,
    help="Number of the log, usually its year. Default: all logs for a ZIP file, and the latest "
    "log for a folder.",
)
@log_source_option
@verifier_key_option
@json_option
@click.pass_obj
def export_(
    session: CommandSession,
    folder: Path,
    log: int | None,
    source: str | None,
    key: str | None,
    as_json: bool,
) -> None:
    """Export the ledger to a folder or a ZIP file in the C2SP tlog-tiles format.

    Run the command again to resume an interrupted export or to add new entries. A ZIP file is
    written again from the start.

    \b
    Examples:
      axis ledger export --output ledger.zip
      axis ledger export --output export/2026 --log 2026
      axis ledger export --output mirror --source https://axis.example/ledger/2026 --key axis.vkey
    """
    from axis.services.ledger.exporting import (
        export_gaps,
        export_tiles,
        export_zip,
        load_gap_receipts,
        open_all_logs,
    )
    from axis.services.ledger.gaps import list_gaps
    from axis.services.ledger.tilesource import CopiedTileFolder, open_copied_logs

    is_zip = folder.suffix.lower() == ".zip" and not folder.is_dir()
    if folder.is_file() and not is_zip:
        raise click.UsageError(translate("--output must be a folder or a .zip file"))
    opened, vkey, _, _ = open_ledger_log(session, log, source, key)
    with show_progress_bar(translate("export")) as progress:
        if is_zip:
            receipts = {} if source else load_gap_receipts(session.engine, session.settings)
            if log:
                logs = [opened]
            elif source:
                logs = list(open_copied_logs(source, session.find_proxy(source)).values())
            else:
                logs = open_all_logs(session.engine, session.settings)
            checkpoint = export_zip(
                logs[0], folder, vkey, receipts, log=log or 0, progress=progress, earlier=logs[1:]
            )
        else:
            target = CopiedTileFolder(folder)
            checkpoint = export_tiles(opened, target, vkey, log=log or 0, progress=progress)
            if source is None:
                export_gaps(session.engine, session.settings, folder)
    for gap in list_gaps(session.engine) if source is None else ():
        print_gap(gap)
    print_fields(
        {"origin": checkpoint.origin, "size": checkpoint.size, "root": checkpoint.root.hex()},
        as_json=as_json,
    )


@click.command
@log_source_option
@log_year_option
@verifier_key_option
@click.option(
    "--memory",
    type=click.Path(dir_okay=False, path_type=Path),
    required=True,
    help="File that stores the last verified checkpoint.",
)
@click.option(
    "--every", default=10.0, show_default=True, help="Interval between checks, in seconds."
)
@click.option("--once", is_flag=True, help="Check once, then exit.")
@json_option
@click.pass_context
def watch(
    context: click.Context,
    source: str | None,
    log: int | None,
    key: str | None,
    memory: Path,
    every: float,
    once: bool,
    as_json: bool,
) -> None:
    """Monitor the ledger for forks and rollbacks.

    Each new checkpoint must be consistent with the previous one.

    If the ledger has forked or been rolled back, the command saves any available evidence next to
    the --memory file and exits with code 1. `axis ledger verify-conflict` checks the .split.json
    file.

    \b
    Examples:
      axis ledger watch --memory seen.checkpoint
      axis ledger watch --source https://axis.example/ledger/2026 --key axis.vkey --memory seen
    """
    import threading

    from axis.services.ledger.watching import check_log_growth

    opened, vkey, _, _ = open_ledger_log(context.obj, log, source, key)
    while True:
        if source is None:  # the latest log changes at New Year and after a gap
            opened, vkey, _, _ = open_ledger_log(context.obj, log, source, key)
        seen = check_log_growth(opened, vkey, memory)
        if seen.gap:
            print_gap(seen.gap)
        if seen.added or once:
            print_fields({"size": seen.size, "added": seen.added}, as_json=as_json)
        if once:
            return
        threading.Event().wait(every)


def _verify_tiles(
    context: click.Context, tiles: str, log: int | None, key: str | None, *, as_json: bool
) -> None:
    from axis.ledger.checkpoint import verify_checkpoint
    from axis.ledger.gap import verify_gap
    from axis.ledger.tilecheck import check_exported_tiles
    from axis.services.ledger.gaps import read_published_gap
    from axis.services.ledger.tilesource import CopiedTileFolder, ZipTileSource, open_copied_logs

    if key is None:
        raise click.UsageError(
            translate(
                "--source requires --key, because an export does not include a trusted "
                "verification key"
            )
        )
    source, vkey, _, checkpoint = open_ledger_log(context.obj, log, tiles, key)
    logs = [("", source, checkpoint)]
    copied = {} if log else open_copied_logs(tiles, context.obj.find_proxy(tiles))
    others = list(copied)[1:]
    for number in others:
        note = (other := copied[number]).read_checkpoint() or ""
        logs.append((f"{number}/", other, verify_checkpoint(note, vkey.for_note(note)).checkpoint))
    wrong = 0
    with show_progress_bar(translate("verify")) as progress:
        for folder, each, signed in logs:
            report = partial(lambda size, done: progress(done, size), signed.size)
            for file in check_exported_tiles(each.read, signed, report):
                wrong += 1
                path = folder + file.path
                if as_json:
                    print_json_object({"path": path, "index": file.entry})
                else:
                    print_line(path + (f" #{file.entry}" if file.entry is not None else ""))
    receipts = (
        source.iter_gap_receipts() if isinstance(source, CopiedTileFolder | ZipTileSource) else ()
    )
    stated = [verify_gap(receipt, vkey) for receipt in receipts]
    first = None if wrong else read_published_gap(source, checkpoint)
    gaps = {gap.log: gap for gap in (*stated, first) if gap}
    for gap in gaps.values():
        print_gap(gap)
    print_fields(
        {
            "good": wrong == 0,
            "entries": checkpoint.size,
            "findings": wrong,
            "root": checkpoint.root.hex(),
            **({"other_logs": others} if others else {}),
            **({"gaps": list(gaps)} if gaps else {}),
        },
        as_json=as_json,
    )
    if wrong:
        context.exit(1)
