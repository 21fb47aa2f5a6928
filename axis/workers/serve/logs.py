"""Log to stderr, one line for each event, as text or as JSON.

An event is a constant message with separate fields (``package``, ``delivery``, ``code`` …). For the
client libraries of RabbitMQ and PostgreSQL only the last line of a traceback is written: a lost
connection is one event, and the process reconnects.
"""

from __future__ import annotations

import logging
import sys
from datetime import UTC, datetime
from textwrap import indent
from typing import Final, TextIO

import msgspec

from axis.errors import AxisError
from axis.formats.sanitizing import escape_unseen, one_line, visible
from axis.sections import LogSettings

_FORMATS: Final = ("text", "json")
_LEVELS: Final = ("debug", "info", "warning", "error", "critical")
#: Attributes of every log record; all others are fields of the event.
_PLAIN: Final = frozenset(vars(logging.makeLogRecord({}))) | {"message", "asctime", "taskName"}
_SAID: Final = "error when creating transport"
#: Libraries for which only the last line of a traceback is useful.
_BRIEF: Final = ("aiormq", "aio_pika", "asyncio", "psycopg", "sqlalchemy", "uvicorn", "httpx")


def begin_logging(settings: LogSettings, process: str) -> None:
    """Configure logging for this process, labelling each line with the process name.

    Raises:
        AxisError: ``settings.invalid``: the format or level is unknown.
    """
    for key, value, known in (
        ("format", settings.format, _FORMATS),
        ("level", settings.level, _LEVELS),
    ):
        if value not in known:
            reason = f"[logs] {key} = {value!r}; there are: {', '.join(known)}"
            raise AxisError("settings.invalid", source="[logs]", reason=reason)
    handler = _Handler(sys.stderr)
    handler.setFormatter(_Json(process) if settings.format == "json" else _Text(process))
    root = logging.getLogger()
    for before in [existing for existing in root.handlers if isinstance(existing, _Handler)]:
        root.removeHandler(before)
    root.addHandler(handler)
    root.setLevel(settings.level.upper())
    for name in _BRIEF:  # below warnings they only log their internals
        logging.getLogger(name).setLevel(max(root.level, logging.WARNING))


class _Handler(logging.StreamHandler[TextIO]):
    """A log handler that is replaced on reconfiguration, unlike third-party handlers."""

    def filter(self, record: logging.LogRecord) -> bool:
        """Drop the libraries' messages about failed reconnections, which the axis logs itself."""
        is_duplicate = record.name.startswith("aiormq") and str(record.msg).startswith(_SAID)
        return not is_duplicate and bool(super().filter(record))


class _Lines(logging.Formatter):
    def __init__(self, process: str) -> None:
        super().__init__()
        self.process = process

    def facts(self, record: logging.LogRecord) -> dict[str, object]:
        found = {k: v for k, v in vars(record).items() if k not in _PLAIN}
        if record.exc_info and record.exc_info[1] is not None:
            error = record.exc_info[1]
            found["error"] = f"{type(error).__name__}: {error}".split("\n", 1)[0][:300]
            if not record.name.startswith(_BRIEF):
                found["trace"] = self.formatException(record.exc_info)
        return found

    @staticmethod
    def at(record: logging.LogRecord) -> str:
        timestamp = datetime.fromtimestamp(record.created, UTC)
        return timestamp.isoformat(timespec="milliseconds").replace("+00:00", "Z")


class _Json(_Lines):
    def format(self, record: logging.LogRecord) -> str:
        event: dict[str, object] = {
            "at": self.at(record),
            "level": record.levelname.lower(),
            "process": self.process,
            "logger": record.name,
            "event": record.getMessage(),
            **self.facts(record),
        }
        return escape_unseen(msgspec.json.encode(event, enc_hook=str).decode())


class _Text(_Lines):
    def format(self, record: logging.LogRecord) -> str:
        facts = self.facts(record)
        trace = facts.pop("trace", None)
        fields = " ".join(f"{name}={_shown(value)}" for name, value in facts.items())
        line = f"{self.at(record)} {record.levelname.lower()} {self.process}: {record.getMessage()}"
        line = one_line(f"{line} {fields}".rstrip())
        return f"{line}\n{indent(visible(str(trace)), '  ')}" if trace else line


def _shown(value: object) -> str:
    if isinstance(value, dict):
        return ",".join(f"{k}:{_shown(v)}" for k, v in value.items())
    text = str(value)
    return text if text.isprintable() and " " not in text else repr(text)
