"""For any selection, every command and page returns exactly the rows of what was sent."""

from __future__ import annotations

import csv
import io
import json
import random
import secrets
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import openpyxl
import pytest

from axis.services.installation.key_files import create_notary_key, write_key_file
from axis.trust.pki import write_crls
from tests.adapters.console.sent import (
    OFFICES,
    OPEN,
    Question,
    ask,
    move_in_time,
    send_history,
    submit_unvalidated,
)
from tests.adapters.console.troubles import open_console
from tests.support.batch_axis import World
from tests.support.commands import call
from tests.support.documents import H14, H41, document
from tests.support.installation import build

QUESTIONS = 30


class Trial:
    """An installation with a seeded history, and the ways to ask it."""

    def __init__(self, engine, home, seed: int) -> None:
        begun = datetime.now(UTC).replace(microsecond=0) - timedelta(hours=1)
        axis = build(home, engine, "amqp://unused", now=begun, authority="Selection")
        write_crls(axis.settings.path("certs"), now=begun, days=365)
        write_key_file(axis.settings.path(axis.settings.access.key), secrets.token_bytes(32))
        create_notary_key(axis.settings.path(axis.settings.notary.key))
        self.world, self.chance = World.open(axis), random.Random(seed)
        self.history = send_history(self.world, self.chance, 45)
        self.user = open_console(self.world).sign_in("quocgia", "operator")

    def spell(self, question: Question) -> list[tuple[str, str]]:
        """Return the filters as a person might type them."""
        fields = [
            (name, self.chance.choice(OFFICES[code][1]))
            for name in ("office", "sender", "recipient")
            for code in getattr(question, name)
        ]
        fields += [(name, key) for name in ("system", "state") for key in getattr(question, name)]
        fields += [("urgency", "urgent")] * question.is_urgent
        return fields + list(zip(("from", "to"), question.period or (), strict=False))

    def run(self, *words: str, fields=()):
        options = (part for name, value in fields for part in (f"--{name}", value))
        result = call(self.world.axis, *words, *options)
        assert isinstance(result.exception, SystemExit | None), (words, fields, result.exception)
        assert result.exit_code != 2, result.stderr
        return result

    def rows(self, *words: str, fields=()) -> list[dict]:
        lines = self.run(*words, "--json", fields=fields).stdout.splitlines()
        return [json.loads(line) for line in lines]

    def get(self, path: str, fields):
        page = self.user.request("GET", path, params=fields)
        assert page.status == 200, (path, fields, page.codes)
        return page


def read_csv(text: str) -> list[dict]:
    return list(csv.DictReader(io.StringIO(text.removeprefix("\ufeff"))))


@pytest.fixture
def trial(engine, tmp_path, cheap_passwords) -> Trial:
    return Trial(engine, tmp_path, seed=len(engine.name))


def test_a_search_returns_exactly_the_selected_documents_and_recipients(trial, tmp_path):
    found = 0
    for number in range(QUESTIONS):
        question = ask(trial.chance)
        fields, words = trial.spell(question), ["search", *question.word.split()]
        expected = [sent for sent in trial.history if question.matches_document(sent)]
        expected.sort(key=lambda sent: (sent.at, sent.id), reverse=True)
        ids, found = [str(sent.id) for sent in expected], found + bool(expected)

        whole = trial.run(*words, "--csv", fields=fields)
        listed = [row["package_id"] for row in read_csv(whole.stdout)]
        wrong = [sent for sent in trial.history if (str(sent.id) in listed) != (sent in expected)]
        assert (wrong, listed) == ([], ids), (question, wrong)
        assert whole.exit_code == (0 if ids else 1)
        cut = trial.run(*words, "--json", "--limit", "3", fields=fields)
        assert [json.loads(line)["package_id"] for line in cut.stdout.splitlines()] == ids[:3]
        assert (f" 3 of {len(ids)} " in cut.stderr) == (len(ids) > 3)

        rows = trial.rows(*words, "--by", "recipient", "--limit", "0", fields=fields)
        assert {(row["package_id"], row["recipient"]) for row in rows} == {
            (str(sent.id), address)
            for sent in expected
            for address in [
                r.address for r in sent.recipients if question.matches_recipient(sent, r)
            ]
            or [None]
        }, question

        fields.append(("q", question.word))
        pages = [trial.get("/search", fields)]
        while following := pages[-1].find("//a[@rel='next']/@href"):
            pages.append(trial.get(following[0].removeprefix("/console"), None))
        links = [link for page in pages for link in page.find("//tbody/tr/th/a/@href")]
        assert [link.rpartition("/")[2] for link in links] == ids, question
        assert pages[0].find("//@data-total") == [str(len(ids))] * bool(ids)
        for link in pages[0].find("//a[contains(@href, 'format=csv')]/@href"):
            download = trial.get(link.removeprefix("/console"), None)
            assert read_csv(download.text) == read_csv(whole.stdout)

        if number % 10 == 0:
            trial.run(*words, "-o", str(tmp_path / "rows.xlsx"), fields=fields[:-1])
            _, *cells = openpyxl.load_workbook(tmp_path / "rows.xlsx").active.values
            assert [row[-1] for row in cells] == ids
    assert found > QUESTIONS // 2


@pytest.mark.parametrize(
    "engine", [pytest.param("sqlite", marks=pytest.mark.slow), "postgresql"], indirect=True
)
def test_lists_of_deliveries_and_actions_select_exactly_the_same_rows(trial):
    found = 0
    for _ in range(QUESTIONS):
        state = trial.chance.choice(("pending", "pending", "stuck", "overdue", "parked", "failed"))
        question = replace(ask(trial.chance), word="", office=(), system=(), state=(state,))
        if trial.chance.random() < 0.5:
            question.recipient = tuple(trial.chance.sample(sorted(OFFICES), 3))
        expected = [
            (sent, recipient)
            for sent in trial.history
            for recipient in sent.recipients
            if question.matches_recipient(sent, recipient)
        ]
        fields, found = trial.spell(question), found + bool(expected)
        rows = trial.rows("stuck", fields=fields)
        assert sorted((row["package_id"], row["to"]) for row in rows) == sorted(
            (str(sent.id), recipient.address) for sent, recipient in expected
        ), question
        for by in ("cause", "system", "office", "province"):
            groups = trial.rows("stuck", "--by", by, fields=fields)
            assert sum(group["deliveries"] for group in groups) == len(expected), (by, question)
        if question.period or state == "failed":
            continue
        ids = {str(r.delivery_id) for _, r in expected if r.delivery_id}
        preview = trial.rows("park", "--why", "x", fields=fields)
        assert {row["delivery_id"] for row in preview} == ids, question
        page = trial.get("/stuck", fields)
        assert set(page.find("//input[@name='id']/@value")) == ids, question
        waiting = page.find("//section[h2/@id='unrouted']//li/a[1]/@href")
        assert {link.rpartition("/")[2] for link in waiting} == {
            str(sent.id) for sent, r in expected if not r.delivery_id
        }
        contacts = read_csv(trial.get("/stuck/contacts", fields).text)
        assert sum(int(row["Deliveries"]) for row in contacts) == len(expected), question
    assert found > QUESTIONS // 2


@pytest.mark.parametrize(
    "engine", ["sqlite", pytest.param("postgresql", marks=pytest.mark.slow)], indirect=True
)
def test_the_status_of_every_document_names_the_recipients_that_lack_it(trial):
    for sent in trial.history:
        delivered = [str(r.delivery_id) for r in sent.recipients if r.delivery_id]
        names = [sent.number, f"0{sent.number}".lower().replace("đ", "d"), str(sent.id), *delivered]
        result = trial.run("status", trial.chance.choice(names), "--json")
        (row,) = map(json.loads, result.stdout.splitlines())
        lacking = {r.address for r in sent.recipients if r.fate != "confirmed"}
        is_open = any(r.fate in OPEN for r in sent.recipients)
        assert row["package_id"] == str(sent.id)
        assert {r["recipient"] for r in row["by_recipient"] if r["lacks_it"]} == lacking, sent
        assert result.exit_code == (3 if is_open else 0 if sent.recipients and not lacking else 1)
        assert trial.rows("trace", sent.number)[0]["package_id"] == str(sent.id)
        page = trial.get(f"/document/{sent.id}", None)
        assert len(page.find("//li[@data-office]")) == len(lacking), sent
    for code, (system, names) in OFFICES.items():
        open_ = [r for sent in trial.history for r in sent.recipients if r.fate in OPEN]
        own = {
            str(r.delivery_id)
            for r in open_
            if code in (r.address, r.office) and r.fate in ("waiting", "fetched")
        }
        rows = trial.rows("inbox", system or "vpcp", "--office", names[-1])
        assert {row["delivery_id"] for row in rows} == own


def test_the_console_hides_no_other_sending_of_a_number(trial):
    world, now = trial.world, datetime.now(UTC)
    (first,) = world.relay(world.sign(document(27, to=(H41,))), system="vpcp")
    move_in_time(world, first, now - timedelta(hours=1))
    assert not trial.get(f"/document/{first}", None).find("//*[contains(@class, 'open-refusal')]")
    (refused,) = world.relay(world.sign(document(27, to=(H14, "H99.9"))), system="vpcp")
    move_in_time(world, refused, now)
    assert trial.get(f"/document/{first}", None).find("//*[contains(@class, 'open-refusal')]")

    (accepted,) = world.relay(world.sign(document(28, to=(H41,))), system="vpcp")
    waiting = submit_unvalidated(world, world.sign(document(28, to=(H14,))), "vpcp", now)
    links = trial.get("/search", {"q": "28/VPCP-TTĐT"}).find("//tbody/tr/th/a/@href")
    assert {link.rpartition("/")[2] for link in links} == {str(accepted), str(waiting)}
