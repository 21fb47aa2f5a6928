"""Answer the three questions of a verdict, and list the limits that apply to an audit file.

``assets/compare.js`` gives the same answers in a browser.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from datetime import date, timedelta
from typing import NamedTuple

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, translated
from axis.errors import AxisError
from axis.services.audit.archive.layout import (
    FAILED_QUESTIONS,
    AuditManifest,
    get_access_period,
)
from axis.services.audit.archive.verify import VerifiedArchive
from axis.services.audit.texts import format_local_time, say

YES, NO, NOT_CHECKED = "yes", "no", "not-checked"


class Answer(NamedTuple):
    """The answer to a question of the verdict."""

    value: str
    reason: BilingualText


@dataclass(slots=True, kw_only=True)
class AuditVerdict:
    """What an audit file proves, given that no check has failed."""

    name: str
    manifest: AuditManifest
    fingerprint: str
    state: str = "unconfirmed"  #: or ``partly-confirmed``, ``confirmed`` or ``doubtful``
    confirmed_rows: int = 0  #: the steps that something from elsewhere covers
    is_complete: bool = False  #: ledger copies show that the period has no other entries
    #: For each question, all findings. The most serious one is the answer.
    findings: dict[str, list[Answer]] = field(
        default_factory=lambda: {question: [] for question in FAILED_QUESTIONS}
    )
    limits: list[BilingualText] = field(default_factory=list)
    doubts: list[BilingualText] = field(default_factory=list)  #: they leave the verdict open

    def add(
        self, question: str, value: str, reason: BilingualText, *, is_doubt: bool = False
    ) -> None:
        """Add a finding."""
        findings = self.findings[question]
        findings.append(Answer(value, reason))
        findings.sort(key=lambda each: (NO, NOT_CHECKED, YES).index(each.value))
        self.doubts += [reason] * is_doubt

    @property
    def answers(self) -> dict[str, Answer]:
        """The answer to each question."""
        return {question: findings[0] for question, findings in self.findings.items()}

    @property
    def headline(self) -> str:
        """The name of the sentence that sums up the answers."""
        unchanged, complete, independent = (each.value for each in self.answers.values())
        if complete == NO:
            return "incomplete"
        if self.doubts or unchanged != YES:
            return "doubtful"
        return "passed" if complete == independent == YES else "passed-in-part"

    def list_limits(self) -> list[BilingualText]:
        """Return everything that is not proven and that the answers do not say."""
        others = (each for findings in self.findings.values() for each in findings[1:])
        return [*(each.reason for each in others if each.value != YES), *self.limits]


def answer_failure(error: AxisError) -> Mapping[str, Answer]:
    """Return the answers after a failed check, or none if the error decides no question."""
    failure = Answer(NO, translated(error.refusal.text))
    answers = {
        question: failure if error.code in codes.split() else Answer(NOT_CHECKED, say("stopped"))
        for question, codes in FAILED_QUESTIONS.items()
    }
    return answers if failure in answers.values() else {}


def add_own_findings(verdict: AuditVerdict, archive: VerifiedArchive) -> None:
    """Add what follows from the rows and the manifest, after the references were compared."""
    manifest, rows = archive.manifest, archive.rows
    verdict.add("unchanged", YES, say("rows"))
    if rows.unproven_changes:
        reason = say("unproven-changes", count=rows.unproven_changes)
        verdict.add("unchanged", NOT_CHECKED, reason, is_doubt=True)
    if rows.other_wording:
        reason = say("other-wording", columns=", ".join(sorted(rows.other_wording)))
        verdict.add("unchanged", NOT_CHECKED, reason)
    days = _list_access_days(manifest)
    if days and days[0] < rows.purged_before:
        verdict.add("complete", NO, say("purged", day=rows.purged_before))
    for gap in manifest.describe_gaps(is_dismissal=False):
        verdict.add("complete", NOT_CHECKED, gap)
    verdict.limits += _iter_limits(archive, [] if manifest.filters else days)


def _iter_limits(archive: VerifiedArchive, days: list[str]) -> Iterator[BilingualText]:
    manifest, rows = archive.manifest, archive.rows
    yield from manifest.describe_gaps(is_dismissal=True)
    yield from (say("no-sheet", table=table) for table in manifest.omitted_sheets)
    if archive.is_key_retired:
        yield say("retired")
    if not rows.is_own_edition:
        yield say("other-edition")
    for column, count in sorted(rows.underived.items()):
        yield say(f"underived:{column}", count=count)
    if rows.open_deliveries:
        yield say("open-deliveries", count=rows.open_deliveries)
    unsealed = sorted(d for d in {*days, *rows.days} - rows.sealed_days if d >= rows.purged_before)
    if len(unsealed) == 1:
        yield say("unsealed-day", day=unsealed[0])
    elif unsealed:
        yield say("unsealed", count=len(unsealed), first=unsealed[0], last=unsealed[-1])
    if rows.totals["statuses"]:
        yield say("statuses", count=rows.totals["statuses"])
    if rows.totals.total():
        yield say("statement")


def _list_access_days(manifest: AuditManifest) -> list[str]:
    """Return the days of the period since the ledger began."""
    began = msgspec.json.decode(manifest.logs[0].entry)["time"]
    since, until = get_access_period(manifest.since, manifest.end, manifest.after)
    first = date.fromisoformat(max(map(format_local_time, (str(since), began)))[:10])
    last = (until - timedelta(milliseconds=1)).astimezone(VIETNAM_TIMEZONE).date()
    return [str(first + timedelta(days)) for days in range((last - first).days + 1)]
