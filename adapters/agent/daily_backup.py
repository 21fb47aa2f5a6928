"""Back up the mailbox once a day to a chosen folder, and say when that does not work."""

from __future__ import annotations

import os
import re
import sqlite3
import threading
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final

import msgspec

from adapters.agent.backup import LAST_BACKUP_KEY, iter_backup
from adapters.agent.context import AgentContext
from adapters.agent.spool import AgentSpool, decode_record
from axis import VIETNAM_TIMEZONE
from axis.directory.agents import MAX_BACKUP_AGE
from axis.durable import open_durably
from axis.errors import AxisError

_KEY: Final = "daily backup"


class DailyBackupState(msgspec.Struct, kw_only=True):
    """The folder of the daily backup, and the outcome of the latest attempts."""

    folder: str = ""
    is_other_disk: bool = False  #: whether the folder was on another disk than the mailbox
    tried_at: datetime | None = None
    made_at: datetime | None = None
    failure: str = ""
    skipped: list[str] = []


def load_backup_state(agent: AgentContext, spool: AgentSpool) -> DailyBackupState:
    """Return the state for the folder in the settings, or else for the one that the clerk chose."""
    state = decode_record((spool.get_value(_KEY) or "{}").encode(), DailyBackupState)
    folder = agent.settings.backup_folder or state.folder
    return state if folder == state.folder else DailyBackupState(folder=folder)


def choose_backup_folder(agent: AgentContext, spool: AgentSpool, folder: str) -> None:
    """Save the clerk's folder, which makes a backup due. Raise an AxisError if it is unsuitable."""
    if not folder:
        raise AxisError("agent.backup-unset")
    if agent.settings.backup_folder not in ("", folder):
        raise AxisError("agent.backup-fixed", path=agent.settings.backup_folder)
    _check_folder(agent, state := DailyBackupState(folder=folder))
    spool.set_value(_KEY, msgspec.json.encode(state).decode())


def find_backup_problem(agent: AgentContext, spool: AgentSpool, now: datetime) -> AxisError | None:
    """Return the reason why the mailbox lacks a complete and recent daily backup, or None."""
    state = load_backup_state(agent, spool)
    if not (agent.settings.backup_days and state.folder):
        return AxisError("agent.backup-unset") if agent.settings.backup_days else None
    if state.failure:
        return AxisError("agent.backup-failed", path=state.folder, reason=state.failure)
    if state.made_at is None:
        return AxisError("agent.backup-pending", path=state.folder)
    if now - state.made_at > MAX_BACKUP_AGE:
        return AxisError("agent.backup-old", path=state.folder, days=MAX_BACKUP_AGE.days)
    return (
        AxisError("agent.backup-skipped", names=", ".join(state.skipped[:10]))
        if state.skipped
        else None
    )


def back_up_if_due(
    agent: AgentContext, spool: AgentSpool, now: datetime, stop: threading.Event
) -> None:
    """Write today's backup unless it exists. A failure is recorded, and is retried later."""
    saved, state = spool.get_value(_KEY), load_backup_state(agent, spool)
    now, settings = now.astimezone(VIETNAM_TIMEZONE), agent.settings
    is_made = state.made_at is not None and state.made_at.date() == now.date()
    is_paused = state.tried_at and abs(now - state.tried_at).total_seconds() < settings.retry_most_s
    if is_made or is_paused or not (state.folder and settings.backup_days):
        return
    state = msgspec.structs.replace(state, tried_at=now, failure="", skipped=[])
    prefix = "sao-luu-" + re.sub(r"[^\w.]", "-", settings.office)
    try:
        folder = _check_folder(agent, state)
        # A share may report another owner, so that open_durably would leave these files.
        for path in folder.glob(f".{prefix}-*.part"):
            _delete_unless_open(path)
        with open_durably(folder / f"{prefix}-{now:%Y-%m-%d-%H%M%S}.zip") as output:
            for chunk in iter_backup(agent.places, settings, skipped=state.skipped):
                if stop.is_set():
                    raise InterruptedError
                output.write(chunk)
        # Whole days are deleted, so that several backups on one day displace no earlier one.
        days = {path: path.name[-21:-11] for path in folder.glob(f"{prefix}-2???-??-??-??????.zip")}
        kept = {f"{now:%Y-%m-%d}", *sorted(set(days.values()))[-settings.backup_days :]}
        for path in (path for path, day in days.items() if day not in kept):
            _delete_unless_open(path)
        state.made_at = now
        spool.set_value(LAST_BACKUP_KEY, now.isoformat())
    except AxisError as error:
        state.failure = error.refusal.text(settings.lang)
    except (OSError, sqlite3.Error) as error:
        state.failure = getattr(error, "strerror", None) or str(error) or "–"
    with spool.transaction():
        if spool.get_value(_KEY) == saved and not stop.is_set():  # no other folder was chosen
            spool.set_value(_KEY, msgspec.json.encode(state).decode())


def _delete_unless_open(path: Path) -> None:
    with suppress(PermissionError):  # the next backup tries again
        path.unlink()


def _check_folder(agent: AgentContext, state: DailyBackupState) -> Path:
    home = agent.places.home
    folder = home / state.folder
    is_present = os.path.isdir(folder)  # noqa: PTH112  also false if it is inaccessible
    is_other_disk = is_present and folder.stat().st_dev != home.stat().st_dev
    if not is_present or state.is_other_disk > is_other_disk:  # only the mount point is left
        raise AxisError("agent.backup-folder", path=state.folder[:300])
    if folder.resolve().is_relative_to(home.resolve()):
        raise AxisError("agent.backup-inside", path=str(home))
    state.is_other_disk = is_other_disk
    return folder
