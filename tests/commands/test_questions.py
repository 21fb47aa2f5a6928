"""One command answers each of an administrator's everyday questions, completely."""

from __future__ import annotations

import re
import shlex
from datetime import UTC, date, datetime, timedelta
from itertools import permutations, product
from pathlib import Path

import openpyxl
import pytest
import sqlalchemy as sa
from msgspec import structs

from axis.commands import search, status
from axis.delivery.transport.states import OperatorAction
from axis.envelope.values import BusinessInfo, BusinessType
from axis.services.accounts import os_account
from axis.store.access_log import list_access_log_entries
from axis.store.engine import transaction
from axis.store.tables.delivery import PACKAGE
from tests.adapters.console.sent import HOA_SON, move_in_time, submit_unvalidated
from tests.commands.questions import CIRCULAR, PHONE, Desk, open_desk
from tests.support.documents import G22, H14, H41, document
from tests.support.paths import CHECKOUT

FIVE, REFUSED, HELD = "05/VPCP-TTĐT", "9/VPCP-TTĐT", "3680/VPCP-TTĐT"


@pytest.fixture
def desk(sqlite_engine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Desk:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.delenv("LINES", raising=False)
    return open_desk(sqlite_engine, tmp_path)


def list_numbers(rows: list[dict]) -> list[str]:
    return [row["sign"] for row in rows]


def test_each_everyday_question_is_answered_by_one_command(desk: Desk):
    lacking = desk.run("status 7816/vpcp-ttdt")
    assert lacking.exit_code == 3
    assert re.search(f"UBND xã Hòa Sơn .* {PHONE}\n", lacking.stdout)
    assert desk.run("status", FIVE, "--wait").exit_code == 0
    desk.run("search --sender 'nghe an' --from 7d -o week.xlsx")
    assert [row[0] for row in openpyxl.load_workbook("week.xlsx").active.values][1:] == [
        REFUSED,
        FIVE,
    ]
    (refused,) = desk.rows("search --state refused --from yesterday")
    assert (refused["sign"], refused["cause"]) == (REFUSED, "signature.missing")
    assert refused["reason"]
    assert list_numbers(desk.rows("search quan ly dat")) == [HELD]
    (offline,) = desk.rows("reach --state offline")
    assert (offline["office"], offline["waiting"], offline["phone"]) == (HOA_SON, 1, PHONE)
    assert list_numbers(desk.rows("stuck --older 2h")) == [CIRCULAR]
    (commune,) = desk.rows("status --office 'hoa son'")
    assert (commune["well"], commune["state"], commune["waiting"]) == (False, "silent", 1)
    assert list_numbers(desk.rows("stuck --office 'cao bang'")) == [HELD]
    desk.send(12, H41)
    assert len(desk.rows("retry --office 'hoa son' --office h41 --why x")) == 2
    (overview,) = desk.rows("status")
    assert not overview["well"]
    assert {"silent", "stuck"} <= {problem["name"] for problem in overview["problems"]}


def test_whatever_a_caller_quotes_finds_the_document(desk: Desk):
    five = desk.world.package(desk.ids[FIVE])
    delivery = desk.world.deliveries(five.id)[G22].id
    quoted = {
        FIVE: ("5/VPCP-TTĐT", "005/vpcp-ttdt", five.document_id, str(delivery), five.digest.hex()),
        HELD: ("3680/vpcp-ttdt", desk.doc_id, "held.edxml"),
        REFUSED: ("09/VPCP-TTĐT",),
    }
    for number, names in quoted.items():
        for name in names:
            for command in ("status", "trace", "search"):
                assert list_numbers(desk.rows(command, name)) == [number], (command, name)
    for words in ("số 5", "5", "thu thue", "Số: 05 / VPCP - TTĐT", "công văn 5/VPCP-TTĐT"):
        assert list_numbers(desk.rows("status", words)) == [FIVE], words
    assert desk.run("status", HELD).exit_code == 3
    assert desk.run("status", REFUSED).exit_code == 1
    assert list_numbers(desk.rows("status", FIVE, CIRCULAR)) == [FIVE, CIRCULAR]
    assert list_numbers(desk.rows("peer held")) == [HELD]


def test_a_near_miss_is_suggested_and_several_matches_are_listed(desk: Desk):
    mistyped = desk.run("status 7861/VPCP-TTĐT")
    assert mistyped.exception.code == "document.unknown"
    assert CIRCULAR in mistyped.stderr
    assert HOA_SON in desk.run("search --office 'hoa sonn'").stderr
    other = desk.send(7816, G22, sender=H14)
    both = desk.run("status", CIRCULAR)
    assert (both.exception.code, both.stdout) == ("document.ambiguous", "")
    assert "Cao Bằng" in both.stderr
    assert desk.rows("status --sender h14", CIRCULAR)[0]["package_id"] == str(other)
    assert desk.refusal("status --sender h14", FIVE) == "selection.excluded"
    assert len(desk.rows("park --why x --sender g22 --document", CIRCULAR)) == 1
    assert desk.refusal("park --why x --document", CIRCULAR) == "document.ambiguous"


def test_the_status_at_one_recipient_ignores_the_others(desk: Desk):
    assert desk.run("status --office h41", CIRCULAR).exit_code == 0
    assert desk.run("status --office 'hoa son'", CIRCULAR).exit_code == 3


def test_an_office_that_does_not_get_the_document_is_named(desk: Desk):
    (both,) = desk.rows("status --office g22 --office 'hoa son'", FIVE)
    assert (both["delivered"], both["not_recipients"]) == (False, [HOA_SON])
    key = desk.send(30, HOA_SON)
    desk.world.order(OperatorAction.REDIRECT, desk.world.deliveries(key)[HOA_SON], to=H41)
    desk.world.take(next(d for d in desk.world.deliveries(key).values() if d.redirect_of))
    first = desk.run("status 30 --office 'hoa son'")
    assert (first.exit_code, "Nghệ An" in first.stdout) == (1, True)
    assert desk.run("status 30 --office h41").exit_code == desk.run("status 30").exit_code == 0


def test_a_citation_is_taken_with_its_date_and_sender(desk: Desk):
    desk.send(50, H41, subject="V/v thực hiện Quyết định số 777/QĐ-BYT")
    cited = desk.run("status 777")
    assert (cited.exception.code, "50/VPCP-TTĐT" in cited.stderr) == ("document.unknown", True)
    other = desk.send(7816, G22, sender=H14)
    day = f"{desk.world.package(other).issued_on:%d/%m/%Y}"
    (found,) = desk.rows("status", f"Công văn số {CIRCULAR} ngày {day} của UBND tỉnh Cao Bằng")
    assert found["package_id"] == str(other)
    for rest in ("ngày 02/01/2001", "ngày 30/02", "của Sở Không Có", "Bộ Y tế", "3680"):
        assert desk.refusal("status", f"số {FIVE} {rest}") == "selection.excluded", rest
    desk.send(51, H41, subject=f"V/v triển khai Công văn số {FIVE} về bồi dưỡng")
    for subject in (f"V/v triển khai Công văn số {FIVE} về bồi dưỡng", "V/v bồi dưỡng"):
        assert list_numbers(desk.rows("status", subject)) == ["51/VPCP-TTĐT"]
    assert list_numbers(desk.rows("status", f"Công văn số {FIVE} V/v thu thuế")) == [FIVE]
    assert list_numbers(desk.rows("status", "công văn 3680")) == [HELD]
    for text in (f"{FIVE}, {HELD}", f"số {FIVE} {HELD}"):
        assert list_numbers(desk.rows("status", text)) == [FIVE, HELD]
    assert desk.rows("status", f"công văn khẩn {CIRCULAR} {day} Cao Bằng") == [found]
    desk.send(52, H41, subject=f"V/v {FIVE} thu thuế")
    assert desk.refusal("status", f"V/v {FIVE} thu thuế") == "document.ambiguous"
    assert "Also matches: 52/" in desk.run("status", f"{FIVE} thuế").stdout


def test_a_refused_sending_is_reported_until_a_later_one_reaches_its_recipients(desk: Desk):
    histories = product(permutations(("first", "refused", "last")), (H14, HOA_SON))
    for number, (order, last) in enumerate(histories, 100):
        to = {"first": (H41,), "refused": (H14, "H99.9"), "last": (last,)}
        keys = {name: desk.send(number, *to[name]) for name in order}
        for seconds, key in enumerate(keys.values()):
            move_in_time(desk.world, key, datetime.now(UTC) - timedelta(seconds=9 - seconds))
        is_open = last != H14 or order[-1] == "refused"
        notice = " ".join(desk.run(f"status {number}/VPCP-TTĐT").stdout.partition("\n!")[2].split())
        is_missed = last != H14
        assert (str(keys["refused"]) in notice, "Cao Bằng" in notice) == (is_open, is_missed), order
    assert len(desk.rows("search --state refused --recipient h14")) == 12


def test_a_waiting_or_refused_recall_with_its_own_number_is_reported(desk: Desk):
    original = desk.world.package(desk.send(31, H41))
    business = BusinessInfo(doc_type=BusinessType.RECALL, document_id=original.document_id)
    recall = structs.replace(document(32, to=(H41,)), business=business)
    waiting = submit_unvalidated(desk.world, desk.world.sign(recall), "vpcp", datetime.now(UTC))
    refused = desk.send(33, H41, "H99.9", business=business)
    assert str(refused) in desk.run("trace 31/VPCP-TTĐT").stdout
    assert desk.rows("status 31")[0]["undelivered_packages"] == [str(refused), str(waiting)]
    desk.send(34, H41, business=business)
    assert desk.rows("status 31")[0]["undelivered_packages"] == [str(waiting)]


def test_a_citation_finds_a_refused_document_with_another_offices_number(desk: Desk):
    accepted = desk.send(9, G22, sender=H14)
    (found,) = desk.rows("status", f"{REFUSED} của Ủy ban nhân dân tỉnh Nghệ An")
    assert found["cause"] == "signature.missing"
    assert desk.rows("status", REFUSED)[0]["package_id"] == str(accepted)
    assert f"Also matches: {REFUSED}" in desk.run("status", REFUSED).stdout


def test_a_citations_date_chooses_between_a_refused_and_an_accepted_document(desk: Desk):
    refused, accepted = desk.send(61, "H99.9"), desk.send(61, H41, subject="V/v khác")
    with transaction(desk.world.engine) as connection:
        redate = sa.update(PACKAGE).where(PACKAGE.c.id == accepted)
        connection.execute(redate.values(issued_on=date(2020, 1, 2)))
    for key, day in ((refused, "30/09/2015"), (accepted, "02/01/2020")):
        assert desk.rows("status", f"61/VPCP-TTĐT ngày {day}")[0]["package_id"] == str(key)


def test_a_returned_document_has_one_cause_and_names_the_senders_phone(desk: Desk):
    desk.rows("office contact", G22, "--phone", "080 43 100")
    key = desk.send(40, H41)
    desk.world.take(desk.world.deliveries(key)[H41], keep=False)
    desk.world.report("02", document(40, to=(H41,)), by=H41)
    (found,), (waiting,) = desk.rows("search --state returned"), desk.rows("stuck --office h41")
    assert found["next"] == waiting["next"]
    returned = desk.run("status 40")
    assert (returned.exit_code, "080 43 100" in returned.stdout) == (1, True)
    assert desk.run("status --wait", "40/VPCP-TTĐT", CIRCULAR).exit_code == 1


def test_a_province_is_found_by_name_although_a_closed_office_has_it_too(desk: Desk):
    Path("board.csv").write_text(
        f"code,name,level,parent_code\nH41.30,Ban dự án Nghệ An,provincial,{H41}\n", "utf-8"
    )
    desk.rows("office import board.csv")
    desk.rows("office close H41.30 --on 2026-01-01 --basis x")
    assert desk.rows("reach --province 'nghe an'") == desk.rows("reach --province", H41) != []


def test_an_action_never_guesses_and_records_the_codes(desk: Desk):
    assert desk.refusal("park --office ubnd --why x --yes") == "selection.ambiguous"
    assert desk.rows("park --office 'hoa son' --why x --yes")[0]["moved"]
    assert desk.rows("admin acts --command park")[0]["arguments"]["address"] == HOA_SON


def test_an_invalid_selection_is_refused(desk: Desk):
    assert desk.refusal("search --from today --until yesterday") == "selection.period"
    assert desk.refusal("stuck --cause no-sistem") == "selection.unknown"
    assert desk.refusal("search", *["--office", H41] * 201) == "selection.too-many"
    assert desk.run("search --from 31/02/2026").exit_code == 2


@pytest.mark.parametrize(("outcome", "exit_code"), [("confirm", 0), ("cancel", 1)])
def test_waiting_ends_with_the_outcome(desk: Desk, monkeypatch, outcome, exit_code):
    world, pauses = desk.world, []
    delivery = world.deliveries(desk.ids[CIRCULAR])[HOA_SON]

    def pause(_seconds: float) -> None:
        pauses.append(_seconds)
        if len(pauses) == 2 and outcome == "confirm":
            world.take(delivery)
        elif len(pauses) == 2:
            world.order(OperatorAction.GIVE_UP, delivery)

    assert desk.run("status --wait --timeout 0s", CIRCULAR).exit_code == 3
    monkeypatch.setattr(status.time, "sleep", pause)
    assert desk.run("status --wait", CIRCULAR).exit_code == exit_code
    assert len(pauses) == 2


def test_following_prints_each_new_or_changed_document_once(desk: Desk, monkeypatch):
    world = desk.world
    steps = iter(
        (
            lambda: None,
            lambda: desk.send(20, HOA_SON),
            lambda: desk.send(21, H41),
            lambda: world.take(world.deliveries(desk.ids[CIRCULAR])[HOA_SON]),
            lambda: None,
        )
    )

    def pause(_seconds: float) -> None:
        next(steps, lambda: (_ for _ in ()).throw(KeyboardInterrupt))()

    monkeypatch.setattr(search.time, "sleep", pause)
    rows = desk.rows("search --recipient 'hoa son' --follow")
    assert [(row["sign"], row["received"]) for row in rows] == [
        (CIRCULAR, 3),
        ("20/VPCP-TTĐT", 0),
        (CIRCULAR, 4),
    ]


def test_status_needs_the_reader_role_and_is_logged(desk: Desk, monkeypatch):
    def list_read() -> list[str]:
        with transaction(desk.world.engine) as connection:
            entries = list_access_log_entries(connection, until=datetime.now(UTC))
            return [str(entry.package_id) for entry in entries if entry.action == "status"]

    shown = [desk.rows("status", name)[0]["package_id"] for name in ("thu thue", HELD)]
    assert list_read() == shown[::-1]
    assert [row["action"] for row in desk.rows("audit readings --why x", HELD)] == ["status"]
    desk.rows("admin add --all --why x", os_account.get_os_account())
    monkeypatch.setattr(os_account, "get_os_account", lambda: "stranger")
    for line in ("status", "status 7861/VPCP-TTĐT", "status --office h41", "trace 7816"):
        refused = desk.run(line)
        assert refused.exception.code == "admin.not-permitted"
        assert "7816" not in refused.output


@pytest.mark.parametrize("page", ["docs/operate/find.md", "docs/vi/tra-cuu.md"])
def test_the_commands_of_the_guide_work(desk: Desk, page: str):
    text = (CHECKOUT / page).read_text(encoding="utf-8")
    lines = re.findall(r"^axis (.*)", text, re.MULTILINE)
    assert len(lines) == 18
    desk.send(12, H41)
    for line in lines:
        result = desk.run("", *shlex.split(line, comments=True))
        assert isinstance(result.exception, SystemExit | None), line
        assert result.exit_code != 2, line
        # What was sent just before midnight is not of today or this week.
        assert result.stdout or "--from" in line, line
        is_table = not {"--csv", "--json"} & set(line.split())
        assert not is_table or max(map(len, result.stdout.splitlines()), default=0) <= 80, line


@pytest.mark.usefixtures("same_hour")
def test_the_totals_of_today_do_not_wait_for_the_scheduler(engine, tmp_path: Path):
    desk = open_desk(engine, tmp_path)
    (before,) = desk.rows("status")
    desk.world.now = datetime.now(UTC)
    sent = desk.world.send(document(77, sender=H41, to=(G22, H14)), system="nghean")
    desk.world.take(desk.world.deliveries(sent)[G22])
    (after,) = desk.rows("status")
    added = {name: after[name] - before[name] for name in ("documents", "deliveries", "confirmed")}
    assert added == {"documents": 1, "deliveries": 2, "confirmed": 1}
