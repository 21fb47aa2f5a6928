"""Create the audit report for a period, and record its recipient in the ledger."""

from __future__ import annotations

import hashlib
from collections.abc import Collection
from datetime import date, datetime, timedelta
from functools import cache

import sqlalchemy as sa

from axis.errors import AxisError, Lang
from axis.formats.reports.document import Letterhead
from axis.formats.reports.rendering import render_document
from axis.ledger.logs import get_log_year
from axis.services.audit.access import authorize_auditor, create_export_sealer, record_audit_export
from axis.services.audit.report import (
    AuditReport,
    AuditReportLine,
    LedgerSummary,
    build_audit_document,
)
from axis.services.ledger.checkpoints import resolve_period_log
from axis.services.offices.locations import OfficeSnapshot, get_office_snapshot, make_lineage_lookup
from axis.services.reports.presentation import complete_letterhead
from axis.services.reports.scope import limit_report_scope, resolve_report_scope
from axis.services.reports.task_loading import iter_tasks
from axis.settings import Settings
from axis.store.audit_statistics import get_local_midnight, select_audit_statistics
from axis.store.checkpoints import (
    find_last_checkpoint,
    find_last_cosigned_checkpoint,
    find_last_timestamp,
)
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.recovery import select_gaps
from axis.store.tasks import TaskFilter


def create_audit_report(
    engine: sa.Engine,
    settings: Settings,
    *,
    begin: date,
    end: date,
    form: str,
    why: str,
    now: datetime,
    log: int | None = None,
    lang: Lang = "vi",
    province: str = "",
    office_ids: Collection[str] | None = None,
    letterhead: Letterhead | None = None,
    who: str | None = None,
) -> bytes:
    """Return the file of an audit report.

    A limited report counts the packages that its offices sent, and the deliveries to them.

    Args:
        engine: the database.
        settings: the installation's settings.
        begin: the first day.
        end: the last day.
        form: ``html``, ``pdf`` or ``xlsx``.
        why: the reason, which is recorded in the ledger.
        now: the current time.
        log: the log whose signed size is stated; default: that of the last day, or the newest.
        lang: the reader's language.
        province: limits the report to the province with this code.
        office_ids: limits the report to these offices.
        letterhead: overrides the issuing body and the place in the settings.
        who: the console account that asks; default: the operating system account.

    Raises:
        AxisError: ``audit.not-an-auditor``: the account or the database user is not authorised.
        AxisError: ``audit.no-reason``: no reason is given.
        AxisError: ``ledger.no-checkpoint``: there is no log yet.
        AxisError: ``report.period-reversed``, ``report.office-unknown`` or
            ``report.not-a-province``.
        AxisError: the key for ledger entries cannot be used.
    """
    if end < begin:
        raise AxisError("report.period-reversed", begin=f"{begin:%d/%m/%Y}", end=f"{end:%d/%m/%Y}")
    with transaction(engine) as connection:
        auditor = authorize_auditor(connection, settings.audit, why, who=who)
        sealer = create_export_sealer(settings)
        report = _load_audit_report(
            connection, begin, end, now=now, log=log, province=province, office_ids=office_ids
        )
    document = build_audit_document(report, complete_letterhead(settings, letterhead), lang)
    content = render_document(document, form)
    # Recorded before it is handed out, so that the ledger has an entry for every report.
    digest = hashlib.sha256(content).digest()
    with transaction(engine) as connection:
        record_audit_export(
            connection, sealer, auditor, digest=digest, facts={"form": form}, now=now
        )
    return content


def _load_audit_report(
    connection: sa.Connection,
    begin: date,
    end: date,
    *,
    now: datetime,
    log: int | None,
    province: str,
    office_ids: Collection[str] | None,
) -> AuditReport:
    """Load the figures. Offices have the names and provinces of the end of the period."""
    ledger = _load_ledger_summary(connection, resolve_period_log(connection, log, end))
    until = get_local_midnight(end + timedelta(days=1))
    at = min(until, now) - timedelta(microseconds=1)
    directory = load_directory(connection)
    scope = resolve_report_scope(directory, at=at, province=province)
    scope = limit_report_scope(scope, directory, office_ids, at=at)

    @cache
    def locate(office_id: str) -> OfficeSnapshot:
        return get_office_snapshot(directory, office_id, at=at)

    def find_office_id(code: str, sent_at: datetime) -> str:
        office = directory.find(code, sent_at)
        return office.office_id if office else ""

    assigned = TaskFilter(assigned=(get_local_midnight(begin), until))
    statistics = select_audit_statistics(
        connection,
        get_local_midnight(begin),
        until,
        now,
        includes=lambda office_id: scope.includes(locate(office_id)),
        find_office_id=find_office_id,
        tasks=iter_tasks(
            connection, assigned, as_of=now, lineage_of=make_lineage_lookup(directory)
        ),
    )
    lines = [
        AuditReportLine(place=locate(office_id), counts=counts)
        for office_id, counts in statistics.offices.items()
    ]
    return AuditReport(
        begin=begin,
        end=end,
        made_at=now,
        scope=scope,
        statistics=statistics,
        lines=lines,
        ledger=ledger,
    )


def _load_ledger_summary(connection: sa.Connection, year: int) -> LedgerSummary:
    signed = find_last_checkpoint(connection, year)
    cosigned = find_last_cosigned_checkpoint(connection, year, at_least=1)
    stamped = find_last_timestamp(connection, year, only_tokens=True)
    return LedgerSummary(
        year=get_log_year(year),
        log=year,
        gaps=tuple(gap.describe() for gap, _ in select_gaps(connection)),
        signed=signed.size if signed else 0,
        witnessed=cosigned.size if cosigned else 0,
        timestamped=stamped.size if stamped else 0,
        root=signed.root if signed else None,
    )
