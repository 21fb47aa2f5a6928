"""Turn search results into rows, the same for the command line and the console's downloads."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from functools import partial
from itertools import chain, islice
from typing import IO, Final
from uuid import UUID

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize
from axis.delivery.document_state import DocumentState
from axis.delivery.model.document import is_recall, is_update
from axis.delivery.model.status_rules import REFUSED_STATUS
from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import DeliveryState
from axis.delivery.visibility import DocumentScope
from axis.envelope.values import PRIORITY_LABELS
from axis.errors import Lang
from axis.formats.writing import create_workbook, write_records, write_sheet
from axis.services.documents.reading import derive_unchanged_state
from axis.services.documents.samples import RecipientSampler, add_counts
from axis.services.search.queries import DocumentSearchResult, SearchQuery
from axis.services.status.outcome import summarize_withdrawal
from axis.services.status.recipients import OfficeCard, RecipientReport, RecipientReporter
from axis.services.status.summary import PROGRESS_LABELS
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import read_transaction
from axis.store.recipient_samples import MAX_WHOLE_DELIVERIES
from axis.store.search import DeliveryGroup, filter_chosen_deliveries

ResultRow = dict[str, object]

#: The deliveries that are loaded together, apart from those of one larger circular.
_MAX_LOADED_DELIVERIES: Final = 10_000
_MAX_NAMED_RECIPIENTS: Final = 5
_MAX_SHEET_ROWS: Final = 1_000_000
_SETTLED_STATES: Final = frozenset({DeliveryState.CONFIRMED, DeliveryState.REDIRECTED})
#: The columns of a workbook. A CSV file has all fields under their names.
_SHEET_COLUMNS: Final[Mapping[str, BilingualText]] = {
    "sign": localize("Number"),
    "change": localize("Change", context="status table"),
    "subject": localize("Subject"),
    "decided_at": localize("Reached the axis (UTC+7)"),
    "sender": localize("Sender's code"),
    "sender_name": localize("Sender"),
    "urgency": localize("Urgency"),
    "recipient": localize("Recipient's code"),
    "recipient_name": localize("Recipient"),
    "progress": localize("State"),
    "confirmed_at": localize("Received (UTC+7)"),
    "delay_s": localize("Delay (seconds)"),
    "recipients": localize("Recipients", context="status table"),
    "received": localize("Have it"),
    "overdue": localize("Overdue"),
    "missing": localize("Lack it"),
    "reason": localize("Reason"),
    "next": localize("Next step", context="status table"),
    "phone": localize("Telephone"),
    "contact_of": localize("Telephone of"),
    "system_id": localize("Sending system"),
    "weak": localize("Weak signature", context="status table"),
    "document_id": localize("DocumentId"),
    "package_id": localize("Package ID"),
}
_CHANGE_LABELS: Final = {
    1: localize("recall", context="status table"),
    2: localize("update", context="status table"),
    3: localize("replacement", context="status table"),
}
_SHEET_NAME: Final = localize("Documents")
_YES: Final = localize("yes")
SOME_RETURNED: Final = localize("returned by a recipient")
#: The fields of the rows, in their order.
_SHARED_FIELDS: Final = (
    "sender_name",
    "system_id",
    "urgency",
    "local_time",
    "reason",
    "cause",
    "next",
)
DOCUMENT_FIELDS: Final = (
    *("package_id", "document_id", "sign", "subject", "sender", "decided_at", "accepted", "sum"),
    *("outcome", "deliveries", "progress", "weak", *_SHARED_FIELDS),
    *("recipients", "received", "overdue", "missing", "change"),
)
RECIPIENT_FIELDS: Final = (
    *("package_id", "document_id", "sign", "subject", "sender", "decided_at", "weak"),
    *("recipient", "recipient_name", "office", "reception", "progress", "status_code"),
    *("confirmed_at", "overdue", *_SHARED_FIELDS, "phone", "email", "delivery_id", "change"),
    *("delay_s", "contact_of"),
)


def iter_result_rows(
    reporter: RecipientReporter,
    batches: Iterable[Sequence[DocumentSearchResult]],
    wanted: SearchQuery,
    *,
    by_recipient: bool = False,
    sampler: RecipientSampler | None = None,
) -> Iterator[ResultRow]:
    """Yield a row for each document, or for each of its recipients that the search selects.

    With ``sampler``, the row of a circular has only the reasons of a few recipients, and of its
    counts only that in ``missing`` is complete.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    for results in batches if sampler else chain.from_iterable(map(_split_batch, batches)):
        reports = report_recipients(
            reporter, results, wanted.only_of, with_settled=by_recipient, sampler=sampler
        )
        chosen = select_chosen(reporter, chain.from_iterable(reports.values()), wanted)
        named = (r for each in reports.values() for r in each if by_recipient or r.is_lacking)
        reporter.preload((result.package for result in results), named)
        for result in results:
            own = reports.get(result.package.id)
            selected = list(filter(chosen, own or ()))
            row = build_document_row(reporter, result, own, selected)
            if not by_recipient:
                yield row
                continue
            shared = {name: row.get(name) for name in RECIPIENT_FIELDS} | {"overdue": False}
            for report, card in zip(selected, reporter.list_cards(selected), strict=True):
                yield shared | build_recipient_fields(report, card)
            if not selected:  # a refused package has no deliveries
                yield shared


def report_recipients(
    reporter: RecipientReporter,
    results: Sequence[DocumentSearchResult],
    scope: DocumentScope | None,
    *,
    with_settled: bool,
    sampler: RecipientSampler | None = None,
) -> dict[UUID, list[RecipientReport]]:
    """Return the reports on the recipients of some results, by package.

    Without ``with_settled``, an unchanged document that all recipients have is left out.
    """
    results = [
        result
        for result in results
        if with_settled or result.document or result.unrouted or any(map(_is_open, result.groups))
    ]
    own = [result for result in results if _get_document(result) is None]
    large = [r for r in own if sampler and sum(r.states.values()) > MAX_WHOLE_DELIVERIES]
    small = {r.package.id for r in own if r.groups} - {result.package.id for result in large}
    received = {r.package.id for r in own if scope and not scope.has_sent(r.package)}
    deliveries: dict[UUID, list[Delivery]] = defaultdict(list)
    counts: dict[UUID, dict[str, int]] = defaultdict(dict)
    with read_transaction(reporter.engine) as connection:
        for ids, offices in (
            (small - received, None),
            (small & received, scope.office_ids if scope else None),
        ):
            for each in list_package_deliveries(connection, ids, offices=offices) if ids else ():
                deliveries[each.package_id].append(each)
        groups = [group for result in large for group in result.groups if _is_open(group)]
        sample = sampler.sample_deliveries(connection, groups) if sampler and groups else ()
        for delivery, count in sample:
            deliveries[delivery.package_id].append(delivery)
            counts[delivery.package_id][delivery.office_id] = count
    states = {
        r.package.id: add_counts(state, counts[r.package.id])
        for r in results
        if (state := _get_document(r) or _derive_own_state(r, deliveries[r.package.id], scope))
    }
    reports = dict(zip(states, reporter.report(list(states.values())), strict=True))
    for result in results:
        if result.unrouted:
            unrouted = reporter.report_unrouted(result.unrouted)
            reports[result.package.id] = [*reports.get(result.package.id, ()), *unrouted]
    return reports


def _is_open(group: DeliveryGroup) -> bool:
    return group.state not in _SETTLED_STATES or group.status_code == REFUSED_STATUS


def _get_document(result: DocumentSearchResult) -> DocumentState | None:
    """Return the state to report. A change has its own, unless it stands for a missing original."""
    package, state = result.package, result.document
    is_first = state is not None and state.packages[0].id == package.id
    return state if is_first or not (is_update(package) or is_recall(package)) else None


def _derive_own_state(
    result: DocumentSearchResult, deliveries: Sequence[Delivery], scope: DocumentScope | None
) -> DocumentState | None:
    """Return where a package itself has arrived, even if it is a change or a status."""
    package = result.package
    visible = [d for d in deliveries if scope is None or scope.shows_delivery(package, d)]
    plain = replace(package, business_type=0, status_code=None, about_package_id=None)
    return derive_unchanged_state(plain, visible) if visible else None


def _split_batch(results: Sequence[DocumentSearchResult]) -> Iterator[list[DocumentSearchResult]]:
    part, size = list[DocumentSearchResult](), 0
    for result in results:
        part.append(result)
        if (size := size + sum(result.states.values())) >= _MAX_LOADED_DELIVERIES:
            yield part
            part, size = [], 0
    if part:
        yield part


def select_chosen(
    reporter: RecipientReporter, reports: Iterable[RecipientReport], wanted: SearchQuery
) -> Callable[[RecipientReport], bool]:
    """Return a test for the recipients that a search selects, or that have no delivery yet."""
    with read_transaction(reporter.engine) as connection:
        ids = {key for report in reports for key in _list_delivery_ids(report)}
        return partial(is_chosen, chosen=filter_chosen_deliveries(connection, ids, wanted))


def is_chosen(report: RecipientReport, chosen: set[UUID]) -> bool:
    """Return whether a recipient has one of some deliveries, or none yet."""
    return report.delivery is None or not chosen.isdisjoint(_list_delivery_ids(report))


def _list_delivery_ids(report: RecipientReport) -> list[UUID]:
    replaced = report.delivery.redirect_of if report.delivery else None
    return [*report.delivery_ids, replaced] if replaced else [*report.delivery_ids]


def build_document_row(
    reporter: RecipientReporter,
    result: DocumentSearchResult,
    reports: Sequence[RecipientReport] | None,
    selected: Sequence[RecipientReport] = (),
) -> ResultRow:
    """Return a document's row. Its reasons are those of the ``selected`` recipients, if any."""
    lang = reporter.lang
    package, progress = result.package, result.sum
    refusal = package.refusal
    why = result.unrouted.explain(lang) if result.unrouted else None
    received = result.states.get(DeliveryState.CONFIRMED, 0)
    wanted = [report for report in reports or () if report.is_wanted]
    label = PROGRESS_LABELS[progress]
    is_returned = any(report.reception == "returned" for report in wanted)
    if is_returned and not any(report.is_pending for report in wanted):
        label = SOME_RETURNED
    priority = package.priority if package.priority in range(len(PRIORITY_LABELS)) else None
    change = _CHANGE_LABELS.get(package.business_type or 0)
    row: ResultRow = {
        "package_id": package.id,
        "document_id": package.document_id,
        "sign": package.sign,
        "subject": package.subject,
        "sender": package.sender,
        "decided_at": package.decided_at,
        "accepted": package.accepted,
        "sum": progress.value,
        "outcome": result.outcome.value,
        "deliveries": sum(result.states.values()),
        "progress": summarize_withdrawal(result.document, lang) or label.in_language(lang),
        "weak": package.weak,
        "sender_name": reporter.look_up([(package.sender_office, package.sender)])[0].name,
        "system_id": package.system_id,
        "urgency": None if priority is None else PRIORITY_LABELS[priority].in_language(lang),
        "local_time": f"{package.decided_at.astimezone(VIETNAM_TIMEZONE):%Y-%m-%d %H:%M:%S}",
        "reason": why.text if why else refusal and refusal.text(lang),
        "cause": refusal.code if refusal else why and why.cause,
        "next": why.next if why else refusal and refusal.hint(lang),
        "recipients": received if reports is None else len(wanted),
        "received": received if reports is None else sum(not r.is_lacking for r in wanted),
        "overdue": sum(report.is_overdue for report in wanted),
        "missing": None,
        "change": change and change.in_language(lang),
    }
    lacking = [r for r in selected if r.is_lacking] or [r for r in reports or () if r.is_lacking]
    if not lacking:
        return row
    names = [
        card.name or card.code for card in reporter.list_cards(lacking[:_MAX_NAMED_RECIPIENTS])
    ]
    rest = sum(report.count for report in lacking) - len(names)
    row["missing"] = ", ".join(names) + (f" (+{rest})" if rest else "")
    explained = [(report, report.why) for report in lacking if report.why]
    # The details of a sample may not be those of the other recipients.
    is_sample = any(report.count > 1 for report in lacking)
    causes = {
        why.summary or (why.text if is_sample else _join_detail(why.text, report)): why.cause
        for report, why in explained
    }
    # Each cause is named once before any is repeated with another detail.
    firsts = {cause: text for text, cause in reversed(causes.items())}
    texts = sorted(causes, key=lambda text: firsts[causes[text]] != text)
    return row | {
        "reason": "; ".join(texts[:_MAX_NAMED_RECIPIENTS]),
        "cause": row["cause"] or " ".join(dict.fromkeys(why.cause for _, why in explained)),
        "next": "; ".join(dict.fromkeys(why.next for _, why in explained)),
    }


def _join_detail(text: str, report: RecipientReport) -> str:
    return f"{text} ({report.detail})" if report.detail else text


def build_recipient_fields(report: RecipientReport, card: OfficeCard) -> ResultRow:
    """Return the fields of a row that describe one recipient."""
    why, delivery = report.why, report.delivery
    delay = (
        delivery.confirmed_at - delivery.routed_at if delivery and delivery.confirmed_at else None
    )
    return {
        "recipient": report.address,
        "recipient_name": card.name,
        "office": card.code,
        "reception": report.reception.value,
        "progress": report.text,
        "status_code": report.status_code,
        "confirmed_at": delivery and delivery.confirmed_at,
        "overdue": report.is_overdue,
        "reason": why and _join_detail(why.summary or why.text, report),
        "cause": why and why.cause,
        "next": why and why.next,
        "phone": card.phone,
        "email": card.email,
        "contact_of": card.contact_of,
        "delay_s": None if delay is None else round(delay.total_seconds()),
        "delivery_id": delivery and delivery.id,
    }


def write_result_file(
    file: IO[bytes],
    rows: Iterable[ResultRow],
    wanted: SearchQuery,
    *,
    form: str,
    by_recipient: bool,
    lang: Lang,
) -> None:
    """Write rows as ``csv``, ``json`` or ``xlsx``. A workbook's pages name the selection."""
    fields = RECIPIENT_FIELDS if by_recipient else DOCUMENT_FIELDS
    if form != "xlsx":
        write_records(file, rows, fields, as_json=form == "json")
        return
    title = "; ".join(filter(None, (wanted.text, wanted.selection.describe())))
    names = [name for name in _SHEET_COLUMNS if name in fields]
    headings = [_SHEET_COLUMNS[name].in_language(lang) for name in names]
    cells = ([_to_cell(row[name], lang) for name in names] for row in rows)
    with create_workbook(file, constant_memory=True) as book:
        number, first = 1, list(islice(cells, 1))
        while first or number == 1:  # a sheet holds about a million rows
            name = _SHEET_NAME.in_language(lang) + (f" {number}" if number > 1 else "")
            part = chain(first, islice(cells, _MAX_SHEET_ROWS - 1))
            sheet = write_sheet(book, name, headings, part, fixed=1)
            sheet.set_header("&L" + title.replace("&", "&&")[:200].rstrip("&"))
            number, first = number + 1, list(islice(cells, 1))


def _to_cell(value: object, lang: Lang) -> object:
    if isinstance(value, datetime):
        return value.astimezone(VIETNAM_TIMEZONE).replace(tzinfo=None)
    return (_YES.in_language(lang) if value else None) if isinstance(value, bool) else value
