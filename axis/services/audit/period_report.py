"""Create the audit report for a period, and record its recipient in the ledger."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from datetime import date, datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.errors import Lang
from axis.services.audit.access import authorize_auditor, create_export_sealer, record_audit_export
from axis.services.audit.report import render_html_report
from axis.services.audit.report_pdf import render_pdf_report
from axis.services.audit.report_xlsx import render_xlsx_report
from axis.services.ledger.checkpoints import resolve_log_year
from axis.settings import Settings
from axis.store.audit_statistics import get_local_midnight, select_audit_statistics
from axis.store.checkpoints import (
    find_last_checkpoint,
    find_last_cosigned_checkpoint,
    find_last_timestamp,
)
from axis.store.engine import transaction

#: The labels of the ledger statistics, in the order of their values.
_LEDGER_LABELS: Final[Mapping[Lang, Sequence[str]]] = {
    "vi": (
        "Năm",
        "Số bản ghi đã ký",
        "Mã băm gốc",
        "Số bản ghi đã được chứng kiến",
        "Số bản ghi có dấu thời gian",
    ),
    "en": ("Year", "Signed entries", "Root hash", "Witnessed entries", "Timestamped entries"),
}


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
) -> bytes:
    """Return the audit report from ``begin`` to ``end`` as HTML, PDF or XLSX.

    The report also states how much of a log is signed. The default is the newest log.

    Raises:
        AxisError: ``audit.not-an-auditor``: the account or the database user is not authorised.
        AxisError: ``audit.no-reason``: no reason is given.
        AxisError: ``ledger.no-checkpoint``: there is no log yet.
        AxisError: the key for ledger entries cannot be used.
    """
    with transaction(engine) as connection:
        auditor, sealer = (
            authorize_auditor(connection, settings.audit, why),
            create_export_sealer(settings),
        )
        year = resolve_log_year(connection, log)
        counts = select_audit_statistics(
            connection, get_local_midnight(begin), get_local_midnight(end + timedelta(days=1)), now
        )
        signed = find_last_checkpoint(connection, year)
        cosigned = find_last_cosigned_checkpoint(connection, year, at_least=1)
        stamped = find_last_timestamp(connection, year, only_tokens=True)
    names = _LEDGER_LABELS[lang]
    values = (
        year,
        signed.size if signed else 0,
        signed.root.hex() if signed else None,
        cosigned.size if cosigned else 0,
        stamped.size if stamped else 0,
    )
    ledger = dict(zip(names, values, strict=True))
    if form == "html":
        content = render_html_report(
            counts, begin=begin, end=end, ledger=ledger, lang=lang
        ).encode()
    else:
        write = render_pdf_report if form == "pdf" else render_xlsx_report
        content = write(counts, begin=begin, end=end, ledger=ledger, made_at=now, lang=lang)
    # Recorded before it is handed out, so that the ledger has an entry for every report.
    digest = hashlib.sha256(content).digest()
    with transaction(engine) as connection:
        record_audit_export(
            connection, sealer, auditor, digest=digest, facts={"form": form}, now=now
        )
    return content
