"""Check the prerequisites for sending and receiving with the agent."""

from __future__ import annotations

import email.utils
import shutil
import sqlite3
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final, Literal

import httpx

from adapters.agent.compose import build_staff_note
from adapters.agent.daily_backup import find_backup_problem, load_backup_state
from adapters.agent.folders import AgentFolders, remove_path, write_file_atomically
from adapters.agent.outbox import count_folder_entries
from adapters.agent.restore import find_restore_notice
from adapters.agent.run import OfficeAgent
from adapters.agent.sending import list_unsent_items
from adapters.agent.settings import load_agent_settings
from adapters.agent.spool import OPEN_JOB_STATES, SendJob, SpooledDelivery
from adapters.agent.trust_refresh import refresh_own_trust
from adapters.client.errors import get_message_and_hint
from axis.errors import AxisError
from axis.trust.material import load_trust_material
from axis.trust.path import get_path_validator

CheckOutcome = Literal["ok", "warning", "wrong"]

MIN_FREE_BYTES: Final = 1024**3
MAX_CLOCK_SKEW: Final = timedelta(minutes=2)
EXPIRY_WARNING_PERIOD: Final = timedelta(days=30)


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentCheckResult:
    """The result of one of the agent's diagnostic checks."""

    check: str
    outcome: CheckOutcome
    text: str
    hint: str = ""


def run_agent_checks(home: Path) -> Iterator[AgentCheckResult]:
    """Run the diagnostic checks and yield their results.

    If the settings are invalid, only that error is reported.
    """
    try:
        settings = load_agent_settings(home)
    except AxisError as error:
        yield _build_failed_result("settings", error, "vi")
        return
    lang = settings.lang
    yield AgentCheckResult(
        check="settings", outcome="ok", text=f"{settings.office} → {settings.url}"
    )
    agent = OfficeAgent(home)
    checks: list[tuple[str, Callable[[OfficeAgent], AgentCheckResult]]] = [
        ("folders", _check_folders),
        ("spool", _check_spool),
        ("key", _check_key),
        ("trust", _check_trust_store),
        ("axis", _check_api_access),
        ("clock", _check_clock_skew),
        ("log", _check_ledger),
        ("waiting", _check_backlog),
        ("files", _check_outbox_files),
        ("backup", _check_backup),
    ]
    for name, check in checks:
        try:
            yield check(agent)
        except AxisError as error:
            yield _build_failed_result(name, error, lang)
        except (OSError, sqlite3.Error) as error:
            if full := agent.places.explain_full_disk(error):
                yield _build_failed_result(name, full, lang)
            else:
                text = getattr(error, "strerror", None) or str(error)
                yield AgentCheckResult(check=name, outcome="wrong", text=text)


def _check_folders(agent: OfficeAgent) -> AgentCheckResult:
    places: AgentFolders = agent.places
    for folder in (places.outbox, places.sent, places.rejected, places.inbox, places.bytes):
        probe = folder / ".doctor"
        write_file_atomically(probe, b"x")
        remove_path(probe)
    if len({path.stat().st_dev for path in (places.staging, places.inbox, places.sent)}) > 1:
        text = (
            "inbox, sent and .agent must be on the same file system so that folders can be "
            "moved atomically"
        )
        return AgentCheckResult(check="folders", outcome="wrong", text=text)
    free = shutil.disk_usage(places.home).free
    outcome: CheckOutcome = "ok" if free > MIN_FREE_BYTES else "warning"
    return AgentCheckResult(check="folders", outcome=outcome, text=f"{free // 1024**2} MiB free")


def _check_spool(agent: OfficeAgent) -> AgentCheckResult:
    with agent.open_spool() as spool:
        result = spool.check_integrity()
    outcome: CheckOutcome = "ok" if result == "ok" else "wrong"
    return AgentCheckResult(check="spool", outcome=outcome, text=result)


def _check_key(agent: OfficeAgent) -> AgentCheckResult:
    login = agent.token_login
    if login is not None:
        login.check_token()  # only the running agent is logged in, so the key cannot be tried
    certificate = agent.signer.certificate if login is None else agent.certificate
    left = certificate.not_after - datetime.now(UTC)
    outcome: CheckOutcome = (
        "ok" if left > EXPIRY_WARNING_PERIOD else "warning" if left > timedelta(0) else "wrong"
    )
    text = f"{certificate.subject}, valid for {left.days} more days"
    if login is not None:
        text += "; the USB token is plugged in, and its PIN is entered in the web mailbox"
    return AgentCheckResult(check="key", outcome=outcome, text=text)


def _check_trust_store(agent: OfficeAgent) -> AgentCheckResult:
    folder = agent.places.home / agent.settings.trust
    agent.fetch_revocation_lists()
    failure = None
    try:
        refresh_own_trust(agent.settings, agent.places)
    except AxisError as error:
        failure = error
    material = load_trust_material(folder)
    # Check our own certificate as our receivers do: its path and fresh revocation lists.
    get_path_validator(material).judge(agent.certificate, datetime.now(UTC))
    text = f"{len(material.anchors)} trust anchors, {len(material.crls)} CRLs"
    if failure is not None:
        reason, hint = get_message_and_hint(failure, agent.settings.lang)
        return AgentCheckResult(
            check="trust", outcome="warning", text=f"{text}; {reason}", hint=hint
        )
    return AgentCheckResult(check="trust", outcome="ok", text=text)


def _check_api_access(agent: OfficeAgent) -> AgentCheckResult:
    with agent.open_spool() as spool, agent.create_client(spool) as client:
        me = client.me()
    missing = {"send", "receive"} - set(me.scopes)
    if missing:
        text = (
            f"{me.system_id}: the access token is missing required scopes: "
            f"{', '.join(sorted(missing))}"
        )
        return AgentCheckResult(check="axis", outcome="wrong", text=text)
    text = f"{me.system_id}: {', '.join(me.scopes)}"
    if me.expires_at is None:
        return AgentCheckResult(check="axis", outcome="ok", text=text)
    left = me.expires_at - datetime.now(UTC)
    outcome: CheckOutcome = "ok" if left > EXPIRY_WARNING_PERIOD else "warning"
    return AgentCheckResult(
        check="axis",
        outcome=outcome,
        text=f"{text}; the access token is valid for {left.days} more days",
    )


def _check_clock_skew(agent: OfficeAgent) -> AgentCheckResult:
    with agent.open_spool() as spool, agent.create_client(spool) as client:
        options = dict(client.setup.options())
    try:
        with httpx.Client(**options) as http:
            date = http.get("/v1/me").headers.get("date", "")
        server_time = email.utils.parsedate_to_datetime(date)
    except (httpx.HTTPError, ValueError, TypeError):
        return AgentCheckResult(
            check="clock", outcome="warning", text="could not read the current time from the axis"
        )
    skew = abs(datetime.now(UTC) - server_time)
    outcome: CheckOutcome = "ok" if skew < MAX_CLOCK_SKEW else "wrong"
    return AgentCheckResult(
        check="clock",
        outcome=outcome,
        text=f"the clock differs from that of the axis by {skew.total_seconds():.0f} s",
    )


def _check_ledger(agent: OfficeAgent) -> AgentCheckResult:
    with agent.open_spool() as spool, agent.create_client(spool) as client:
        checkpoint = client.checkpoint()
    return AgentCheckResult(
        check="log", outcome="ok", text=f"{checkpoint.origin}: {checkpoint.size}"
    )


def _check_backlog(agent: OfficeAgent) -> AgentCheckResult:
    with agent.open_spool() as spool:
        jobs, deliveries = spool.count_by_state(SendJob), spool.count_by_state(SpooledDelivery)
    suspect = deliveries.get("suspect", 0)
    open_ = sum(jobs.get(state, 0) for state in OPEN_JOB_STATES)
    unfinished = sum(
        deliveries.get(state, 0)
        for state in ("known", "kept", "shown", "agreed", "declined", "confirmed")
    )
    text = f"{open_} pending outgoing, {unfinished} pending incoming, {suspect} failed verification"
    if offered := deliveries.get("offered", 0):
        text += f", {offered} waiting for the eOffice system"
    return AgentCheckResult(check="waiting", outcome="warning" if suspect else "ok", text=text)


def _check_outbox_files(agent: OfficeAgent) -> AgentCheckResult:
    with agent.open_spool() as spool:
        _, blocked = list_unsent_items(agent.places, spool)
    counts = count_folder_entries(agent.places)
    text = ", ".join(f"{name} {count}" for name, count in counts.items())
    if not blocked:
        return AgentCheckResult(check="files", outcome="ok", text=text)
    reason, hint = get_message_and_hint(blocked[0].error, agent.settings.lang)
    return AgentCheckResult(check="files", outcome="warning", text=f"{text}; {reason}", hint=hint)


def _check_backup(agent: OfficeAgent) -> AgentCheckResult:
    with agent.open_spool() as spool:
        found = find_restore_notice(spool), find_backup_problem(agent, spool, datetime.now(UTC))
        state = load_backup_state(agent, spool)
    if notes := [get_message_and_hint(error, agent.settings.lang) for error in found if error]:
        text, hint = ("; ".join(texts) for texts in zip(*notes, strict=True))
        outcome: CheckOutcome = "warning" if found[0] or state.folder else "ok"  # it is optional
        return AgentCheckResult(check="backup", outcome=outcome, text=text, hint=hint)
    text = f"{state.folder}: {state.made_at:%d/%m/%Y %H:%M}" if state.made_at else "switched off"
    return AgentCheckResult(check="backup", outcome="ok", text=text)


def _build_failed_result(
    check: str, error: AxisError, lang: Literal["vi", "en"]
) -> AgentCheckResult:
    note = build_staff_note(error, lang)
    text = f"{error.code}: {note.text}"
    return AgentCheckResult(check=check, outcome="wrong", text=text, hint=note.hint)
