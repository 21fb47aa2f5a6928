"""What an account has done and seen can be read without looking anything up."""

import re
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
import sqlalchemy as sa

from axis.errors import AxisError
from axis.operations.overview import _list_alarms
from axis.services.accounts import access_lists
from axis.services.accounts.access_log_days import find_tampered_days, record_daily_digests
from axis.services.installation.resources import open_sealer
from axis.settings import Settings
from axis.store.alarms import save_alarm
from axis.store.engine import transaction
from axis.store.tables.administrators import ADMIN_ACT, READING
from tests.support.bulk_deliveries import put

UUID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}")
WHY = ("--why", "kiểm tra")


@pytest.fixture
def run(with_roles):
    """Five letters wait for Thành Vinh."""
    (path := with_roles.home / "offices.csv").write_text(
        "code,name,level,parent_code\nH41,Nghệ An,provincial,\n"
        "H41.1,Thành Vinh,commune,H41\nH41.2,Cửa Lò,commune,H41\n",
        "utf-8",
    )
    with_roles.done("hoa", "office", "import", str(path))
    axis = SimpleNamespace(engine=with_roles.engine)
    with_roles.deliveries = put(axis, 5, at=datetime.now(UTC), address="H41.1", first=610)
    return with_roles


def list_readings(run, *words):
    return run.done("hoa", "audit", "readings", *words, *WHY)


@pytest.mark.parametrize("is_filter", [False, True])
def test_the_timeline_of_a_person_who_has_left_names_documents_and_offices(run, is_filter):
    run.env["AXIS_PEOPLE_TWO_PERSONS"] = '["redirect"]'
    chosen = ("--document", "610/VPCP-TTĐT") if is_filter else (str(run.deliveries[0].id),)
    redirect = ("redirect", *chosen, "--to", "H41.2", "--why", "sáp nhập", "--yes")
    run.done("hoa", "admin", "approve", run.refusal("lan", *redirect).facts["request"])
    run("lan", *redirect)
    assert run("lan", "search", "--from", "2020", "-o", str(run.home / "a.xlsx")).exit_code == 0
    run.done("hoa", "admin", "remove", "lan", "--yes")
    assert run.refusal("lan", "office", "list").code == "admin.departed"

    refused, download, action = (
        r["description"] for r in list_readings(run, "--by", "lan", "--all")
    )
    assert "axis office list" in refused
    assert all(part in download for part in ("5", "xlsx", "2020"))
    approval = run.done("hoa", "admin", "acts", "--command", "admin approve")[0]["description"]
    for text in (action, approval):
        assert all(part in text for part in ("610/VPCP-TTĐT", "Thành Vinh", "Cửa Lò", "lan", "hoa"))
        assert not UUID.search(text)
        assert "10000" not in text
    failures = run.done("hoa", "audit", "signins", "--failed", *WHY)
    assert [(row["account"], row["details"]) for row in failures] == [("lan", "axis office list")]


def test_an_action_of_version_1_2_is_described_with_its_document(run):
    run("lan", "park", key := str(run.deliveries[1].id), *WHY, "--yes")
    with transaction(run.engine) as connection:
        connection.execute(sa.update(ADMIN_ACT).values(arguments={"delivery_ids": [key]}))
    (row,) = run.done("hoa", "admin", "acts", "--command", "park")
    assert "611/VPCP-TTĐT" in row["description"]
    assert row["arguments"] == {"delivery_ids": [key]}


@pytest.mark.parametrize("size", [2, 5, 10_000])
@pytest.mark.parametrize(
    "words",
    [
        ("search", "--from", "2020", "--limit", "2"),
        ("search", "--from", "2020", "--by", "recipient", "--csv"),
        ("search", "--from", "2020", "--limit", "0"),
        ("park", "--office", "H41.1", "--limit", "3", *WHY),
        ("stuck", "--state", "routed", "--limit", "4"),
    ],
)
def test_a_list_is_found_by_exactly_the_documents_in_it(run, monkeypatch, words, size):
    monkeypatch.setattr(access_lists, "ROWS_PER_ENTRY", size)
    shown = set(re.findall(r"(61\d)/", run("lan", *words).stdout))
    for number in map(str, range(610, 615)):
        found = list_readings(run, f"{number}/VPCP-TTĐT", "--by", "lan")
        assert len(found) == (number in shown)
    counts = [int(row["criteria"].split()[0][5:]) for row in list_readings(run, "--by", "lan")]
    assert (sum(counts), len(counts)) == (len(shown), max(1, -(-len(shown) // size)))


@pytest.mark.parametrize(
    "words",
    [
        "status --office H41.1",
        "status 611/VPCP-TTĐT",
        "status 611/VPCP-TTĐX",
        "search --document 611/VPCP-TTĐX",
        "stuck --document 611/VPCP-TTĐX",
        "trace 612/VPCP-TTĐT",
        "receipt get 611/VPCP-TTĐT --office H41.2",
    ],
)
def test_a_command_is_found_by_exactly_the_documents_that_it_has_shown(run, words):
    output = run("lan", *words.split()).output
    for number in (f"{serial}/VPCP-TTĐT" for serial in range(610, 615)):
        is_shown = number in output and not words.startswith("receipt")  # it has no receipts
        assert bool(list_readings(run, number, "--by", "lan")) == is_shown, output


def test_a_list_is_recorded_with_the_values_of_its_filters_but_without_words(run):
    run("lan", "stuck", "--older", "2d", "--office", "thanh vinh")
    run("lan", "search", "bi", "mat", "--document", "611/VPCP-TTĐT")
    search, stuck = (row["criteria"] for row in list_readings(run, "--by", "lan"))
    assert "older=48h" in stuck
    assert "H41.1" in stuck
    assert not re.search("mat|611", search)


def test_an_action_that_changes_only_some_deliveries_says_how_many(run):
    first, second = (str(delivery.id) for delivery in run.deliveries[:2])
    run("lan", "give-up", first, *WHY, "--yes")
    assert run("lan", "park", first, second, *WHY, "--yes").exit_code == 1
    run("lan", "park", "--office", "H41.2", *WHY, "--yes")
    rows = run.done("hoa", "admin", "acts", "--by", "lan")
    assert [row["failure"] for row in rows] == ["0/0", "1/2", None]
    assert "1/2" in rows[1]["description"]


def test_the_name_of_a_system_cannot_claim_an_approval(run):
    run.done("hoa", "system", "add", "s9", "--name", "X (s8)”. Approved by an. “Y")
    run.done("hoa", "system", "token", "new", "s9")
    (row,) = run.done("hoa", "admin", "acts", "--command", "system token new")
    assert "Approved" in row["description"]
    assert "Approved" not in re.sub("“[^”]*”", "", row["description"])


def test_the_documents_of_a_list_cannot_be_changed_unnoticed(run):
    run("lan", "search", "--from", "2020")
    sealer = open_sealer(Settings(home=str(run.home)))
    record_daily_digests(run.engine, sealer, now=datetime.now(UTC) + timedelta(days=2))
    assert list(find_tampered_days(run.engine)) == []
    with transaction(run.engine) as connection:
        connection.execute(sa.update(READING).values(documents=None))
    assert len(list(find_tampered_days(run.engine))) == 1


def test_nothing_is_listed_if_it_cannot_be_recorded(run, monkeypatch):
    def refuse(*_, **__):
        raise AxisError("admin.not-recorded", reason="a test")

    monkeypatch.setattr("axis.services.accounts.access_log._add_access_entries", refuse)
    for words in (("search", "--from", "2020"), ("stuck", "--state", "routed"), ("inbox", "x")):
        done = run("lan", *words)
        assert (done.exit_code != 0, done.stdout) == (True, "")


def test_an_alarm_names_the_document_and_its_advice_keeps_the_id(run):
    key = str(run.deliveries[0].package_id)
    error = AxisError("signxml.disagreement", package=key, reason="a test")
    with transaction(run.engine) as connection:
        save_alarm(connection, error.refusal, key, at=datetime.now(UTC))
    (alarm,), _ = _list_alarms(run.engine, datetime.now(UTC), "en")
    assert "610/VPCP-TTĐT" in alarm.refusal.text()
    commands = re.findall("`axis (.*?)`", alarm.refusal.hint())
    assert [command.split()[-1] for command in commands] == [key, key]
    assert run("hoa", *commands[-1].split(), *WHY).exit_code == 0
