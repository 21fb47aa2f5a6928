"""Log to stderr, one line for each event, as text or as JSON.

An event is a constant message with separate fields (``package``, ``delivery``, ``code`` …). For the
client libraries of RabbitMQ and PostgreSQL only the last line of a traceback is written: a lost
connection is one event, and the process reconnects.
"""

from __future__ import annotations

import logging
import sys
from ctypes import c_bool
from datetime import UTC, datetime
from textwrap import indent
from typing import Final, TextIO

import msgspec

from axis.addresses import redact_passwords, redact_values
from axis.errors import AxisError, FaultCategory, Refusal
from axis.formats.sanitizing import escape_nonprintable, strip_control_chars, to_single_line
from axis.outages import LOGGED_OUTAGES
from axis.sections import LogSettings

_LOG_FORMATS: Final = ("text", "json")
_LOG_LEVELS: Final = ("debug", "info", "warning", "error", "critical")
#: Attributes of every log record; all others are fields of the event.
_STANDARD_RECORD_FIELDS: Final = frozenset(vars(logging.makeLogRecord({}))) | {
    "message",
    "asctime",
    "taskName",
}
_RECONNECT_ERROR_PREFIX: Final = "error when creating transport"
#: Libraries for which only the last line of a traceback is useful.
_BRIEF_TRACEBACK_LOGGERS: Final = (
    "aiormq",
    "signxml",  # its debug messages contain whole documents
    "aio_pika",
    "asyncio",
    "psycopg",
    "sqlalchemy",
    "uvicorn",
    "httpx",
)


def configure_logging(
    settings: LogSettings, process: str, is_waiting: c_bool | None = None
) -> None:
    """Configure logging for this process, labelling each line with the process name.

    While ``is_waiting`` is true, the supervisor reports RabbitMQ's outage for this process.

    Raises:
        AxisError: ``settings.invalid``: the format or level is unknown.
    """
    check_log_settings(settings)
    handler = _AxisLogHandler(sys.stderr)
    handler.addFilter(lambda record: _filter_outage(record, is_waiting))
    handler.setFormatter(
        _JsonLogFormatter(process) if settings.format == "json" else _TextLogFormatter(process)
    )
    root = logging.getLogger()
    for before in [existing for existing in root.handlers if isinstance(existing, _AxisLogHandler)]:
        root.removeHandler(before)
    root.addHandler(handler)
    root.setLevel(settings.level.upper())
    for name in _BRIEF_TRACEBACK_LOGGERS:  # below warnings they only log their internals
        logging.getLogger(name).setLevel(max(root.level, logging.WARNING))


def check_log_settings(settings: LogSettings) -> None:
    """Raise ``settings.invalid`` if the format or the level is unknown."""
    for key, value, known in (
        ("format", settings.format, _LOG_FORMATS),
        ("level", settings.level, _LOG_LEVELS),
    ):
        if value not in known:
            reason = (
                f"[logs] {key} = {value!r} is not supported; valid values are {', '.join(known)}"
            )
            raise AxisError("settings.invalid", source="[logs]", reason=reason)


def _filter_outage(record: logging.LogRecord, is_waiting: c_bool | None) -> bool:
    """Pass a failed connection only once for each outage and cause, and add its remedy."""
    facts = getattr(record, "facts", {})
    if not {"server", "problem"} <= facts.keys() or hasattr(record, "request"):
        return True
    server, problem = facts["server"], facts["problem"]
    if LOGGED_OUTAGES.get(server) == problem or (is_waiting and server == "RabbitMQ"):
        return False
    LOGGED_OUTAGES[server] = problem
    refusal = Refusal(code=problem, fault=FaultCategory.OUTAGE, facts=vars(record).pop("facts"))
    vars(record).update(reason=refusal.text(), next=refusal.hint())
    return True


class _AxisLogHandler(logging.StreamHandler[TextIO]):
    """The application's own log handler.

    Unlike third-party handlers, it is replaced when logging is reconfigured.
    """

    def filter(self, record: logging.LogRecord) -> bool:
        """Drop library log messages about failed reconnections.

        The server logs these failures itself.
        """
        is_duplicate = record.name.startswith("aiormq") and str(record.msg).startswith(
            _RECONNECT_ERROR_PREFIX
        )
        return not is_duplicate and bool(super().filter(record))


class _BaseLogFormatter(logging.Formatter):
    def __init__(self, process: str) -> None:
        super().__init__()
        self.process = process

    def get_fields(self, record: logging.LogRecord) -> dict[str, object]:
        fields = vars(record).items()
        found = {k: redact_values(v, k) for k, v in fields if k not in _STANDARD_RECORD_FIELDS}
        if record.exc_info and record.exc_info[1] is not None:
            error = record.exc_info[1]
            text = redact_passwords(f"{type(error).__name__}: {error}")
            found["error"] = text.split("\n", 1)[0][:300]
            if not record.name.startswith(_BRIEF_TRACEBACK_LOGGERS):
                found["trace"] = redact_passwords(self.formatException(record.exc_info))
        return found

    @staticmethod
    def format_timestamp(record: logging.LogRecord) -> str:
        timestamp = datetime.fromtimestamp(record.created, UTC)
        return timestamp.isoformat(timespec="milliseconds").replace("+00:00", "Z")


class _JsonLogFormatter(_BaseLogFormatter):
    def format(self, record: logging.LogRecord) -> str:
        event: dict[str, object] = {
            "at": self.format_timestamp(record),
            "level": record.levelname.lower(),
            "process": self.process,
            "logger": record.name,
            "event": redact_passwords(record.getMessage()),
            **self.get_fields(record),
        }
        return escape_nonprintable(msgspec.json.encode(event, enc_hook=_format_object).decode())


class _TextLogFormatter(_BaseLogFormatter):
    def format(self, record: logging.LogRecord) -> str:
        facts = self.get_fields(record)
        trace = facts.pop("trace", None)
        fields = " ".join(f"{name}={_format_field_value(value)}" for name, value in facts.items())
        line = (
            f"{self.format_timestamp(record)} {record.levelname.lower()} {self.process}: "
            f"{redact_passwords(record.getMessage())}"
        )
        line = to_single_line(f"{line} {fields}".rstrip())
        return f"{line}\n{indent(strip_control_chars(str(trace)), '  ')}" if trace else line


def _format_object(value: object) -> str:
    return redact_passwords(str(value))


def _format_field_value(value: object) -> str:
    if isinstance(value, dict):
        return ",".join(f"{k}:{_format_field_value(v)}" for k, v in value.items())
    text = _format_object(value)
    return text if text.isprintable() and " " not in text else repr(text)
