"""Judge a history by the invariants, from its diary and from what the sender reads.

Each ``require`` names an invariant of the delivery reference. No delivery rule is used here.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from itertools import takewhile
from typing import NamedTuple

from adapters.tools.chaos.search.diary import Copy, Diary
from adapters.tools.chaos.search.papers import LETTER, PAPERS, WITHDRAWALS, Paper
from axis.delivery.invariant_names import DeliveryInvariant


class BrokenInvariantError(Exception):
    """A history breaks an invariant."""

    def __init__(self, invariant: DeliveryInvariant, what: str) -> None:
        super().__init__(invariant, what)
        self.invariant, self.what = invariant, what


class ShownRecipient(NamedTuple):
    """What the sender reads about one recipient."""

    is_wanted: bool
    reception: str
    version: str | None
    due_month: int | None
    status: str | None


class ShownOffice(NamedTuple):
    """What the sender reads about an office and the offices that it has succeeded."""

    recipients: Sequence[ShownRecipient]
    requests: Collection[tuple[str, str]]  #: paper and outcome
    failed: Collection[str]  #: the papers whose delivery is shown as failed


def require(condition: object, invariant: DeliveryInvariant, what: str) -> None:
    """Report an invariant as broken unless a condition holds."""
    if not condition:
        raise BrokenInvariantError(invariant, what)


def check_download(diary: Diary, copy: Copy) -> None:
    """Check a package that a system is about to download."""
    office, paper = diary.lead(copy.office), PAPERS[copy.paper]
    is_redirected = copy.office != office and "redirect" in diary.acts  # it is still addressed
    if paper.text is None or diary.has_seen(office, copy.paper) or is_redirected:
        return
    if paper.withdraws and diary.list_copies(office):
        return  # a holder learns of its removal
    require(
        diary.list_addresses(office),
        DeliveryInvariant.RIGHT_OFFICE,
        "no address leads to the office",
    )
    is_notice = not diary.list_addresses(office).isdisjoint(paper.withdraws)
    is_due = is_notice or diary.is_due(office, copy.paper)
    require(is_due, DeliveryInvariant.RECALL_STOPS, "a withdrawn text is handed over")


def check_new_listing(diary: Diary, copy: Copy, ahead: Sequence[str], *, is_asked: bool) -> None:
    """Check a package that appears in a mailbox, behind the unfetched papers ``ahead``.

    ``is_asked`` says that the sender has just repeated a withdrawal.
    """
    since = takewhile(lambda name: name == copy.paper or name not in WITHDRAWALS, reversed(ahead))
    is_asked |= diary.is_doubtful(diary.lead(copy.office), copy.paper)
    require(
        is_asked or copy.paper not in since,
        DeliveryInvariant.ONCE,
        "a mailbox lists the same file twice",
    )
    if copy._replace(is_stored=True) in diary.copies:
        is_asked |= (copy.office, copy.paper) in diary.asked_back
        is_asked |= (copy.office, copy.paper) in {(diary.lead(o), p) for o, p in diary.relisted}
        is_asked |= _may_be_out_of_order(diary, copy)
        require(ahead or is_asked, DeliveryInvariant.ONCE, "an office gets a file that it has")
    diary.relisted |= {
        (o, copy.paper) for o in "ABC" if copy.office in {o, diary.get_successor(o)}
    } & diary.seen


def _may_be_out_of_order(diary: Diary, copy: Copy) -> bool:
    """Return whether an office got an earlier paper after one, or its predecessor has got one."""
    earlier = {*takewhile(lambda name: name != copy.paper, diary.sent), "regenerate"}
    held = [(known.office, known.paper) for known in diary.copies]
    since = held[held.index((copy.office, copy.paper)) :]
    return any(
        paper in earlier - {copy.paper} and (office != copy.office or (office, paper) in since)
        for office, paper in diary.seen
        if diary.get_successor(office) == copy.office
    )


def check_document(diary: Diary, version: str, due_month: int | None) -> None:
    """Check the version and the due date that the sender reads as being in force."""
    if diary.recalled is not None and "give up" not in diary.acts:
        text, month = _summarize(diary.list_decisive())
        require(
            PAPERS[version].text == text,
            DeliveryInvariant.TRUE_INTENT,
            "another text is shown as in force",
        )
        is_right = due_month == month or diary.is_due_date_open
        require(is_right, DeliveryInvariant.TRUE_INTENT, "another due date is shown as in force")


def check_office(diary: Diary, office: str, shown: ShownOffice) -> None:
    """Compare what the sender reads with what an office has, once all mailboxes are empty."""
    is_wanted = diary.is_wanted(office)
    if shown.failed and not shown.recipients:
        return  # it was cancelled at a successor, and the sender sees that under its address
    require(
        shown.recipients or not is_wanted, DeliveryInvariant.ARRIVAL, "an addressee is forgotten"
    )
    is_shown_as_wanted = any(recipient.is_wanted for recipient in shown.recipients)
    require(
        is_wanted == is_shown_as_wanted,
        DeliveryInvariant.TRUE_INTENT,
        f"shown as wanted: {not is_wanted}",
    )
    _check_withdrawals(diary, office, shown)
    _check_reception(diary, office, shown)
    _check_answers(diary, office, shown)
    if not is_wanted:
        return
    is_returned = diary.get_word(office, LETTER) == "02" or (
        diary.is_doubtful(office, LETTER)
        and (
            diary.recalled
            or diary.is_reorganised
            or any(r.reception == "returned" for r in shown.recipients)
        )
    )
    if not diary.list_copies(office) and LETTER in shown.failed:
        return  # the sender sees that nothing has arrived
    if diary.list_addresses(office) & set(diary.sent.get("replace", "")):
        has_arrived = "replace" in {*diary.list_stored(office), *shown.failed}
        require(has_arrived, DeliveryInvariant.ARRIVAL, "the replacement does not arrive")
    elif "replace" not in diary.sent and not is_returned:
        _check_arrival(diary, office, shown)


def _summarize(papers: Sequence[str]) -> tuple[str | None, int | None]:
    """Return the text and the due date that somebody knows after reading papers in order."""
    texts = [PAPERS[name].text for name in papers if PAPERS[name].text]
    months = [PAPERS[name].due_month for name in papers if PAPERS[name].due_month]
    return texts[-1] if texts else None, months[-1] if months else None


def _check_arrival(diary: Diary, office: str, shown: ShownOffice) -> None:
    stored = [name for name in diary.list_stored(office) if name not in (diary.recalled or ())]
    stored = [name for name in stored if not PAPERS[name].text or diary.is_due(office, name)]
    text, _ = _summarize(stored)
    failed_texts = {PAPERS[name].text for name in shown.failed}
    require(
        text or any(failed_texts),
        DeliveryInvariant.ARRIVAL,
        "the office has no text, and nothing has failed",
    )
    if diary.recalled is None:
        return
    due_text, due_month = _summarize(diary.list_decisive(diary.list_wanted(office)))
    if due_text not in failed_texts:
        has_text = due_text in {PAPERS[name].text for name in stored}
        require(has_text, DeliveryInvariant.ARRIVAL, "the text in force is missing")
        last, _ = _summarize(_list_rivals(diary, office, stored, lambda p: p.text == due_text))
        require(last == due_text, DeliveryInvariant.ORDER, "an older text comes last")
    is_returned = diary.is_doubtful(office, LETTER)
    if (
        text
        and not (is_returned or diary.is_due_date_open)
        and due_month not in {PAPERS[name].due_month for name in shown.failed}
    ):
        has_date = due_month in {PAPERS[name].due_month for name in stored}
        require(has_date, DeliveryInvariant.ARRIVAL, "the due date in force is missing")
        _, last_month = _summarize(
            _list_rivals(diary, office, stored, lambda p: p.due_month == due_month)
        )
        require(last_month == due_month, DeliveryInvariant.ORDER, "an older due date comes last")
        months = {recipient.due_month for recipient in shown.recipients if recipient.is_wanted}
        has_declined = "16" in diary.said.values()  # it keeps the due date of what it has kept
        require(
            shown.failed or (has_declined and not due_month) or due_month in months,
            DeliveryInvariant.TRUE_INTENT,
            "another due date is shown",
        )


def _list_rivals(
    diary: Diary, office: str, stored: Sequence[str], is_current: Callable[[Paper], bool]
) -> list[str]:
    """Return the stored papers that must not come after the current ones.

    What two offices have got apart under their own addresses has no order, even if they merge.
    """
    current = {name for name in stored if is_current(PAPERS[name])}
    meant = (diary.meant[address] for address in diary.list_wanted(office))
    related = set[str]().union(*(names for names in meant if names & current or not current))
    copies = [c for c in diary.list_copies(office) if c.is_stored and c.paper in stored]
    holders = {copy.office for copy in copies if copy.paper in current}
    apart = {a for a, names in diary.meant.items() if a not in holders and not names & current}
    return [
        copy.paper
        for copy in copies
        if copy.paper in related or copy.office in holders or not current
        if not (current and copy.office in apart and copy.paper in diary.meant[copy.office])
    ]


def _check_withdrawals(diary: Diary, office: str, shown: ShownOffice) -> None:
    stored, is_wanted = diary.list_stored(office), diary.is_wanted(office)
    has_failed = not WITHDRAWALS.isdisjoint(shown.failed)
    texts = [name for name in stored if PAPERS[name].text and not diary.withdraws(name, office)]
    if office != "A" and "revoke" in diary.acts:  # it may have got these by mistake
        texts = [name for name in texts if not diary.is_doubtful(office, name)]
    if texts and not is_wanted and not has_failed:
        is_told = not WITHDRAWALS.isdisjoint(stored)
        require(is_told, DeliveryInvariant.RECALL_REACHES, "a holder does not get the recall")
    # An office may have got an update only because it removed the office's predecessor,
    # and one that it has been asked to give back needs no second recall.
    removals = {n for n in texts if diary.list_addresses(office) & set(PAPERS[n].withdraws)}
    removals -= {name for other, name in diary.partial if other == office}
    removals |= {name for other, name in diary.asked_back if diary.get_successor(other) == office}
    if (
        diary.recalled
        and is_wanted
        and not has_failed
        and not diary.recalled.isdisjoint({*texts} - removals)
    ):
        is_told = "recall revision" in {*stored, *shown.failed}
        require(
            is_told,
            DeliveryInvariant.RECALL_REACHES,
            "a holder does not get the recall of an update",
        )
    relevant = [n for n in stored if n in texts or diary.withdraws(n, office)]
    if not (texts and relevant) or shown.failed or "replace" in diary.sent:
        return
    last = relevant[-1]
    # A recall stands, and is delivered, as long as it applies to one of the office's addresses.
    is_cancelled = all(diary.wishes[address] for address in diary.list_addresses(office))
    if is_wanted and is_cancelled and not PAPERS[last].text:
        require(
            not diary.withdraws(last, office),
            DeliveryInvariant.ORDER,
            "a cancelled recall comes last",
        )
    if not is_wanted and "16" not in diary.said.values():
        after = stored[len(stored) - stored[::-1].index(texts[-1]) - 1 :]
        is_told = not WITHDRAWALS.isdisjoint(after)
        require(is_told, DeliveryInvariant.ORDER, "a withdrawn text comes after its recall")


def _check_reception(diary: Diary, office: str, shown: ShownOffice) -> None:
    texts = {PAPERS[copy.paper].text for copy in diary.list_copies(office)} - {None}
    received = [recipient for recipient in shown.recipients if recipient.reception == "received"]
    for recipient in () if diary.is_doubtful(office, LETTER) else received:
        text = PAPERS[recipient.version or LETTER].text
        is_held = text in texts or diary.is_doubtful(office, recipient.version)
        require(
            is_held, DeliveryInvariant.TRUE_RECEPTION, "shown as received, but the office lacks it"
        )
    stored = [name for name in diary.list_stored(office) if not PAPERS[name].withdraws]
    is_doubtful = diary.is_doubtful(office)
    if _summarize(stored)[0] and not is_doubtful and diary.get_word(office, LETTER) != "02":
        require(
            received or shown.failed,
            DeliveryInvariant.TRUE_RECEPTION,
            "held, but not shown as received",
        )


def _check_answers(diary: Diary, office: str, shown: ShownOffice) -> None:
    for paper, outcome in shown.requests:
        if outcome == "pending":
            is_told = diary.has_seen(office, paper) or paper in shown.failed
            require(
                is_told, DeliveryInvariant.ABLE_TO_ACT, "the office is asked, but was never told"
            )
            is_open = (office, paper) not in diary.said or paper in shown.failed
            is_open |= diary.is_reorganised and diary.is_doubtful(office)
            # An added office is asked nothing about earlier updates, until it succeeds another.
            is_open |= office == diary.successor == "C" and "C" not in diary.sent[paper]
            require(is_open, DeliveryInvariant.TRUE_ANSWERS, "an answer is lost")
            has_returned = diary.get_word(office, LETTER) == "02" and not diary.has_letter(office)
            has_returned &= (
                len(diary.list_addresses(office)) == 1
            )  # else it returned one of two copies
            has_returned &= not (diary.blocked or diary.repeated)  # else a copy may follow
            require(
                not has_returned,
                DeliveryInvariant.ABLE_TO_ACT,
                "the office is asked about what it returned",
            )
        elif outcome in {"agreed", "refused"}:
            # One answer settles several requests to give back the whole document.
            same = WITHDRAWALS if paper in WITHDRAWALS else ()
            words = {diary.get_word(office, name) for name in (paper, *same)}
            code = "15" if outcome == "agreed" else "16"
            is_said = code in words or any(
                diary.is_doubtful(office, name) for name in (paper, *same)
            )
            require(
                is_said,
                DeliveryInvariant.TRUE_ANSWERS,
                f"shown as {outcome}, which the office did not say",
            )
    word = diary.get_word(office, LETTER)
    if (
        word in {"03", "06"}
        and diary.has_letter(office)
        and "15" not in diary.said.values()
        and not diary.is_doubtful(office)
    ):
        is_shown = any((recipient.status or "") >= word for recipient in shown.recipients)
        require(is_shown, DeliveryInvariant.TRUE_ANSWERS, "a reported status is lost")
