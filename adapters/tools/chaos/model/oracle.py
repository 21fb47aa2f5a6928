"""Judge a history by the delivery invariants, from the diary and from what the sender reads.

The oracle predicts no state, and uses none of the rules in :mod:`axis.delivery`. If a history
leaves the sender's wish for an address unclear, the checks that need this wish are left out.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from typing import Final, NamedTuple

from adapters.tools.chaos.model.country import OFFICE_LABELS, REMOTE_BRANCH, REMOTE_OFFICE
from adapters.tools.chaos.model.diary import Diary, DiaryAct, DiaryEntry
from adapters.tools.chaos.model.intent import TEXTS, DocumentIntent, get_arrival, read_intents
from adapters.tools.chaos.model.packages import DETACHED_PACKAGE, get_sender
from axis.delivery.invariant_names import DeliveryInvariant

Findings = Iterator[tuple[DeliveryInvariant, str]]

_REMOTE: Final = frozenset({REMOTE_OFFICE, REMOTE_BRANCH})
_PROGRESS_CODES: Final = ("03", "04", "05", "06")
_RECEPTION_CODES: Final = ("01", "02", *_PROGRESS_CODES)
_ANSWER_CODES: Final = {"agreed": "15", "refused": "16"}
_DIRECTORY_ACTS: Final = (DiaryAct.REORGANISED, DiaryAct.ASSIGNED)
_OPERATOR_ACTS: Final = (DiaryAct.PAUSED, DiaryAct.CANCELLED, DiaryAct.REDIRECTED)
_SHORTEST_LIFETIME: Final = timedelta(days=14)  #: that of urgent packages, less a clock's error
_REVOCATION_PERIOD: Final = timedelta(days=60)  #: a revoked merger leaves older deliveries alone


class ShownFailure(NamedTuple):
    """A delivery that the sender sees as failed, or that ``axis stuck`` lists as held or parked."""

    package: str
    offices: frozenset[str]  #: its address and its office
    state: str
    began_at: datetime
    ended_at: datetime | None  #: None if it also explains every later submission


class ShownRecipient(NamedTuple):
    """A recipient in ``axis trace``."""

    office: str
    is_wanted: bool
    reception: str
    status: str | None


class ShownDocument(NamedTuple):
    """A document in ``axis trace``, with the due date of each office's task."""

    version: str
    due_on: date | None
    recipients: Sequence[ShownRecipient]
    tasks: Mapping[str, date]


@dataclass(frozen=True, slots=True, kw_only=True)
class SenderView:
    """Everything that the senders can read."""

    now: datetime
    documents: Mapping[str, ShownDocument]
    failures: Sequence[ShownFailure]
    requests: Sequence[tuple[str, str, str]]  #: the change, the office and the outcome
    expired_at_peer: Collection[str] = ()  #: the packages that the other axis shows as expired


# --- single acts ---


def judge_entry(before: Diary, entry: DiaryEntry) -> Findings:
    """Judge a download or a refusal by what had happened before it."""
    name, office = entry.package, _label(entry.office)
    if entry.act is DiaryAct.FETCHED and entry.is_certain:
        intents = [intent for intent in read_intents(before) if name in intent.packages]
        if _is_stored(before, entry) and not _has_cause_to_repeat(before, entry):
            yield DeliveryInvariant.ONCE, f"{office} gets {name} again without a reason"
        if TEXTS[name].is_version and not _is_addressed(before, entry, intents):
            yield DeliveryInvariant.RIGHT_OFFICE, f"no address leads {name} to {office}"
        if TEXTS[name].is_version and len(intents) == 1 and _is_withdrawn(intents[0], entry):
            yield DeliveryInvariant.RECALL_STOPS, f"{office} gets {name} after its withdrawal"
    elif entry.act is DiaryAct.REJECTED and _must_accept(before, entry):
        yield DeliveryInvariant.ABLE_TO_ACT, f"{name} is refused with {entry.error}"
    elif entry.act is DiaryAct.NOT_CONFIRMED and not _has_cause_to_repeat(before, entry):
        yield DeliveryInvariant.ABLE_TO_ACT, f"{office} cannot confirm {name}"


def _is_stored(before: Diary, entry: DiaryEntry) -> bool:
    steps = before.select(*DiaryAct, packages={entry.package}, offices={entry.office})
    last = [step for step in steps if step.system == entry.system][-1:]
    return any(step.act is DiaryAct.STORED and step.is_certain for step in last)


def _is_addressed(before: Diary, entry: DiaryEntry, intents: Sequence[DocumentIntent]) -> bool:
    """Return whether a package, its document or another change of it addresses an office."""
    names, sent = TEXTS[entry.package].names, before.list_names(DiaryAct.SENT)
    related = {entry.package, *(name for name in sent if names and TEXTS[name].names == names)}
    if not all(intent.is_clear for intent in intents):  # a change may have met either namesake
        related |= {name for name in sent if entry.package in TEXTS[name].names}
    addresses = {code for name in related for code in (*TEXTS[name].to, *TEXTS[name].adds)}
    return any(intent.list_addresses({entry.office}) for intent in intents) or any(
        entry.office in before.find_offices(address, related, ever=True) for address in addresses
    )


def _is_withdrawn(intent: DocumentIntent, entry: DiaryEntry) -> bool:
    """Return whether a download gives an office a version that the sender has taken from it."""
    before, name, addresses = intent.diary, entry.package, intent.list_addresses({entry.office})
    if not (addresses and intent.is_clear) or entry.office in _REMOTE:
        return False  # a recall may not have crossed the link yet
    offices = set[str]().union(*(intent.find_offices(a, ever=True) for a in addresses))
    is_known = (
        before.select(DiaryAct.FETCHED, packages={name}, offices=offices)
        or intent.list_statuses(offices, *_RECEPTION_CODES)
        or intent.vague & offices
    )
    if is_known and not (_is_stored(before, entry) and intent.has_agreed_to_return(offices)):
        return False
    if not {*TEXTS[name].removes}.isdisjoint(addresses) and len(addresses) > 1:
        return False  # a successor learns that its predecessor was removed
    is_unwanted = all(intent.wishes[address] is False for address in addresses)
    if name == intent.original:
        return is_unwanted
    # An update that is sent after a withdrawal is delivered to its addressees.
    sent_at = max(map(get_arrival, before.select(DiaryAct.SENT, packages={name})))
    earlier = {e.package for e in before.select(DiaryAct.SENT) if get_arrival(e) <= sent_at}
    recalls = {p for p in intent.packages if TEXTS[p].kind == "recall" and name in TEXTS[p].names}
    later = [TEXTS[p] for p in intent.packages if p not in earlier]
    named = {code for t in later for code in (t.to if t.kind == "recall" else t.removes)}
    if entry.office in TEXTS[name].to and named.isdisjoint(intent.find_offices(entry.office)):
        return False  # a withdrawal under a closed office's code leaves the successor's own copy
    return all(
        any(address in TEXTS[recall].to for recall in recalls - earlier)
        or (is_unwanted and {e.package for e in intent.withdrawals[address]} - earlier)
        for address in addresses
    )


def _has_cause_to_repeat(before: Diary, entry: DiaryEntry) -> bool:
    """Return whether a delivery may have started again since an office last fetched it."""
    name, office = entry.package, entry.office
    since = before.select(DiaryAct.FETCHED, packages={name}, offices={office})[-1].at
    related = {name, *(p for i in read_intents(before) if name in i.packages for p in i.packages)}
    if len(related) == 1 or TEXTS[name].kind == "replacement":  # the original may be unknown
        related |= {
            p
            for p in TEXTS
            if {*TEXTS[p].names} & {*TEXTS[name].names} and not TEXTS[p].kind.isdigit()
        }
    new = before.list_names(DiaryAct.SENT, since=since)
    return bool(
        new & related & before.cut(since).list_names(DiaryAct.SENT)
        or any(TEXTS[p].adds or TEXTS[p].kind == "original" for p in new & related)
        or any(TEXTS[p].kind in {"02", "15"} for p in new)
        or before.select(*_OPERATOR_ACTS, packages=related, since=since)
        or before.select(DiaryAct.FETCHED, packages=related - {name}, offices={office}, since=since)
        # The scheduler follows a change of the directory at any later time.
        or any(office in (change.office, *change.to) for change in before.select(*_DIRECTORY_ACTS))
    )


def _must_accept(before: Diary, entry: DiaryEntry) -> bool:
    """Return whether an office has the plain right to send a package."""
    text, sender = TEXTS[entry.package], get_sender(entry.package)
    if before.select(*_DIRECTORY_ACTS, offices={sender}) or not entry.is_clock_right:
        return False
    if text.kind == "original":
        return entry.package != DETACHED_PACKAGE
    if text.revision:
        sent = [name for name in before.list_names(DiaryAct.SENT) if TEXTS[name].revision]
        merged = Diary(tuple(e for e in before.entries if not e.is_by_rule))
        successors = (merged.find_offices(get_sender(name), (), ever=False) for name in sent)
        is_next = text.revision == max((TEXTS[name].revision for name in sent), default=0) + 1
        return is_next and all(sender in offices for offices in successors)
    found = [intent for intent in read_intents(before) if intent.original in text.names]
    if len(found) != 1 or not found[0].is_clear or sender in found[0].vague:
        return False
    (intent,) = found
    if not all(e.is_clock_right for e in before.select(DiaryAct.SENT, packages={intent.original})):
        return False  # its receipt may be dated after this package
    if not text.kind.isdigit():
        is_purged = text.adds and before.select(DiaryAct.PURGED)
        return not is_purged and not intent.wishes.keys().isdisjoint(text.to)
    held = intent.list_held({sender}, surely=True)
    statuses = intent.list_statuses({sender}, "02", *_PROGRESS_CODES, *_ANSWER_CODES.values())
    said = {TEXTS[status.package].kind for status in statuses}
    if text.kind in _ANSWER_CODES.values():
        return not said and any(TEXTS[name].names and sender in TEXTS[name].to for name in held)
    return intent.original in held and said == ({"03"} if text.kind > "03" else set())


# --- the state at rest ---


def judge_rest(diary: Diary, view: SenderView) -> Findings:
    """Compare what the senders read with what the offices hold, once all mailboxes are empty."""
    for failure in view.failures:
        if not _has_cause(diary, failure, view.now):
            where = f"{failure.package} at {_label(min(failure.offices))}"
            yield DeliveryInvariant.TRUE_RECEPTION, f"{where} is {failure.state} without a cause"
    yield from _judge_requests(diary, view)
    for intent in read_intents(diary):
        if intent.is_clear:
            yield from _judge_version(intent, view.documents[intent.original])
            for address in intent.wishes:
                yield from _AddressJudge(intent, address, view).judge()


def _has_cause(diary: Diary, failure: ShownFailure, now: datetime) -> bool:
    own = {failure.package}
    if failure.state == "expired":
        return now - get_arrival(diary.select(DiaryAct.SENT, packages=own)[0]) > _SHORTEST_LIFETIME
    if failure.state not in {"refused", "undeliverable"}:
        return failure.state not in {"confirmed", "recalled"}
    # The sender's axis repeats a peer's redirection only later, perhaps after the failure.
    is_dated = diary.is_clock_right and REMOTE_BRANCH not in failure.offices
    since = failure.began_at if is_dated else None
    return bool(
        diary.select(DiaryAct.REFUSED, DiaryAct.CANCELLED, packages=own, since=since)
        or (failure.offices & _REMOTE and diary.select(DiaryAct.LIMITED))
    )


def _judge_requests(diary: Diary, view: SenderView) -> Findings:
    answers = [e for e in diary.select(DiaryAct.SENT) if TEXTS[e.package].kind in {"15", "16"}]
    for change, office, outcome in view.requests:
        what = f"{change} is shown as {outcome} at {_label(office)}"
        offices = diary.find_offices(office, TEXTS, ever=False)
        code = _ANSWER_CODES.get(outcome)
        own = [e for e in answers if get_sender(e.package) in offices]
        if code and all(TEXTS[entry.package].kind != code for entry in own):
            yield DeliveryInvariant.TRUE_ANSWERS, f"{what}, which has not said so"
        is_told = diary.select(DiaryAct.FETCHED, packages={change}, offices=offices)
        has_failed = any(f.package == change and f.offices & offices for f in view.failures)
        # A peer whose clock is wrong can date a change before its document, and not redirect it.
        is_misdated = office == REMOTE_BRANCH and not all(
            entry.is_clock_right for entry in diary.select(DiaryAct.FORWARDED)
        )
        if outcome == "pending" and not (is_told or has_failed or is_misdated):
            yield DeliveryInvariant.ABLE_TO_ACT, f"{what}, which was never told"
    for answer in answers:
        meant = _find_answered_change(diary, answer)
        author = get_sender(answer.package)
        # A successor can inherit another request of the change after it has answered its own.
        is_successor = any(author in entry.to for entry in diary.select(DiaryAct.REORGANISED))
        is_counted = any((meant, author, outcome) in view.requests for outcome in _ANSWER_CODES)
        if (meant, author, "pending") in view.requests and not (is_successor and is_counted):
            yield DeliveryInvariant.TRUE_ANSWERS, f"{answer.package} does not count for {meant}"


def _find_answered_change(diary: Diary, answer: DiaryEntry) -> str | None:
    """Return the change that an answer names, or else the only one that it can mean."""
    before, named = diary.cut(answer.at), set(TEXTS[answer.package].names)
    sent = {entry.package for entry in diary.select(DiaryAct.SENT) if entry.at <= answer.at}
    changes = {name for name in sent if TEXTS[name].names and not TEXTS[name].kind.isdigit()}
    author = {get_sender(answer.package)}
    fetched = before.list_names(DiaryAct.FETCHED, packages=changes, offices=author)
    meant = diary.select(DiaryAct.SENT, packages=changes & named or fetched or changes)
    if len(meant) != 1 or not answer.is_clock_right or diary.select(DiaryAct.REDIRECTED):
        return None
    change = meant[0].package
    return change if named & {change, *TEXTS[change].names} else None


def _judge_version(intent: DocumentIntent, shown: ShownDocument) -> Findings:
    parts = [p for p in intent.packages if p == intent.original or TEXTS[p].kind == "update"]
    versions = _list_candidates(intent, [name for name in parts if TEXTS[name].is_version])
    if shown.version not in versions:
        yield DeliveryInvariant.TRUE_INTENT, f"{shown.version} is in force instead of {versions[0]}"
    dated = _list_candidates(intent, [p for p in parts if TEXTS[p].due_on or p == intent.original])
    # A version sets no due date once all its offices have lost it in favour of a later one.
    is_followed = any(TEXTS[name].is_version for name in parts[parts.index(dated[0]) + 1 :])
    is_open = is_followed and all(intent.withdrawals.get(a) for a in TEXTS[dated[0]].to)
    if not (is_open or intent.restarted or shown.due_on in {TEXTS[name].due_on for name in dated}):
        yield DeliveryInvariant.TRUE_INTENT, f"the due date of {dated[0]} is not in force"


def _list_candidates(intent: DocumentIntent, names: Sequence[str]) -> list[str]:
    """Return the last package, and its predecessors as long as it may have been taken back."""
    cancelled = intent.diary.list_names(DiaryAct.CANCELLED)
    wanted = {
        name for address, wish in intent.wishes.items() if wish for name in intent.meant[address]
    }
    unsure = intent.doubtful | cancelled | ({*names[1:]} - wanted if wanted else set())
    firm = [index for index, name in enumerate(names) if name not in unsure]
    return list(reversed(names[max(firm, default=0) :]))


class _AddressJudge:
    """The checks for one address of a document."""

    def __init__(self, intent: DocumentIntent, address: str, view: SenderView) -> None:
        self._intent, self._diary, self._address = intent, intent.diary, address
        self._offices = offices = intent.find_offices(address)
        self._wish, self._shown = intent.wishes[address], view.documents[intent.original]
        own = (f for f in view.failures if f.package in intent.packages)
        self._failures = [failure for failure in own if failure.offices & offices]
        self._expired = view.expired_at_peer
        self._held = intent.list_held(offices, surely=True)
        self._maybe_held = intent.list_held(offices, surely=False)
        self._where = f"{intent.original} at {_label(address)}"
        self._addresses = intent.list_addresses(offices)  #: all that share an office with it
        #: whether the address has always led to one office, and has been its only one
        self._is_alone = {*self._addresses, *intent.find_offices(address, ever=True)} == {address}

    def judge(self) -> Findings:
        intent = self._intent
        if intent.vague & intent.find_offices(self._address, ever=True):
            return
        first = self._diary.select(DiaryAct.SENT, packages=intent.packages)[0]
        late = self._diary.select(DiaryAct.REORGANISED, since=first.at + _REVOCATION_PERIOD)
        if any(change.office == self._address and not change.to for change in late):
            return
        if self._wish:
            yield from self._judge_arrival()
            yield from self._judge_order()
        elif all(intent.wishes[address] is False for address in self._addresses):
            yield from self._judge_recall()
        if self._is_alone:
            yield from self._judge_trace()
            yield from self._judge_task()

    def _judge_recall(self) -> Findings:
        recalls = {e.package for a in self._addresses for e in self._intent.withdrawals[a]}
        is_told = self._diary.select(DiaryAct.FETCHED, packages=recalls, offices=self._offices)
        has_failed = any(failure.package in recalls for failure in self._failures)
        # An update that is sent after the last withdrawal is delivered to its addressees.
        packages = self._intent.packages
        later = packages[max(map(packages.index, recalls)) + 1 :]
        exempt = {name for name in later if {*TEXTS[name].to} & {*self._addresses}}
        withdrawn = [name for name in self._held if name not in exempt]
        # Status 02 also returns what the office downloads afterwards.
        is_named = any({*TEXTS[name].to} & {*self._addresses} for name in recalls)
        has_returned = self._intent.list_statuses(self._offices, "02") and not is_named
        if self._has_version(withdrawn) and not (is_told or has_failed or has_returned):
            yield DeliveryInvariant.RECALL_REACHES, f"the recall of {self._where} is missing"

    def _has_version(self, names: Sequence[str]) -> bool:
        original = self._intent.original
        return any(
            p == original or (TEXTS[p].is_version and TEXTS[p].kind == "update") for p in names
        )

    def _judge_arrival(self) -> Findings:
        intent, meant = self._intent, self._intent.meant[self._address]
        replaced = self._list_replacements()
        for aspect, names in (
            ("text", [name for name in intent.packages if TEXTS[name].is_version]),
            ("due date", [name for name in intent.packages if TEXTS[name].due_on]),
        ):
            needed = _list_candidates(intent, [name for name in names if name in meant])
            if aspect == "due date" and intent.doubtful.issuperset(needed):
                continue  # the document may have no due date any more
            if aspect == "due date" and self._was_added_after_purge():
                continue  # the package that set the date may no longer exist
            if needed and self._address in _REMOTE and not self._is_forwarded(needed[0]):
                continue
            later = names[names.index(needed[0]) :] if needed else []
            is_overtaken = any(name in self._maybe_held for name in later)
            is_overtaken |= any(failure.package in later[1:] for failure in self._failures)
            if (
                needed
                and not is_overtaken
                and not any(map(self._is_accounted_for, needed + replaced))
            ):
                what = f"{_label(self._address)} lacks the {aspect} of {needed[0]}"
                yield DeliveryInvariant.ARRIVAL, f"{what}, and the sender sees no failure"

    def _is_forwarded(self, name: str) -> bool:
        """Return whether a peer delivers a package. An update must address or add the office."""
        text = TEXTS[name]
        return text.kind != "update" or self._address in (*text.to, *text.adds)

    def _was_added_after_purge(self) -> bool:
        adding = [name for name in self._intent.packages if self._address in TEXTS[name].adds]
        sent = self._diary.select(DiaryAct.SENT, packages=adding)
        return bool(sent and self._diary.cut(sent[-1].at).select(DiaryAct.PURGED))

    def _is_accounted_for(self, name: str) -> bool:
        """Return whether the office has a package, or has returned it, or a failure is shown.

        What happened before the sender last submitted the package explains nothing.
        """
        first, *later = self._diary.select(DiaryAct.SENT, packages={name})
        is_last = self._intent.packages[-1] == name and self._diary.is_clock_right
        is_due = is_last and self._address in TEXTS[name].to and len(self._offices) == 1
        since = max(map(get_arrival, [first, *(entry for entry in later if entry.is_certain)]))
        ends = [f.ended_at or since for f in self._failures if f.package == name]
        ends += [status.at for status in self._intent.list_statuses(self._offices, "02")]
        # The sender's axis cannot see downloads at a peer, and believes a registration.
        is_remote = self._address in _REMOTE and name == self._intent.original
        if is_remote and self._intent.list_statuses(self._offices, *_PROGRESS_CODES):
            return True
        return name in self._maybe_held or any(at >= since or not is_due for at in ends)

    def _judge_order(self) -> Findings:
        intent, address = self._intent, self._address
        fetches = self._diary.select(DiaryAct.FETCHED, packages=self._held, offices={address})
        got = [e.package for e in fetches if e.is_certain and e.package not in intent.doubtful]
        failed = {failure.package for failure in self._failures}
        for names in (
            [name for name in got if name in intent.meant[address] and TEXTS[name].is_version],
            [name for name in got if name in intent.meant[address] and TEXTS[name].due_on],
        ):
            latest = max(names, key=intent.packages.index, default=None)
            since = max((e.at for e in fetches if e.package == latest), default=None)
            until = max((e.at for e in fetches if e.package in names), default=None)
            # A package whose content has been deleted cannot be repeated.
            is_purged = until and self._diary.cut(until).select(DiaryAct.PURGED, since=since)
            if names and names[-1] != latest and latest not in failed and not is_purged:
                yield DeliveryInvariant.ORDER, f"{_label(address)} gets {names[-1]} after {latest}"
        got = [entry.package for entry in fetches if entry.is_certain]
        is_recall = got and got[-1] in {entry.package for entry in intent.withdrawals[address]}
        if is_recall and TEXTS[got[-1]].kind == "recall" and self._is_alone and not failed:
            yield DeliveryInvariant.ORDER, f"{_label(address)} ends with {got[-1]}, although wanted"

    def _judge_trace(self) -> Findings:
        intent, offices, where = self._intent, self._offices, self._where
        row = next((r for r in self._shown.recipients if r.office == self._address), None)
        reception, status = (row.reception, row.status) if row else ("absent", None)
        if row and self._wish not in {None, row.is_wanted}:
            yield DeliveryInvariant.TRUE_INTENT, f"{where} is shown with wanted={row.is_wanted}"
        said = [TEXTS[e.package].kind for e in intent.list_statuses(offices, *_RECEPTION_CODES)]
        if reception == "received" and not (said or self._has_version(self._maybe_held)):
            yield DeliveryInvariant.TRUE_RECEPTION, f"{where} is shown as received, but is not held"
        # For an office that is not wanted, the update that removes it is only a notice.
        kept = [p for p in self._held if self._wish or self._address not in TEXTS[p].removes]
        is_kept = self._has_version(kept) and "02" not in said
        if is_kept and reception != "received" and not self._failures:
            yield DeliveryInvariant.TRUE_RECEPTION, f"{where} is held, but is shown as {reception}"
        progress = max((code for code in said if code in _PROGRESS_CODES), default=None)
        is_lost = progress and status != progress and not intent.withdrawals[self._address]
        is_expired = any(
            entry.package in self._expired
            for entry in intent.list_statuses(offices, *_PROGRESS_CODES)
        )
        if (is_lost and not (self._failures or is_expired)) or status not in {None, *said}:
            yield DeliveryInvariant.TRUE_ANSWERS, f"{where} has the status {status}, not {said}"
        sent_at = self._diary.select(DiaryAct.SENT, packages=intent.packages)[-1].at
        is_returned = any(entry.at > sent_at for entry in intent.list_statuses(offices, "02"))
        if sum(TEXTS[name].is_version for name in self._maybe_held) > 1:
            # A waiting version that enters a mailbox again is a new offer to the office.
            is_returned &= not self._diary.select(DiaryAct.ASSIGNED, DiaryAct.PAUSED)
        if is_returned and not progress and reception == "received":
            yield DeliveryInvariant.TRUE_ANSWERS, f"{where} was returned, but is shown as received"

    def _judge_task(self) -> Findings:
        intent, offices, where = self._intent, self._offices, self._where
        task, acts = self._shown.tasks.get(self._address), (DiaryAct.FETCHED, DiaryAct.REFUSED)
        is_offered = self._diary.select(*acts, packages=intent.packages, offices=offices)
        is_offered += intent.list_statuses(offices, *_RECEPTION_CODES)
        if task and not is_offered and all(f.state in {"held", "parked"} for f in self._failures):
            yield DeliveryInvariant.TRUE_RECEPTION, f"{where} is a task, but was never offered"
        dates = [TEXTS[p].due_on for p in intent.packages if p in self._held and TEXTS[p].due_on]
        is_disputed = intent.doubtful or self._failures or intent.withdrawals[self._address]
        is_ended = intent.list_statuses(offices, "02") or self._list_replacements()
        is_open = self._wish and self._has_version(self._held) and not (is_disputed or is_ended)
        if is_open and dates and task != dates[-1]:
            yield DeliveryInvariant.TRUE_INTENT, f"the task of {where} is due on {task}"

    def _list_replacements(self) -> list[str]:
        return [name for name in self._intent.packages[1:] if TEXTS[name].kind == "replacement"]


def _label(code: str) -> str:
    return OFFICE_LABELS.get(code, code)
