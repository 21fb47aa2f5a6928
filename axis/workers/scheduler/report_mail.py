"""Mail a report file to the recipients in the schedule."""

from __future__ import annotations

import socket
from email.message import EmailMessage
from email.utils import format_datetime
from pathlib import Path
from typing import Final

from axis.bilingual import localize
from axis.errors import AxisError
from axis.operations.alerts.send import AlertSender
from axis.operations.alerts.targets import parse_mail_addresses
from axis.services.reports.rendering import ReportFormat
from axis.services.reports.schedule import ReportScheduleEntry
from axis.settings import Settings
from axis.store.reports import ReportFile

_MIME_TYPES: Final = {
    ReportFormat.JSON: ("application", "jsonl"),
    ReportFormat.CSV: ("text", "csv"),
    ReportFormat.HTML: ("text", "html"),
    ReportFormat.PDF: ("application", "pdf"),
    ReportFormat.XLSX: ("application", "vnd.openxmlformats-officedocument.spreadsheetml.sheet"),
}


def mail_report_file(
    file: ReportFile, entry: ReportScheduleEntry, settings: Settings
) -> dict[str, str]:
    """Email a report file to the recipients that do not have it yet.

    The mail server is configured in ``[alerts]``. A repeated email has the same Message-ID.

    Returns:
        The server's reply for each address that it refused.

    Raises:
        AxisError: ``report.file-unwritable``: the file no longer exists.
        AxisError: ``alert.mail-unsent``: the mail server refused it, or none is configured.
        AxisError: the password file cannot be used.
    """
    pending = [
        address for address in parse_mail_addresses(entry.mail_to) if address not in file.mailed_to
    ]
    if not pending:  # the refused addresses were removed from the schedule
        return {}
    alerts, path = settings.alerts, Path(file.path)
    try:
        content = path.read_bytes()
    except OSError as error:
        raise AxisError(
            "report.file-unwritable", path=file.path, reason=error.strerror or str(error)
        ) from error
    sender = alerts.mail_from or f"axis@{socket.getfqdn()}"
    noun = localize("Report").in_language(entry.lang)
    mail = EmailMessage()
    mail["From"] = sender
    mail["To"] = ", ".join(entry.mail_to)
    mail["Subject"] = f"{noun} {entry.name} {file.period}"
    mail["Date"] = format_datetime(file.written_at)
    mail["Message-ID"] = (
        f"<report-{file.name}-{file.period}-{file.form}@{sender.rpartition('@')[2] or 'axis'}>"
    )
    mail["Auto-Submitted"] = "auto-generated"  # RFC 3834: suppresses automatic replies
    mail.set_content(f"{path.name}\nSHA-256 {file.digest.hex()}\n")
    maintype, subtype = _MIME_TYPES[ReportFormat(file.form)]
    mail.add_attachment(content, maintype=maintype, subtype=subtype, filename=path.name)
    return AlertSender(settings).submit_mail(mail, pending)
