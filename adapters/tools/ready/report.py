"""Format scenario results, and write and verify the signed test report."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from adapters.tools.ready.load import LoadTestResult
from adapters.tools.ready.practice import PracticeAxis
from adapters.tools.ready.run import VendorScenarioResult
from adapters.tools.ready.stage import ScenarioFailure
from axis import __version__
from axis.bilingual import localize
from axis.errors import Lang
from axis.formats.bounded import read_file
from axis.formats.sanitizing import to_single_line
from axis.ledger.note import SignedNote, VerifierKey, parse_note, verify_note
from axis.services.ledger.signing import load_named_signer

#: The name of the key that signs reports.
_SIGNER_NAME: Final = "axis-ready"
_MAX_RESPONSE_CHARS: Final = 400  #: characters of a response that are shown
_UNICODE_ESCAPE: Final = re.compile(r"\\u([0-9a-f]{4})")

_PASSED_LABEL: Final = localize("passed")
_FAILED_LABEL: Final = localize("FAILED")
_SKIPPED_LABEL: Final = localize("not run")
_REQUEST_LABEL: Final = localize("request")
_RESPONSE_LABEL: Final = localize("response")
_FIX_LABEL: Final = localize("fix")
_SUMMARY_TEXT: Final = localize("{passed} of {all} scenarios passed")


def format_result_lines(result: VendorScenarioResult, lang: Lang) -> Iterator[str]:
    """Yield a scenario result as a table row, followed by the explanation of any failure."""
    word = (
        _PASSED_LABEL
        if result.has_passed
        else _FAILED_LABEL
        if result.is_played
        else _SKIPPED_LABEL
    )
    title = result.situation.title.in_language(lang)
    yield f"{word.in_language(lang):<10}  {result.situation.name:<22}  {title}"
    if result.fault is not None:
        for name, text in _explain_failure(result, result.fault, lang):
            yield to_single_line(f"{'':<10}  {name}: {text}")
        yield f"{'':<12}{result.situation.hint.in_language(lang)}"


def format_summary(results: Sequence[VendorScenarioResult], lang: Lang) -> str:
    """Return a summary line with the number of scenarios that passed."""
    passed = sum(result.has_passed for result in results)
    return _SUMMARY_TEXT.in_language(lang).format(passed=passed, all=len(results))


def result_to_dict(result: VendorScenarioResult) -> Mapping[str, Any]:
    """Convert a scenario result into a dictionary for JSON output."""
    fault, hint = result.fault, result.situation.hint
    row: dict[str, Any] = {
        "situation": result.situation.name,
        "passed": result.has_passed,
        "played": result.is_played,
        "seconds": round(result.seconds, 1),
        "fault": fault and fault.code,
        "mistake": result.mistake and result.mistake.code,
    }
    if fault is not None:
        row |= {
            "expected": {"en": fault.wants.en, "vi": fault.wants.vi},
            "fix": {"en": fault.fix.en, "vi": fault.fix.vi},
            "hint": {"en": hint.en, "vi": hint.vi},
            "request": fault.call and fault.call.request,
            "status": fault.call and fault.call.status,
            "answer": fault.call and fault.call.answer,
        }
    return row


def write_signed_report(
    axis: PracticeAxis,
    results: Sequence[VendorScenarioResult],
    path: Path,
    lang: Lang,
    *,
    load: LoadTestResult | None = None,
) -> str:
    """Write a signed test report and return its verification key."""
    signer = load_named_signer(axis.settings, _SIGNER_NAME)
    rows = [line for result in results for line in format_result_lines(result, lang)]
    if load is not None:
        rows.append(load.format_summary(lang))
    head = f"axis ready {__version__}  {datetime.now(UTC):%Y-%m-%d %H:%M} UTC"
    text = "\n".join([head, *rows, format_summary(results, lang), ""])
    path.write_text(str(SignedNote(text=text, signatures=(signer.sign(text),))), encoding="utf-8")
    return str(signer.verifier)


def read_signed_report(path: Path, key: VerifierKey) -> str:
    """Verify the signature of a report and return its text.

    Raises:
        AxisError: the file is not a report, or was changed after it was signed with this key.
    """
    note = parse_note(read_file(path))
    verify_note(note, [key])
    return note.text


def _explain_failure(
    result: VendorScenarioResult, fault: ScenarioFailure, lang: Lang
) -> Iterator[tuple[str, str]]:
    yield fault.code, fault.wants.in_language(lang)
    mistake = result.mistake
    if mistake is not None and mistake.code != fault.code:
        title = result.situation.title.in_language(lang)
        yield mistake.code, mistake.does.in_language(lang).format(title=title)
    if fault.call is not None:
        yield _REQUEST_LABEL.in_language(lang), fault.call.request
        # VXP responses are written in ASCII, with escapes for Vietnamese letters.
        response_text = _UNICODE_ESCAPE.sub(lambda found: chr(int(found[1], 16)), fault.call.answer)
        # AMQP responses have no status.
        status = f"HTTP {fault.call.status} " if fault.call.status or not response_text else ""
        answer = f"{status}{response_text[:_MAX_RESPONSE_CHARS]}".rstrip()
        yield _RESPONSE_LABEL.in_language(lang), answer
    yield _FIX_LABEL.in_language(lang), fault.fix.in_language(lang)
