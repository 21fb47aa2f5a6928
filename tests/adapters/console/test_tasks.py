"""The page of tasks and ``axis report tasks`` show the same tasks, within an account's scope."""

from __future__ import annotations

import csv
from datetime import date
from pathlib import Path

import openpyxl
import pytest
import sqlalchemy as sa

from adapters.console import tasks
from axis.store.engine import transaction
from axis.store.tables.delivery import PACKAGE
from tests.adapters.console.troubles import FOREIGN_SUBJECT, Troubles
from tests.support.commands import call
from tests.support.documents import G22, H14, H41

OVERDUE = {G22: 1, H14: 1, H41: 1}


def test_the_page_and_the_command_count_the_same_tasks(troubles: Troubles) -> None:
    rows = troubles.run("report", "tasks")
    assert [(row["office"], row["overdue"]) for row in rows] == list(OVERDUE.items())
    page = troubles.users["national"].get("/tasks")
    assert page.find("//tbody//span[@class='code']/text()") == list(OVERDUE)
    assert page.find("//tbody//td/span/text()") == [str(count) for count in OVERDUE.values()]
    listed = troubles.users["national"].get("/tasks", state="overdue")
    assert listed.find("//tbody//th/a/@href") == [
        f"/console/document/{row['package_id']}"
        for row in troubles.run("report", "tasks", "--overdue")
    ]
    found = troubles.users["national"].get("/tasks", q="nghe an")
    assert found.find("//tbody//span[@class='code']/text()") == [H41]


def test_a_province_sees_only_the_tasks_of_its_offices(troubles: Troubles) -> None:
    user, circular = troubles.users["operator"], troubles.packages["circular"]
    assert [row["office"] for row in troubles.run("report", "tasks", "--province", H41)] == [H41]
    (link,) = user.get("/tasks").find("//tbody//th/a/@href")
    own = user.get("/tasks", office=link.partition("office=")[2])
    for page in (own, user.get("/tasks", state="overdue")):
        assert page.find("//tbody//th/a/@href") == [f"/console/document/{circular}"]
    foreign = troubles.delivery("circular", H14).office_id
    assert user.request("GET", "/tasks", params={"office": foreign}).status == 403


def test_the_tasks_of_an_office_are_written_to_files(troubles: Troubles, tmp_path: Path) -> None:
    for name in ("tasks.csv", "tasks.xlsx"):
        words = ("report", "tasks", "--office", G22, "-o", str(tmp_path / name))
        assert call(troubles.world.axis, *words).exit_code == 0
    (row,) = csv.DictReader((tmp_path / "tasks.csv").read_text("utf-8-sig").splitlines())
    assert (row["sender"], row["due_on"], row["state"]) == (H14, "2015-10-30", "overdue")
    assert (
        FOREIGN_SUBJECT in list(openpyxl.load_workbook(tmp_path / "tasks.xlsx").active.values)[-1]
    )


def test_invalid_selections_are_refused(troubles: Troubles) -> None:
    axis, user = troubles.world.axis, troubles.users["national"]
    reversed_period = call(axis, "report", "tasks", "--from", "2026-11-02", "--until", "2026-11-01")
    assert reversed_period.exception.code == "report.period-reversed"
    assert call(axis, "report", "tasks", "--office", "X").exception.code == "report.office-unknown"
    assert call(axis, "report", "tasks", "--office", H41, "--province", H41).exit_code == 2
    queries = ({"state": "done"}, {"from": "2026-11-02", "to": "2026-11-01"}, {"office": "x"})
    assert [user.request("GET", "/tasks", params=q).status for q in queries] == [400, 422, 404]


def test_an_early_due_date_is_ignored_and_a_long_list_is_reused_within_its_scope(
    own_troubles: Troubles, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tasks, "_MIN_CACHED_TASKS", 1)
    circular, users = own_troubles.packages["circular"], own_troubles.users
    assert H41 in users["national"].get("/tasks").text
    update = sa.update(PACKAGE).where(PACKAGE.c.id == circular)
    with transaction(own_troubles.world.engine) as connection:  # as the first release stored it
        connection.execute(update.values(due_on=date(2015, 9, 29), issued_on=None))
    assert own_troubles.run("report", "tasks", "--office", H41) == []
    assert "29/09/2015" not in users["national"].get(f"/document/{circular}").text
    assert H41 in users["national"].get("/tasks").text
    assert users["operator"].get("/tasks").find("//tbody") == []
