"""Find what an earlier release has let a province do, and what the guard would refuse today."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from axis.directory.agent_systems import iter_misassigned_offices
from axis.directory.borders import find_province, is_provincial_system, list_crossings
from axis.directory.change_scope import is_foreign_code, is_group_in_scope
from axis.directory.groups import OfficeGroups, matches_group_rule
from axis.directory.records import get_code_at
from axis.directory.scope import ProvinceScope, build_province_scope, list_provinces
from axis.directory.snapshot import Directory
from axis.directory.values import ActingFact, GroupFact, to_micros
from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.store.administrators import list_account_roles
from axis.store.console import AccountRecord, select_accounts
from axis.store.directory import load_directory
from axis.store.directory_groups import load_office_groups
from axis.store.engine import transaction
from axis.store.enrollment import select_agent_systems
from axis.store.provincial_changes import list_provincial_assignments, list_provincial_offices
from axis.store.trust import select_registered_certificates
from axis.trust.certificates import get_common_name
from axis.trust.effects import list_named_offices
from axis.trust.registry import RegisteredCertificate


def check_authority(context: CheckContext, findings: CheckFindings) -> None:
    """Check groups, assignments, certificates and accounts against the limits of a province."""
    now = context.now()
    with transaction(context.engine) as connection:
        directory, groups = load_directory(connection), load_office_groups(connection)
        added = list_provincial_offices(connection)
        assigned = list_provincial_assignments(connection)
        certificates = select_registered_certificates(connection)
        accounts, roles = select_accounts(connection), list_account_roles(connection)
        agents = select_agent_systems(connection, now)
    scopes = {
        province.office_id: build_province_scope(directory, province.office_id, now)
        for province in list_provinces(directory, now)
    }
    country = _Country(directory, scopes, now)
    findings.note(provinces=len(scopes))
    for problem in (
        *country.iter_group_problems(groups, added),
        *country.iter_assignment_problems(assigned),
        *iter_misassigned_offices(directory, agents, now),
        *filter(None, map(country.find_certificate_problem, certificates)),
        *_iter_account_problems(accounts, roles, bool(context.settings.people.two_persons)),
    ):
        findings.add(problem)


@dataclass(frozen=True, slots=True)
class _Country:
    directory: Directory
    scopes: Mapping[str, ProvinceScope]
    now: datetime

    def iter_group_problems(self, groups: OfficeGroups, added: set[str]) -> Iterator[AxisError]:
        directory, t = self.directory, to_micros(self.now)
        for group in (group for group in groups.groups if group.end > t):
            for scope in self.scopes.values():
                if is_group_in_scope(scope, directory, group, groups.members):
                    if is_foreign_code(scope, directory, group.group_id):
                        yield AxisError(
                            "doctor.group-foreign-id",
                            group=group.group_id,
                            province=scope.province.name,
                        )
                elif joined := self._list_joined(group, groups, scope, added):
                    codes = ", ".join(sorted(map(self._get_code, joined))[:5])
                    yield AxisError("doctor.group-joined", group=group.group_id, offices=codes)

    def _list_joined(
        self, group: GroupFact, groups: OfficeGroups, scope: ProvinceScope, added: set[str]
    ) -> set[str]:
        """Return a province's members of a group if its own accounts have added them all."""
        if not group.rule or added.isdisjoint(scope.office_ids):
            return set()
        t = to_micros(self.now)
        listed = {m.office_id for m in groups.members if m.group_id == group.group_id and m.end > t}
        members = {
            key
            for key in scope.office_ids - listed - {scope.province.office_id}
            if matches_group_rule(self.directory, group.rule, key, self.now, since=group.start)
        }
        return members if members <= added else set()

    def iter_assignment_problems(
        self, assigned: Mapping[tuple[str, str], str]
    ) -> Iterator[AxisError]:
        for record in self.directory.iter_records():
            current = [fact for fact in record.actings if fact.end > to_micros(self.now)]
            for fact in current:
                scope = self.scopes.get(assigned.get((fact.office_id, fact.system_id), ""))
                start = max(fact.start, to_micros(self.now))
                is_foreign = scope is not None and not scope.holds(fact.office_id, start, fact.end)
                if (is_foreign and self._is_owned_elsewhere(fact)) or self._is_left_behind(fact):
                    office = self._get_code(fact.office_id)
                    yield AxisError(
                        "doctor.foreign-assignment", system=fact.system_id, office=office
                    )

    def _is_owned_elsewhere(self, fact: ActingFact) -> bool:
        """Return whether all other offices of a system are in one province."""
        served = self.directory.list_all_system_offices(fact.system_id)
        others = {record.office_id for record in served} - {fact.office_id}
        return any(others <= scope.office_ids for scope in self.scopes.values())

    def _is_left_behind(self, fact: ActingFact) -> bool:
        """Return whether an office keeps the system of a province that it has left."""
        directory = self.directory
        for t in list_crossings(directory, fact.office_id)[-1:]:
            former = find_province(directory, fact.office_id, t - 1, as_of=t)
            served = directory.list_all_system_offices(fact.system_id)
            if t < fact.end and is_provincial_system(directory, fact.system_id, former, t):
                return any(
                    find_province(directory, r.office_id, t, as_of=t) == former for r in served
                )
        return False

    def find_certificate_problem(self, certificate: RegisteredCertificate) -> AxisError | None:
        named = set(list_named_offices(self.directory, certificate.subject))
        users = {
            binding.office_id
            for binding in certificate.bindings
            if binding.valid_to is None or binding.valid_to > self.now
        }
        for scope in self.scopes.values() if named and users else ():
            is_foreign = named.isdisjoint(scope.office_ids) and not users.isdisjoint(
                scope.office_ids
            )
            if is_foreign and certificate.not_after > self.now:
                return AxisError(
                    "doctor.foreign-certificate",
                    subject=get_common_name(certificate.subject),
                    digest=certificate.sha256.hex()[:16],
                    office=self._get_code(min(named)),
                    province=scope.province.name,
                )
        return None

    def _get_code(self, office_id: str) -> str:
        record = self.directory.get_record(office_id)
        return get_code_at(record, to_micros(self.now)) if record else office_id


def _iter_account_problems(
    accounts: Sequence[AccountRecord], roles: Mapping[str, object], needs_approval: bool
) -> Iterator[AxisError]:
    names = {account.name for account in accounts}
    for account in accounts:
        if needs_approval and account.issuers is None and account.created_by in names:
            yield AxisError("doctor.account-unapproved", name=account.name, by=account.created_by)
        if account.office_id is not None and account.name in roles:
            yield AxisError("doctor.account-server-roles", name=account.name)
