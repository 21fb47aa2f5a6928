"""``axis audit verify``: verify audit files and exports offline, and say what they prove."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.support.language import get_current_language, translate
from axis.commands.support.ledger_files import (
    load_verifier_key,
    load_verifier_keys,
    print_gap,
    show_progress_bar,
    tsa_roots_option,
    witness_option,
)
from axis.commands.support.output import json_option, print_json_object, print_paragraph
from axis.formats.bounded import read_file

if TYPE_CHECKING:
    from axis.bilingual import BilingualText
    from axis.services.audit.archive.verdict import AuditVerdict
    from axis.services.audit.export_files import ExportFiles


@click.command
@click.argument(
    "folder",
    metavar="FILE...",
    nargs=-1,
    required=True,
    type=click.Path(exists=True, path_type=Path),
)
@click.option(
    "--key",
    required=True,
    help="Verifier key of the ledger, a file that contains it, or its published fingerprint.",
)
@click.option(
    "--with",
    "others",
    metavar="PATH",
    multiple=True,
    help="Checkpoint, receipt, earlier export or ledger copy that you got elsewhere. Can be "
    "repeated.",
)
@witness_option
@tsa_roots_option
@json_option
@click.pass_context
def verify(
    context: click.Context,
    folder: tuple[Path, ...],
    key: str,
    others: tuple[str, ...],
    witnesses: tuple[str, ...],
    tsa_roots: Path | None,
    as_json: bool,
) -> None:
    """Verify audit files or exported folders offline.

    Each row of an audit file is checked against the signed ledger. The verdict names the period,
    the filters and what is only the operator's statement. Several files are verified as a series.

    Only what you got elsewhere shows that the holder of the key has not rebuilt the ledger. The
    exit code is 1 if a check fails, and 3 if a comparison cannot be completed.

    \b
    Examples:
      axis audit verify 2026-q4.zip --key axis.vkey --with ledger-2026.zip
      axis audit verify 2026-11.zip 2026-12.zip --key axis.vkey --json
    """
    from axis.services.audit.archive.references import load_references
    from axis.services.audit.archive.verdict import is_audit_file, judge_series
    from axis.services.audit.export_files import open_export
    from axis.services.audit.manifest import MANIFEST_FILE
    from axis.trust.certificates import parse_certificates

    digits = re.sub(r"[\s:-]", "", key).upper()
    trusted = digits if re.fullmatch("[0-9A-F]{64}", digits) else load_verifier_key(key)
    find_proxy = context.obj.find_proxy
    references = [each for name in others for each in load_references(name, find_proxy(name))]
    roots = parse_certificates(read_file(tsa_roots), source=str(tsa_roots)) if tsa_roots else ()
    keys = [each for name in witnesses for each in load_verifier_keys(name)]
    with ExitStack() as stack:
        opened = (stack.enter_context(open_export(path)) for path in dict.fromkeys(folder))
        found = [one for each in opened for one in each.split(MANIFEST_FILE)]
        series = list(filter(is_audit_file, found))
        exports = [each for each in found if each not in series]
        if exports and (others or witnesses or tsa_roots or isinstance(trusted, str)):
            raise click.UsageError(
                translate(
                    "an exported folder has no proofs, so only --key with a verifier key applies; "
                    "to compare rows with the ledger, export them to FILE.zip"
                )
            )
        for files in exports:
            _verify_folder(files, key, as_json=as_json)
        with show_progress_bar(translate("verify"), is_hidden=not series) as progress:
            verdicts = judge_series(
                series, trusted, references, witnesses=keys, tsa_roots=roots, progress=progress
            )
    for verdict in verdicts:
        _print_verdict(verdict, as_json=as_json)
    context.exit(3 if any(verdict.doubts for verdict in verdicts) else 0)


def _verify_folder(files: ExportFiles, key: str, *, as_json: bool) -> None:
    from axis.services.audit.manifest import describe_export, verify_folder
    from axis.services.audit.texts import say

    manifest = verify_folder(files, load_verifier_key(key))
    for gap in manifest.gaps:
        print_gap(gap)
    selection, limits = describe_export(manifest)
    if as_json:
        row = {"good": True, "rows": manifest.rows, "origin": manifest.origin}
        print_json_object(row | {"filters": manifest.choice, "unproven": _pick(limits)})
        return
    _print_lines("✓ ", [say("folder", count=manifest.rows, origin=manifest.origin)])
    _print_lines("  ", selection)
    _print_lines("! ", limits)


def _print_verdict(verdict: AuditVerdict, *, as_json: bool) -> None:
    from axis.services.audit.texts import TEXTS, say

    manifest, origin = verdict.manifest, verdict.manifest.logs[-1].checkpoint.origin
    omissions = [line for line in manifest.list_omissions() if line not in verdict.doubts]
    if as_json:
        print_json_object(
            {
                "good": not verdict.doubts,
                "rows": manifest.totals.get("steps", 0),
                "origin": origin,
                "file": verdict.name,
                "verdict": verdict.state,
                "confirmed_rows": verdict.confirmed_rows,
                "complete": verdict.is_complete,
                "fingerprint": verdict.fingerprint,
                "selection": _pick(manifest.describe()),
                "filters": manifest.filters,
                "totals": manifest.totals,
                "proven": _pick(verdict.proven),
                "unproven": _pick([*verdict.doubts, *omissions, *verdict.unproven]),
            }
        )
        return
    _print_lines(f"{'!' if verdict.doubts else '✓'} {verdict.name}: ", [say(verdict.state)])
    _print_lines("  ", [*manifest.describe(), say("key", key=verdict.fingerprint)])
    _print_lines("! ", [*verdict.doubts, *omissions])
    click.echo()
    for total in (each for each in TEXTS if each.startswith("total:")):
        count = manifest.totals.get(total.removeprefix("total:"), 0)
        _print_lines(f"{count:>9}  ", [say(total)] * bool(count or total == "total:steps"))
    click.echo("\n" + translate("Proven:"))
    _print_lines("- ", verdict.proven)
    click.echo("\n" + translate("Not proven:"))
    _print_lines("- ", verdict.unproven)
    click.echo()


def _pick(lines: Sequence[BilingualText]) -> list[str]:
    return [line.in_language(get_current_language()) for line in lines]


def _print_lines(prefix: str, lines: Sequence[BilingualText]) -> None:
    for line in _pick(lines):
        print_paragraph(prefix + line)
