"""Store why a process has failed, until it works again."""

from __future__ import annotations

import signal
import socket
from datetime import datetime, timedelta
from typing import Any, Final

import msgspec
import sqlalchemy as sa

from axis.errors import AxisError
from axis.store.records import delete_record, select_record, select_records, upsert_record
from axis.structs import prepare_struct_type

_PREFIX: Final = "failure:"
#: A process that fails again within this time must then work this long to count as recovered.
_RELAPSE_TIME: Final = timedelta(minutes=2)
#: After this time without another attempt, a process is assumed to be retired.
_MAX_AGE: Final = timedelta(days=1)


class ProcessFailure(msgspec.Struct, frozen=True):
    """The last failure of a process on one machine."""

    process: str
    host: str
    at: datetime
    cause: dict[str, Any]
    is_over: bool = False
    is_relapse: bool = False


def describe_crash(error: Exception) -> AxisError:
    """Convert an exception. Other messages than the system's could quote a document or a secret."""
    if isinstance(error, AxisError):
        return error
    if isinstance(error, ExceptionGroup):
        return describe_crash(error.exceptions[0])
    if isinstance(error, OSError):
        return AxisError("process.system-error", reason=str(error))
    return AxisError("process.crashed", got=type(error).__name__)


def describe_exit(code: int) -> AxisError:
    """Return the reason for an exit code, which is negative for a signal."""
    if code == -signal.SIGKILL:
        return AxisError("process.killed")
    return AxisError("process.crashed", got=signal.strsignal(-code) if code < 0 else code)


def save_failure(connection: sa.Connection, process: str, error: AxisError, now: datetime) -> None:
    """Store the failure of a process on this machine."""
    host = socket.gethostname()
    name = f"{_PREFIX}{process}:{host}"
    record = select_record(connection, name)
    is_relapse = bool(record.get("is_over") or record.get("is_relapse"))
    is_relapse &= error.code in ("process.crashed", "process.killed")
    failure = ProcessFailure(process, host, now, error.describe_cause(), is_relapse=is_relapse)
    upsert_record(connection, name, msgspec.to_builtins(failure))


def clear_failure(connection: sa.Connection, process: str, now: datetime) -> None:
    """Record that a process works, also in place of one that has stopped trying elsewhere."""
    for name, record in select_records(connection, _PREFIX + process.partition("-")[0]).items():
        failure = msgspec.convert(record, prepare_struct_type(ProcessFailure))
        is_own = (failure.process, failure.host) == (process, socket.gethostname())
        if abs(now - failure.at) > _RELAPSE_TIME:
            delete_record(connection, name)
        elif is_own and not (failure.is_over or failure.is_relapse):
            upsert_record(connection, name, record | {"is_over": True})


def list_failures(connection: sa.Connection, now: datetime, process: str = "") -> list[AxisError]:
    """Return a problem for each failing process whose name starts with ``process``."""
    records = select_records(connection, _PREFIX + process).values()
    return [
        build_failure_error(failure.process, failure.host, failure.cause)
        for failure in msgspec.convert(list(records), prepare_struct_type(list[ProcessFailure]))
        if not failure.is_over and now - failure.at < _MAX_AGE
    ]


def build_failure_error(process: str, host: str, cause: dict[str, Any]) -> AxisError:
    """Return the problem that the doctor and the alert show. All relay workers share one."""
    if process.startswith("relay"):
        return AxisError("doctor.relay-failed", process=process, host=host, **cause)
    return AxisError("doctor.process-failed", process=process, host=host, **cause)
