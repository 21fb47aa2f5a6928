"""``axis peer check`` describes every stand-in for the national axis, and leaves nothing behind."""

import asyncio
import json
import random
import re
from contextlib import contextmanager
from dataclasses import astuple, fields, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from types import SimpleNamespace

import pytest

from adapters.peer.check.packages import CheckPackageBuilder, read_check_mark
from adapters.peer.check.texts import ASSUMPTIONS
from axis.directory.importing import plan_office_import
from axis.directory.systems import NewSystem, plan_new_system
from axis.directory.values import ReceiveMethod
from axis.ledger.entry import EntrySealer
from axis.services.installation.resources import open_sealer
from axis.settings import DatabaseSettings, Settings
from axis.store.directory_changes import update_directory
from tests.adapters.peer.national import LINK, province
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document, package
from tests.support.national_axis import (
    MOVE_SWITCHES,
    SECRET,
    SETTINGS,
    SYSTEM,
    Behaviour,
    NationalAxis,
)
from tests.support.paths import CHECKOUT
from tests.support.rebuilding import rebuild

__all__ = ["province"]
LOCAL = (H41, "H41.1", "H41.2")
TAKEN = ("999.99.99.Z99", "999.99.99.Z98")  # by the directory and by the national list
OFFICES = f"""\
code,name,level,parent_code
{H41},Tỉnh,provincial,
H41.1,Sở,provincial,{H41}
H41.2,Xã,commune,{H41}
{G22},Văn phòng Chính phủ,central,
{TAKEN[0]},Khác,central,
"""
UNTESTED = dict.fromkeys(("size-limit", "wrong-secret"), ("not-testable", "not-harmless", {}))


@pytest.fixture
def open_link(sqlite_engine, tmp_path):
    """Return a context manager that links a province without any process to a new stand-in."""
    database = DatabaseSettings(url=str(sqlite_engine.url))
    axis, now = (
        SimpleNamespace(settings=Settings(home=str(tmp_path), database=database)),
        datetime.now(UTC),
    )
    system = NewSystem(
        system_id="own", name="", receives_by=ReceiveMethod.POLL, connected=True, codes=LOCAL
    )
    for plan in (
        partial(plan_office_import, data=OFFICES.encode(), now=now, source="test"),
        partial(plan_new_system, new=system, now=now),
    ):
        update_directory(sqlite_engine, plan, kind="import", by="test", at=now)
    (tmp_path / "salt.key").write_bytes(b"s" * 32)
    (tmp_path / "salt.key").chmod(0o600)
    (tmp_path / "secret").write_text(SECRET)

    @contextmanager
    def link(behaviour=SETTINGS["default"]):
        offices = [{"code": code, "name": code} for code in (*LOCAL, G22, TAKEN[1])]
        with NationalAxis(set(LOCAL), offices, behaviour) as nation:
            options = ("--protocol", "vxp", "--system-id", SYSTEM, "--url", nation.url)
            call(axis, "peer", "add", "vdxp", *options, "--secret-file", str(tmp_path / "secret"))
            yield nation, partial(call, axis, "peer", "check", "vdxp")

    return link


def run(check, *options):
    """Return the exit code and the findings that are not confirmed."""
    result = check("--yes", "--json", *options)
    assert result.stdout, result.exception
    return result.exit_code, {
        row["question"]: (row["result"], row["reason"], row["facts"])
        for row in json.loads(result.stdout)["findings"]
        if row["result"] != "confirmed"
    }


def expect(behaviour):
    found = dict(UNTESTED)

    def differs(question, reason, **facts):
        found[question] = "different", reason, facts

    if not behaviour.rebuilds:
        differs("rebuilding", "bytes-kept")
        differs("signature", "signature-kept")
    if behaviour.obeys_to:
        differs("to-header", "to-obeyed")
    if behaviour.skips_unknown:
        differs("unknown-recipient", "others-reached")
    if behaviour.lists_confirmed:
        differs("confirmed-rows", "still-listed", states="done, fail")
    if not behaviour.has_count:
        differs("count", "refused", answer="HTTP 404")
    if behaviour.refusal_status == 400:
        differs("refusal-status", "status-with-number", status="400")
    if behaviour.refusal_status > 400:
        differs("refusal-status", "status-without-number", status=str(behaviour.refusal_status))
        found["error-numbers"] = "not-testable", "no-numbers", {}
    if behaviour.sent_list == "other-words":
        differs("sent-words", "other-words", before="CHUA_NHAN", done="DA_NHAN", fail="LOI")
    if behaviour.sent_list == "missing":
        differs("sent-list", "refused", answer="HTTP 404")
        found["sent-words"] = found["sent-times"] = "not-testable", "no-sent-list", {}
    if behaviour.lists_both_codes:
        differs("office-codes", "both-codes", count=2)
    return found


def list_touched(nation):
    """Return the ids that the client has downloaded or confirmed."""
    requests = [
        r for r in nation.requests if r[1] in {"/downloadEdoc", "/getEdoc", "/updateStatus"}
    ]
    return {headers["XroadVnpt-docId"] for _, _, headers, _ in requests}


def combine(seed):
    chance = random.Random(seed)
    choices = zip(*map(astuple, SETTINGS.values()), strict=True)
    return Behaviour(*(chance.choice(sorted(set(values))) for values in choices))


@pytest.mark.slow
def test_every_setting_gets_its_own_report_and_real_traffic_is_left_alone(open_link):
    varied = {
        f.name for b in SETTINGS.values() for f in fields(b) if getattr(b, f.name) != f.default
    }
    assert varied == {f.name for f in fields(Behaviour)} - MOVE_SWITCHES
    behaviours, reports = {*SETTINGS.values(), *map(combine, range(4))}, set()
    for behaviour in behaviours:
        with open_link(behaviour) as (nation, check):
            nation.post(package(document(1, sender=H41, to=("H41.1",))), is_from_client=True)

            def add_traffic(operation, nation=nation):
                if operation == "sendEdoc":
                    nation.post(package(document(2, sender=G22, to=("H41.1",))))

            nation.fault = add_traffic
            code, found = run(check)
        assert (code, found) == (int(behaviour != Behaviour()), expect(behaviour)), behaviour
        reports.add(json.dumps(found))
        real = [copy for copy in nation.select() if "THỬ KẾT NỐI" not in copy.original.decode()]
        assert nation.list_unconfirmed() == real
        assert list_touched(nation) == nation.copies.keys() - {copy.id for copy in real}
        assert nation.count_uploads() == 12
        tests = b"".join(copy.original for copy in nation.select() if copy not in real).decode()
        headers = "".join(str(headers) for _, _, headers, _ in nation.requests)
        assert {*re.findall(r"OrganId>([^<\s]+)</", tests)} <= {*LOCAL, "H41", "999.99.99.Z97"}
        assert [code for code in ("G22", *TAKEN) if f'{code}"' in headers] == []
    assert len(reports) == len(behaviours)


def test_nothing_is_sent_without_confirmation_or_to_an_outside_office(open_link, tmp_path):
    with open_link() as (nation, check):
        preview = json.loads(check("--json").stdout)
        assert (preview["offices"], preview["packages"]) == (list(LOCAL), 12)
        for code in (G22, "X1"):
            assert check("--yes", "--office", code).exception.code == "peer.check-not-local"
        assert check("--yes", "--output", str(tmp_path / "missing/report.json")).exit_code
        assert check("--yes", "--timeout", "nan").exit_code == 2
    assert nation.requests == []


def test_a_province_without_offices_is_told_so(sqlite_engine, tmp_path):
    database = DatabaseSettings(url=str(sqlite_engine.url))
    axis = SimpleNamespace(settings=Settings(home=str(tmp_path), database=database))
    options = ("--protocol", "vxp", "--system-id", SYSTEM, "--secret-file", "secret")
    call(axis, "peer", "add", "vdxp", "--url", "https://vxp.test", *options)
    assert call(axis, "peer", "check", "vdxp").exception.code == "peer.check-offices"


def test_the_report_file_has_every_question_and_nothing_private(open_link, tmp_path):
    with open_link(SETTINGS["other-words"]) as (nation, check):
        printed = check("--yes", "--output", str(tmp_path / "report.json")).stdout
    text = (tmp_path / "report.json").read_text()
    assert [row["question"] for row in json.loads(text)["findings"]] == list(ASSUMPTIONS)
    assert [x for x in (SECRET, SYSTEM, "127.0.0.1", "H41", "THỬ", "Don vi") if x in text] == []
    page = (CHECKOUT / "docs/reference/national-link.md").read_text()
    assert [name for name in ASSUMPTIONS if name not in printed or f"`{name}`" not in page] == []
    assert ("DA_NHAN" in printed, nation.list_unconfirmed()) == (True, [])


def test_an_office_that_is_registered_elsewhere_gets_no_test_document(open_link):
    with open_link() as (nation, check):
        nation.client_offices = {"H41.2"}
        one_office = {"to-header": ("not-testable", "one-office", {})}
        assert run(check) == (0, UNTESTED | one_office)
        assert {copy.to for copy in nation.select()} == {"H41.2"}
        code, found = run(check, "--office", "H41")
    assert (code, found["own-packages"]) == (3, ("not-testable", "not-accepted", {"answer": "19"}))


def test_other_times_and_changed_fields_are_reported(open_link):
    with open_link() as (nation, check):
        nation.rewrite = lambda body: rebuild(body).replace(b"CodeNumber>1", b"CodeNumber>9")

        def use_utc(_):
            for copy in nation.select():
                copy.at = f"{datetime.now(UTC) - timedelta(seconds=1):%Y-%m-%d %H:%M:%S}"

        nation.fault = use_utc
        _, found = run(check)
    assert found.pop("meaning") == ("different", "fields-changed", {"fields": "Code/CodeNumber"})
    for question in ("received-times", "sent-times"):
        *result, facts = found.pop(question)
        assert (*result, round(facts["minutes"] / 60)) == ("different", "time-shifted", -7)
    assert found == UNTESTED


@pytest.mark.parametrize("sent_list", ["guide", "missing"])
def test_a_real_package_of_a_participant_is_never_downloaded(open_link, sent_list):
    with open_link(Behaviour(sent_list=sent_list)) as (nation, check):

        def add_traffic(operation):
            if operation == "sendEdoc" and nation.count_uploads() == 1:
                nation.post(package(document(1, sender=H41, to=("H41.1",))), is_from_client=True)

        nation.fault = add_traffic
        code, found = run(check, "--timeout", "0")
    assert next(iter(nation.copies)) not in list_touched(nation)
    if sent_list == "guide":
        assert (code, found) == (0, UNTESTED)
    else:
        assert (code, found["rebuilding"]) == (3, ("not-testable", "real-traffic", {}))


@pytest.mark.parametrize("seed", range(3))
def test_lost_requests_never_cause_a_wrong_finding_about_the_settings(open_link, seed):
    chance, behaviour = random.Random(seed), combine(seed)
    with open_link(behaviour) as (nation, check):
        faults = ["drop", "lose", "page", *[None] * 20]
        nation.fault = lambda _: chance.choice(faults) if len(nation.requests) > 2 else None
        code, found = run(check, "--timeout", "0")
    expected = expect(behaviour)
    for question in ASSUMPTIONS:
        if found.get(question, [""])[0] != "not-testable":
            assert found.get(question, ())[:2] == expected.get(question, ())[:2], question
    assert code == 3 or nation.list_unconfirmed() == []


def test_packages_that_do_not_come_back_make_the_check_incomplete(open_link):
    with open_link() as (nation, check):
        nation._get_received_edoc_list = lambda *_: {"data": []}
        code, found = run(check, "--timeout", "0.1")
    assert (code, found["own-packages"][:2]) == (3, ("different", "not-returned"))
    assert found["to-header"] == ("not-testable", "no-copy", {})


def test_only_our_own_unaltered_mark_makes_a_test_package():
    sealer, now = EntrySealer(b"s" * 32), datetime.now(UTC)
    builder = CheckPackageBuilder(sealer=sealer, now=now, until=now)
    body, subject = builder.build_document(7, H41, ["H41.1"]), builder.format_subject(7, H41)
    assert read_check_mark(rebuild(body), sealer).number == 7
    forged = [
        replace(builder, sealer=EntrySealer(b"x" * 32)).build_document(7, H41, ["H41.1"]),
        body.replace(H41.encode(), G22.encode()),
        body.replace(subject.encode(), f"V/v thật {subject}".encode()),
        body.replace(b":7:", b":8:"),
        package(document(1, sender=H41)) + f"<!-- {subject} -->".encode(),
        subject.encode(),
    ]
    assert [read_check_mark(each, sealer) for each in forged] == [None] * len(forged)


@pytest.fixture
def linked(province):
    key = province.axis.settings.path("salt.key")
    key.write_bytes(b"s" * 32)
    key.chmod(0o600)
    return province


async def test_a_running_link_leaves_the_test_packages_to_the_command(linked):
    nation, loop = linked.nation, asyncio.get_running_loop()

    def let_the_link_go_first(operation):
        if operation == "getSentEdocList" and not list_touched(nation):
            nation.fault = lambda _: None
            asyncio.run_coroutine_threadsafe(linked.run_link(), loop).result()
            assert list_touched(nation) == nation.copies.keys()
            assert [copy.sender for copy in nation.select(status="done")] == [G22]
            rounds.append(operation)

    nation.post(package(document(1, sender=G22, to=(H41,))))
    nation.fault, rounds = let_the_link_go_first, []
    check = partial(call, linked.axis, "peer", "check", LINK, "--office", H41, "--office", H14)
    assert await asyncio.to_thread(run, check) == (0, UNTESTED)
    await linked.run_link()
    assert (len(rounds), nation.list_unconfirmed(), linked.list_held()) == (1, [], [])
    assert linked.query("select sender from package") == [(G22,)]


async def test_the_link_confirms_abandoned_test_packages_and_discards_no_imitation(linked):
    nation, now = linked.nation, datetime.now(UTC)
    ended = CheckPackageBuilder(sealer=open_sealer(linked.axis.settings), now=now, until=now)
    nation.post(ended.build_document(1, H41, [H14]))
    nation.post(ended.build_status(2, H14, about=(H41, 1)))
    nation.post(ended.build_document(3, H41, [H14]).replace(H41.encode(), G22.encode()))
    await linked.run_link()
    assert (nation.list_unconfirmed(), linked.list_held()) == ([], [])
    assert linked.query("select sender from package") == [(G22,)]
    assert len(linked.list_deliveries(H14)) == 1


async def test_without_a_sent_list_the_packages_of_a_busy_office_are_left_alone(linked):
    nation = linked.nation
    nation.behaviour = SETTINGS["no-sent-list"]
    await linked.send(package(document(1, sender=H41, to=(G22,))))
    await linked.run_link()
    linked.query("update peer_send set started_at = now() + interval '1 hour'")
    check = partial(call, linked.axis, "peer", "check", LINK, "--office", H41, "--timeout", "0")
    code, found = await asyncio.to_thread(run, check)
    assert (code, found["rebuilding"][1], list_touched(nation)) == (3, "real-traffic", set())
