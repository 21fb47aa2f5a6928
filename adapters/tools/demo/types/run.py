"""Run the message types demo with dossiers, a report, a task and the daily report."""

from __future__ import annotations

import asyncio
import json
import shutil
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Final

from adapters.tools.demo.country import PROVINCE
from adapters.tools.demo.evidence import show_history
from adapters.tools.demo.steps import Teller
from adapters.tools.demo.types.installation import PORTAL, Place, today
from axis.delivery.workdays import VIETNAM
from axis.errors import Lang
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.services.message_types.progress import open_messages, rank_offices
from axis.services.reports.daily import UNANSWERED, Day
from axis.services.reports.days import close_day
from axis.services.reports.messages import row_of_open
from axis.services.reports.periods import Kind, Period, period_of
from axis.services.reports.rendering import Form, write
from axis.services.reports.scope import By, Scope
from axis.services.reports.sheets import day_sheet_of

#: Steps of each dossier, by its number: step and state.
DOSSIERS: Final[Mapping[str, tuple[tuple[str, str], ...]]] = {
    "H41-0001": (("submission", "received"), ("state", "processing"), ("result", "done")),
    "H41-0002": (("submission", "received"), ("supplement", "waits-for-applicant")),
    "H41-0003": (("submission", "received"), ("state", "processing"), ("state", "suspended")),
}
TASK_CODE: Final = "VPCP-2026-00127"
PERIOD: Final = "2026-11"
#: By type: sent, arose, delivered, left, due, in time, late. Statuses are not counted.
EXPECTED: Final = {
    "document": (1, 1, 1, 0, 1, 1, 0),
    "dossier": (8, 8, 8, 0, 8, 8, 0),
    "report": (3, 3, 3, 0, 2, 1, 1),
    "task": (2, 2, 2, 0, 1, 1, 0),
}
#: The demo's steps must fall into one daily report, so they start at least this long before its
#: end.
_NEEDED: Final = timedelta(minutes=3)


class _ProgramFailedError(Exception):
    """An error that stops the demo when an example system exits unexpectedly."""


def run_types(
    home: Path, *, lang: Lang, echo: Callable[[str], None], broker_url: str | None = None
) -> list[str]:
    """Run the demo in a new folder ``home`` and return the failed checks.

    Raises:
        NoRabbitMQError: there is no RabbitMQ on this machine.
    """
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True)
    teller = Teller(lang, echo)
    teller.head("Starting RabbitMQ and an axis", "Khởi động RabbitMQ và trục")
    with ExitStack() as stack:
        if broker_url is None:
            broker = stack.enter_context(PrivateRabbitMQ(home / "rabbitmq", disposable=True))
            broker_url = broker.url
        place = Place(home, broker_url)
        stack.callback(place.stop)
        place.start("notary", "gateway")
        asyncio.run(place.ready())
        day = reporting_day(today())
        if (wait_s := (day.begin - today()).total_seconds()) > 0:
            teller.head("Waiting until 17:00 has passed", "Chờ qua 17:00")
            time.sleep(wait_s)
        with suppress(_ProgramFailedError):
            _Day(place, teller, day).tell()
    return teller.wrong


def reporting_day(now: datetime) -> Period:
    """Return the first daily period that has enough time left for the demo."""
    day = period_of(Kind.DAILY, now.astimezone(VIETNAM).date())
    return day if now + _NEEDED <= day.end else day.next()


class _Day:
    """The steps of the message types demo."""

    def __init__(self, place: Place, teller: Teller, day: Period) -> None:
        self._place = place
        self._teller = teller
        self._day = day

    def tell(self) -> None:
        """Run all steps of the message types demo."""
        self._dossiers()
        self._portal()
        self._report_and_task()
        self._figures()
        for key in ("H41-0003", TASK_CODE):
            self._teller.head(f"axis trace {key}", f"axis trace {key}")
            show_history(self._place, key, self._teller, stories=True)

    def _dossiers(self) -> None:
        self._teller.head(
            "1. A procedure system sends the steps of its dossiers; one step is missing",
            "1. Hệ thống một cửa gửi các bước của hồ sơ; thiếu một bước",
        )
        for number, steps in DOSSIERS.items():
            for revision, (step, state) in enumerate(steps, 1):
                if (number, revision) != ("H41-0003", 2):
                    self._write(number, revision, step, state)
        sent = self._run("procedure_system", "send", code=1)
        self._teller.check(
            sent.count("accepted") == 6 and "order.revision-early" in sent,
            "6 steps accepted; revision 3 came before revision 2 and was refused with its number",
            "6 bước được tiếp nhận; bản 3 đến trước bản 2 nên bị từ chối, nêu bản còn thiếu",
        )
        self._list({"waits-routed": 6, "order.revision-early": 1})

    def _portal(self) -> None:
        self._teller.head(
            "2. The portal takes what waits; the missing step is sent, then all the rest",
            "2. Cổng lấy những gì đang chờ; gửi bước còn thiếu, rồi phần còn lại",
        )
        self._run("portal")
        self._list({"order.revision-early": 1})
        self._write("H41-0003", 2, *DOSSIERS["H41-0003"][1])
        self._run("procedure_system", "send")
        self._run("portal")
        self._list({})
        kept = [json.loads(path.read_text()) for path in self._kept()]
        self._teller.check(
            [(dossier["number"], dossier["revision"]) for dossier in kept]
            == [(number, len(steps)) for number, steps in DOSSIERS.items()],
            "the portal has the last step of every dossier, each in order",
            "Cổng có bước mới nhất của mọi hồ sơ, đúng thứ tự",
        )

    def _report_and_task(self) -> None:
        self._teller.head(
            "3. The Government Office asks for a report and assigns a task; a province answers",
            "3. Văn phòng Chính phủ yêu cầu báo cáo và giao nhiệm vụ; tỉnh trả lời",
        )
        due = self._day.key
        to = ("--to", PROVINCE, "--to", PORTAL)
        self._run("report_collector", "ask", *to, "--period", PERIOD, "--due", due)
        self._run("report_collector", "assign", "--to", PROVINCE, "--code", TASK_CODE, "--due", due)
        self._run("procedure_system", "answer")
        self._run("report_collector", "collect")
        tables = list((self._place.home / "report_collector").glob("*.csv"))
        self._teller.check(
            [path.name for path in tables] == [f"TTHC-01_{PERIOD}_{PROVINCE}_ho-so.csv"],
            "the report is there as a table of typed cells",
            "báo cáo đã về, là bảng có kiểu dữ liệu",
        )
        self._league("report", f"TTHC-01/{PERIOD}", {PROVINCE: "in-time", PORTAL: "waits"})
        self._league("task", TASK_CODE, {PROVINCE: "in-time"}, documents=1)

    def _figures(self) -> None:
        self._teller.head(
            "4. The day by type, and what is left at 17:00",
            "4. Trong ngày theo loại, và còn tồn lúc 17:00",
        )
        self._run("portal")
        report = close_day(self._place.engine, self._day, now=max(today(), self._day.end))
        sheet = day_sheet_of(report, self._day, scope=Scope(), by=By.OFFICE, lang=self._teller.lang)
        for row in (sheet.title, *sheet.under):
            self._teller.note(row)
        for form in Form:
            (self._place.home / f"{self._day.key}.{form.value}").write_bytes(write(sheet, form))
        found: dict[str, Day] = {}
        for line in report.lines:
            found.setdefault(line.type, Day()).add(line.tally)
        statistics = {
            kind: (day.sent, day.arose, day.delivered, day.left, day.due, day.in_time, day.late)
            for kind, day in found.items()
        }
        self._teller.check(
            statistics == EXPECTED and not any(day.refused for day in found.values()),
            "the report of 17:00 is right about all four types: everything arrived",
            "báo cáo 17:00 đúng với cả bốn loại: tất cả đã đến nơi",
        )
        self._teller.check(
            found.get("report", Day()).why == {UNANSWERED: 1},
            "one report is late, and it says why: it was asked for, and not answered",
            "một báo cáo quá hạn, nêu rõ lý do: đã yêu cầu, chưa trả lời",
        )

    def _list(self, expected: Mapping[str, int]) -> None:
        """Print the live list of unsynchronised messages, and check it against expected counts."""
        now = today()
        found, _ = open_messages(
            self._place.engine, "dossier", refused_since=now - timedelta(days=1), now=now
        )
        counts: dict[str, int] = {}
        for unfinished in found:
            row = row_of_open(unfinished, lang=self._teller.lang, name_of=lambda code: code)
            counts[str(row["code"])] = counts.get(str(row["code"]), 0) + 1
            self._teller.note(f"{row['number']} ({row['revision']}): {row['why']} [{row['owner']}]")
        self._teller.check(
            counts == expected,
            f"the list of 17:00 has {sum(expected.values())}, each with its reason",
            f"danh sách 17:00 có {sum(expected.values())} mục, mỗi mục nêu lý do",
        )

    def _league(
        self, name: str, key: str, expected: Mapping[str, str], *, documents: int = 0
    ) -> None:
        ranked, _ = rank_offices(self._place.engine, name, key, now=today())
        for rank, office, how in ranked:
            self._teller.note(f"{rank or '–'}  {office.address}  {how.value}")
        statuses = {office.address: how.value for _, office, how in ranked}
        answering = sum(office.documents for _, office, _ in ranked)
        self._teller.check(
            statuses == expected and answering == documents,
            f"{name} {key}: who has answered, and who has not",
            f"{name} {key}: ai đã trả lời, ai chưa",
        )

    def _write(self, number: str, revision: int, step: str, state: str) -> None:
        folder = self._place.home / "procedure_system" / "dossiers"
        folder.mkdir(parents=True, exist_ok=True)
        values: dict[str, Any] = {
            "to": PORTAL,
            "number": number,
            "revision": revision,
            "step": step,
            "state": state,
            "procedure": "Đăng ký khai sinh",
            "procedure_code": "1.001193",
            "title": "Đăng ký khai sinh cho trẻ em",
            "applicant": "Nguyễn Văn Mẫu",
            "changed_at": today().astimezone(VIETNAM).isoformat(),
        }
        path = folder / f"{number}-{revision}.json"
        path.write_text(json.dumps(values, ensure_ascii=False), encoding="utf-8")

    def _kept(self) -> list[Path]:
        return sorted((self._place.home / "portal" / "dossiers").glob("*.json"))

    def _run(self, program: str, *arguments: str, code: int = 0) -> str:
        done = self._place.run(program, *arguments)
        for line in done.stdout.splitlines():
            self._teller.note(f"{program}: {line}")
        # An uncaught exception also ends with 1, like a refused package.
        is_right = done.returncode == code and "Traceback" not in done.stderr
        if not is_right:
            self._teller.note(done.stderr[-2000:])
        self._teller.check(
            is_right,
            f"{program} {' '.join(arguments[:1])} ended as it should",
            f"{program} {' '.join(arguments[:1])} kết thúc đúng",
        )
        if not is_right:
            raise _ProgramFailedError
        return done.stdout
