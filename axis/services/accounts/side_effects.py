"""Find the rights that a directory change affects through groups, grants and weak policies."""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence
from datetime import datetime
from typing import Final

from axis.bilingual import BilingualText, localize
from axis.delivery.dossiers import DossierGrant, DossierRights
from axis.directory.group_changes import find_affected_offices, iter_membership_changes
from axis.directory.values import ActingFact, OfficeState
from axis.trust.effects import ChangeEffect, RightChange

_JOINS: Final = localize("{} joins the group {}.")
_LEAVES: Final = localize("{} leaves the group {}.")
_DOSSIERS: Final = localize("The dossiers of {} come under the grant of the system {}.")
_WEAK: Final = localize("The packages of {} come under the weak signature policy of the system {}.")


def iter_side_effects(
    effect: ChangeEffect, grants: Sequence[DossierGrant], weak_system_ids: Container[str]
) -> Iterator[RightChange]:
    """Yield the side effects for existing offices. Adding or closing an office says enough."""
    before = effect.directory
    if not any(map(before.get_record, effect.change.list_office_ids())):
        return
    after = effect.after
    found = find_affected_offices(before, after, effect.differences, effect.now)
    affected = {at: set(filter(before.get_record, keys)) for at, keys in found.items()}

    def describe(
        commands: tuple[str, ...], text: BilingualText, office_id: str, other: str, at: datetime
    ) -> RightChange:
        office = before.get_office(office_id, at) or after.get_office(office_id, at)
        named = f"{office.name} ({office.code})" if office else office_id
        text = text.map(lambda each: each.format(named, other))
        return RightChange(commands=commands, text=text, key=text.en)

    for each in effect.differences:
        fact = each.fact
        if each.is_gained and isinstance(fact, ActingFact) and fact.system_id in weak_system_ids:
            yield describe(("cert register",), _WEAK, fact.office_id, fact.system_id, effect.now)
    for group, office_id, is_gained, at in iter_membership_changes(
        before, after, effect.groups, affected
    ):
        office = after.get_office(office_id, at)
        if office and office.state != OfficeState.CLOSED:
            text = _JOINS if is_gained else _LEAVES
            yield describe(("group set",), text, office_id, group.group_id, at)
    for system_id in sorted({grant.system_id for grant in grants}):
        own = [grant for grant in grants if grant.system_id == system_id]
        for at, office_ids in sorted(affected.items()):
            old, new = (DossierRights(each, system_id, own, at) for each in (before, after))
            without = DossierRights(after, system_id, (), at)
            for key in sorted(office_ids):
                if new.covers(key) and not (old.covers(key) or without.covers(key)):
                    commands = "system dossiers grant", "system assign"
                    yield describe(commands, _DOSSIERS, key, system_id, at)
