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
from adapters.tools.demo.steps import DemoReporter
from adapters.tools.demo.types.installation import PORTAL, MessageTypesDemoAxis, get_current_time
from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize
from axis.errors import Lang
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.services.message_types.progress import list_open_messages, rank_offices
from axis.services.reports.daily import UNANSWERED_CAUSE, DailyTally
from axis.services.reports.days import close_daily_report
from axis.services.reports.messages import build_open_message_row
from axis.services.reports.periods import PeriodKind, ReportingPeriod, get_period_containing
from axis.services.reports.rendering import ReportFormat, render_report
from axis.services.reports.scope import ReportGrouping, ReportScope
from axis.services.reports.sheets import build_daily_sheet

#: Steps of each dossier, by its number: step and state.
DOSSIER_STEPS: Final[Mapping[str, tuple[tuple[str, str], ...]]] = {
    "H41-0001": (("submission", "received"), ("state", "processing"), ("result", "done")),
    "H41-0002": (("submission", "received"), ("supplement", "waits-for-applicant")),
    "H41-0003": (("submission", "received"), ("state", "processing"), ("state", "suspended")),
}
TASK_CODE: Final = "VPCP-2026-00127"
PERIOD: Final = "2026-11"
#: By type: sent, arose, delivered, left, due, in time, late. Statuses are not counted.
EXPECTED_COUNTS: Final = {
    "document": (1, 1, 1, 0, 1, 1, 0),
    "dossier": (8, 8, 8, 0, 8, 8, 0),
    "report": (3, 3, 3, 0, 2, 1, 1),
    "task": (2, 2, 2, 0, 1, 1, 0),
}
#: The demo's steps must fall into one daily report, so they start at least this long before its
#: end.
_MIN_TIME_LEFT: Final = timedelta(minutes=3)


class _ProgramFailedError(Exception):
    """An error that stops the demo when an example system exits unexpectedly."""


def run_message_types_demo(
    home: Path, *, lang: Lang, echo: Callable[[str], None], broker_url: str | None = None
) -> list[str]:
    """Run the message types demo in a new folder and return the failed checks.

    Raises:
        NoRabbitMQError: there is no RabbitMQ on this machine.
    """
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True)
    teller = DemoReporter(lang, echo)
    teller.print_heading(localize("Starting RabbitMQ and the axis"))
    with ExitStack() as stack:
        if broker_url is None:
            broker = stack.enter_context(PrivateRabbitMQ(home / "rabbitmq", disposable=True))
            broker_url = broker.url
        place = MessageTypesDemoAxis(home, broker_url)
        stack.callback(place.stop)
        place.start("notary", "gateway")
        asyncio.run(place.wait_until_ready())
        day = choose_reporting_day(get_current_time())
        if (wait_s := (day.begin - get_current_time()).total_seconds()) > 0:
            teller.print_heading(
                localize("Waiting for the next reporting period, which starts at 17:00"),
            )
            time.sleep(wait_s)
        with suppress(_ProgramFailedError):
            _MessageTypesDemo(place, teller, day).run_steps()
    return teller.wrong


def choose_reporting_day(now: datetime) -> ReportingPeriod:
    """Return the first daily reporting period with enough time left to run the demo."""
    day = get_period_containing(PeriodKind.DAILY, now.astimezone(VIETNAM_TIMEZONE).date())
    return day if now + _MIN_TIME_LEFT <= day.end else day.next()


class _MessageTypesDemo:
    """The steps of the message types demo."""

    def __init__(
        self, place: MessageTypesDemoAxis, teller: DemoReporter, day: ReportingPeriod
    ) -> None:
        self._place = place
        self._teller = teller
        self._day = day

    def run_steps(self) -> None:
        """Run all steps of the message types demo."""
        self._send_dossiers()
        self._synchronise_portal()
        self._request_report_and_task()
        self._check_daily_report()
        for key in ("H41-0003", TASK_CODE):
            self._teller.print_heading(localize("axis trace {key}", key=key))
            show_history(self._place, key, self._teller, stories=True)

    def _send_dossiers(self) -> None:
        self._teller.print_heading(
            localize(
                "1. An administrative procedure system sends the processing steps of its dossiers, "
                "but omits one step"
            ),
        )
        for number, steps in DOSSIER_STEPS.items():
            for revision, (step, state) in enumerate(steps, 1):
                if (number, revision) != ("H41-0003", 2):
                    self._write_dossier_step(number, revision, step, state)
        sent = self._run_example("procedure_system", "send", code=1)
        self._teller.check(
            sent.count("accepted") == 6 and "order.revision-early" in sent,
            localize(
                "6 steps were accepted; revision 3 arrived before revision 2 and was refused with "
                "an error that names the missing revision"
            ),
        )
        self._check_open_messages({"waits-routed": 6, "order.revision-early": 1})

    def _synchronise_portal(self) -> None:
        self._teller.print_heading(
            localize(
                "2. The portal fetches its pending messages, and then the missing step and the "
                "remaining steps are sent"
            ),
        )
        self._run_example("portal")
        self._check_open_messages({"order.revision-early": 1})
        self._write_dossier_step("H41-0003", 2, *DOSSIER_STEPS["H41-0003"][1])
        self._run_example("procedure_system", "send")
        self._run_example("portal")
        self._check_open_messages({})
        kept = [json.loads(path.read_text()) for path in self._list_portal_dossiers()]
        self._teller.check(
            [(dossier["number"], dossier["revision"]) for dossier in kept]
            == [(number, len(steps)) for number, steps in DOSSIER_STEPS.items()],
            localize(
                "the portal received the steps in order and has the latest step of every dossier"
            ),
        )

    def _request_report_and_task(self) -> None:
        self._teller.print_heading(
            localize(
                "3. The Government Office requests a report and assigns a task, and a province "
                "responds"
            ),
        )
        due = self._day.key
        to = ("--to", PROVINCE, "--to", PORTAL)
        self._run_example("report_collector", "ask", *to, "--period", PERIOD, "--due", due)
        self._run_example(
            "report_collector", "assign", "--to", PROVINCE, "--code", TASK_CODE, "--due", due
        )
        self._run_example("procedure_system", "answer")
        self._run_example("report_collector", "collect")
        tables = list((self._place.home / "report_collector").glob("*.csv"))
        self._teller.check(
            [path.name for path in tables] == [f"TTHC-01_{PERIOD}_{PROVINCE}_ho-so.csv"],
            localize("the report was received as a table of typed values"),
        )
        self._check_ranking("report", f"TTHC-01/{PERIOD}", {PROVINCE: "in-time", PORTAL: "waits"})
        self._check_ranking("task", TASK_CODE, {PROVINCE: "in-time"}, documents=1)

    def _check_daily_report(self) -> None:
        self._teller.print_heading(
            localize("4. The daily report shows totals by message type and the backlog at 17:00"),
        )
        self._run_example("portal")
        report = close_daily_report(
            self._place.engine, self._day, now=max(get_current_time(), self._day.end)
        )
        sheet = build_daily_sheet(
            report, self._day, scope=ReportScope(), by=ReportGrouping.OFFICE, lang=self._teller.lang
        )
        for row in (sheet.title, *sheet.under):
            self._teller.print_note(row)
        for form in ReportFormat:
            (self._place.home / f"{self._day.key}.{form.value}").write_bytes(
                render_report(sheet, form)
            )
        found: dict[str, DailyTally] = {}
        for line in report.lines:
            found.setdefault(line.type, DailyTally()).add(line.tally)
        statistics = {
            kind: (day.sent, day.arose, day.delivered, day.left, day.due, day.in_time, day.late)
            for kind, day in found.items()
        }
        self._teller.check(
            statistics == EXPECTED_COUNTS and not any(day.refused for day in found.values()),
            localize(
                "the 17:00 report has correct totals for all four types and shows that all "
                "messages were delivered"
            ),
        )
        self._teller.check(
            found.get("report", DailyTally()).why == {UNANSWERED_CAUSE: 1},
            localize("one report is shown as overdue because the request for it was not answered"),
        )

    def _check_open_messages(self, expected: Mapping[str, int]) -> None:
        """Print the unsynchronised dossier messages and check them against expected counts."""
        now = get_current_time()
        found, _ = list_open_messages(
            self._place.engine, "dossier", refused_since=now - timedelta(days=1), now=now
        )
        counts: dict[str, int] = {}
        for unfinished in found:
            row = build_open_message_row(
                unfinished, lang=self._teller.lang, name_of=lambda code: code
            )
            counts[str(row["code"])] = counts.get(str(row["code"]), 0) + 1
            self._teller.print_note(
                f"{row['number']} ({row['revision']}): {row['why']} [{row['owner']}]"
            )
        self._teller.check(
            counts == expected,
            localize(
                "the 17:00 backlog lists {count} messages, each with a reason",
                count=sum(expected.values()),
            ),
        )

    def _check_ranking(
        self, name: str, key: str, expected: Mapping[str, str], *, documents: int = 0
    ) -> None:
        ranked, _ = rank_offices(self._place.engine, name, key, now=get_current_time())
        for rank, office, how in ranked:
            self._teller.print_note(f"{rank or '–'}  {office.address}  {how.value}")
        statuses = {office.address: how.value for _, office, how in ranked}
        answering = sum(office.documents for _, office, _ in ranked)
        self._teller.check(
            statuses == expected and answering == documents,
            localize(
                "the ranking for {name} {key} shows which offices have responded and which have "
                "not",
                name=name,
                key=key,
            ),
        )

    def _write_dossier_step(self, number: str, revision: int, step: str, state: str) -> None:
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
            "changed_at": get_current_time().astimezone(VIETNAM_TIMEZONE).isoformat(),
        }
        path = folder / f"{number}-{revision}.json"
        path.write_text(json.dumps(values, ensure_ascii=False), encoding="utf-8")

    def _list_portal_dossiers(self) -> list[Path]:
        return sorted((self._place.home / "portal" / "dossiers").glob("*.json"))

    def _run_example(self, program: str, *arguments: str, code: int = 0) -> str:
        done = self._place.run_example(program, *arguments)
        for line in done.stdout.splitlines():
            self._teller.print_note(f"{program}: {line}")
        # An uncaught exception also ends with 1, like a refused package.
        is_right = done.returncode == code and "Traceback" not in done.stderr
        if not is_right:
            self._teller.print_note(done.stderr[-2000:])
        self._teller.check(
            is_right,
            localize(
                "{program} {argument} finished with the expected exit code",
                program=program,
                argument=" ".join(arguments[:1]),
            ),
        )
        if not is_right:
            raise _ProgramFailedError
        return done.stdout
