"""No command drops a repeated filter, accepts an unknown value, or cuts a list silently."""

from __future__ import annotations

import csv
import io
from datetime import UTC, datetime

import click
import pytest
from click.testing import CliRunner

from axis.errors import AxisError
from axis.services.accounts.signin_log import record_signin_event
from axis.services.installation.key_files import create_notary_key
from axis.store.access_log import SigninEvent
from axis.store.alarms import AlertMessage, insert_alert_messages
from axis.store.engine import transaction
from axis.workers.notary.process import sequence_pending_entries
from cli import GUESSES, SECTIONS, axis
from tests.adapters.console.sent import HOA_SON
from tests.commands.questions import Desk, open_desk
from tests.support.documents import H14, H41
from tests.support.project import commands

#: The commands that list records, and the others that select some.
SELECTING = {
    words: command
    for words, command in commands()
    if words.split()[0] not in ("bench", "chaos", "agent")
    if {"--csv", "--branch", "--province", "--timeout"}
    & {o for p in command.params for o in p.opts}
    if words not in ("send", "peer check", "setup", "console account add")
}
#: Options that are not filters. Any other option of these commands must pass the tests below.
NOT_FILTERS = {
    *("--why", "--limit", "--output", "--format", "--timeout", "--part-rows", "--key"),
    *("--issuer", "--place", "--author", "--signer", "--reason", "--certificate", "--password"),
    *("--password-file", "--scheme", "--subunit", "--document-type", "--to", "--communes"),
}
#: Filters whose values are free text, times or numbers, so that none is unknown.
OPEN_FILTERS = {
    *("--from", "--until", "--at", "--since", "--after", "--older", "--days", "--searched"),
    *("--email", "--account"),
}
#: What each command needs besides the option that is tested.
ARGUMENTS = {
    "inbox": "hoa-son",
    "search": "vpcp",
    "office search": "ubnd",
    "alert list": "--messages",
    "audit export": "export.zip --why x",
    "audit report": "report.html --why x --from 2026-01-01 --until 2026-01-02",
    "audit readings": "--why x",
    "audit signins": "--why x",
    "receipt get": "7816/VPCP-TTĐT",
    "redirect": "--to H41 --why x --state pending",
    **dict.fromkeys(("retry", "release", "park", "give-up"), "--why x --state pending"),
}
FILTERS = [
    (words, option)
    for words, command in SELECTING.items()
    for option in command.params
    if isinstance(option, click.Option) and not option.is_flag
    if option.opts[0] not in NOT_FILTERS
    if (words, option.opts[0]) != ("status", "--sender")  # it chooses one of several documents
    # An action's --by names a person.
    if not (option.opts[0] == "--by" and "--yes" in {o for p in command.params for o in p.opts})
]


@pytest.fixture
def desk(sqlite_engine, tmp_path, monkeypatch) -> Desk:
    monkeypatch.chdir(tmp_path)
    desk = open_desk(sqlite_engine, tmp_path)
    for number, to in ((1, HOA_SON), (2, H41), (3, H14)):
        desk.send(number, to)
    settings = desk.world.axis.settings
    create_notary_key(settings.path(settings.notary.key))
    sequence_pending_entries(sqlite_engine, settings)
    return desk


def test_a_filter_takes_several_values_or_refuses_a_second_one():
    assert len(FILTERS) > 120
    for words, option in FILTERS:
        if not option.multiple:
            twice = [option.opts[0], "1", option.opts[0], "2"]
            result = CliRunner().invoke(axis, ["--lang", "en", *words.split(), *twice])
            assert (result.exit_code, "only once" in result.stderr) == (2, True), (words, option)


def test_a_repeated_office_selects_what_each_office_selects(desk: Desk):
    tried = 0
    for words, option in FILTERS:
        name = option.opts[0]
        if not option.multiple or option.metavar != "OFFICE" or words == "audit export":
            continue
        line = f"{words} {ARGUMENTS.get(words, '')}"

        def list_keys(*codes: str, line=line, name=name) -> set[tuple]:
            rows = desk.rows(line, *(part for code in codes for part in (name, code)))
            keys = ("package_id", "delivery_id", "office", "code", "sha256")
            return {tuple(row.get(key) for key in keys) for row in rows} - {(None,) * len(keys)}

        first, second, both = list_keys(H41), list_keys(H14), list_keys(H41, H14)
        is_report = words.startswith("report")  # one office gets a row of zeros
        assert both <= first | second if is_report else both == first | second, (words, name)
        tried += bool(first - second) and bool(both & first)
    assert tried > 20


def test_an_unknown_value_is_an_error(desk: Desk):
    for words, option in FILTERS:
        if option.opts[0] not in OPEN_FILTERS:
            value = "1999" if option.opts[0] == "--log" else "zzzqqq"
            result = desk.run(f"{words} {ARGUMENTS.get(words, '')}", option.opts[0], value)
            is_secret = option.opts[0] == "--request"  # it may be a pasted enrollment code
            is_named = is_secret or value in f"{result.exception} {result.stderr}"
            assert isinstance(result.exception, AxisError) or result.exit_code == 2, (words, option)
            assert is_named, (words, option, result.exception, result.stderr)


def test_a_cut_list_says_so_and_csv_is_complete(desk: Desk):
    now = datetime.now(UTC)
    messages = [
        AlertMessage(
            id=key, made_at=now, kind="test", channel="mail", target="a", alarms=[], due_at=None
        )
        for key in desk.ids.values()
    ]
    with transaction(desk.world.engine) as connection:
        insert_alert_messages(connection, messages)
        for name in ("hoa", "lan"):
            record_signin_event(connection, SigninEvent.SIGN_IN, name, "192.0.2.1", now=now)
    limited = [
        w for w, command in SELECTING.items() if any(p.name == "limit" for p in command.params)
    ]
    limited.remove("office changes")  # it is read in pages, and names the next one
    assert len(limited) > 12
    for words in limited:
        line = f"{words} {ARGUMENTS.get(words, '')}"
        cut, whole = (
            desk.run(line, "--json", "--limit", "1"),
            desk.run(line, "--json", "--limit", "0"),
        )
        assert len(cut.stdout.splitlines()) == 1 < len(whole.stdout.splitlines()), words
        assert "--limit 0" in cut.stderr, words
        assert "--limit 0" not in whole.stderr, words
    for number in range(100, 122):
        desk.send(number, HOA_SON)
    saved = desk.run("search --office 'hoa son' --csv").stdout
    assert len(list(csv.DictReader(io.StringIO(saved)))) == 24


def test_the_help_has_a_start_and_a_guess_leads_to_a_command():
    def run(*words: str):
        return CliRunner().invoke(axis, ["--lang", "en", *words], prog_name="axis")

    assert list(next(iter(SECTIONS.values()))) == ["status", "search", "stuck", "trace", "doctor"]
    assert run("help").stdout == run("--help").stdout
    assert run("help", "office", "list").stdout == run("office", "list", "--help").stdout
    expected = {"list": "search", "resend": "retry", "watch": "search --follow", "log": "trace"}
    for guess, call in (expected | {"export": "audit export"}).items():
        assert f"axis {call}" in run(guess).stderr
    for call in {call for calls in GUESSES.values() for call in calls}:
        assert run(*call.split(), "--help").exit_code == 0, call
