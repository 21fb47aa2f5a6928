"""One person gets no right beyond their roles or past an approval, and a pair can always act.

``ISOLATION_SEEDS=100-200`` runs more sequences.
"""

import os
import random
from datetime import UTC, datetime, timedelta

import pytest

from adapters.console.admin.catalogue import ADMIN_FORMS
from axis.directory.groups import expand_all_groups
from axis.services.accounts import admin_actions, approvers, os_account
from axis.services.offices.groups import load_groups
from axis.trust.roles import REQUIRED_ROLES
from tests.support import two_provinces as two
from tests.support.commands import call
from tests.support.installation_template import read_rows
from tests.support.random_admin import RandomUser
from tests.support.system_admin import read_directory

FIRST, LAST = map(int, os.environ.get("ISOLATION_SEEDS", "1-1").split("-"))
SEEDS = range(FIRST, LAST + 1)
#: Commands that connect to something are left out.
COMMANDS = [
    command
    for command in REQUIRED_ROLES
    if command.startswith(("office", "group", "system", "cert", "policy", "peer add", "peer move"))
    if not command.startswith(("system provision", "system webhook"))
]
PEOPLE = ("hoa", "nam", "lan")


@pytest.fixture
def country(country, monkeypatch):
    monkeypatch.setattr(approvers, "has_os_account", PEOPLE.__contains__)

    def run_as(name, *words):
        monkeypatch.setattr(os_account, "get_os_account", lambda: name)
        return call(country.world.axis, *words)

    country.run_as = run_as
    return country


def list_rights(country):
    """Return the granted rights as sets, by the rule that protects them."""
    rows, directory = read_rows(country.engine), read_directory(country.console)
    later = datetime.now(UTC) + timedelta(days=60)

    def select(table, *columns):
        live = (row for row in rows.get(table, ()) if not row.get("until_version"))
        return {(table, *(row[name] for name in columns)) for row in live}

    groups = expand_all_groups(directory, load_groups(country.engine), later)
    policies = select("signature_policy", "system_id", "policy")
    return {
        "system assign": select("system_office", "office_id", "system_id")
        | select("peer", "system_id", "url")
        | {
            ("dossiers", code, system)
            for code, systems in two.list_dossier_systems(country, later).items()
            for system in systems
            if code in two.A_OFFICES + two.FOREIGN_OFFICES
        },
        "group": {
            (group.group_id, code)
            for group in groups
            for key in group.members
            if (code := directory.get_record(key).codes[0].code) in two.A_OFFICES
        },
        "cert": select("certificate_binding", "certificate_sha256", "office_id")
        | {policy for policy in policies if policy[-1] != "strict"},
        "policy": policies,
        "office rename": {
            row
            for row in select("office_name", "office_id", "name")
            if directory.get_record(row[1]).codes[0].code in two.A_OFFICES
        },
        "system dossiers": select("dossier_grant", "system_id", "office_id"),
        "enrollment": select("enrollment", "id"),
        "system token": select("access_token", "id"),
        "system secret": select("access_secret", "id"),
        "system certificate": select("access_certificate", "certificate_sha256", "system_id"),
    }


def act_alone(country, seed):
    """Let ``lan`` try every command and every form, and return the rights that are new."""
    user, before = RandomUser(country, seed), list_rights(country)
    country.run_as("lan", "--version")
    forms = [form for form in ADMIN_FORMS if "account" not in form.path]
    actions = [*COMMANDS, *forms, *("peer add", "office move", "office merge") * 2]
    for action in user.random.sample(actions, len(actions)):
        if isinstance(action, str):
            user.run_command(action)
        else:
            user.submit(action, "quoc-gia")
    after = list_rights(country)
    return user, {rule: after[rule] - before[rule] for rule in after}


def grant(country, *roles):
    options = [word for role in roles for word in ("--role", role)]
    assert country.run_as("hoa", "admin", "add", "hoa", "--all").exit_code == 0
    for name in ("lan", "quoc-gia"):
        assert country.run_as("hoa", "admin", "add", name, *options).exit_code == 0


@pytest.mark.slow_after(1)
@pytest.mark.system
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    "rules",
    [
        ("system assign", "cert"),
        ("group", "system"),
        ("policy", "office rename", "enrollment", "system dossiers"),
    ],
)
def test_nobody_grants_a_protected_right_alone(country, rules, seed):
    grant(country, "registrar", "keeper")
    country.require_approval(*rules)
    user, gained = act_alone(country, seed)
    protected = {rule: rights for rule, rights in gained.items() if rule.startswith(rules)}
    assert not any(protected.values()), "\n".join(map(str, (protected, *user.log)))
    assert len(user.done) >= 4
    assert country.query("select count(*) from admin_request") >= [4]


@pytest.mark.system
@pytest.mark.parametrize("seed", SEEDS)
def test_a_keeper_grants_only_credentials(country, seed):
    grant(country, "keeper")
    version = read_directory(country.console).version
    user, gained = act_alone(country, seed)
    assert not gained["system assign"] | gained["group"] | gained["cert"], user.log
    assert read_directory(country.console).version == version
    assert user.done


class Staff:
    """The people who can act: those on the server, and the holders of national console accounts."""

    def __init__(self, country):
        self.country = country

    def list_actors(self):
        national = "select name from console_account where removed_at is null and office_id is null"
        return [*PEOPLE, *self.country.query(f"{national} and kind = 'registrar'")]

    def submit(self, actor, words, path, values):
        """Return whether an action was carried out, or None if it waits for approval."""
        if actor in PEOPLE:
            result = self.country.run_as(actor, *words)
            is_waiting = getattr(result.exception, "code", "") == "admin.approval-needed"
            return None if is_waiting else result.exit_code == 0
        page = self.country.sign_in(actor).get(path)
        page = page.submit(why="thử", **values) if page.status == 200 else page
        page = page.confirm() if page.status == 200 else page
        return None if page.status == 202 else page.status == 200

    def approve(self, actor):
        request = admin_actions.list_approval_requests(self.country.engine, datetime.now(UTC))[-1]
        if actor in PEOPLE:
            return self.country.run_as(actor, "admin", "approve", str(request.id)).exit_code == 0
        client, path = self.country.sign_in(actor), f"/admin/approvals/{request.id}"
        return two.post(client, path, decision="approve").status == 200

    def carry_out(self, *action):
        """Return whether any one or two people can carry out an action."""
        for actor in self.list_actors():
            if (is_done := self.submit(actor, *action)) is None:
                is_approved = any(map(self.approve, self.list_actors()))
                is_done = is_approved and (
                    actor not in self.list_actors() or self.submit(actor, *action)
                )
                with self.country.engine.begin() as connection:
                    connection.exec_driver_sql("delete from admin_request")
            if is_done:
                return True
        return False

    def set_roles(self, name, *roles):
        if not roles:
            words = ("admin", "remove", name, "--yes")
            return self.carry_out(words, "/admin/account/revoke-roles", {"account": name})
        values = {"account": name, "roles": ",".join(roles)}
        return self.carry_out(("admin", "role", name, *roles), "/admin/account/roles", values)

    def close_account(self, name):
        words = ("console", "account", "remove", name, "--yes")
        return self.carry_out(words, "/admin/account/remove", {"name": name})


@pytest.mark.system
@pytest.mark.parametrize("seed", range(FIRST, LAST + 2))
def test_in_every_state_somebody_can_revoke_suspend_and_approve(country, seed):
    rng, staff = random.Random(seed), Staff(country)
    names = (*PEOPLE, "quoc-gia", "op-quoc-gia", "reg-a", "nobody-here")
    assert staff.set_roles(rng.choice(("hoa", "quoc-gia")), "administrator")
    country.require_approval("admin", "cert", "system")
    for name in rng.choices(names, k=3):
        staff.set_roles(name, *rng.sample(("administrator", "registrar", "keeper"), 2))
    for name in rng.sample(names, len(names)):  # get rid of as many people as the axis allows
        is_closed = rng.random() < 0.5 and name not in PEOPLE and staff.close_account(name)
        is_closed or staff.set_roles(name)
    for name in rng.sample(PEOPLE, 3):
        staff.set_roles(name, "administrator", "registrar")
    digest = country.signers["H41.1"].certificate.sha256.hex()
    words = ("cert", "revoke", digest, "--why", "stolen", "--yes")
    assert staff.carry_out(words, "/admin/certificate/revoke", {"digest": digest})
    words = ("system", "set", "sys-a", "--state", "suspended")
    assert staff.carry_out(words, "/admin/system/set", {"system_id": "sys-a", "state": "suspended"})
    assert country.query("select count(*) from certificate where revoked_at is not null") == [1]
    assert read_directory(country.console).get_system("sys-a").state == "suspended"
