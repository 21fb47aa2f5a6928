"""Tell whether a document has reached all of its recipients.

The functions raise ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from itertools import chain
from typing import Final

from axis.bilingual import localize
from axis.delivery.selection import Selection
from axis.delivery.transport.causes import DeliveryExplanation, ResponsibleParty
from axis.delivery.transport.progress import DocumentProgress
from axis.directory.selection import OfficeSet
from axis.errors import Lang, Refusal
from axis.formats.periods import describe_time
from axis.formats.spelling import capitalize_first
from axis.plurals import MessageTemplate
from axis.services.deliveries.invariants import list_reported_violations
from axis.services.search.lookup import DocumentMatches, get_origin
from axis.services.search.queries import DocumentSearchResult, load_search_results
from axis.services.status.outcome import (
    describe_gaps,
    describe_versions,
    summarize_withdrawal,
)
from axis.services.status.recipients import OfficeCard, RecipientReport, RecipientReporter
from axis.services.status.rows import report_recipients, select_chosen
from axis.services.status.summary import PROGRESS_LABELS
from axis.store.documents import find_owner_ids
from axis.store.engine import read_transaction
from axis.store.search import SearchQuery

_RECEIVED: Final = localize("{count} of {total} recipients have it.")
_EARLIER: Final = localize("Recipients that have only an earlier version: {earlier}.")
_HAS_IT: Final = localize("The recipient has it.")
_LACKS_IT: Final = localize("The recipient does not have it.")
_NOT_ADDRESSED: Final = localize("It was not addressed to {0.name}.")
_NOT_RECORDED: Final = localize("This axis has no delivery of it to {0.name}.")
_ALL_REMOVED: Final = localize("The sender has withdrawn it from these recipients.")
_REDIRECTED: Final = localize("The delivery to {0.name} was redirected to {1.name}.")
_OVERDUE: Final = localize("{late} are overdue.")
_OVERDUE_SINCE: Final = localize("{late} are overdue since {due}.")
_DUE: Final = localize("It is due by {due}.")


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentStatus:
    """Where one document stands."""

    result: DocumentSearchResult
    recipients: Sequence[RecipientReport]
    #: the offices that were asked about and do not get it, each with the one that gets it instead
    absent: Sequence[tuple[OfficeCard, OfficeCard | None]] = ()
    violations: Sequence[Refusal] = ()  #: of the delivery invariants, at any of its recipients

    @property
    def wanted(self) -> list[RecipientReport]:
        """The recipients that should have the document."""
        return [report for report in self.recipients if report.is_wanted]

    @property
    def is_delivered(self) -> bool:
        """Whether every recipient that should have the version in force has it."""
        return bool(self.wanted) and not (self.absent or any(r.is_lacking for r in self.wanted))

    @property
    def is_pending(self) -> bool:
        """Whether it can still reach further recipients without its sender."""
        unrouted = self.result.unrouted
        is_unread = unrouted is not None and unrouted.is_open and not unrouted.recipients
        return is_unread or any(report.is_pending for report in self.recipients)

    @property
    def due_at(self) -> datetime | None:
        """The earliest deadline of the pending deliveries."""
        return min(filter(None, (report.due_at for report in self.recipients)), default=None)

    @property
    def has_problem(self) -> bool:
        """Whether a recipient is overdue, or will not get the document without somebody's help."""
        unrouted = self.result.unrouted
        is_stuck = unrouted is not None and unrouted.progress is DocumentProgress.STUCK
        return (
            is_stuck or bool(self.absent) or any(report.has_problem for report in self.recipients)
        )

    def describe(self, now: datetime, lang: Lang) -> list[str]:
        """Return the sentences of the verdict."""
        result, wanted = self.result, self.wanted
        gaps = describe_gaps(result.document, lang) if result.document else []
        missing = _NOT_RECORDED if gaps else _NOT_ADDRESSED
        sentences = [
            (_REDIRECTED if other else missing).in_language(lang).format(card, other)
            for card, other in self.absent
        ]
        if not self.recipients:
            label = PROGRESS_LABELS[result.sum].in_language(lang)
            return (sentences or [f"{capitalize_first(label)}."]) + gaps
        if withdrawal := summarize_withdrawal(result.document, lang):
            changes = result.document.withdrawals if result.document else ()
            numbers = ", ".join(p.sign for p in changes if p.sign and p.sign != result.package.sign)
            sentences.append(f"{withdrawal} ({numbers})." if numbers else f"{withdrawal}.")
        elif not wanted:
            sentences.append(_ALL_REMOVED.in_language(lang))
        count, late = sum(not r.is_lacking for r in wanted), sum(r.is_overdue for r in wanted)
        due_at = self.due_at
        due = describe_time(due_at, now, lang) if due_at else ""
        facts = {"count": count, "total": len(wanted) + len(self.absent), "late": late, "due": due}
        is_several = len(wanted) + len(self.absent) > 1
        texts = [_RECEIVED if is_several else _HAS_IT if count else _LACKS_IT] if wanted else []
        facts["earlier"] = sum(report.has_earlier_version for report in wanted)
        texts += [_EARLIER] if facts["earlier"] else []
        if late or due:
            texts.append((_OVERDUE_SINCE if due else _OVERDUE) if late else _DUE)
        sentences += [MessageTemplate(t.in_language(lang)).format(**facts) for t in texts]
        versions = describe_versions(result.document, lang) if result.document else []
        return sentences + versions + gaps

    def explain_package(self, lang: Lang) -> DeliveryExplanation | None:
        """Return what has stopped a package whose recipients are not known."""
        unrouted, refusal = self.result.unrouted, self.result.package.refusal
        if self.recipients or self.absent or not (unrouted or refusal):
            return None
        if unrouted is not None or refusal is None:
            return unrouted.explain(lang) if unrouted else None
        return DeliveryExplanation(
            text=refusal.text(lang),
            owner=ResponsibleParty.SENDER,
            next=refusal.hint(lang),
            cause=refusal.code,
        )


def load_document_statuses(
    reporter: RecipientReporter, matches: DocumentMatches, offices: Sequence[OfficeSet] = ()
) -> list[DocumentStatus]:
    """Return the status of the one document that matches, or of each message of a case.

    ``offices`` has a set for each code or name that was asked about. Only these recipients count.
    """
    packages = [p for p in matches.packages if p.accepted and p.status_code is None]
    unrouted = {each.package.id: each for each in matches.unrouted}
    origins = {get_origin(each.package) for each in matches.unrouted}
    with read_transaction(reporter.engine) as connection:
        owners = find_owner_ids(connection, [p.id for p in packages]) if packages[1:] else {}
        firsts = {owners.get(package.id): package for package in reversed(packages)}
        ids = [package.id for package in firsts.values()][::-1]
        ids = ids or [p.id for p in matches.documents if get_origin(p) not in origins]
        ids = list(dict.fromkeys([*ids, *unrouted]))
        results = load_search_results(connection, ids, None, unrouted)
        violations = {
            key: list_reported_violations(connection, owner)
            for key, owner in find_owner_ids(connection, ids).items()
        }
    reports = report_recipients(reporter, results, None, with_settled=True)
    statuses = [
        DocumentStatus(
            result=result,
            recipients=reports.get(result.package.id, ()),
            violations=violations.get(result.package.id, ()),
        )
        for result in results
    ]
    every = list(chain.from_iterable(reports.values()))
    asked = [
        (each, select_chosen(reporter, every, SearchQuery(selection=Selection(recipients=each))))
        for each in offices
    ]
    return [_limit_to_offices(reporter, status, asked) for status in statuses]


def _limit_to_offices(
    reporter: RecipientReporter,
    status: DocumentStatus,
    asked: Sequence[tuple[OfficeSet, Callable[[RecipientReport], bool]]],
) -> DocumentStatus:
    """Keep the recipients that were asked about. The name of the sender stands for all."""
    package, kept, absent = status.result.package, set[int](), []
    for offices, is_chosen in asked:
        own = {
            index
            for index, report in enumerate(status.recipients)
            if _receives_for(report, offices, is_chosen)
        }
        if not own and (offices.has_code(package.sender) or not status.recipients):
            return status
        if not own:
            moved = [r for r in status.recipients if r.delivery and is_chosen(r)]
            (card,) = reporter.look_up([(min(offices.ids), "")])
            absent.append((card, next(iter(reporter.list_cards(moved)), None)))
        kept |= own
    recipients = [status.recipients[index] for index in sorted(kept)]
    return replace(status, recipients=recipients, absent=absent) if asked else status


def _receives_for(
    report: RecipientReport, offices: OfficeSet, is_chosen: Callable[[RecipientReport], bool]
) -> bool:
    """Return whether a recipient is one of some offices, or succeeds it for this document."""
    if report.delivery is None:
        return offices.has_code(report.address)
    is_successor = report.delivery.office_id in offices.successor_ids
    return report.delivery.office_id in offices.ids or (is_successor and is_chosen(report))


def group_by_advice(
    reports: Sequence[RecipientReport],
) -> list[tuple[DeliveryExplanation, list[RecipientReport]]]:
    """Group the recipients that need attention by their cause, the overdue and failed first."""
    groups: dict[DeliveryExplanation, list[RecipientReport]] = {}
    ordered = sorted(reports, key=lambda report: report.is_pending and not report.is_overdue)
    for report in ordered:
        if why := report.why:
            shared = replace(why, text=why.summary or why.text, summary="")
            groups.setdefault(shared, []).append(report)
    return list(groups.items())
