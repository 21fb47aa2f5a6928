"""Repeat one of the scheduler's background tasks, and raise an alarm while it fails."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from datetime import datetime
from functools import partial
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.operations.alerts.send import wrap_exception
from axis.services.installation.alarms import clear_alarm, raise_alarm

log = logging.getLogger(__name__)

_FAILURE_CODE: Final = "doctor.task-failing"
#: A failed task is repeated this soon, so that a passing failure sends no alert.
_RETRY_S: Final = 60.0


async def run_periodically(
    engine: sa.Engine,
    clock: Callable[[], datetime],
    name: str,
    work: Callable[[], Awaitable[object]],
    *,
    every_s: float,
    first_s: float = 0.0,
    rest: Callable[[float], Awaitable[None]] = asyncio.sleep,
) -> None:
    """Run a task after ``first_s`` seconds, and then at a fixed interval.

    ``rest`` waits for the interval after a success, or for several if there is nothing to do.
    """
    await asyncio.sleep(first_s)
    may_have_alarm = True  # an earlier scheduler may have raised one
    while True:
        cause = await _try_task(name, work)
        if cause or may_have_alarm:
            record = partial(clear_alarm, engine, _FAILURE_CODE)
            if cause:
                problem = AxisError(_FAILURE_CODE, task=name, **cause.describe_cause())
                record = partial(raise_alarm, engine, problem.refusal)
            failure = await _try_task(name, partial(asyncio.to_thread, record, name, now=clock()))
            may_have_alarm = bool(cause or failure)
        if may_have_alarm:
            await asyncio.sleep(min(every_s, _RETRY_S))
        else:  # if it cannot tell whether there is work, the task runs
            await _try_task(name, partial(rest, every_s))


async def _try_task(name: str, work: Callable[[], Awaitable[object]]) -> AxisError | None:
    try:
        await work()
    except AxisError as error:
        extra = {"task": name, "code": error.code, "facts": dict(error.facts)}
        log.warning("scheduled task postponed", extra=extra)
        return error
    except Exception as error:
        # Catch everything, because a bug in one task must not stop the other scheduled work.
        log.exception("scheduled task failed", extra={"task": name})
        return wrap_exception(error)
    return None
