"""Turn what a person has typed into a selection, for all commands and pages alike.

A value that names nothing is an error, for which :meth:`SelectionResolver.suggest` has similar
values. The methods raise ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final, TypeVar
from uuid import UUID

import sqlalchemy as sa

from axis.bilingual import BilingualText, localize
from axis.delivery.selection import (
    STATE_ALIASES,
    STATE_NAMES,
    URGENCY_PRIORITIES,
    SelectedState,
    Selection,
    SelectionTerm,
)
from axis.delivery.transport.causes import SELECTABLE_CAUSES
from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.delivery.visibility import DocumentScope
from axis.directory.resolution import find_code_holder
from axis.directory.scope import ProvinceScope
from axis.directory.search import OfficeNameIndex
from axis.directory.selection import (
    OfficeSet,
    build_office_set,
    expand_with_subordinates,
    match_names,
    match_office_names,
    suggest_keys,
    suggest_offices,
)
from axis.directory.snapshot import Directory
from axis.directory.values import Office, OfficeLevel, OfficeState, to_micros
from axis.errors import AxisError, Lang, Refusal
from axis.formats.lists import split_names
from axis.formats.periods import format_minute, parse_period
from axis.formats.spelling import fold_diacritics, to_comparison_key
from axis.services.search.unrouted import UnroutedPackage, list_unrouted_packages
from axis.settings import Settings
from axis.store.access_log import select_account_names
from axis.store.directory import load_directory, load_directory_part, select_system_names
from axis.store.engine import open_read_connection, transaction
from axis.store.selection import find_addressed_offices, has_system_deliveries

if TYPE_CHECKING:
    from axis.services.search.lookup import DocumentLookup

_Found = TypeVar("_Found")

#: Maximum number of values in one part, and of the offices or systems that a sentence names.
MAX_VALUES: Final = 200
_MAX_NAMED: Final = 5
#: For each part: its key in the records of operator actions, and its label.
_PARTS: Final[Mapping[str, tuple[str, BilingualText]]] = {
    "documents": ("document", localize("document")),
    "senders": ("sender", localize("sender")),
    "recipients": ("address", localize("recipient")),
    "offices": ("office", localize("office")),
    "branch": ("branch", localize("with subordinates")),
    "systems": ("system_id", localize("system")),
    "since": ("since", localize("from")),
    "until": ("until", localize("before")),
    "states": ("states", localize("state")),
    "causes": ("cause", localize("cause")),
    "urgency": ("urgency", localize("urgency")),
}
_ACCOUNT: Final = localize("account")
_MORE: Final = localize("{} and {} more")
_WITHOUT: Final = localize("{}, without the former offices {}")
#: The errors of unknown values, with the fact that has the value.
_UNKNOWN_FACTS: Final = {
    "office.unknown": "code",
    "recipient.unknown": "code",
    "report.office-unknown": "office",
    "system.unknown": "system_id",
    "document.unknown": "name",
}


@dataclass(kw_only=True)
class SelectionResolver:
    """Resolves names, codes and times for one command or page view."""

    engine: sa.Engine
    settings: Settings
    now: datetime
    lang: Lang
    scope: DocumentScope | None = None  #: the documents that the account may read
    province: ProvinceScope | None = None  #: if set, other offices cannot be named
    is_for_action: bool = False  #: a name that fits several things is then an error
    directory: Directory | None = None  #: loaded, as far as needed, if the caller has none
    get_names: Callable[[], OfficeNameIndex] | None = None  #: returns its index, if there is one

    def resolve(self, *, since: str = "", until: str = "", **typed: Sequence[str]) -> Selection:
        """Return the selection for a period and for the other parts in ``_PARTS``.

        Raises:
            AxisError: a value names nothing, or is ambiguous for an action.
        """
        fields: dict[str, Any] = {}
        terms = []
        for part, values in sorted(typed.items(), key=lambda item: item[0] == "documents"):
            if values:
                find = partial(self._resolve_part, part, senders=fields.get("senders"))
                texts, (found, keys, labels) = self._find_listed(values, find)
                is_literal = {key.upper() for key in keys} <= {t.strip().upper() for t in texts}
                fields |= found
                terms.append(self._build_term(part, keys, labels, is_literal=is_literal))
        period: dict[str, Any] = dict(
            zip(("since", "until"), parse_period(since, until, self.now), strict=True)
        )
        for (part, at), text in zip(period.items(), (since, until), strict=True):
            if at is not None:
                terms.append(self._build_term(part, [text], [format_minute(at, self.lang)]))
        return Selection(**fields, **period, terms=tuple(terms))

    def _find_listed(
        self, values: Sequence[str], find: Callable[[list[str]], _Found]
    ) -> tuple[list[str], _Found]:
        """Look up some values. A name can have a comma, so they are split only if that fails."""
        if len(values) > MAX_VALUES:
            raise AxisError("selection.too-many", limit=MAX_VALUES)
        texts = list(dict.fromkeys(values))
        try:
            return texts, find(texts)
        except AxisError as error:
            names = split_names(texts, is_gradual=True)
            # Actions do not split lists, because a wrong split would change other deliveries.
            if self.is_for_action or not error.code.endswith("unknown") or names in ([], texts):
                raise
        # Of several values, only the unknown ones are split.
        parts = texts if texts[1:] else names
        if len(parts) <= MAX_VALUES:
            parts = parts if texts[1:] else _rejoin_names(texts[0], parts, find)
            parts = [name for part in parts for name in self._find_listed([part], find)[0]]
        return self._find_listed(parts, find)

    def _resolve_part(
        self, part: str, texts: Sequence[str], senders: OfficeSet | None
    ) -> tuple[dict[str, Any], Sequence[str], Sequence[str]]:
        """Return the fields of the selection, the values to record, and their descriptions."""
        match part:
            case "documents":
                matches = [
                    self.lookup.require(text, senders, is_single=self.is_for_action)
                    for text in texts
                ]
                ids = frozenset(key for each in matches for key in each.package_ids)
                labels = [each.describe(self.lang) for each in matches]
                return {"package_ids": ids}, texts, labels
            case "systems":
                systems = {k: v for text in texts for k, v in self.find_systems(text).items()}
                labels = [f"{name} ({key})" if name else key for key, name in systems.items()]
                return {"system_ids": frozenset(systems)}, list(systems), labels
            case "states":
                words = _choose(part, texts, [*SelectedState, *STATE_ALIASES])
                states = [STATE_ALIASES.get(word) or SelectedState(word) for word in words]
                late = DeliveryDeadlines.from_settings(self.settings).compute_thresholds
                is_timed = SelectedState.OVERDUE in states
                fields = {"states": frozenset(states), "late": late(self.now) if is_timed else None}
                return fields, words, [STATE_NAMES[s].in_language(self.lang) for s in states]
            case "causes":
                words = _choose(part, texts, SELECTABLE_CAUSES)
                return {"causes": frozenset(words)}, words, words
            case "urgency":
                words = _choose(part, texts, URGENCY_PRIORITIES)
                levels = frozenset(n for word in words for n in URGENCY_PRIORITIES[word])
                return {"priorities": levels}, words, words
            case _:
                return self._resolve_offices(part, texts)

    def _resolve_offices(
        self, part: str, texts: Sequence[str]
    ) -> tuple[dict[str, Any], Sequence[str], Sequence[str]]:
        sets: list[OfficeSet] = []
        labels: dict[str, str] = {}
        for text in texts:
            if part == "branch":
                self.load_directory()
            try:
                directory, offices = self._find_offices(text, is_top=part == "branch")
            except AxisError as error:
                if error.code != "office.unknown":
                    raise
                sets.append(self._find_removed_office(text.strip(), error, part))
                labels[text.strip()] = text.strip()
                continue
            ids: Collection[str] = {office.office_id for office in offices}
            ids = expand_with_subordinates(directory, ids) if part == "branch" else ids
            sets.append(build_office_set(directory, ids))
            is_code = bool(directory.get_code_holders(text.strip()))
            for office in offices:
                key = text.strip() if is_code else office.code
                label = self._describe_office(directory, office, ids)
                labels[key] = f"{labels[key]}, {label}" if is_code and key in labels else label
        united = OfficeSet(
            ids=frozenset().union(*(each.ids for each in sets)),
            codes=frozenset().union(*(each.codes for each in sets)),
            successor_ids=frozenset().union(*(each.successor_ids for each in sets)),
            typed_codes=frozenset(t.strip().upper() for t in texts if t.strip() in labels),
        )
        return {part: united}, list(labels), list(labels.values())

    def _find_removed_office(self, code: str, unknown: AxisError, part: str) -> OfficeSet:
        """Select by an address that has deliveries, although its import was revoked."""
        if part == "recipients" and self.scope is None and " " not in code:
            with open_read_connection(self.engine) as connection:
                ids = frozenset(find_addressed_offices(connection, code))
            if ids:
                return OfficeSet(
                    ids=frozenset(), codes=frozenset({code.upper()}), successor_ids=ids
                )
        raise AxisError("recipient.unknown", code=code) if part == "recipients" else unknown

    def _describe_office(self, directory: Directory, office: Office, ids: Collection[str]) -> str:
        label = f"{office.name} ({office.code})"
        former = [
            other.code
            for record in directory.iter_predecessors(office.office_id)
            if record.office_id not in ids
            if self.province is None or record.office_id in self.province
            if (other := directory.get_office(record.office_id, self.now))
        ]
        return (
            _WITHOUT.in_language(self.lang).format(label, self._join(former)) if former else label
        )

    def find_offices(
        self, texts: Iterable[str], *, at: datetime | None = None, is_top: bool = False
    ) -> list[Office]:
        """Return the offices that some codes or names stand for.

        With ``at``, a code means only the office that had it then. With ``is_top``, a name that
        fits a province means the province itself, not its departments.

        Raises:
            AxisError: ``office.unknown``, ``selection.ambiguous`` or ``signin.other-province``.
        """
        _, found = self._find_listed(
            list(texts),
            lambda names: [o for text in names for o in self._find_offices(text, at, is_top)[1]],
        )
        return list({office.office_id: office for office in found}.values())

    def _find_offices(
        self, text: str, at: datetime | None = None, is_top: bool = False
    ) -> tuple[Directory, list[Office]]:
        code, directory = text.strip(), self.directory
        if directory is None:
            with transaction(self.engine) as connection:
                directory = load_directory_part(connection, (), codes=[code[:100]])
        holders = directory.get_code_holders(code)
        if at or self.is_for_action:
            holder = find_code_holder(holders, to_micros(at or self.now))
            holders = (holder,) if holder else holders[:1]
        if ids := [fact.office_id for fact in holders]:
            if self.province is not None:
                ids = [key for key in ids if key in self.province] or ids
                self.province.require_offices(ids)
            offices = (directory.get_office(key, at or self.now) for key in dict.fromkeys(ids))
            return directory, list(filter(None, offices))
        found = self._match_office(code, at or self.now)
        if is_top:
            named = {office.office_id for office in found}
            tops = [office for office in found if office.parent_id not in named]
            tops = [office for office in tops if office.state != OfficeState.CLOSED] or tops
            found = [office for office in tops if office.level == OfficeLevel.PROVINCIAL] or tops
        if not found:
            raise AxisError("office.unknown", code=text, at=(at or self.now).isoformat())
        self._require_single(text, [f"{office.code} ({office.name})" for office in found])
        return self.load_directory(), found

    def _match_office(self, text: str, at: datetime) -> list[Office]:
        """Return the offices with a name, which a place may follow: ``xã Ba Xa, Nghệ An``."""
        match = partial(match_office_names, self._names, at=at)
        name, _, place = text.rpartition(",")
        if (found := match(text, within=self._within)) or not name:
            return found
        # A whole name after the comma is the next item of a list.
        parents = {
            office.office_id
            for office in match(place, within=self._within)
            if not fold_diacritics(office.name).startswith(fold_diacritics(place))
        }
        below = frozenset(expand_with_subordinates(self.load_directory(), parents))
        found = match(name, within=below if self._within is None else below & self._within)
        # Commune names share many words, so the name must match exactly at its end.
        get_key = fold_diacritics if name.isascii() else to_comparison_key
        return [office for office in found if f" {get_key(name)}," in f" {get_key(office.name)},"]

    def find_systems(self, text: str) -> dict[str, str]:
        """Return the names of the systems that an id or some words stand for, by id.

        Raises:
            AxisError: ``system.unknown`` or ``selection.ambiguous``.
        """
        found = {key: self._systems[key] for key in match_names(self._systems, text)}
        if not found and self.scope is not None:  # a former system can still have deliveries
            with open_read_connection(self.engine) as connection:
                if has_system_deliveries(connection, text.strip(), self.scope.office_ids):
                    return {text.strip(): ""}
        if not found:
            raise AxisError("system.unknown", system_id=text.strip())
        self._require_single(text, list(found))
        return found

    def find_accounts(
        self,
        texts: Sequence[str],
        *,
        only_readers: bool = False,
        among: Collection[str] | None = None,
    ) -> list[str]:
        """Return the accounts that some names are in any case: any ever known, or ``among`` some.

        Raises:
            AxisError: ``selection.unknown``.
        """
        if not texts:
            return []
        if among is None:
            with open_read_connection(self.engine) as connection:
                among = select_account_names(connection, only_readers=only_readers)
        return [require_known_value(_ACCOUNT, text, sorted(among)) for text in texts]

    def _require_single(self, text: str, found: Sequence[str]) -> None:
        if self.is_for_action and len(found) > 1:
            raise AxisError(
                "selection.ambiguous", name=text, count=len(found), candidates=self._join(found)
            )

    def suggest(
        self, error: Refusal, record: Callable[[list[UUID]], object]
    ) -> list[tuple[str, str]]:
        """Return values that resemble the unknown one in an error, each with its description.

        ``record`` writes suggested documents to the access log.
        """
        text = str(error.facts.get(_UNKNOWN_FACTS.get(error.code, "")) or "")
        if not text:
            return []
        if error.code == "document.unknown":
            return self.lookup.suggest(text, record)
        if error.code == "system.unknown":
            keys = [*match_names(self._systems, text), *suggest_keys(self._systems, text)]
            return [(key, self._systems[key]) for key in dict.fromkeys(keys)][:_MAX_NAMED]
        offices = suggest_offices(
            self.load_directory(), self._names, text, self.now, within=self._within
        )
        return [(office.code, office.name) for office in offices]

    @cached_property
    def unrouted(self) -> list[UnroutedPackage]:
        """The packages without deliveries that the account may read."""
        if self.scope is None:
            return list_unrouted_packages(self.engine, self.settings)
        return list_unrouted_packages(
            self.engine,
            self.settings,
            offices=partial(build_office_set, self.load_directory(), self.scope.office_ids),
            system_ids=self.scope.system_ids,
        )

    def find_unrouted(self, package_id: UUID) -> UnroutedPackage | None:
        """Return a package if some of its recipients have no delivery."""
        return next((each for each in self.unrouted if each.package.id == package_id), None)

    @cached_property
    def lookup(self) -> DocumentLookup:
        """Finds the documents that the account may read by their names."""
        from axis.services.search.lookup import DocumentLookup  # slow to import

        return DocumentLookup(self.engine, self.unrouted, self.scope, self.now, self.lang)

    @cached_property
    def _systems(self) -> Mapping[str, str]:
        with open_read_connection(self.engine) as connection:
            names = select_system_names(connection)
        if self.scope is None:
            return names
        directory = self.load_directory()
        serving = (directory.get_office_system(key, self.now) for key in self.scope.office_ids)
        own = {system.system_id for system in serving if system} | self.scope.system_ids
        return {key: name for key, name in names.items() if key in own}

    @property
    def _within(self) -> frozenset[str] | None:
        return self.province.office_ids if self.province else None

    def load_directory(self) -> Directory:
        """Return the whole directory, which can take seconds the first time."""
        if self.directory is None:
            with transaction(self.engine) as connection:
                self.directory = load_directory(connection)
        return self.directory

    @cached_property
    def _names(self) -> OfficeNameIndex:
        return self.get_names() if self.get_names else OfficeNameIndex(self.load_directory())

    def _build_term(
        self, part: str, keys: Sequence[str], labels: Sequence[str], *, is_literal: bool = True
    ) -> SelectionTerm:
        name, label = _PARTS[part]
        text = f"{label.in_language(self.lang)} {self._join(labels)}"
        return SelectionTerm(name, tuple(keys), text, is_literal)

    def _join(self, texts: Sequence[str]) -> str:
        named, rest = ", ".join(texts[:_MAX_NAMED]), len(texts) - _MAX_NAMED
        return _MORE.in_language(self.lang).format(named, rest) if rest > 0 else named


def _choose(part: str, texts: Sequence[str], known: Collection[str]) -> list[str]:
    return [require_known_value(_PARTS[part][1], text, known) for text in texts]


def require_known_value(label: BilingualText, text: str, known: Collection[str]) -> str:
    """Return the one of some words that a text is in any case.

    Raises:
        AxisError: ``selection.unknown``: it is none of them.
    """
    words = list(map(str, known))
    for word in match_names(dict.fromkeys(words, ""), text):
        return word
    similar = suggest_keys(words, text) or words[:20]
    raise AxisError(
        "selection.unknown",
        part_en=label.en,
        part_vi=label.vi,
        text=text,
        candidates=", ".join(similar) or "–",
    )


def _rejoin_names(text: str, parts: list[str], find: Callable[[list[str]], object]) -> list[str]:
    """Join the neighbours in a comma-separated list that are one name together."""
    names = parts[:1]
    for part in parts[1:]:
        if (joined := f"{names[-1]}, {part}") in text and not any(map(str.isdigit, joined)):
            with suppress(AxisError):
                find([joined])
                names[-1] = joined
                continue
        names.append(part)
    return names
