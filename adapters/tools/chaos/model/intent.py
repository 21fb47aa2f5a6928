"""Read from the diary what each sender wants, and what each office has and has said."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from datetime import date, datetime
from typing import Final

from adapters.tools.chaos.model.country import REMOTE_OFFICE
from adapters.tools.chaos.model.diary import Diary, DiaryAct, DiaryEntry
from adapters.tools.chaos.model.packages import GROUP_ADDRESS, MESSAGES, get_sender
from axis.envelope.values import BusinessType, DocumentEnvelope, ReceiverType, StatusEnvelope


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageText:
    """What a clerk reads in a package."""

    kind: (
        str  #: ``original``, ``update``, ``recall``, ``replacement``, ``dossier`` or a status code
    )
    to: tuple[str, ...] = ()
    adds: tuple[str, ...] = ()
    removes: tuple[str, ...] = ()
    is_version: bool = False
    due_on: date | None = None
    revision: int = 0  #: of a dossier
    names: tuple[str, ...] = ()  #: all packages that match the name or number that it refers to


def _find_named(sender: str, document_id: str | None, number: object) -> tuple[str, ...]:
    own = {
        name: (
            message.document_id,
            (message.code.sign, message.promulgation_info.promulgation_date),
        )
        for name, message in MESSAGES.items()
        if isinstance(message, DocumentEnvelope) and get_sender(name) == sender
    }
    by_id = tuple(name for name in own if own[name][0] == document_id)
    return by_id or tuple(name for name in own if own[name][1] == number)


def _read_package(name: str) -> PackageText:
    message, sender = MESSAGES[name], get_sender(name)
    if isinstance(message, StatusEnvelope):
        about, is_recall = message.response_for, message.status_code == "13"
        number = about.code, about.promulgation_date
        names = _find_named(sender if is_recall else str(about.organ_id), about.document_id, number)
        kind = "recall" if is_recall else str(message.status_code)
        return PackageText(kind=kind, to=(str(about.organ_id),), names=names)
    if not isinstance(message, DocumentEnvelope):
        return PackageText(kind="dossier", to=message.addresses, revision=message.revision)
    business = message.business
    kind = ("original", "recall", "update", "replacement")[BusinessType(business.doc_type)]
    target = next((old.document_id for old in business.replacements), business.document_id)
    numbers = [(about.code, about.promulgation_date) for about in message.response_for]
    adds = [r.organ_id for r in business.receivers if r.receiver_type is ReceiverType.ADDED]
    return PackageText(
        kind=kind,
        to=tuple(message.addresses),
        adds=tuple(adds),
        removes=tuple(r.organ_id for r in business.receivers if r.organ_id not in adds),
        is_version=kind != "recall" and bool(message.manifest),
        due_on=message.due_on,
        names=_find_named(sender, target, next(iter(numbers), None)),
    )


TEXTS: Final = {name: _read_package(name) for name in MESSAGES}


@dataclass(slots=True)
class DocumentIntent:
    """The decisions of a document's sender, and the statuses that the offices have sent."""

    original: str
    diary: Diary
    packages: list[str] = field(default_factory=list)  #: the original, then its changes in order
    #: by address, whether the sender wants it to have the document; None if that is unclear
    wishes: dict[str, bool | None] = field(default_factory=dict)
    #: by address, the versions and updates that are meant for it, in order
    meant: defaultdict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    #: by address, every recall and removal
    withdrawals: defaultdict[str, list[DiaryEntry]] = field(
        default_factory=lambda: defaultdict(list)
    )
    doubtful: set[str] = field(default_factory=set)  #: updates that may no longer be in force
    early: set[str] = field(default_factory=set)  #: changes that arrived before the original
    statuses: list[DiaryEntry] = field(default_factory=list)
    #: the offices that have sent a status that may concern another document
    vague: set[str] = field(default_factory=set)
    #: the addresses to which an update has given the document again, by addressing them
    restarted: set[str] = field(default_factory=set)
    is_clear: bool = True  #: the target and the order of all changes are known

    def find_offices(self, address: str, *, ever: bool = False) -> set[str]:
        """Return the offices that answer for an address, or with ``ever`` have done so."""
        # A replacement is redirected together with the packages of the document that it replaces.
        names = TEXTS[self.original].names
        related = [p for p in TEXTS if p in names or TEXTS[p].names == names] if names else []
        return self.diary.find_offices(address, [*self.packages, *related], ever=ever)

    def list_addresses(self, offices: Iterable[str]) -> list[str]:
        """Return the addresses that lead or have led to any of some offices."""
        return [a for a in self.wishes if not self.find_offices(a, ever=True).isdisjoint(offices)]

    def list_statuses(self, offices: Collection[str], *codes: str) -> list[DiaryEntry]:
        """Return the accepted statuses with some codes that some offices have sent."""
        own = (entry for entry in self.statuses if get_sender(entry.package) in offices)
        return [entry for entry in own if TEXTS[entry.package].kind in codes]

    def has_agreed_to_return(self, offices: Collection[str]) -> bool:
        """Return whether some offices have sent a status 15 that can only answer a withdrawal."""
        answers = self.list_statuses(offices, "15")
        return any(self._is_return(entry, offices, surely=True) for entry in answers)

    def list_held(self, offices: Collection[str], *, surely: bool) -> list[str]:
        """Return the packages that some offices have stored and kept.

        An answer can be ambiguous. With ``surely``, it then counts as returning the document.
        """
        returned = [e.at for e in self.list_statuses(offices, "02") if surely or e.is_certain]
        agreed = self.list_statuses(offices, "15")
        returned += [e.at for e in agreed if self._is_return(e, offices, surely=not surely)]
        held: dict[tuple[str, str, str], DiaryEntry] = {}
        acts = DiaryAct.STORED, DiaryAct.REFUSED, DiaryAct.NOT_CONFIRMED
        for entry in self.diary.select(*acts, packages=self.packages, offices=offices):
            key = entry.package, entry.office, entry.system
            if entry.act is DiaryAct.STORED and (entry.is_certain or not surely):
                held[key] = entry
            elif surely:
                held.pop(key, None)
        fetches = self.diary.select(DiaryAct.FETCHED, packages=self.packages, offices=offices)
        kept = {e.package for e in fetches if all(at < e.at for at in returned)}
        return [name for name, _, _ in held if name in kept]

    def _is_return(self, answer: DiaryEntry, offices: Collection[str], *, surely: bool) -> bool:
        """Return whether a status 15 may, or surely does, agree to a recall or removal."""
        asked = [e for a in self.list_addresses(offices) for e in self.withdrawals[a]]
        asked = [entry for entry in asked if entry.at <= answer.at]
        if not (surely and asked):
            return bool(asked)
        before = self.diary.cut(answer.at)
        sent = before.list_names(DiaryAct.SENT, packages=self.packages)
        fetched = before.cut(asked[0].at).list_names(DiaryAct.FETCHED, offices=offices)
        is_only_request = sent == {self.original, *(entry.package for entry in asked)}
        return is_only_request and len(offices) == 1 and self.original in fetched

    def apply(self, entry: DiaryEntry, to: Collection[str]) -> None:
        """Apply a submission of the original or of a change that addresses ``to``."""
        name, text, before = entry.package, TEXTS[entry.package], dict(self.wishes)
        is_repeated = name in self.packages
        self.packages += [] if is_repeated else [name]
        first = min(self.diary.select(DiaryAct.SENT, packages={self.original}), key=get_arrival)
        is_backdated = not first.is_clock_right and entry.at < first.at
        self.is_clear &= entry.is_clock_right or self.packages == [self.original]
        self.is_clear &= not is_backdated
        if GROUP_ADDRESS in text.to and not self.diary.is_clock_right:  # members are dated too
            self.is_clear &= len(self.diary.cut(entry.at).select(DiaryAct.REGROUPED)) == 1
        if text.kind == "recall" and self.original not in text.names:
            self._recall_update(name)
        elif text.kind == "recall":
            self._withdraw(entry, to, is_repeated=is_repeated)
        elif name == self.original or text.kind == "update":
            self._give(entry, to, is_repeated=is_repeated)
            self._withdraw(entry, text.removes, is_repeated=is_repeated)
        if not entry.is_certain:
            self.wishes |= {a: None for a, wish in self.wishes.items() if wish != before.get(a)}

    def _give(self, entry: DiaryEntry, to: Collection[str], *, is_repeated: bool) -> None:
        name, text = entry.package, TEXTS[entry.package]
        if is_repeated and text.is_version and name != self.original:
            # It also reopens the copies of the offices that were given the document after it.
            given = (a for a in self.wishes if name in self.early or name in self.meant[a])
            others = [a for a in given if a not in (*to, *text.adds)]
            self.wishes |= {a: None for a in others if self.wishes[a] is False}
        for address in (*to, *text.adds):
            if address in text.adds and not is_repeated:
                earlier = (
                    [self.original, name]
                    if self._may_be_recipient(address, entry.at)
                    else self.packages
                )
                self.meant[address] += [
                    p for p in earlier if p == self.original or TEXTS[p].kind == "update"
                ]
                self.wishes[address] = True
            elif name == self.original and name not in self.meant[address]:
                self.wishes[address] = None if self.withdrawals[address] else True
            elif text.is_version and not is_repeated and address not in text.removes:
                # An update with attachments gives the document. An early one leaves that open.
                if not self.wishes.get(address):
                    self.wishes[address] = None if name in self.early else True
                    self.meant[address] = []  # it stands for the withdrawn versions
                    self.restarted.add(address)
            elif is_repeated and self.wishes.get(address) is False and text.is_version:
                self.wishes[address] = self._judge_resubmission(entry, address)
            self.wishes.setdefault(address, None)
            self.meant[address] = [p for p in self.packages if p in {name, *self.meant[address]}]

    def _may_be_recipient(self, office: str, at: datetime) -> bool:
        """Return whether an office may have the document, so that adding it brings nothing else."""
        before, wanted = self.diary.cut(at), (a for a in self.wishes if self.wishes[a] is not False)
        return any(office in before.find_offices(a, self.packages, ever=False) for a in wanted)

    def _judge_resubmission(self, entry: DiaryEntry, address: str) -> bool | None:
        """Return whether sending a version again cancels its withdrawal from an address."""
        offices, before = self.find_offices(address, ever=True), self.diary.cut(entry.at)
        if entry.package != self.original or len(offices) > 1 or self.vague & offices:
            return None
        if any(TEXTS[e.package].removes for e in self.withdrawals[address]):
            is_added = any(address in TEXTS[name].adds for name in self.packages)
            is_early = any(address in TEXTS[name].removes for name in self.early)
            is_named = any(address in TEXTS[e.package].removes for e in self.withdrawals[address])
            return None if is_added or is_early or not is_named else False
        if address == REMOTE_OFFICE and before.select(DiaryAct.FORWARDED):
            return None  # it counts as fetched until the peer reports that it has stopped it
        acts = DiaryAct.FETCHED, DiaryAct.REFUSED
        said = [e for e in self.statuses if get_sender(e.package) == address]
        if self.has_agreed_to_return(offices):
            return False
        versions = [name for name in self.packages if TEXTS[name].is_version]
        return None if said or before.select(*acts, packages=versions, offices=offices) else True

    def _withdraw(self, entry: DiaryEntry, to: Collection[str], *, is_repeated: bool) -> None:
        for address, wish in self.wishes.items():
            if address in to:
                is_added = any(address in TEXTS[name].adds for name in self.packages)
                later = self.packages[self.packages.index(entry.package) + 1 :]
                is_followed = any(TEXTS[name].is_version for name in later)
                # A repeated withdrawal may predate the decision that gave the document.
                is_open = (
                    is_repeated
                    and wish is not False
                    and (is_added or is_followed or entry.package in self.early)
                )
                self.wishes[address] = None if is_open else False
            elif any(self.find_offices(address, ever=True) & self.find_offices(a) for a in to):
                self.wishes[address] = False if wish is False else None  # under another code
            else:
                continue
            self.withdrawals[address].append(entry)
        # The remaining recipients keep their text, which may be an earlier one.
        if any(wish is not False for wish in self.wishes.values()):
            versions = (name for name in self.packages[1:] if TEXTS[name].is_version)
            self.doubtful.update(n for n in versions if not any(map(self.wishes.get, TEXTS[n].to)))

    def _recall_update(self, recall: str) -> None:
        first = self.packages.index(TEXTS[recall].names[0])
        self.doubtful.update(self.packages[first:])
        self.wishes |= dict.fromkeys(self.restarted)
        for text in (TEXTS[name] for name in self.packages[first:]):
            restored = self.wishes.keys() & text.removes & {*TEXTS[recall].to}
            self.wishes |= dict.fromkeys((*text.adds, *restored))


def read_intents(diary: Diary) -> list[DocumentIntent]:
    """Return the intent for each original and replacement that the axis has accepted."""
    intents: dict[str, DocumentIntent] = {}
    early: list[DiaryEntry] = []
    for entry in sorted(diary.select(DiaryAct.SENT), key=get_arrival):
        name, text = entry.package, TEXTS[entry.package]
        if text.kind in {"original", "replacement"} and name not in intents:
            intents[name] = DocumentIntent(name, diary)
            intents[name].apply(entry, _list_addressees(diary, entry))
            _adopt_early_packages(intents[name], early)
        elif name in intents:  # it also reopens the deliveries to a group's former members
            sent = (*diary.cut(entry.at).select(DiaryAct.SENT, packages={name}), entry)
            intents[name].apply(entry, {a: None for e in sent for a in _list_addressees(diary, e)})
        found = [i for i in intents.values() if name in i.packages[1:]]
        found = found or [i for i in intents.values() if {*i.packages} & {*text.names}]
        found = [i for i in found if i.original in text.names] or found
        known = diary.cut(entry.at).list_names(DiaryAct.SENT, packages=text.names)
        early += [] if found else [entry]
        for intent in found:
            if not text.kind.isdigit():
                intent.is_clear &= len(found) == 1
                intent.apply(entry, _list_addressees(diary, entry))
            elif len(found) == 1 and len(known) <= 1 and entry.is_clock_right:
                intent.statuses.append(entry)
            else:
                intent.vague.add(get_sender(name))
    for entry in diary.select(DiaryAct.SENT):
        _note_wrong_dates(diary, entry, intents)
    return list(intents.values())


def _note_wrong_dates(diary: Diary, entry: DiaryEntry, intents: dict[str, DocumentIntent]) -> None:
    """Note that a wrong clock has left open which document a status or change has met."""
    text = TEXTS[entry.package]
    sent = diary.select(DiaryAct.SENT, packages=intents.keys() & text.names)
    names = {original.package for original in sent}
    for name in () if all(original.is_clock_right for original in sent) else names:
        if not text.kind.isdigit():
            intents[name].is_clear &= len(names) == 1
        elif len(names) > 1 or entry.at < sent[0].at:
            intents[name].vague.add(get_sender(entry.package))


def _adopt_early_packages(intent: DocumentIntent, early: Iterable[DiaryEntry]) -> None:
    """Apply the changes that arrived before the original, which leave some wishes unclear."""
    for entry in early:
        text = TEXTS[entry.package]
        if {*intent.packages}.isdisjoint(text.names):
            continue
        if text.kind.isdigit():
            intent.vague.add(get_sender(entry.package))
            continue
        intent.early.add(entry.package)
        if text.kind == "recall":
            intent.doubtful.update(intent.packages[1:])
        intent.apply(entry, text.to)
        for address in (a for a, wish in intent.wishes.items() if wish is False):
            is_removed = any(address in TEXTS[name].removes for name in intent.packages)
            is_sent_later = address in TEXTS[intent.original].to and not is_removed
            intent.wishes[address] = True if is_sent_later else None
        # A namesake of the original may have taken the change.
        intent.is_clear &= len(intent.diary.list_names(DiaryAct.SENT, packages=text.names)) == 1


def _list_addressees(diary: Diary, entry: DiaryEntry) -> list[str]:
    """Return a submission's addresses. A recall from the group also reaches former members."""
    text = TEXTS[entry.package]
    if GROUP_ADDRESS not in text.to:
        return list(text.to)
    groups = diary.cut(entry.at).select(DiaryAct.REGROUPED)
    if text.kind == "recall":
        return [code for group in groups for code in group.to]
    before = diary.cut(entry.at)  # a closed office is not a member
    return [code for code in groups[-1].to if before.find_offices(code, (), ever=False) == {code}]


def get_arrival(entry: DiaryEntry) -> datetime:
    """Return the time at which a submission reached the axis."""
    return entry.arrived_at or entry.at
