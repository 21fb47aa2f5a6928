"""Keep the agent's log in two files of limited size, with one JSON object on each line.

Only the field ``private`` can quote documents, paths or other input. All other fields come from
the program's own text, so they can be sent to the support staff.
"""

from __future__ import annotations

import json
import logging
import shutil
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from adapters.agent import get_agent_version
from adapters.agent.folders import AgentFolders
from axis.addresses import redact_passwords
from axis.durable import create_folder
from axis.errors import AxisError

log = logging.getLogger(__name__)

MAX_LOG_BYTES: Final = 2 * 1024 * 1024  #: of each file
_MAX_PRIVATE_CHARS: Final = 4000
_REPEAT_INTERVAL_S: Final = 300
_EVENT_FIELDS: Final = ("code", "problem", "task", "tries", "version")
_PUBLIC_FIELDS: Final = ("at", "level", "source", "event", *_EVENT_FIELDS, "error", "stack")
_STANDARD_FIELDS: Final = {*vars(logging.makeLogRecord({})), "message", "asctime", *_EVENT_FIELDS}


class LogFileHandler(logging.Handler):
    """A handler that opens the file for each line, so that a failure affects only that line."""

    def __init__(self, places: AgentFolders) -> None:
        super().__init__()
        self._older, self._path = _get_log_files(places)
        self._interval, self._written = 0.0, set[int]()

    def emit(self, record: logging.LogRecord) -> None:
        """Append a line, or drop it if the disk is full or no room can be made."""
        if record.module == "before_sleep":  # each retry of a request; its failure is logged too
            return
        with suppress(Exception):
            line = f"{_format_record(record)}\n".encode(errors="replace")
            if (interval := record.created // _REPEAT_INTERVAL_S) != self._interval:
                self._interval, self._written = interval, set()
            # A letter that waits for the PIN fails every second, and would displace all history.
            if (event := hash(line.partition(b",")[2])) in self._written:  # without its time
                return
            create_folder(self._path.parent)
            if self._path.exists() and self._path.stat().st_size + len(line) > MAX_LOG_BYTES:
                self._rotate()
            with self._path.open("ab") as file:
                file.write(line)
            if record.levelno >= logging.WARNING:
                self._written.add(event)

    def _rotate(self) -> None:
        try:
            self._path.replace(self._older)
        except OSError:  # Windows cannot rename a file that a viewer has open
            with suppress(OSError):
                shutil.copyfile(self._path, self._older)
            self._path.write_bytes(b"")


@contextmanager
def keep_log(places: AgentFolders) -> Iterator[None]:
    """Write the log during a ``with`` block, with the version and the reason for its end."""
    logging.getLogger().addHandler(handler := LogFileHandler(places))
    logging.getLogger("adapters.agent").setLevel(logging.INFO)
    try:
        log.info("the agent is starting", extra={"version": get_agent_version()})
        yield
        log.info("the agent has stopped")
    except Exception as error:  # the caller reports it on the terminal
        failure = (type(error), error, error.__traceback__)
        facts = describe_error(error) if isinstance(error, AxisError) else {}
        event = "the agent cannot run"
        handler.handle(
            log.makeRecord(log.name, logging.ERROR, __file__, 0, event, (), failure, extra=facts)
        )
        raise
    finally:
        logging.getLogger().removeHandler(handler)
        logging.getLogger("adapters.agent").setLevel(logging.NOTSET)


def describe_error(error: AxisError) -> dict[str, str]:
    """Return the log fields for an error: its code, and that of its cause if it has one."""
    problem = error.facts.get("problem") or error.facts.get("cause_code")
    return {"code": error.code} | ({"problem": str(problem)} if problem else {})


def iter_public_lines(places: AgentFolders) -> Iterator[str]:
    """Yield the log without its private fields and damaged lines, oldest first."""
    for path in _get_log_files(places):
        with suppress(OSError):
            for line in path.read_bytes().splitlines():
                with suppress(ValueError, TypeError):
                    event = json.loads(line)
                    yield json.dumps({key: event[key] for key in _PUBLIC_FIELDS if key in event})


def _get_log_files(places: AgentFolders) -> tuple[Path, Path]:
    return places.state / "logs/agent.1.log", places.state / "logs/agent.log"


def _format_record(record: logging.LogRecord) -> str:
    fields = vars(record)
    event: dict[str, object] = {
        "at": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="seconds"),
        "level": record.levelname.lower(),
        "source": f"{record.name}:{record.lineno}",
    }
    private = [f"{key}={value}" for key, value in fields.items() if key not in _STANDARD_FIELDS]
    if record.name.startswith(("adapters.", "axis.")) and record.name.endswith(record.module):
        event["event"] = record.msg  # a constant, unlike the messages of libraries
        event |= {key: fields[key] for key in _EVENT_FIELDS if key in fields}
    if record.args or "event" not in event:
        private.insert(0, record.getMessage())
    if record.exc_info and (error := record.exc_info[1]):
        frames = traceback.extract_tb(error.__traceback__, -12)
        event["error"] = type(error).__name__
        event["stack"] = [
            f"{Path(each.filename).name}:{each.lineno} {each.name}" for each in frames
        ]
        private += [f"{each}." for each in (error, error.__cause__) if each is not None]
    if private:
        event["private"] = " ".join(map(redact_passwords, private))[:_MAX_PRIVATE_CHARS]
    return json.dumps(event, ensure_ascii=False, default=str)
