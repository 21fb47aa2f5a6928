"""``axis audit verify``: verify audit files and exports offline, and say what they prove."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, cast

import click

from axis.commands.support.language import get_current_language, translate
from axis.commands.support.ledger_files import (
    load_key_or_fingerprint,
    load_verifier_keys,
    print_gap,
    show_progress_bar,
    tsa_roots_option,
    witness_option,
)
from axis.commands.support.output import json_option, print_json_object, print_paragraph
from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.formats.spelling import capitalize_first

if TYPE_CHECKING:
    from axis.bilingual import BilingualText
    from axis.ledger.note import VerifierKey
    from axis.services.audit.archive.answers import Answer, AuditVerdict
    from axis.services.audit.export_files import ExportFiles

_SIGNS = {"yes": "✓", "no": "✗", "not-checked": "-"}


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

    The rows and the workbook of an audit file are compared with the signed ledger. The verdict says
    whether the rows are unchanged, whether the period is complete, and whether anything independent
    confirms it. Several files are verified as a series.

    Only a ledger copy shows that the period is complete. The exit code is 1 if a check fails, and 3
    if one cannot be completed. Exit code 0 does not mean that every answer is yes.

    \b
    Examples:
      axis audit verify 2026-q4.zip --key axis.vkey --with ledger.zip
      axis audit verify 2026-11.zip 2026-12.zip --key axis.vkey --json
    """
    from axis.services.audit.archive.answers import answer_failure
    from axis.services.audit.archive.references import load_references
    from axis.services.audit.archive.verdict import is_audit_file, judge_series
    from axis.services.audit.export_files import open_export
    from axis.services.audit.manifest import MANIFEST_FILE
    from axis.services.audit.texts import say
    from axis.trust.certificates import parse_certificates

    trusted = load_key_or_fingerprint(key)
    find_proxy = context.obj.find_proxy
    references = [each for name in others for each in load_references(name, find_proxy(name))]
    roots = parse_certificates(read_file(tsa_roots), source=str(tsa_roots)) if tsa_roots else ()
    keys = [each for name in witnesses for each in load_verifier_keys(name)]
    with ExitStack() as stack:
        opened = (stack.enter_context(open_export(path)) for path in dict.fromkeys(folder))
        found = [one for each in opened for one in each.split(MANIFEST_FILE)]
        series = list(filter(is_audit_file, found))
        exports = [each for each in found if each not in series]
        if exports and (others or witnesses or tsa_roots or isinstance(trusted, frozenset)):
            raise click.UsageError(
                translate(
                    "an exported folder has no proofs, so only --key with a verifier key applies; "
                    "to compare rows with the ledger, export them to FILE.zip"
                )
            )
        for files in exports:
            _verify_folder(files, cast("VerifierKey", trusted), as_json=as_json)
        try:
            with show_progress_bar(translate("verify"), is_hidden=not series) as progress:
                verdicts = judge_series(
                    series, trusted, references, witnesses=keys, tsa_roots=roots, progress=progress
                )
        except AxisError as error:
            if (answers := answer_failure(error)) and not as_json:
                _print_lines("✗ ", [say("invalid")])
                _print_answers(answers)
            raise
    for verdict in verdicts:
        _print_verdict(verdict, as_json=as_json)
    context.exit(3 if any(verdict.doubts for verdict in verdicts) else 0)


def _verify_folder(files: ExportFiles, key: VerifierKey, *, as_json: bool) -> None:
    from axis.services.audit.manifest import describe_export, verify_folder
    from axis.services.audit.texts import say

    manifest = verify_folder(files, key)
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
    from axis.services.audit.archive.layout import STATED_TOTALS
    from axis.services.audit.texts import TEXTS, say

    manifest, origin = verdict.manifest, verdict.manifest.logs[-1].checkpoint.origin
    answers, limits = verdict.answers, verdict.list_limits()
    if as_json:
        unproven = [each.reason for each in answers.values() if each.value != "yes"]
        print_json_object(
            {
                "good": not verdict.doubts,
                "rows": manifest.totals.get("steps", 0),
                "origin": origin,
                "file": verdict.name,
                "answers": {
                    question: {"answer": value, "reason": _pick([reason])[0]}
                    for question, (value, reason) in answers.items()
                },
                "verdict": verdict.state,
                "confirmed_rows": verdict.confirmed_rows,
                "complete": verdict.is_complete,
                "fingerprint": verdict.fingerprint,
                "selection": _pick(manifest.describe()),
                "filters": manifest.filters,
                "totals": manifest.totals,
                "proven": _pick([each.reason for each in answers.values() if each.value == "yes"]),
                "unproven": _pick([*unproven, *limits]),
            }
        )
        return
    sign = "✓" if verdict.headline.startswith("passed") else "!"
    _print_lines(f"{sign} {verdict.name}: ", [say(verdict.headline)])
    _print_answers(answers)
    _print_lines("  ", [*manifest.describe(), say("key", key=verdict.fingerprint)])
    _print_lines("  ", [say("limits")] if limits else [])
    _print_lines("  - ", limits)
    click.echo()
    for name in (each.removeprefix("total:") for each in TEXTS if each.startswith("total:")):
        if (count := manifest.totals.get(name, 0)) or name == "steps":
            label = _pick([say(f"total:{name}")])[0]
            print_paragraph(f"{count:>9}  {label}{' *' * (name in STATED_TOTALS)}")
    click.echo()


def _print_answers(answers: Mapping[str, Answer]) -> None:
    from axis.services.audit.texts import say

    for name, (value, reason) in answers.items():
        word = "yes-if" if (name, value) == ("independent", "yes") else value
        question, answer, text = _pick([say(f"question:{name}"), say(word), reason])
        sentence = capitalize_first(text).removesuffix(".")
        print_paragraph(f"  {_SIGNS[value]} {question} {answer}. {sentence}.")


def _pick(lines: Sequence[BilingualText]) -> list[str]:
    return [line.in_language(get_current_language()) for line in lines]


def _print_lines(prefix: str, lines: Sequence[BilingualText]) -> None:
    for line in _pick(lines):
        print_paragraph(prefix + line)
