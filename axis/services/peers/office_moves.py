"""Preview and record the move of offices between a VXP link and a local system."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import Final

import sqlalchemy as sa

from axis.bilingual import localize
from axis.delivery.national.records import HeldState
from axis.directory.codes import list_code_spellings
from axis.directory.inheritance import find_inherited_offices
from axis.directory.national_changes import DifferenceReason
from axis.directory.office_moves import OfficeMove, OfficeMovePlan, plan_office_move
from axis.directory.records import get_name_at
from axis.directory.snapshot import Directory
from axis.directory.values import CodeScheme, Office, SystemState, to_micros
from axis.errors import Lang
from axis.services.peers.links import PeerRecord, get_office_list_state, require_vxp_link
from axis.store.directory import list_bound_certificates, load_latest_directory
from axis.store.directory_changes import check_agent_systems, update_directory
from axis.store.engine import transaction
from axis.store.peers import count_move_traffic
from axis.store.signature_policies import select_signature_policies
from axis.store.vxp_links import select_held_items
from axis.trust.registry import SignaturePolicy

__all__ = ["OfficeMove", "move_offices", "preview_office_move"]

_TEXTS: Final = {
    "summary": localize(
        "Offices that move to {system}: {count}. Nobody has to wait or to empty a mailbox. Ask "
        "VDXP’s operator, preferably after the move, to register the listed codes for {owner}."
    ),
    "nothing": localize("No office moves."),
    "ours": localize("the system ID {}"),
    "theirs": localize("each office’s own system"),
    "waiting": localize("Packages that wait for the link, and will go to the local mailbox"),
    "handed_over": localize(
        "Packages at VDXP, which arrive here unless the former system fetches them first"
    ),
    "held": localize("Held incoming packages, which will be delivered at once"),
    "requests": localize("Open recalls and updates, which can be answered here"),
    "unfetched_local": localize(
        "Unfetched local packages, which will go through the link (VDXP refuses those that name a "
        "local group, or whose sender it has registered elsewhere)"
    ),
    "unfetched_national": localize("Unfetched packages from VDXP, which will be handed back to it"),
    "parked": localize("Parked packages, which stay here until they are released"),
    "fetched": localize("Fetched but unconfirmed packages, which stay with the local system"),
    "outgoing": localize(
        "Outgoing packages, which must be sent again if the registration changes first"
    ),
    "unchanged": localize(
        "These offices already use {system}, so nothing changes for them: {codes}."
    ),
    "skipped": localize(
        "Offices of another system are skipped. Assign them to the new system instead: {codes}."
    ),
    "not_ready": localize(
        "{system} is suspended or not connected, so it receives nothing until that is changed."
    ),
    "no_certificate": localize(
        "{system} must sign, so these offices need a certificate before they can send: {codes}."
    ),
    "not_listed": localize(
        "VDXP’s last office list lacks these offices. Ask its operator to add them: {codes}."
    ),
}
_GROUPS_HERE: Final = ("waiting", "handed_over", "held", "requests")
_GROUPS_BACK: Final = ("unfetched_local", "unfetched_national", "parked", "fetched", "outgoing")


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeMovePreview:
    """A planned move with its consequences. The texts are in the requested language."""

    plan: OfficeMovePlan
    summary: str
    under_way: Mapping[str, tuple[str, int]]  #: the description and size of each group
    warnings: Mapping[str, str]
    registrations: Sequence[tuple[str, str]]  #: the codes and names for VDXP's operator


def preview_office_move(
    engine: sa.Engine, move: OfficeMove, now: datetime, lang: Lang
) -> OfficeMovePreview:
    """Describe a move without making it. A repeated move lists its registrations again."""
    link = require_vxp_link(engine, move.link_id)
    with transaction(engine) as connection:
        directory = load_latest_directory(connection)
        plan = plan_office_move(directory, move, now)
        check_agent_systems(connection, directory, plan.change, now)
        counts = count_move_traffic(connection, link.system_id, [o.office_id for o in plan.moved])
        held = [
            i for i in select_held_items(connection, link.system_id) if i.state is HeldState.HELD
        ]
        doubts = _find_doubtful_offices(connection, directory, link, plan, now)
    registrations = list(_iter_registrations(directory, plan.moved or plan.unchanged, now))
    codes = {each for code, _ in registrations if plan.moved for each in list_code_spellings(code)}
    counts["held"] = sum(not codes.isdisjoint(item.recipients.split(", ")) for item in held)

    owner = _TEXTS["theirs" if move.back else "ours"].in_language(lang).format(link.vxp_system_id)
    facts = {"system": plan.system_id, "owner": owner, "count": len(plan.moved)}

    def say(key: str, offices: Sequence[Office] = ()) -> str:
        named = ", ".join(office.code for office in offices)
        return _TEXTS[key].in_language(lang).format(codes=named, **facts)

    groups = _GROUPS_BACK if move.back else _GROUPS_HERE
    return OfficeMovePreview(
        plan=plan,
        summary=say("summary" if registrations else "nothing"),
        under_way={key: (say(key), counts[key]) for key in groups if plan.moved},
        warnings={key: say(key, offices) for key, offices in doubts.items() if offices},
        registrations=registrations,
    )


def move_offices(
    engine: sa.Engine, move: OfficeMove, *, by: str, now: datetime
) -> tuple[OfficeMovePlan, int]:
    """Record a move, and return its plan and the directory's version."""
    require_vxp_link(engine, move.link_id)
    plan = partial(plan_office_move, move=move, now=now)
    return update_directory(engine, plan, kind="system-assign", by=by, at=now)


def _iter_registrations(
    directory: Directory, offices: Sequence[Office], now: datetime
) -> Iterator[tuple[str, str]]:
    """Yield every code under which VDXP may list an office, including its closed predecessors'."""
    for office in offices:
        keys = office.office_id, *sorted(find_inherited_offices(directory, office.office_id, now))
        names = {
            fact.code: get_name_at(record, to_micros(now))
            for record in filter(None, map(directory.get_record, keys))
            for fact in record.codes
            if fact.scheme != CodeScheme.STATISTICS
            and (directory.find(fact.code, now) or office) == office  # a code may have been reused
        }
        yield from ({office.code: office.name} | names).items()


def _find_doubtful_offices(
    connection: sa.Connection,
    directory: Directory,
    link: PeerRecord,
    plan: OfficeMovePlan,
    now: datetime,
) -> dict[str, Sequence[Office]]:
    """Return the offices that each warning concerns."""
    system, state = directory.get_systems()[plan.system_id], get_office_list_state(link)
    arriving = () if system.system_id == link.system_id else plan.moved
    may_omit_signature = any(
        each.system_id == system.system_id and each.until > now
        for each in select_signature_policies(connection)
        if each.policy is SignaturePolicy.LEGACY_UNSIGNED
    )
    certified = {c.office_id for c in list_bound_certificates(connection)}
    unlisted = (g.codes for g in state.unapplied if g.reason == DifferenceReason.NOT_LISTED)
    lacking = set(state.unknown).union(*unlisted)
    return {
        "unchanged": plan.unchanged,
        "skipped": plan.skipped,
        "not_ready": () if system.connected and system.state is SystemState.ACTIVE else plan.moved,
        "no_certificate": [
            o for o in arriving if not may_omit_signature and o.office_id not in certified
        ],
        # The stored result names only the first codes, but VDXP's list has no statistics codes.
        "not_listed": [
            o for o in plan.moved if o.code in lacking or (state.synced_at and o.code.isdecimal())
        ],
    }
