"""Data on stdout has formats that programs can parse."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta
from uuid import UUID

import click
import pytest

from axis.commands.support.language import activate_language
from axis.commands.support.ledger_files import print_fields
from axis.commands.support.output import (
    print_json_object,
    print_message,
    print_refusal,
    print_result,
    print_rows,
)
from axis.errors import AxisError
from axis.ledger.events import LedgerEvent


def test_json_has_hex_digests_and_utc_instants(capsys: pytest.CaptureFixture[str]) -> None:
    print_json_object(
        {
            "sha256": b"\x00\xff",
            "at": datetime(2026, 3, 2, 1, 0, tzinfo=UTC),
            "id": UUID(int=1),
            "inner": [{"digest": b"\x01"}],
            "name": "Văn phòng",
            "none": None,
        }
    )
    assert json.loads(capsys.readouterr().out) == {
        "sha256": "00ff",
        "at": "2026-03-02T01:00:00Z",
        "id": "00000000-0000-0000-0000-000000000001",
        "inner": [{"digest": "01"}],
        "name": "Văn phòng",
        "none": None,
    }


def test_a_length_of_time_reads_the_same_for_programs_and_shortly_for_people(
    capsys: pytest.CaptureFixture[str],
) -> None:
    rows = [{"waits": timedelta(days=9, hours=3, seconds=5.5)}]
    print_rows(rows, as_json=True, columns=("waits",))
    assert json.loads(capsys.readouterr().out) == {"waits": "9 days, 3:00:05"}
    with activate_language("vi"):
        print_rows(rows, as_json=False, columns=("waits",))
    assert "9 ngày 3 giờ" in capsys.readouterr().out


@pytest.mark.parametrize("event", [LedgerEvent.CONTENT_FETCH, LedgerEvent.CONTENT_HANDOVER])
def test_the_uri_of_an_event_is_words_in_tables(
    event: LedgerEvent, capsys: pytest.CaptureFixture[str]
) -> None:
    print_rows([{"event": event.value}], as_json=False, columns=("event",))
    *_, shown = capsys.readouterr().out.split("─")
    assert shown.strip() in ("content fetch", "content handover")


def test_a_long_subject_does_not_hide_the_other_rows(capsys: pytest.CaptureFixture[str]) -> None:
    rows = [{"subject": "Đ" * 5000}]
    print_rows(rows, as_json=False, columns=("subject",))
    assert "Đ…" in (table := capsys.readouterr().out)
    assert table.count("\n") < 9
    print_rows(rows, as_json=True, columns=("subject",))
    assert json.loads(capsys.readouterr().out) == rows[0]


def test_a_narrow_terminal_drops_minor_columns_and_splits_no_id(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    monkeypatch.setenv("COLUMNS", "80")
    row = {"id": str(UUID(int=7)), "name": "Văn bản về " * 9, "state": "routed", "lane": "normal"}

    def shown(*spare: str) -> str:
        print_rows([row], as_json=False, columns=tuple(row), spare=spare)
        return capsys.readouterr().out

    assert row["id"] in shown()
    assert "normal" in shown("state")
    monkeypatch.setenv("COLUMNS", "65")
    table = shown("lane", "state")
    assert row["id"] in table
    assert "normal" not in table
    assert max(map(len, click.unstyle(table).splitlines())) <= 65


def test_reasons_of_the_ledger_are_words_in_tables_and_codes_for_programs(
    capsys: pytest.CaptureFixture[str],
) -> None:
    reasons = ("no-system", "status.not-addressed", "HTTP 500: a text (of others)")
    rows = [{"reason": reason} for reason in reasons]
    print_rows(rows, as_json=False, columns=("reason",))
    table = capsys.readouterr().out
    assert "the recipient's system is not connected yet" in table
    assert not any(code in table for code in reasons[:2])
    assert reasons[2] in table
    with activate_language("vi"):
        print_rows(rows, as_json=False, columns=("reason",))
        assert "hệ thống của nơi nhận chưa kết nối" in capsys.readouterr().out
    print_rows(rows, as_json=True, columns=("reason",))
    assert tuple(json.loads(line)["reason"] for line in capsys.readouterr().out.splitlines()) == (
        reasons
    )


def test_phrases_of_the_axis_are_translated_around_their_names(
    capsys: pytest.CaptureFixture[str],
) -> None:
    rows = [{"action": "create", "what": "permissions of system.h49", "will": "by password"}]
    with activate_language("vi"):
        print_rows(rows, as_json=False, columns=tuple(rows[0]))
        shown = capsys.readouterr().out
    assert all(text in shown for text in ("tạo mới", "quyền của system.h49", "bằng mật khẩu"))


def test_rows_are_json_lines_or_a_table_with_short_digests(
    capsys: pytest.CaptureFixture[str],
) -> None:
    rows = [{"digest": bytes(32), "name": "a"}, {"digest": bytes(32), "name": "b"}]
    print_rows(rows, as_json=True, columns=("name",))
    assert [json.loads(line)["name"] for line in capsys.readouterr().out.splitlines()] == ["a", "b"]
    print_rows(rows, as_json=False, columns=("digest", "name"))
    table = capsys.readouterr().out
    assert "0" * 12 in table
    assert "0" * 13 not in table


def test_fields_of_one_object_are_shown_in_the_users_words(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with activate_language("vi"):
        print_fields({"good": True, "entries": 115}, as_json=False)
    assert [line.split() for line in capsys.readouterr().out.splitlines()] == [
        ["đạt", "có"],
        ["số", "bản", "ghi", "115"],
    ]


#: A subject as a curious sender may write it: markup, colour, a title, a line of its own.
HOSTILE = "V/v [khẩn] họp [/qd] [link=https://a.vn]đây[/link]\x1b[31m\x9b2J\u202egnp\r\n2026 ok"
SHOWN = "V/v [khẩn] họp [/qd] [link=https://a.vn]đây[/link][31m2Jgnp 2026 ok"


def test_an_instant_is_vietnams_time_in_tables_and_utc_for_programs(
    capsys: pytest.CaptureFixture[str],
) -> None:
    row = {"due_at": "2026-12-21T13:12:16.000Z"}
    print_rows([row], as_json=False, columns=("due_at",))
    print_fields(row, as_json=False)
    assert capsys.readouterr().out.count("2026-12-21 20:12:16 UTC+7") == 2
    print_fields(row, as_json=True)
    assert "2026-12-21T13:12:16.000Z" in capsys.readouterr().out


def test_text_in_a_table_stays_text(capsys: pytest.CaptureFixture[str]) -> None:
    print_rows([{"subject": HOSTILE}], as_json=False, columns=("subject",))
    assert SHOWN in capsys.readouterr().out


def test_text_in_a_message_stays_on_its_line(capsys: pytest.CaptureFixture[str]) -> None:
    print_result("account {name} signs in through {provider}", name=HOSTILE, provider="x")
    print_message(f"7816: {HOSTILE}")
    print_refusal(AxisError("signin.account-taken", name=HOSTILE).refusal, "en")
    out, err = capsys.readouterr()
    assert out == f"account {SHOWN} signs in through x\n"
    assert err.startswith(f"7816: {SHOWN}\n")
    assert all(line.startswith(("7816", "signin.", "  ")) for line in err.splitlines())
    assert err.replace("\n", "").isprintable()


def test_json_has_the_exact_text_and_harms_no_terminal(capsys: pytest.CaptureFixture[str]) -> None:
    text = f"{HOSTILE}\U000e0041"
    print_json_object({"subject": text})
    out = capsys.readouterr().out
    assert out.removesuffix("\n").isprintable()
    assert json.loads(out) == {"subject": text}


def test_csv_is_exact_for_programs_and_harmless_on_a_terminal(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    with click.Context(click.Command("x"), obj=None) as context:
        context.meta["axis.form"] = "csv"
        print_rows([{"n": -5, "subject": HOSTILE}], as_json=False, columns=("n",))
        assert capsys.readouterr().out == f'n,subject\n-5,"{HOSTILE}"\n'
        monkeypatch.setattr("sys.stdout.isatty", lambda: True)
        print_rows([{"n": -5, "subject": HOSTILE}], as_json=False, columns=("n",))
        assert capsys.readouterr().out == f"n,subject\n-5,{SHOWN}\n"
