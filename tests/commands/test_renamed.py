"""Options are called the same everywhere, and their former names still work."""

from __future__ import annotations

import click
import pytest

from tests.support.project import commands

ALL = dict(commands())

#: command, name in earlier releases, name now.
RENAMED = [
    ("envelope new", "--out", "--output"),
    ("envelope new", "--attach", "--attachment"),
    ("envelope mend", "--out", "--output"),
    ("envelope mend", "--cert", "--certificate"),
    ("envelope sign", "--out", "--output"),
    ("envelope sign", "--cert", "--certificate"),
    ("type frame", "--out", "--output"),
    ("type frame", "--attach", "--attachment"),
    ("enrollment new", "--out", "--output"),
    ("evidence make", "--out", "--output"),
    ("receipt get", "--to", "--output"),
    ("receipt get", "--as", "--office"),
    ("ledger timestamp", "--to", "--output"),
    ("ledger export", "--tiles", "--output"),
    ("ledger verify", "--tiles", "--source"),
    ("ledger proof", "--tiles", "--source"),
    ("ledger consistency", "--tiles", "--source"),
    ("report daily", "-O", "--output"),
    ("report daily", "--day", "--at"),
    ("type day", "--day", "--at"),
    ("fetch", "--as", "--system"),
    ("confirm", "--as", "--system"),
    ("search", "--to", "--until"),
    ("reconcile", "--to", "--until"),
    ("report deadlines", "--to", "--until"),
    ("office diff", "--to", "--until"),
    ("report hours", "--since", "--from"),
    ("report weak-signatures", "--since", "--from"),
    ("system webhook replay", "--since", "--from"),
    ("admin acts", "--since", "--from"),
    ("audit export", "--kind", "--type"),
]


@pytest.mark.parametrize(("words", "former", "name"), RENAMED)
def test_a_former_name_sets_the_same_value_and_is_not_shown(words: str, former: str, name: str):
    command = ALL[words]
    context = click.Context(command, info_name=words)
    given = [command.make_parser(context).parse_args([word, "x"])[0] for word in (former, name)]
    assert given[0] == given[1] != {}
    (option,) = [option for option in command.params if name in option.opts]
    assert former not in option.opts


def test_no_command_uses_a_former_name_for_what_has_a_name_elsewhere():
    former = {"--out", "--cert", "--attach", "--as", "--tiles", "--kind", "--since"}
    used = {
        (words, name)
        for words, command in ALL.items()
        for option in command.params
        for name in former & set(option.opts)
    }
    # The version of an answer, not a time.
    assert used == {("office changes", "--since")}
