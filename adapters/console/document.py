"""The console page of a document, with its history, proofs and unconfirmed addressees."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cache
from typing import Final, NamedTuple

from adapters.console.labels import get_page_label, get_priority_label
from adapters.console.naming import (
    OfficeLabel,
    get_current_directory,
    make_office_lookup_by_code,
    make_system_name_lookup,
)
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.selection import get_resolver
from adapters.console.visibility import build_document_scope
from adapters.web.response import ConsoleResponse, build_download_response
from axis.bilingual import untranslated
from axis.delivery.labels import BUSINESS_STATUS_LABELS
from axis.delivery.model.status_rules import SENDER_STATUSES
from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import DeliveryExplanation
from axis.delivery.transport.states import FINAL_STATES, DeliveryState
from axis.errors import AxisError
from axis.formats.spelling import fold_diacritics
from axis.services.accounts.access_log import list_document_accesses
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.deliveries.unconfirmed import (
    DeliveryLateness,
    compute_lateness,
    explain_unconfirmed_deliveries,
)
from axis.services.documents.history import filter_history_for_office, load_document_history
from axis.services.ledger.checkpoints import get_latest_signature_status
from axis.services.ledger.receipts import get_entry_receipt, get_visible_receipt
from axis.services.packages.repair import list_possible_repairs
from axis.services.status.documents import group_by_advice
from axis.services.status.outcome import describe_outcome, group_recipients
from axis.services.status.recipients import (
    OfficeCard,
    RecipientReport,
    RecipientReporter,
    create_reporter,
)
from axis.services.status.rows import SOME_RETURNED
from axis.services.status.summary import MAX_DETAILED_RECEIVERS, count_state_names
from axis.services.status.timeline import PackageTimeline, TimelineEvent, build_timelines
from axis.trust.attachments import describe_signature, describe_status

#: Maximum number of addressees listed for a circular. The others are counted and shown on request.
MAX_ADDRESSEES_SHOWN: Final = 50
#: Maximum number of a circular's addressees that are loaded for each state.
_SAMPLE_SIZE: Final = MAX_DETAILED_RECEIVERS
#: Maximum number of history lines shown. A circular has thousands.
MAX_HISTORY_LINES: Final = 300
#: Maximum number of addressees that are named in one sentence.
MAX_NAMED_ADDRESSEES: Final = 5
#: Number of recent access log entries for the document that an auditor sees.
MAX_ACCESS_LOG_ENTRIES: Final = 20

#: Sort order: deliveries that need action first, confirmed ones last.
_STATE_SORT_ORDER: Final = (
    DeliveryState.PARKED,
    DeliveryState.HELD,
    DeliveryState.REFUSED,
    DeliveryState.UNDELIVERABLE,
    DeliveryState.EXPIRED,
    DeliveryState.ROUTED,
    DeliveryState.OFFERED,
    DeliveryState.FETCHED,
    DeliveryState.RECALLED,
    DeliveryState.REDIRECTED,
    DeliveryState.CONFIRMED,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class AddresseeRow:
    """A table row that shows one addressee's delivery and the reason for any delay."""

    delivery: Delivery
    name: OfficeLabel
    why: DeliveryExplanation | None


@dataclass(frozen=True, slots=True, kw_only=True)
class UnconfirmedGroup:
    """A group of addressees to which the same explanation applies."""

    why: str
    names: Sequence[OfficeLabel]  #: the first few addressees of the group
    others: int


class LackingGroup(NamedTuple):
    """The recipients that lack the document for one reason."""

    why: DeliveryExplanation
    rows: Sequence[tuple[RecipientReport, OfficeCard]]
    others: int  #: the number of those that are not shown
    is_problem: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageSection:
    """The data shown for one package on the document history page."""

    chapter: PackageTimeline
    sender: OfficeLabel | None
    counts: Sequence[tuple[DeliveryState, str, int]]
    addressees: Sequence[AddresseeRow]
    hidden: int  #: number of addressees that are not shown
    lines: Sequence[TimelineEvent]
    hides_lines: bool
    manageable: int  #: number of pending deliveries that the user may act on
    lateness: DeliveryLateness | None


def show_document(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the history of a document."""
    package_id = visit.get_path_uuid("package_id")
    user, engine = visit.person, visit.installation.engine
    resolver, show_all = get_resolver(visit), visit.text("all") == "1"
    reporter, scope = create_reporter(resolver), resolver.scope
    name = make_office_lookup_by_code(get_current_directory(visit), visit.now)
    unrouted = resolver.find_unrouted(package_id)
    reports = reporter.report_unrouted(unrouted) if unrouted else []
    wanted = visit.text("to", most=64)
    words = fold_diacritics(wanted)

    @cache
    def is_wanted(address: str) -> bool:
        return wanted in address or words in fold_diacritics(name(address).name)

    sampler = reporter.create_sampler(_SAMPLE_SIZE, scope)
    sampler = replace(sampler, is_wanted=is_wanted if wanted else None)
    try:
        history = load_document_history(
            engine, str(package_id), sampler=None if show_all else sampler
        )
        if scope and all(package.id != package_id for package in history.packages):
            raise AxisError("document.unknown", name=str(package_id))  # the id of a delivery
        if scope:
            history = filter_history_for_office(scope, history, name=str(package_id))
    except AxisError as error:
        if unrouted is None or error.code != "document.unknown":
            raise
        visit.log_access(unrouted.package)
        return render_page(
            visit,
            "unrouted.html",
            unrouted=unrouted,
            sender=reporter.look_up([(None, unrouted.package.sender)])[0],
            lacking=_group_lacking(reporter, reports, show_all=show_all),
        )
    refusals = resolver.lookup.list_refusals(history.packages)
    visit.log_access(*history.packages, *(each.package for each in refusals))
    why = explain_unconfirmed_deliveries(engine, history.deliveries, now=visit.now, lang=visit.lang)
    signed, cosigned = get_latest_signature_status(engine)

    def addressee(delivery: Delivery) -> AddresseeRow:
        return AddresseeRow(
            delivery=delivery,
            name=name(delivery.address),
            why=None if delivery.id in explained else why.get(delivery.id),
        )

    states = history.derive_states()
    reports = [*(reporter.report(states[:1])[0] if states else ()), *reports]
    lacking = {report.address for report in reports if report.is_lacking}
    explained = {r.delivery.id for r in reports if r.delivery and r.is_lacking}
    timelines = build_timelines(
        history,
        lang=visit.lang,
        name_of=lambda code: str(name(code)),
        with_error_details=False,
        states=states,
    )
    sections = []
    for chapter in timelines:
        is_report = chapter.package.status_code not in (None, *SENDER_STATUSES)
        count_of = (lambda _: 1) if is_report else history.get_count
        chosen = [delivery for delivery in chapter.deliveries if is_wanted(delivery.address)]
        chosen.sort(
            key=lambda delivery: (_STATE_SORT_ORDER.index(delivery.state), delivery.position)
        )
        limit = len(chosen) if show_all else MAX_ADDRESSEES_SHOWN
        shown = chosen[:limit]
        addressees = [addressee(delivery) for delivery in shown]
        lines = _select_history_lines(
            chapter, shown, complete=show_all or len(chapter.lines) <= MAX_HISTORY_LINES
        )
        hidden = sum(map(count_of, chosen)) - len(shown)
        pending = [
            delivery for delivery in chapter.deliveries if delivery.state not in FINAL_STATES
        ]
        sections.append(
            PackageSection(
                chapter=chapter,
                sender=name(chapter.package.sender) if chapter.package.sender else None,
                counts=count_state_names(
                    chapter.deliveries, _STATE_SORT_ORDER, visit.lang, count_of
                ),
                addressees=addressees,
                hidden=hidden,
                lines=lines,
                hides_lines=bool(hidden) or len(lines) < len(chapter.lines),
                manageable=sum(
                    count_of(delivery)
                    for delivery in pending
                    if visit.scope is None or delivery.office_id in visit.scope
                ),
                lateness=compute_lateness(
                    pending, visit.installation.settings, now=visit.now, count_of=count_of
                ),
            )
        )
    state = states[0] if states else None
    first = next(
        (s for s in sections if state and s.chapter.package.id == state.packages[0].id), sections[0]
    )
    installation, package = visit.installation, first.chapter.package
    counts = {each.addresses[0]: each.count for each in state.recipients} if state else {}
    return render_page(
        visit,
        "document.html",
        repairs=list_possible_repairs(
            package,
            lambda: installation.bodies.read(package.digest),
            get_current_directory(visit),
            installation.settings,
            now=visit.now,
        ),
        told=sections,
        refusals=refusals,
        first=first,
        document=state,
        some_returned=SOME_RETURNED.in_language(visit.lang),
        outcome=describe_outcome(state, visit.lang) if state else (),
        lacking=_group_lacking(reporter, reports, show_all=show_all),
        sender_card=reporter.look_up([(package.sender_office, package.sender)])[0],
        overdue={r.delivery.id for r in reports if r.delivery and r.is_overdue},
        recipients=[
            UnconfirmedGroup(
                why=text,
                names=[name(code) for code in codes[:MAX_NAMED_ADDRESSEES]],
                others=sum(counts[code] for code in codes) - len(codes[:MAX_NAMED_ADDRESSEES]),
            )
            for text, codes in (group_recipients(state, visit.lang) if state else ())
            if ";" in text or not lacking.issuperset(codes)  # else it only repeats the groups
        ],
        is_partial=scope is not None and not scope.has_sent(package),
        wanted=wanted,
        opened=package_id,
        system_name=make_system_name_lookup(get_current_directory(visit)),
        how=lambda action: get_page_label(action, visit.lang),
        priority=lambda level: get_priority_label(level, visit.lang),
        reported=lambda code: BUSINESS_STATUS_LABELS.get(code, untranslated(code)).in_language(
            visit.lang
        ),
        describe_status=lambda report: describe_status(report, visit.lang),
        describe_signature=lambda signature: describe_signature(signature, visit.lang),
        signed=signed,
        cosigned=cosigned,
        may_act=user.has_kind(ConsoleAccountKind.OPERATOR),
        may_prove=user.kind is not ConsoleAccountKind.VIEWER,
        looks=list_document_accesses(engine, str(package_id), limit=MAX_ACCESS_LOG_ENTRIES)
        # The access log names the accounts of all provinces.
        if user.kind is ConsoleAccountKind.AUDITOR and scope is None
        else None,
    )


def _group_lacking(
    reporter: RecipientReporter, reports: Sequence[RecipientReport], *, show_all: bool
) -> list[LackingGroup]:
    """Group the recipients that need attention by their cause, as ``axis status`` does."""
    groups = []
    for why, same in group_by_advice(reports):
        shown = same if show_all else same[:MAX_DETAILED_RECEIVERS]
        rows = list(zip(shown, reporter.list_cards(shown), strict=True))
        is_problem = any(report.has_problem for report in same)
        others = sum(report.count for report in same) - len(shown)
        groups.append(LackingGroup(why, rows, others, is_problem))
    return groups


def download_proof(visit: ConsoleRequest) -> ConsoleResponse:
    """Return the proof of a ledger entry as a file download.

    The file contains the entry's data, its inclusion path and the signed checkpoint.
    """
    source, entry_id = visit.installation.receipts, visit.get_path_uuid("entry_id")
    scope = build_document_scope(visit)
    receipt = (
        get_visible_receipt(source, entry_id, scope)
        if scope
        else get_entry_receipt(source, entry_id)
    )
    visit.log_list([receipt.entry.package_id])
    return build_download_response(str(receipt.proof), receipt.name)


def _select_history_lines(
    chapter: PackageTimeline, shown: Sequence[Delivery], *, complete: bool
) -> Sequence[TimelineEvent]:
    if complete:
        return chapter.lines
    ids = {delivery.id for delivery in shown}
    lines = [line for line in chapter.lines if line.delivery_id is None or line.delivery_id in ids]
    return lines[:MAX_HISTORY_LINES]
