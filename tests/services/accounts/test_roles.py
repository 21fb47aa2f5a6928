"""Every command has the right role: checked for all roles and all commands."""

from __future__ import annotations

import ast
import json
import subprocess
import sys

import pytest

from axis.trust.actions import ACTIONS
from axis.trust.roles import (
    REQUIRED_READ_ROLES,
    REQUIRED_ROLES,
    AdminRole,
    has_role,
    requires_second_approval,
)
from tests.support.paths import CHECKOUT
from tests.support.project import commands, committed
from tests.support.releases import unpack_source


def test_every_command_has_a_declaration() -> None:
    declared = {words for words, action in ACTIONS.items() if action.has_command}
    assert declared == {words for words, _ in commands()}, "declare it in axis/trust/actions"
    assert all(action.title and action.sentence for action in ACTIONS.values() if action.role)


def test_no_other_table_names_several_commands() -> None:
    """The exceptions derive commands from effects, independently of what an action declares."""
    allowed = {"axis/store/review.py", "axis/trust/effects.py", "axis/services/peers/links.py"}
    names, found = {words for words in ACTIONS if " " in words}, set()
    for path in committed("axis/*.py", "adapters/*.py"):
        for node in ast.walk(ast.parse(path.read_bytes())):
            if isinstance(node, ast.Dict | ast.Set | ast.Tuple | ast.List):
                inner = [*ast.iter_child_nodes(node)]
                inner += [e for n in inner if isinstance(n, ast.Starred) for e in ast.walk(n)]
                if len(names & {n.value for n in inner if isinstance(n, ast.Constant)}) >= 3:
                    found.add(path.relative_to(CHECKOUT).as_posix())
    assert {name for name in found if "trust/actions" not in name} == allowed


#: It prints the tables of the source tree in which it runs.
TABLES = """
import json
from adapters.console.command_texts import get_command_title
from adapters.console.admin.catalogue import ADMIN_FORMS
from axis.commands.support.confirmation import CONFIRMATION_WARNINGS
from axis.services.accounts import action_search, action_texts, departures, guard
from axis.trust.roles import *
rules = sorted({" ".join(c.split()[:n]) for c in REQUIRED_ROLES for n in (1, 2, 3)})
print(json.dumps({
    "roles": REQUIRED_ROLES,
    "read roles": REQUIRED_READ_ROLES,
    "console": CONSOLE_ACTIONS,
    "warnings": CONFIRMATION_WARNINGS,
    "sentences": action_texts.ACTION_TEXTS,
    "titles": {c: [get_command_title(c, "en"), get_command_title(c, "vi")] for c in REQUIRED_ROLES},
    "forms": {form.path: [form.title.en, form.title.vi] for form in ADMIN_FORMS},
    "approval": {c: [r for r in ["", *rules] if requires_approval([c], [r] * bool(r))]
                 for c in REQUIRED_ROLES},
    "flags": {c: [guard.is_reviewed(c), c in departures._GRANTS,
                  c in action_search._CHANGING_COMMANDS] for c in REQUIRED_ROLES},
}))
"""


def test_the_derived_tables_have_every_row_of_version_1_2(tmp_path) -> None:
    unpack_source("ff58e70", tmp_path)
    old, new = (
        json.loads(subprocess.check_output([sys.executable, "-c", TABLES], cwd=folder))
        for folder in (tmp_path, CHECKOUT)
    )
    added = {key for key in new["sentences"] if key.endswith(("+recipients", "+requested"))}
    new["sentences"] = {key: text for key, text in new["sentences"].items() if key not in added}
    old["titles"]["release"][1] = new["titles"]["release"][1]  # its wording was ambiguous
    assert new == old


def test_a_command_that_changes_something_or_shows_documents_takes_a_reason() -> None:
    changing = {
        words: command
        for words, command in commands()
        if words in {*REQUIRED_ROLES, *REQUIRED_READ_ROLES}
    }
    assert [
        words
        for words, command in changing.items()
        if not any(parameter.name == "why" for parameter in command.params)
    ] == []


@pytest.mark.parametrize("role", AdminRole)
def test_each_role_may_do_its_own_commands_and_no_others(role: AdminRole) -> None:
    people = {"lan": {role}, "hoa": set(AdminRole)}
    for words, duty in REQUIRED_ROLES.items():
        assert has_role(people, "lan", duty) is (duty is role), words
        assert has_role(people, "hoa", duty), words
        assert not has_role(people, "nobody", duty), words


def test_every_role_includes_that_of_a_reader() -> None:
    for role in AdminRole:
        assert has_role({"lan": {role}}, "lan", AdminRole.READER), role
    assert not has_role({"lan": {AdminRole.OPERATOR}}, "nobody", AdminRole.READER)
    assert not has_role({"lan": {AdminRole.READER}}, "lan", AdminRole.OPERATOR)


def test_without_administrators_every_account_may_do_everything() -> None:
    assert has_role({}, "lan", AdminRole.KEEPER)


def test_a_noun_includes_all_its_commands_but_not_other_nouns_with_its_prefix() -> None:
    assert requires_second_approval("cert revoke", ["cert"])
    assert requires_second_approval("cert revoke", ["purge", "cert revoke"])
    assert not requires_second_approval("cert revoke", ["cert rev", "revoke"])
    assert not requires_second_approval("hold", ["h"])
