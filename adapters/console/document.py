"""The console page of a document, with its history, proofs and unconfirmed addressees."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from adapters.console.labels import look_word, priority_word
from adapters.console.naming import Named, by_code, directory_of, system_names
from adapters.console.render import page
from adapters.console.request import Visit
from adapters.console.response import Answer, file
from axis.delivery.progress import Sum, sum_up
from axis.delivery.states import FINAL, State
from axis.delivery.values import Delivery
from axis.formats.spelling import fold
from axis.services.accounts.access_log import looks_at
from axis.services.accounts.console_accounts import Kind
from axis.services.ledger.checkpoints import newest_signature
from axis.services.ledger.receipts import receipt_of_entry
from axis.services.packages.repair import possible_repairs
from axis.services.search.trace.history import gather, visible_to
from axis.services.search.trace.timeline import STATUSES, Chapter, Line, tell
from axis.services.search.trace.unconfirmed import Lateness, lateness, reasons
from axis.services.search.trace.waiting import Why
from axis.trust.attachments import describe_signature, describe_status

#: Maximum number of addressees listed for a circular. The others are counted and shown on request.
SHOWN: Final = 50
#: Maximum number of history lines shown. A circular has thousands.
LINES: Final = 300
#: Maximum number of addressees that are named in one sentence.
NAMED: Final = 5
#: Number of recent access log entries for the document that an auditor sees.
LOOKS: Final = 20

#: Sort order: deliveries that need action first, confirmed ones last.
_ORDER: Final = (
    State.PARKED,
    State.HELD,
    State.REFUSED,
    State.UNDELIVERABLE,
    State.EXPIRED,
    State.ROUTED,
    State.OFFERED,
    State.FETCHED,
    State.RECALLED,
    State.REDIRECTED,
    State.CONFIRMED,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Addressee:
    """An addressee of a package, with its delivery and the reason for any delay."""

    delivery: Delivery
    name: Named
    why: Why | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Behind:
    """A group of addressees that have not confirmed a package, all for the same reason."""

    why: str
    names: Sequence[Named]  #: the first few addressees of the group
    others: int


@dataclass(frozen=True, slots=True, kw_only=True)
class PageChapter:
    """The display data of one package in a document's history."""

    chapter: Chapter
    sender: Named | None
    sum: Sum
    counts: Sequence[tuple[State, int]]
    addressees: Sequence[Addressee]
    hidden: int  #: number of addressees that are not shown
    lines: Sequence[Line]
    hidden_lines: int
    confirmed: int
    #: addressees that may still confirm, grouped by reason, the most frequent first
    behind: Sequence[Behind]
    not_yet: int  #: number of addressees that may still confirm
    lateness: Lateness | None


def document(visit: Visit) -> Answer:
    """Show the history of a document."""
    package_id = visit.identifier("package_id")
    user, engine = visit.person, visit.installation.engine
    history = gather(engine, str(package_id))
    if user.kind is Kind.VIEWER:
        history = visible_to(user.office_id, history, name=str(package_id))
    visit.shows(*history.packages)
    name = by_code(directory_of(visit), visit.now)
    why = reasons(engine, history.deliveries, now=visit.now, lang=visit.lang)
    signed, cosigned = newest_signature(engine)
    show_all = visit.text("all") == "1"
    wanted = visit.text("to", most=64)

    def addressee(delivery: Delivery) -> Addressee:
        return Addressee(
            delivery=delivery,
            name=name(delivery.address),
            why=why.get(delivery.id),
        )

    sections = []
    for chapter in tell(history, lang=visit.lang, name_of=lambda code: str(name(code))):
        chosen = [
            delivery
            for delivery in chapter.deliveries
            if wanted in delivery.address or fold(wanted) in fold(name(delivery.address).name)
        ]
        chosen.sort(key=lambda delivery: (_ORDER.index(delivery.state), delivery.position))
        limit = len(chosen) if show_all else SHOWN
        shown = chosen[:limit]
        addressees = [addressee(delivery) for delivery in shown]
        lines = _lines_of(chapter, shown, complete=show_all or len(chapter.lines) <= LINES)
        counts = Counter(delivery.state for delivery in chapter.deliveries)
        pending = [delivery for delivery in chapter.deliveries if delivery.state not in FINAL]
        sections.append(
            PageChapter(
                chapter=chapter,
                sender=name(chapter.package.sender) if chapter.package.sender else None,
                sum=sum_up(delivery.state for delivery in chapter.deliveries),
                counts=[(state, counts[state]) for state in _ORDER if counts[state]],
                addressees=addressees,
                hidden=len(chosen) - len(shown),
                lines=lines,
                hidden_lines=len(chapter.lines) - len(lines),
                confirmed=counts[State.CONFIRMED],
                behind=_behind(pending, why, name),
                not_yet=len(pending),
                lateness=lateness(pending, visit.installation.settings, now=visit.now),
            )
        )
    first = next(
        (shown_chapter for shown_chapter in sections if shown_chapter.chapter.has_statuses), sections[0]
    )
    installation, package = visit.installation, first.chapter.package
    return page(
        visit,
        "document.html",
        repairs=possible_repairs(
            package,
            lambda: installation.bodies.read(package.digest),
            directory_of(visit),
            installation.settings,
            now=visit.now,
        ),
        told=sections,
        first=first,
        wanted=wanted,
        system_name=system_names(directory_of(visit)),
        how=lambda action: look_word(action, visit.lang),
        priority=lambda level: priority_word(level, visit.lang),
        reported=lambda code: STATUSES.get(code, (code, code))[visit.lang == "vi"],
        describe_status=lambda report: describe_status(report, visit.lang),
        describe_signature=lambda signature: describe_signature(signature, visit.lang),
        signed=signed,
        cosigned=cosigned,
        may_act=user.kind is Kind.OPERATOR,
        may_prove=user.kind is not Kind.VIEWER,
        looks=looks_at(engine, str(package_id), limit=LOOKS)
        if user.kind is Kind.AUDITOR
        else None,
    )


def _behind(
    pending: Sequence[Delivery], why: Mapping[UUID, Why], name: Callable[[str], Named]
) -> list[Behind]:
    """Group unconfirmed deliveries by the reason for their delay."""
    addresses: dict[str, list[str]] = {}
    for delivery in pending:
        reason = why.get(delivery.id)
        addresses.setdefault(reason.text if reason else "", []).append(delivery.address)
    return [
        Behind(why=text, names=[name(code) for code in codes[:NAMED]], others=len(codes[NAMED:]))
        for text, codes in sorted(addresses.items(), key=lambda item: -len(item[1]))
    ]


def proof(visit: Visit) -> Answer:
    """Return the data, inclusion path and signed checkpoint of a ledger entry as a file."""
    receipt = receipt_of_entry(visit.installation.receipts, visit.identifier("entry_id"))
    visit.shows(text=str(receipt.entry.package_id))
    return file(str(receipt.proof), receipt.name)


def _lines_of(chapter: Chapter, shown: Sequence[Delivery], *, complete: bool) -> Sequence[Line]:
    if complete:
        return chapter.lines
    ids = {delivery.id for delivery in shown}
    lines = [line for line in chapter.lines if line.delivery_id is None or line.delivery_id in ids]
    return lines[:LINES]
