"""``axis doctor``: report the problems of an installation, their impact and their fixes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

import click

from axis.commands.support.language import translate
from axis.commands.support.output import print_json_object, print_line, print_message, print_table
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from axis.errors import AxisError, Lang
    from axis.operations.doctor.values import CheckOutcome

_STATUS_SYMBOLS = {"good": "✓", "remark": "·", "unknown": "?", "warning": "!", "wrong": "✗"}


@click.command
@click.option(
    "--only", multiple=True, metavar="CHECK", help="Run only this check. Can be repeated."
)
@click.option(
    "--list", "shows", is_flag=True, help="List the available checks with their descriptions."
)
@click.option("--quiet", is_flag=True, help="Show only the checks that need attention.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as a single JSON object.")
@click.pass_context
def doctor(
    context: click.Context, only: tuple[str, ...], shows: bool, quiet: bool, as_json: bool
) -> None:
    """Check the installation for problems.

    Each problem is reported with its impact and a suggested fix.

    The exit code is 0 if no problems were found and 1 if a problem needs attention. It is 3 if a
    check could not be run and the other checks found no problems.

    \b
    Examples:
      axis doctor
      axis doctor --only broker --only queues
      axis --lang vi doctor --quiet
      axis doctor --json | jq '.checks[] | select(.verdict != "good")'
    """
    from axis.operations.doctor.checks import ALL_CHECKS
    from axis.operations.doctor.runner import get_worst_status, run_checks
    from axis.operations.doctor.values import CheckStatus

    session: CommandSession = context.obj
    lang = session.lang
    if shows:
        rows = [(check.name, check.description.in_language(lang)) for check in ALL_CHECKS]
        print_table(("check", "check description"), rows)
        return
    results = run_checks(session.settings, only)
    verdict = get_worst_status(results)
    if as_json:
        print_json_object(
            {
                "verdict": verdict.value,
                "checks": [_serialize_check_result(result, lang) for result in results],
            }
        )
    else:
        _print_check_results(results, lang, quiet=quiet)
    if verdict in (CheckStatus.WARNING, CheckStatus.WRONG):
        context.exit(1)
    if verdict is CheckStatus.UNKNOWN:
        context.exit(3)


def _serialize_check_result(result: CheckOutcome, lang: Lang) -> Mapping[str, object]:
    from axis.operations.doctor.values import get_problem_status, get_problem_subject

    return {
        "check": result.check.name,
        "verdict": result.verdict.value,
        "looks_at": result.check.description.in_language(lang),
        "why": result.check.why.in_language(lang),
        "facts": dict(result.facts),
        "took_ms": round(result.took_s * 1000),
        "found": [
            {
                "code": problem.code,
                "verdict": get_problem_status(problem).value,
                "subject": get_problem_subject(problem),
                "text": problem.refusal.text(lang),
                "next": problem.refusal.hint(lang),
                "facts": dict(problem.facts),
            }
            for problem in result.troubles
        ],
    }


def _print_check_results(results: list[CheckOutcome], lang: Lang, *, quiet: bool) -> None:
    from axis.errors import format_vietnam_time
    from axis.operations.doctor.values import CheckStatus

    shown = [result for result in results if not quiet or result.verdict is not CheckStatus.GOOD]
    rows = [
        (
            f"{_STATUS_SYMBOLS[result.verdict.value]} {result.check.name}",
            translate(result.verdict.value),
            ", ".join(
                f"{translate(name.replace('_', ' '))}: "
                f"{translate(str(format_vietnam_time(value, lang)))}"
                for name, value in result.facts.items()
                if value is not None
                and not name.startswith("wal_")  # only the next run needs these
            ),
        )
        for result in shown
    ]
    if rows:
        print_table(("check", "verdict", "found"), rows)
    for line in _iter_advice_lines(shown, lang):
        print_line(line)
    if all(result.verdict is CheckStatus.GOOD for result in results):
        print_message("all checks passed")


def _iter_advice_lines(results: list[CheckOutcome], lang: Lang) -> Iterator[str]:
    why = (translate("Why: "), translate("Next: "))
    skipped = [
        result
        for result in results
        if any(_is_skipped_check(problem) for problem in result.troubles)
    ]
    for result in results:
        if not result.troubles or result in skipped:
            continue
        yield ""
        yield f"{_STATUS_SYMBOLS[result.verdict.value]} {result.check.name}"
        for problem in result.troubles:
            yield f"  {problem.code}: {problem.refusal.text(lang)}"
            yield f"    {why[1]}{problem.refusal.hint(lang)}"
        yield f"    {why[0]}{result.check.why.in_language(lang)}"
    for needs in sorted({str(result.troubles[0].facts["needs"]) for result in skipped}):
        names = [
            result.check.name for result in skipped if result.troubles[0].facts["needs"] == needs
        ]
        yield ""
        words = translate("skipped because of a problem with")
        yield f"? {words} {needs}: {', '.join(names)}"


def _is_skipped_check(error: AxisError) -> bool:
    return error.code == "doctor.skipped"
