"""``axis policy`` and ``axis report weak-signatures`` as an administrator calls them."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from uuid import uuid4

import sqlalchemy as sa

from axis.store.engine import open_engine, transaction
from axis.store.tables.delivery import PACKAGE
from tests.support.policy_commands import Call, axis, database

__all__ = ["axis", "database"]


def test_a_decision_is_explained_and_is_the_exit_code(axis: Call) -> None:
    code, out, _ = axis("policy", "check", "H49.12", "G22", "new", "--json")
    told = json.loads(out)
    assert (code, told["allowed"], told["reason"]) == (1, False, "theo quy chế")
    code, out, _ = axis("policy", "check", "H49", "G22", "new", "--json")
    assert (code, json.loads(out)["rule"]) == (0, None)
    assert axis("policy", "check", "H49.12", "G22", "status")[0] == 0
    code, _, err = axis("policy", "check", "X99", "G22", "new")
    assert (code, err.split(":")[0]) == (1, "office.unknown")
    code, _, err = axis("policy", "check", "H49", "X99", "new")
    assert (code, err.split(":")[0]) == (1, "recipient.unknown")


def test_leave_to_sign_weakly_needs_a_date_and_a_reason(axis: Call) -> None:
    assert axis("policy", "signing", "old-eoffice", "legacy-sha1")[0] == 2
    code, _, err = axis(
        "policy", "signing", "none", "legacy-sha1", "--until", "2030-01-01", "--reason", "cũ"
    )
    assert (code, err.split(":")[0]) == (1, "system.unknown")
    done = axis(
        "policy", "signing", "old-eoffice", "legacy-sha1", "--until", "2030-01-01", "--reason", "cũ"
    )
    assert done[0] == 0
    kinds = [json.loads(line)["kind"] for line in axis("policy", "list", "--json")[1].splitlines()]
    assert kinds == ["rule", "signing"]
    assert axis("policy", "signing", "old-eoffice", "strict")[0] == 0
    states = [
        json.loads(line)["state"] for line in axis("policy", "list", "--json")[1].splitlines()
    ]
    assert states == ["active", "over"]


def test_weakly_signed_packages_are_counted_by_system(axis: Call, tmp_path: Path) -> None:
    now = datetime.now(UTC)
    until = (now + timedelta(days=9)).date().isoformat()
    axis("policy", "signing", "old-eoffice", "legacy-sha1", "--until", until, "--reason", "cũ")
    (row,) = map(json.loads, axis("report", "weak-signatures", "--json")[1].splitlines())
    assert (row["system_id"], row["packages"]) == ("old-eoffice", 0)
    engine = open_engine(database(tmp_path))
    with transaction(engine) as connection:
        for weak, at, accepted in (
            ("legacy-sha1", now - timedelta(days=1), True),
            ("legacy-sha1", now - timedelta(days=2), True),
            ("legacy-unsigned", now - timedelta(days=2), True),
            ("legacy-sha1", now - timedelta(days=40), True),
            ("legacy-sha1", now - timedelta(days=1), False),
            (None, now - timedelta(days=1), True),
        ):
            connection.execute(
                sa.insert(PACKAGE).values(
                    id=uuid4(),
                    system_id="old-eoffice",
                    digest=uuid4().bytes * 2,
                    size_bytes=1,
                    door="test",
                    received_at=at,
                    decided_at=at,
                    accepted=accepted,
                    weak=weak,
                )
            )
    engine.dispose()
    rows = list(map(json.loads, axis("report", "weak-signatures", "--json")[1].splitlines()))
    assert [(row["weak"], row["packages"]) for row in rows] == [
        ("legacy-sha1", 2),
        ("legacy-unsigned", 1),
    ]
    assert axis("report", "weak-signatures")[0] == 0


def test_a_legacy_policy_includes_its_last_day_in_vietnam(axis: Call) -> None:
    words = ("policy", "signing", "old-eoffice", "legacy-sha1", "--why", "cũ", "--json", "--until")
    for until, end in (
        ("31/12/2030", "2030-12-31T17:00:00.000Z"),
        ("14h30 31/12/2030", "2030-12-31T07:30:00.000Z"),
    ):
        assert json.loads(axis(*words, until)[1])["until"] == end
    assert axis(*words, "9999-12-31")[0] == axis("policy", "list")[0] == 0


def test_a_list_without_parents_and_an_assignment_without_effect_are_reported(
    axis: Call, tmp_path: Path
) -> None:
    rows = "code,name,level\nH90,UBND tỉnh Mẫu,provincial\nH90.01,UBND xã Mẫu,commune\n"
    (tmp_path / "flat.csv").write_text(rows, encoding="utf-8")
    code, out, err = axis("office", "import", "flat.csv")
    assert (code, "directory.no-parents" in out + err) == (0, True)
    words = ("system", "assign", "old-eoffice", "H90", "--json")
    code, out, err = axis(*words, "--below")
    assert (code, json.loads(out)["offices"], "H90" in err) == (0, 1, True)
    assert axis(*words)[2] == ""
