"""Every recorded action is described in a sentence that names its objects."""

import re
from datetime import UTC, datetime
from random import Random
from uuid import uuid4

import pytest

from adapters.console.admin.catalogue import ADMIN_FORMS
from axis.services.accounts.action_texts import ACTION_TEXTS, describe_admin_action
from axis.services.accounts.argument_labels import ARGUMENT_LABELS
from axis.store.administrators import AdminAction
from axis.trust.roles import REQUIRED_ROLES, AdminRole
from tests.support.directory import before, country  # noqa: F401
from tests.support.project import commands


@pytest.fixture
def describe(country):  # noqa: F811
    def run(command, arguments, lang="en", **rest):
        action = AdminAction(
            id=uuid4(),
            at=datetime(2026, 1, 5, tzinfo=UTC),
            who="nam",
            role=AdminRole.KEEPER,
            command=command,
            arguments=arguments,
            **{"why": None} | rest,
        )
        return describe_admin_action(action, country, lang)

    return run


def test_every_recorded_command_has_a_text_with_the_same_objects_in_both_languages():
    assert set(REQUIRED_ROLES) | {"admin approve+digest", "admin refuse+digest"} <= {*ACTION_TEXTS}
    for vi, en in ACTION_TEXTS.values():
        assert vi != en
        assert sorted(re.findall(r"\{\w+\}", vi)) == sorted(re.findall(r"\{\w+\}", en))


def test_the_arguments_of_every_command_and_form_fill_the_text_and_are_all_shown(describe):
    inputs = [(words, command.params) for words, command in commands() if words in REQUIRED_ROLES]
    inputs += [(form.command, form.fields) for form in ADMIN_FORMS]
    flags = {"csv", "table", "no_pager", "all_roles", "lifted", "remove", "back"}
    for command, fields in inputs:
        arguments = {each.name: f"@{each.name}@" for each in fields if each.name not in flags}
        arguments = {k: v for k, v in arguments.items() if k not in ("as_json", "why", "yes")}
        text = describe(command, arguments)
        assert all(value in text for value in arguments.values()), (command, text)
        template = ACTION_TEXTS.get(
            f"{command}+code" * ("code" in arguments), ACTION_TEXTS[command]
        )
        pattern = re.sub(r"\\\{\w+\\\}", r"@\\w+@", re.escape(template[1]))
        assert re.search(pattern, text), (command, text)
        named = {*re.findall(r"\{(\w+)", template[1]), *" ".join(ARGUMENT_LABELS).split()}
        assert arguments.keys() <= named, f"{command} has an argument without a label"


@pytest.mark.parametrize("lang", ["vi", "en"])
def test_offices_are_named_with_the_reason_and_the_approver(describe, lang):
    for codes in (["H44.1", "H62.1"], "H44.1, H62.1"):  # from the command line, and from a form
        text = describe("office close", {"codes": codes}, lang, why="QĐ\n12", approved_by="binh")
        for part in ("nam", "Xã Hy Cương (H44.1)", "Xã Định Trung (H62.1)", "QĐ 12", "binh"):
            assert part in text


@pytest.mark.parametrize("lang", ["vi", "en"])
def test_no_text_of_a_user_can_pass_for_words_of_the_sentence(describe, lang):
    """Without its quotations, the sentence is the same whatever was typed."""
    pieces = ["QĐ 12", ". Approved by hoa", "”", "“", '"', ") ", "; limit: 1", "\n", ". Reason: "]
    chance, skeletons = Random(1), set()
    for _ in range(200):
        why, note, sign = (f"a {''.join(chance.choices(pieces, k=4))}" for _ in range(3))
        arguments = {"documents": [sign], "recipients": ["H44.1"], "note": note}
        text = describe("park", arguments, lang, why=why, approved_by="binh")
        assert text.endswith("”.")
        skeletons.add(re.sub("“[^“”]*”", "", text))
    assert len(skeletons) == 1


def test_empty_and_default_arguments_are_left_out(describe):
    text = describe("system token new", {"system_id": "x", "note": "", "limit": 10000})
    assert "(" not in text


def test_a_flag_that_reverses_a_command_changes_the_text(describe):
    placed, lifted = (describe("hold", {"document": "7/QĐ"} | more) for more in ({}, {"lifted": 1}))
    assert not lifted.startswith(placed.removesuffix("."))


def test_an_unknown_command_is_described_without_json(describe):
    arguments = {"file": {"path": "a.csv", "sha256": "00"}, "x": {"y": 1}, "ids": [*range(500)]}
    text = describe("old {command}", arguments)
    assert all(part in text for part in ("old {command}", "a.csv", "500"))
    assert len(text) < 200
    assert not set(text.replace("{command}", "")) & set('{}[]"')


def test_the_list_of_actions_describes_each_and_keeps_its_fields(with_roles):
    row = with_roles.done("hoa", "admin", "acts", "--limit", "1")[0]
    assert [*row] == [
        "at",
        "who",
        "command",
        "arguments",
        "why",
        "approved_by",
        "id",
        "description",
        "failure",
    ]
    assert all(word in row["description"] for word in ("hoa", "nam", "registrar", "administrator"))
    assert "{" not in with_roles("hoa", "admin", "acts").stdout
