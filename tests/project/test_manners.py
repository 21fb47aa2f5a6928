"""All commands share output formats, and ask before changes that cannot be undone."""

from __future__ import annotations

import inspect

from axis.commands.support.confirmation import CONFIRMATION_WARNINGS
from axis.trust.roles import CONSOLE_ACTIONS, REQUIRED_ROLES
from tests.support.project import commands

ALL = dict(commands())

#: Commands that print several tables at once.
SEVERAL_TABLES = {"office rehearse"}

#: Commands that change something, and how to undo it; all others have --yes.
TAKEN_BACK = {
    "send": "the document is recalled by another",
    "fetch": "it stays in the inbox until it is confirmed",
    "confirm": "a document that was confirmed can be asked for again",
    "hold": "hold --lift",
    "attachment recheck": "it only repeats the checks",
    "attachment unblock": "attachment block",
    "alert ack": "the next alarm of the kind is told again",
    "alert silence": "alert silence --end",
    "alert end": "it comes back where its cause does",
    "alert test": "it is a test",
    "office import": "office revoke",
    "office merge": "office revoke",
    "office split": "office revoke",
    "office rename": "office revoke",
    "office recode": "office revoke",
    "office move": "office revoke",
    "office close": "office revoke",
    "office apply": "office revoke",
    "office revoke": "the change is recorded again",
    "office rule": "office revoke",
    "office suspend": "office resume",
    "office resume": "office suspend",
    "office contact": "office contact",
    "group set": "group set",
    "type add": "it is carried only once it is activated",
    "type activate": "type retire",
    "type retire": "type activate",
    "type accept": "type decline",
    "type decline": "type accept",
    "system add": "system set",
    "system assign": "system assign",
    "system set": "system set",
    "system dossiers grant": "system dossiers revoke",
    "system dossiers revoke": "system dossiers grant",
    "policy signing": "policy signing",
    "cert trust": "the files that it lists are deleted",
    "cert register": "cert revoke",
    "system webhook set": "system webhook remove",
    "system webhook replay": "a system knows twice told notices by their ids",
    "system token new": "system token revoke",
    "system secret new": "system secret revoke",
    "system certificate bind": "system certificate release",
    "system certificate release": "system certificate bind",
    "enrollment new": "enrollment reject",
    "enrollment approve": "cert revoke",
    "peer add": "system set",
    "peer retry": "park",
    "peer sync": "system assign",
    "console account add": "console account remove",
    "admin add": "admin remove",
    "admin role": "admin role",
}


def _options(words: str) -> set[str]:
    return {option for parameter in ALL[words].params for option in parameter.opts}


def test_a_command_that_lists_rows_gives_them_as_table_json_and_csv():
    lacking = []
    for words, command in ALL.items():
        assert command.callback is not None
        if "print_rows(" in inspect.getsource(inspect.unwrap(command.callback)):
            missing = {"--json", "--csv", "--table", "--no-pager"} - _options(words)
            if missing and words not in SEVERAL_TABLES:
                lacking.append((words, missing))
    assert lacking == []


def test_a_changing_command_can_be_undone_or_has_yes():
    changing = REQUIRED_ROLES.keys() - CONSOLE_ACTIONS.keys()
    lacking = [w for w in changing if w not in TAKEN_BACK and "--yes" not in _options(w)]
    assert lacking == []
    assert [words for words in TAKEN_BACK if words not in REQUIRED_ROLES] == []


def test_irrevocable_commands_exist_and_say_what_they_would_do():
    for words, says in CONFIRMATION_WARNINGS.items():
        names = {parameter.name: "x" for parameter in ALL[words].params}
        assert says.format_map(names).count("x") >= 1, words
