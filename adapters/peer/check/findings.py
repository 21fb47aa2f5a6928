"""Compare what ``axis peer check`` has observed with what the link assumes. There is no I/O here.

A finding quotes numbers, field names and the states of our own test packages. It never quotes a
description of the other axis, which could repeat a credential.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

from adapters.peer.check.observations import Observations, Probe, Row, Upload
from adapters.peer.check.packages import CHECK_LIMITS
from adapters.peer.vxp_words import FAILED_WORDS, RECEIVED_WORDS
from adapters.vxp.client import VxpRefusedError, parse_vxp_time
from axis.delivery.national.uploads import MAX_CLOCK_SKEW
from axis.directory.national_list import get_code_key
from axis.envelope.meaning import list_differences
from axis.envelope.package import parse_package
from axis.errors import AxisError
from axis.trust.verify import verify_package_signature

_EXPECTED_NUMBERS: Final = {
    Probe.UNKNOWN_RECIPIENT: ("18",),
    Probe.UNKNOWN_SENDER: ("19",),
    Probe.MALFORMED: ("22", "10"),
}
_WORD_PATTERN: Final = re.compile(r"[\w -]{1,32}")


class CheckResult(StrEnum):
    """Whether the other axis behaves as the link assumes."""

    CONFIRMED = "confirmed"
    DIFFERENT = "different"
    NOT_TESTABLE = "not-testable"


@dataclass(frozen=True, slots=True)
class Finding:
    """The answer to one question. ``reason`` says how it differs, or why it was not testable."""

    result: CheckResult
    reason: str = ""
    facts: Mapping[str, str | int] = field(default_factory=dict)


_CONFIRMED: Final = Finding(CheckResult.CONFIRMED)


class _NotTestableError(Exception):
    """A question depends on something that did not happen."""

    def __init__(self, reason: str, **facts: str | int) -> None:
        self.finding = Finding(CheckResult.NOT_TESTABLE, reason, facts)


def derive_findings(seen: Observations) -> dict[str, Finding]:
    """Return the finding for every question, by the question's name."""
    findings = {}
    for name, judge in _JUDGES.items():
        try:
            findings[name] = judge(seen)
        except _NotTestableError as error:
            findings[name] = error.finding
    return findings


def _different(reason: str, **facts: str | int) -> Finding:
    return Finding(CheckResult.DIFFERENT, reason, facts)


def _quote(words: Iterable[str]) -> str:
    return ", ".join(sorted({w if _WORD_PATTERN.fullmatch(w) else "?" for w in words})[:5]) or "?"


def _name_error(error: AxisError | None) -> str:
    """Return the error number, the HTTP status or our own error code."""
    if isinstance(error, VxpRefusedError):
        return _quote([str(error.facts["number"])])
    return error.code if error else "?"


def _require_answer(seen: Observations, probe: Probe) -> Upload:
    """Return an upload that the other axis has accepted or refused."""
    upload = seen.find(probe)
    if upload is None and seen.find(Probe.PLAIN) is None:
        raise _NotTestableError("not-accepted", answer=_name_error(seen.uploads[0].error))
    if upload is None:
        raise _NotTestableError("one-office" if probe is Probe.NARROWED else "no-unknown-code")
    if upload.error and not upload.refusal:
        raise _NotTestableError("no-answer", answer=_name_error(upload.error))
    return upload


def _require_accepted(seen: Observations) -> Upload:
    plain = _require_answer(seen, Probe.PLAIN)
    if plain.refusal:
        raise _NotTestableError("not-accepted", answer=_name_error(plain.refusal))
    return plain


def _require_copies(seen: Observations) -> Upload:
    """Return the plain document, whose arrival shows that a missing copy means something."""
    plain = _require_accepted(seen)
    if seen.has_ambiguous_rows:
        raise _NotTestableError("real-traffic")
    if seen.has_unread_rows:
        raise _NotTestableError("not-read")
    if not plain.copies:
        raise _NotTestableError("no-copy")
    return plain


def _require_sent_rows(seen: Observations, plain: Upload) -> list[Row]:
    rows = seen.list_sent_rows(plain)
    if not rows:
        raise _NotTestableError("no-sent-list")
    return rows


def _judge_own_packages(seen: Observations) -> Finding:
    _require_accepted(seen)
    if seen.downloads:
        return _CONFIRMED
    if seen.has_ambiguous_rows or seen.has_unread_rows:
        _require_copies(seen)
    return _different("not-returned")


def _judge_downloads(seen: Observations) -> Finding:
    if not seen.downloads:
        _require_copies(seen)
    failed = [operation for operation, works in seen.downloads.items() if not works]
    return _different("download-failed", operations=", ".join(failed)) if failed else _CONFIRMED


def _judge_rebuilding(seen: Observations) -> Finding:
    plain = _require_copies(seen)
    is_kept = plain.copies[0].body.rstrip() == plain.body.rstrip()
    return _different("bytes-kept") if is_kept else _CONFIRMED


def _judge_meaning(seen: Observations) -> Finding:
    _require_copies(seen)
    names = {
        name
        for upload, copy in seen.list_copies()
        if upload.probe in {Probe.PLAIN, Probe.STATUS}
        for name in list_differences(upload.body, copy.body, CHECK_LIMITS)
    }
    return _different("fields-changed", fields=", ".join(sorted(names))) if names else _CONFIRMED


def _judge_signature(seen: Observations) -> Finding:
    _require_accepted(seen)
    signed = _require_answer(seen, Probe.SIGNED)
    if signed.refusal:
        return _different("refused", answer=_name_error(signed.refusal))
    _require_copies(seen)
    if not signed.copies:
        return _different("not-returned")
    try:
        verify_package_signature(parse_package(signed.copies[0].body, CHECK_LIMITS).tree)
    except AxisError:
        return _CONFIRMED
    return _different("signature-kept")


def _judge_statuses(seen: Observations) -> Finding:
    _require_copies(seen)
    status = _require_answer(seen, Probe.STATUS)
    if status.refusal:
        return _different("refused", answer=_name_error(status.refusal))
    return _CONFIRMED if status.copies else _different("not-returned")


def _judge_duplicates(seen: Observations) -> Finding:
    plain, repeated = _require_copies(seen), _require_answer(seen, Probe.REPEATED)
    if repeated.refusal:
        return _different("refused", answer=_name_error(repeated.refusal))
    copies = Counter(copy.rows[0].get("to") for copy in plain.copies)
    is_kept = repeated.doc_id != plain.doc_id and max(copies.values()) > 1
    return _CONFIRMED if is_kept else _different("duplicate-merged")


def _judge_to_header(seen: Observations) -> Finding:
    plain, narrowed = _require_copies(seen), _require_answer(seen, Probe.NARROWED)
    if narrowed.refusal:
        return _different("refused", answer=_name_error(narrowed.refusal))
    if len(plain.list_reached()) < len(plain.recipients):
        raise _NotTestableError("recipients-unclear")
    if not narrowed.copies:
        return _different("not-returned")
    is_ignored = narrowed.list_reached() == plain.list_reached()
    return _CONFIRMED if is_ignored else _different("to-obeyed")


def _judge_unknown_recipient(seen: Observations) -> Finding:
    _require_accepted(seen)
    partial = _require_answer(seen, Probe.PARTLY_UNKNOWN)
    if partial.refusal:
        return _CONFIRMED
    _require_copies(seen)
    return _different("others-reached" if partial.copies else "not-returned")


def _judge_refusal_status(seen: Observations) -> Finding:
    _require_accepted(seen)
    refusals = [u.refusal for u in seen.uploads if u.probe in _EXPECTED_NUMBERS and u.refusal]
    if not refusals:
        raise _NotTestableError("nothing-refused")
    odd = [refusal for refusal in refusals if refusal.facts["status"] != 200]
    if not odd:
        return _CONFIRMED
    reason = "status-with-number" if all(map(_has_number, odd)) else "status-without-number"
    return _different(reason, status=_quote(str(refusal.facts["status"]) for refusal in odd))


def _has_number(refusal: VxpRefusedError) -> bool:
    return not str(refusal.facts["number"]).startswith("HTTP")


def _judge_error_numbers(seen: Observations) -> Finding:
    _require_accepted(seen)
    uploads = [_require_answer(seen, probe) for probe in _EXPECTED_NUMBERS]
    if all(upload.refusal and not _has_number(upload.refusal) for upload in uploads):
        raise _NotTestableError("no-numbers")
    got = [_name_error(upload.refusal) if upload.refusal else "OK" for upload in uploads]
    if all(number in known for number, known in zip(got, _EXPECTED_NUMBERS.values(), strict=True)):
        return _CONFIRMED
    return _different("other-numbers", recipient=got[0], sender=got[1], format=got[2])


def _judge_confirmed_rows(seen: Observations) -> Finding:
    plain, rows = _require_copies(seen), seen.confirmed_rows
    if isinstance(rows, AxisError):
        raise _NotTestableError("no-answer", answer=_name_error(rows))
    if not any(copy.answer for copy in plain.copies):
        raise _NotTestableError("not-confirmed")
    states = _quote(row.get("status", "") for row in rows)
    return _different("still-listed", states=states) if rows else _CONFIRMED


def _judge_received_codes(seen: Observations) -> Finding:
    plain = _require_copies(seen)
    wrong = [
        name
        for name, is_right in {
            "from": all(copy.sender for copy in plain.copies),
            "to": all(copy.recipients for copy in plain.copies),
        }.items()
        if not is_right
    ]
    return _different("other-fields", fields=", ".join(wrong)) if wrong else _CONFIRMED


def _judge_time(text: str, sent_at: datetime) -> Finding:
    at = parse_vxp_time(text)
    if at is None:
        return _different("time-unreadable", pattern=re.sub(r"\w", "9", text[:40]) or "?")
    if abs(at - sent_at) <= MAX_CLOCK_SKEW:
        return _CONFIRMED
    return _different("time-shifted", minutes=round((at - sent_at) / timedelta(minutes=1)))


def _judge_received_times(seen: Observations) -> Finding:
    plain = _require_copies(seen)
    return _judge_time(plain.copies[0].rows[0].get("created_time", ""), plain.at)


def _judge_sent_times(seen: Observations) -> Finding:
    plain = _require_accepted(seen)
    return _judge_time(_require_sent_rows(seen, plain)[0].get("sentTime", ""), plain.at)


def _judge_sent_list(seen: Observations) -> Finding:
    plain = _require_accepted(seen)
    results = {"without-id": seen.sent_rows, "with-id": seen.sent_rows_by_id}
    for form, rows in results.items():
        if isinstance(rows, AxisError):
            return _judge_failed_operation(rows)
        if not any(row.get("senderDocId") == plain.doc_id for row in rows):
            return _different(f"absent-{form}")
    rows = seen.list_sent_rows(plain)
    expected = {
        "fromCode": {plain.sender},
        "toCode": set(plain.recipients),
        "notation": {f"{plain.number}/{seen.notation}"},
        "title": {plain.subject},
    }
    wrong = [
        name
        for name, values in expected.items()
        if {get_code_key(row.get(name, "")) for row in rows} != set(map(get_code_key, values))
    ]
    return _different("other-fields", fields=", ".join(wrong)) if wrong else _CONFIRMED


def _judge_sent_words(seen: Observations) -> Finding:
    plain = _require_copies(seen)
    _require_sent_rows(seen, plain)
    if not all(copy.answer for copy in plain.copies):
        raise _NotTestableError("not-confirmed")
    signed = seen.find(Probe.SIGNED)
    has_failed = signed is not None and any(copy.answer for copy in signed.copies)
    done, failed = seen.list_sent_words(plain), seen.list_sent_words(signed if has_failed else None)
    early = {word.lower() for word in seen.words_before} & (RECEIVED_WORDS | FAILED_WORDS)
    is_known = {w.lower() for w in done} <= RECEIVED_WORDS and {
        w.lower() for w in failed
    } <= FAILED_WORDS
    if is_known and not early:
        return _CONFIRMED
    before = _quote(seen.words_before)
    return _different("other-words", before=before, done=_quote(done), fail=_quote(failed))


def _judge_failed_operation(error: AxisError) -> Finding:
    if not isinstance(error, VxpRefusedError):
        raise _NotTestableError("no-answer", answer=_name_error(error))
    return _different("refused", answer=_name_error(error))


def _judge_count(seen: Observations) -> Finding:
    return _judge_failed_operation(seen.count_error) if seen.count_error else _CONFIRMED


def _judge_office_codes(seen: Observations) -> Finding:
    if seen.repeated_offices is None:
        raise _NotTestableError("no-office-list")
    return (
        _different("both-codes", count=seen.repeated_offices)
        if seen.repeated_offices
        else _CONFIRMED
    )


_JUDGES: Final[Mapping[str, Callable[[Observations], Finding]]] = {
    "own-packages": _judge_own_packages,
    "downloads": _judge_downloads,
    "rebuilding": _judge_rebuilding,
    "meaning": _judge_meaning,
    "signature": _judge_signature,
    "statuses": _judge_statuses,
    "duplicates": _judge_duplicates,
    "to-header": _judge_to_header,
    "unknown-recipient": _judge_unknown_recipient,
    "refusal-status": _judge_refusal_status,
    "error-numbers": _judge_error_numbers,
    "confirmed-rows": _judge_confirmed_rows,
    "received-codes": _judge_received_codes,
    "received-times": _judge_received_times,
    "sent-list": _judge_sent_list,
    "sent-words": _judge_sent_words,
    "sent-times": _judge_sent_times,
    "count": _judge_count,
    "office-codes": _judge_office_codes,
    "size-limit": lambda _: Finding(CheckResult.NOT_TESTABLE, "not-harmless"),
    "wrong-secret": lambda _: Finding(CheckResult.NOT_TESTABLE, "not-harmless"),
}
