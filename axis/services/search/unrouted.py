"""Find the packages that have reached the axis, but have no deliveries to their recipients.

These are pending, set aside after an error, or held by a link to the national axis. Most of them
have no row in the table of packages, so their headers are read from their bytes.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Final
from uuid import UUID, uuid5

import sqlalchemy as sa

from axis.bilingual import localize
from axis.delivery.model.ids import PACKAGE_ID_NAMESPACE
from axis.delivery.model.values import Package
from axis.delivery.national.records import HeldItem, HeldState
from axis.delivery.selection import SelectedState, Selection
from axis.delivery.transport.causes import UNROUTED_CAUSES, DeliveryExplanation, UnroutedCause
from axis.delivery.transport.deadlines import LateThresholds
from axis.delivery.transport.progress import DocumentProgress
from axis.directory.codes import list_code_spellings
from axis.directory.selection import OfficeSet
from axis.errors import AxisError, Lang
from axis.settings import Settings
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import open_read_connection
from axis.store.packages import find_packages
from axis.store.pending_packages import PendingPackage, list_pending_packages
from axis.store.types import load_type_registry
from axis.store.vxp_links import select_held_items

#: One lookup parses at most this many packages and bytes, starting with the newest.
MAX_READ_PACKAGES: Final = 300
MAX_READ_BYTES: Final = 256 * 1024 * 1024

_HELD_CAUSES: Final = {
    HeldState.HELD: UnroutedCause.HELD,
    HeldState.REFUSED: UnroutedCause.GIVEN_UP,
    HeldState.RETURNED: UnroutedCause.LEFT,
}
_S: Final = SelectedState
_STATES: Final[Mapping[UnroutedCause, tuple[DocumentProgress, set[SelectedState]]]] = {
    UnroutedCause.PENDING: (DocumentProgress.UNDER_WAY, {_S.PENDING, _S.UNDER_WAY}),
    UnroutedCause.SET_ASIDE: (DocumentProgress.STUCK, {_S.PENDING, _S.STUCK, _S.PARKED}),
    UnroutedCause.HELD: (DocumentProgress.STUCK, {_S.PENDING, _S.STUCK, _S.HELD}),
    UnroutedCause.GIVEN_UP: (DocumentProgress.REFUSED, {_S.REFUSED}),
    UnroutedCause.LEFT: (DocumentProgress.NOWHERE, set()),
}
_CONTENT_PREFIXES: Final = frozenset({"attachment", "business", "envelope", "schema", "status"})
_CONTENT_REMEDY: Final = localize(
    "give the sender this reason and ask for a corrected package, then run `axis peer refuse`"
)
_SENDER_REMEDY: Final = localize(
    "if the sender uses the national axis directly, run `axis peer move` with `--back`; if it uses "
    "this axis, ask whether its recipients have the document, then run `axis peer refuse`; after a "
    "restore, first wait a day for the sender's repair"
)
_SIGNATURE_REMEDY: Final = localize(
    "allow weak signatures with `axis policy signing {} legacy-unsigned --until DATE --why REASON`"
)
#: The headers that this process has parsed, so that the next page view need not do it again.
_HEADERS: Final[dict[bytes, tuple[dict[str, Any], tuple[str, ...]]]] = {}


@dataclass(frozen=True, slots=True, kw_only=True)
class UnroutedPackage:
    """A package that has reached the axis, and has no deliveries to some or all recipients."""

    package: Package  #: as stored, or else made from what is known
    cause: UnroutedCause
    since: datetime
    recipients: tuple[str, ...]  #: the codes of the offices that lack it
    is_stored: bool  #: it has a verdict, which may be that of an earlier submission
    changes: Sequence[str] = ()  #: the names of the documents that it may change
    held: HeldItem | None = None
    pending: PendingPackage | None = None

    @property
    def progress(self) -> DocumentProgress:
        """How far the package has got."""
        return _STATES[self.cause][0]

    @property
    def is_open(self) -> bool:
        """Whether it can still be delivered without its sender."""
        return SelectedState.PENDING in _STATES[self.cause][1]

    @property
    def is_unread(self) -> bool:
        """Whether it may have a number that a lookup cannot see."""
        return not self.is_stored and self.package.kind is None

    def is_overdue(self, late: LateThresholds) -> bool:
        """Return whether a delivery of the same age would be overdue."""
        is_late = self.since <= late.express if self.package.priority else self.since < late.normal
        return self.is_open and is_late

    def explain(self, lang: Lang) -> DeliveryExplanation:
        """Return why the recipients lack it, and what to do."""
        cause = UNROUTED_CAUSES[self.cause]
        text, step = cause.get_text(lang), cause.get_next_step(lang)
        if self.cause is UnroutedCause.SET_ASIDE and self.pending:
            refusal = AxisError("intake.set-aside", cause=self.pending.cause).refusal
            text, step = refusal.text(lang), refusal.hint(lang)
        elif self.held and self.cause is not UnroutedCause.LEFT:
            text = f"{text}: {self.held.refusal.text(lang)}"
            step = describe_remedy(self.held, lang) if self.is_open else step
        return DeliveryExplanation(text=text, owner=cause.owner, next=step, cause=self.cause)

    def narrow(
        self, selection: Selection, *, is_by_recipient: bool = False
    ) -> UnroutedPackage | None:
        """Return the package with its selected recipients, or None if it is not selected.

        With ``is_by_recipient``, offices and systems count as in a list of deliveries.
        """
        package, recipients = self.package, self.recipients
        either = [offices for offices in (selection.offices, selection.branch) if offices]
        sets = [o for o in either if is_by_recipient or not o.has_code(package.sender)]
        for offices in filter(None, (selection.recipients, *sets)):
            recipients = tuple(filter(offices.has_code, recipients))
            if not any(map(offices.has_code, recipients if is_by_recipient else self.recipients)):
                return None
        states = set(_STATES[self.cause][1])
        if selection.late and self.is_overdue(selection.late):
            states.add(SelectedState.OVERDUE)
        is_selected = (
            (selection.package_ids is None or package.id in selection.package_ids)
            and (selection.senders is None or selection.senders.has_code(package.sender))
            and (not selection.system_ids or package.system_id in selection.system_ids)
            and (selection.since is None or self.since >= selection.since)
            and (selection.until is None or self.since < selection.until)
            and (not selection.states or not states.isdisjoint(selection.states))
            and (not selection.causes or self.cause in selection.causes)
            and (not selection.priorities or (package.priority or 0) in selection.priorities)
        )
        return replace(self, recipients=recipients) if is_selected else None


def list_unrouted_packages(
    engine: sa.Engine,
    settings: Settings,
    *,
    offices: OfficeSet | Callable[[], OfficeSet] | None = None,
    system_ids: frozenset[str] = frozenset(),
    is_brief: bool = False,
) -> list[UnroutedPackage]:
    """Return the unrouted packages, newest first.

    ``offices`` and ``system_ids`` limit them to what a restricted account may see: what its own
    systems have submitted, and what a link holds for its offices without having refused it.
    A function in ``offices`` is called only if there are such packages.
    With ``is_brief``, the packages that only wait for their validation are left out.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with open_read_connection(engine) as connection:
        pending = list_pending_packages(connection)
        found = [_build_pending(each) for each in pending if each.cause or not is_brief]
        items = select_held_items(connection, with_refused=True)
        # An undelivered package has failed deliveries, which explain it.
        found += [_build_held(item) for item in items if item.state in _HELD_CAUSES]
        found = _add_stored_packages(connection, found) if found else []
    found.sort(key=lambda each: (each.since, each.package.id), reverse=True)
    if found and offices is not None:
        own = offices() if callable(offices) else offices
        visible = (_limit_to_offices(each, own, system_ids) for each in found)
        found = list(filter(None, visible))
    return _read_missing_headers(engine, settings, found)


def _limit_to_offices(
    each: UnroutedPackage, offices: OfficeSet, system_ids: frozenset[str]
) -> UnroutedPackage | None:
    if each.package.system_id in system_ids:
        return each
    is_refused = each.is_stored and not each.package.accepted
    return None if is_refused else each.narrow(Selection(recipients=offices))


def _build_pending(pending: PendingPackage) -> UnroutedPackage:
    notice = pending.notice
    package = _build_package(
        notice.package_id, notice.system_id, bytes.fromhex(notice.digest), notice.received_at
    )
    return UnroutedPackage(
        package=replace(package, size_bytes=notice.size_bytes),
        cause=UnroutedCause.SET_ASIDE if pending.cause else UnroutedCause.PENDING,
        since=notice.received_at,
        recipients=(),
        is_stored=False,
        pending=pending,
    )


def _build_held(item: HeldItem) -> UnroutedPackage:
    key = item.package_id or uuid5(PACKAGE_ID_NAMESPACE, f"{item.system_id}|{item.doc_id}")
    package = _build_package(key, item.system_id, item.digest or b"", item.since)
    held = UnroutedPackage(
        package=replace(package, sender=item.sender),
        cause=_HELD_CAUSES[item.state],
        since=item.since,
        recipients=tuple(filter(None, item.recipients.split(", "))),
        is_stored=False,
        held=item,
    )
    return _apply_header(held, item.header or {})


def _apply_header(each: UnroutedPackage, header: Mapping[str, Any]) -> UnroutedPackage:
    fields = dict(header)
    return replace(each, changes=fields.pop("changes", ()), package=replace(each.package, **fields))


def _build_package(key: UUID, system_id: str, digest: bytes, at: datetime) -> Package:
    return Package(
        id=key,
        system_id=system_id,
        digest=digest,
        size_bytes=0,
        door="",
        received_at=at,
        decided_at=at,
        accepted=False,
    )


def _add_stored_packages(
    connection: sa.Connection, found: Sequence[UnroutedPackage]
) -> list[UnroutedPackage]:
    """Join the copies of each package, and leave out the recipients that have a delivery."""
    stored = find_packages(connection, {each.package.id for each in found})
    accepted = [key for key, package in stored.items() if package.accepted]
    routed = {
        (delivery.package_id, code)
        for delivery in list_package_deliveries(connection, accepted)
        for code in list_code_spellings(delivery.address)
    }
    joined: dict[UUID, UnroutedPackage] = {}
    for each in sorted(found, key=lambda each: (each.is_open, each.held is not None)):
        key = each.package.id
        before = joined[key].recipients if key in joined and joined[key].cause is each.cause else ()
        codes = [
            c for c in dict.fromkeys(before + each.recipients) if (key, c.upper()) not in routed
        ]
        if codes or key not in accepted:
            package = stored.get(key, each.package)
            joined[key] = replace(
                each, package=package, recipients=tuple(codes), is_stored=key in stored
            )
    return list(joined.values())


def _read_missing_headers(
    engine: sa.Engine, settings: Settings, found: list[UnroutedPackage]
) -> list[UnroutedPackage]:
    packages, size = MAX_READ_PACKAGES, MAX_READ_BYTES
    for index, each in enumerate(found):
        is_known = not each.is_unread or (each.held is not None and each.held.header is not None)
        if is_known or not each.package.digest or packages <= 0 or size <= 0:
            continue
        header, addresses = read_package_header(engine, settings, each.package.digest)
        found[index] = _apply_header(replace(each, recipients=each.recipients or addresses), header)
        packages, size = packages - 1, size - found[index].package.size_bytes
    return found


def read_package_header(
    engine: sa.Engine, settings: Settings, digest: bytes
) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Return the ``Package`` fields and the ``changes`` of stored bytes, and the recipients' codes.

    Both are empty if the bytes cannot be read now.
    """
    found = _HEADERS.get(digest)
    if found is None:
        if len(_HEADERS) > 2 * MAX_READ_PACKAGES:
            _HEADERS.clear()
        with suppress(AxisError):
            found = _HEADERS[digest] = _parse_header(engine, settings, digest)
    return found or ({}, ())


def _parse_header(
    engine: sa.Engine, settings: Settings, digest: bytes
) -> tuple[dict[str, Any], tuple[str, ...]]:
    # Most lookups find nothing to parse, and these modules are slow to import.
    from axis.delivery.matching.change_targets import list_changed_names
    from axis.envelope.limits import PackageLimits
    from axis.envelope.package import parse_package
    from axis.services.installation.resources import open_body_store

    body = open_body_store(settings).read(digest)
    limits = PackageLimits(package_bytes=settings.limits.package_bytes)
    with open_read_connection(engine) as connection:
        types = load_type_registry(connection)
    try:
        envelope = parse_package(body, limits, lean=True, types=types).envelope
    except AxisError:
        return {"size_bytes": len(body)}, ()
    header = {
        "size_bytes": len(body),
        "kind": envelope.type,
        "document_id": envelope.named,
        "sign": envelope.sign,
        "subject": envelope.title and envelope.title[:2000],
        "sender": envelope.sender.organ_id,
        "priority": getattr(envelope, "priority", None),
        "changes": list_changed_names(envelope),
    }
    return header, envelope.addresses


def describe_remedy(item: HeldItem, lang: Lang) -> str:
    """Return the operator's next step. The hints of most refusals are written for a sender."""
    code = item.refusal.code
    if code == "sender.not-of-system":
        return _SENDER_REMEDY.in_language(lang)
    if code.startswith("signature."):
        return _SIGNATURE_REMEDY.in_language(lang).format(item.system_id)
    is_content = code.partition(".")[0] in _CONTENT_PREFIXES and code != "envelope.too-large"
    return _CONTENT_REMEDY.in_language(lang) if is_content else item.refusal.hint(lang)
