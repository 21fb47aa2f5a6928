"""Measures the closing of a month: ``python -m tests.services.reports.measure [DELIVERIES]``.

Fills a private PostgreSQL with two months of generated rows, 6,000 offices, each document with 3.6
addressees and every tenth with a DueDate; then closes one month and one week.
"""

from __future__ import annotations

import sys
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory

import sqlalchemy as sa

from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.delivery.workdays import WorkdayCalendar
from axis.services.offices.queries import load_current_directory
from axis.services.reports.closing import close_period, get_period_report
from axis.services.reports.periods import PeriodKind, parse_period
from axis.services.reports.rendering import ReportFormat, render_report
from axis.services.reports.scope import ReportGrouping, ReportScope
from axis.services.reports.sheets import build_period_sheet
from axis.services.reports.tally import PeriodTally
from axis.services.reports.tasks import list_tasks
from axis.store.engine import open_engine
from axis.store.migrate import upgrade_schema

EXPRESS = timedelta(hours=1)
PACKAGES = """
insert into package (id, system_id, digest, size_bytes, door, received_at, decided_at, accepted,
  kind, document_id, sign, sender, sender_office, business_type, priority, due_on, weak)
select gen_random_uuid(), 's' || i % 60, sha256((:month || i)::bytea), 1000, 'rest', at, at, true,
  'document', 'G' || i % 6000 || to_char(at - i % 3 * interval '1 day', ',YYYY/MM/DD,') || i,
  i::text, 'G', 'o' || i % 6000, case when i % 50 = 0 then 2 else 0 end,
  case when i % 10 = 0 then 1 else 0 end, case when i % 10 = 0 then at::date + 5 end,
  case when i % 20 = 0 then 'legacy-sha1' end
from generate_series(0, :documents - 1) i,
  lateral (select (:month || '-01 00:00+07')::timestamptz
    + i * interval '1 month' / :documents as at) moment
"""
DELIVERIES = """
insert into delivery (id, package_id, position, address, office_id, system_id, lane, state,
  routed_at, confirmed_at, status_code, last_entry)
select gen_random_uuid(), p.id, n, 'o' || n, 'o' || abs(hashtext(p.id::text || n)::bigint) % 6000,
  't', case when p.priority > 0 then 'express' else 'normal' end, 'confirmed', p.decided_at,
  p.decided_at + random() ^ 4 * interval '3 days', '06', gen_random_uuid()
from package p, generate_series(0, 2 + (abs(hashtext(p.id::text)::bigint) % 5 < 3)::int) n
"""
DOCUMENTS = """
insert into document (id, sender_office, name, sign, fingerprint)
select id, sender_office, document_id, sign, uuid_send(id) from package
"""
RECIPIENTS = """
insert into recipient (document_id, office_id, addresses)
select package_id, office_id, json_agg(json_build_object('code', address))::text
from delivery group by package_id, office_id
"""
STATUSES = """
insert into package (id, system_id, digest, size_bytes, door, received_at, decided_at, accepted,
  kind, document_id, sender, sender_office, status_code, about_package_id, about_delivery_id)
select gen_random_uuid(), 't', sha256(d.id::text::bytea), 10, 'rest', at, at, true, 'status',
  p.document_id, 'x', d.office_id, '06', p.id, d.id
from delivery d join package p on p.id = d.package_id,
  lateral (select d.confirmed_at + interval '3 days' as at) moment
where p.due_on is not null
"""


def measure_tasks(engine: sa.Engine) -> None:
    """Print how long the default list of tasks takes, for the country, a province and an office."""
    directory, now = load_current_directory(engine), datetime(2026, 11, 1, tzinfo=UTC)
    for offices in (None, {f"o{number}" for number in range(180)}, {"o1"}):
        begin = time.perf_counter()
        tasks = list_tasks(engine, directory, now=now, office_ids=offices)
        print(f"{len(tasks)} tasks: {time.perf_counter() - begin:.1f} s", flush=True)


def main(deliveries: int) -> None:
    """Print how long each part takes."""
    with TemporaryDirectory() as folder, PrivatePostgreSQL(Path(folder) / "pg") as server:
        engine = open_engine(server.url)
        upgrade_schema(engine)
        with engine.begin() as connection:
            for month in ("2026-09", "2026-10"):
                values = {"month": month, "documents": round(deliveries / 3.6)}
                connection.execute(sa.text(PACKAGES), values)
            for statement in (DELIVERIES, DOCUMENTS, RECIPIENTS, STATUSES):
                connection.execute(sa.text(statement))
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            connection.execute(sa.text("vacuum analyze"))
        now = datetime.now(UTC)
        measure_tasks(engine)
        for kind, key in ((PeriodKind.WEEKLY, "2026-W42"), (PeriodKind.MONTHLY, "2026-10")):
            period = parse_period(kind, key)
            begin, cpu = time.perf_counter(), time.process_time()
            report = close_period(engine, period, now=now, express=EXPRESS, days=WorkdayCalendar())
            took, on_cpu = time.perf_counter() - begin, time.process_time() - cpu
            total = PeriodTally.sum(line.tally for line in report.lines)
            print(f"{key}: {total.came} deliveries, {total.documents} documents,", end=" ")
            print(
                f"{total.asked} with DueDate: {took:.1f} s, of it Python {on_cpu:.1f} s", flush=True
            )
        begin = time.perf_counter()
        report = get_period_report(engine, period, now=now, express=EXPRESS, days=WorkdayCalendar())
        print(f"read again: {time.perf_counter() - begin:.2f} s")
        for by in (ReportGrouping.OFFICE, ReportGrouping.LEVEL):
            sheet = build_period_sheet(report, period, scope=ReportScope(), by=by, lang="vi")
            for form in ReportFormat:
                if form is ReportFormat.PDF and len(sheet.rows) > 1000:
                    continue
                begin = time.perf_counter()
                size = len(render_report(sheet, form))
                took = time.perf_counter() - begin
                print(f"{form.value} by {by.value}, {len(sheet.rows)} rows: {took:.1f} s, {size} B")
        engine.dispose()


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000)
