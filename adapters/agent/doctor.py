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

from adapters.agent.folders import Places, keep, remove
from adapters.agent.outbox import count_entries
from adapters.agent.run import Agent
from adapters.agent.sending import unsent
from adapters.agent.settings import load_agent_settings
from adapters.agent.spool import OPEN_JOBS, Delivery, Job
from adapters.agent.trust_refresh import refresh_own_trust
from adapters.client.errors import words
from axis.errors import AxisError
from axis.trust.material import load_material
from axis.trust.path import judge_of

Outcome = Literal["ok", "warning", "wrong"]

FREE_BYTES: Final = 1024**3
SKEW: Final = timedelta(minutes=2)
SOON: Final = timedelta(days=30)


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """The result of one diagnostic check of the agent."""

    check: str
    outcome: Outcome
    text: str
    hint: str = ""


def examine(home: Path) -> Iterator[Finding]:
    """Run the diagnostic checks and yield their results.

    If the settings are invalid, only that error is reported.
    """
    try:
        settings = load_agent_settings(home)
    except AxisError as error:
        yield _wrong("settings", error, "vi")
        return
    lang = settings.lang
    yield Finding(check="settings", outcome="ok", text=f"{settings.office} → {settings.url}")
    agent = Agent(home)
    checks: list[tuple[str, Callable[[Agent], Finding]]] = [
        ("folders", _folders),
        ("spool", _spool),
        ("key", _key),
        ("trust", _trust),
        ("axis", _axis),
        ("clock", _clock),
        ("log", _log),
        ("waiting", _waiting),
        ("files", _files),
    ]
    for name, check in checks:
        try:
            yield check(agent)
        except AxisError as error:
            yield _wrong(name, error, lang)
        except (OSError, sqlite3.Error) as error:
            if full := agent.places.explain_full_disk(error):
                yield _wrong(name, full, lang)
            else:
                text = getattr(error, "strerror", None) or str(error)
                yield Finding(check=name, outcome="wrong", text=text)


def _folders(agent: Agent) -> Finding:
    places: Places = agent.places
    for folder in (places.outbox, places.sent, places.rejected, places.inbox, places.bytes):
        probe = folder / ".doctor"
        keep(probe, b"x")
        remove(probe)
    if len({path.stat().st_dev for path in (places.making, places.inbox, places.sent)}) > 1:
        text = "inbox, sent and .agent are not on one disk: folders could not appear at once"
        return Finding(check="folders", outcome="wrong", text=text)
    free = shutil.disk_usage(places.home).free
    outcome: Outcome = "ok" if free > FREE_BYTES else "warning"
    return Finding(check="folders", outcome=outcome, text=f"{free // 1024**2} MiB free")


def _spool(agent: Agent) -> Finding:
    with agent.spool() as spool:
        result = spool.check()
    outcome: Outcome = "ok" if result == "ok" else "wrong"
    return Finding(check="spool", outcome=outcome, text=result)


def _key(agent: Agent) -> Finding:
    certificate = agent.signer.certificate
    left = certificate.not_after - datetime.now(UTC)
    outcome: Outcome = "ok" if left > SOON else "warning" if left > timedelta(0) else "wrong"
    text = f"{certificate.subject}, {left.days} days left"
    return Finding(check="key", outcome=outcome, text=text)


def _trust(agent: Agent) -> Finding:
    folder = agent.places.home / agent.settings.trust
    agent.fetch_lists()
    failure = None
    try:
        refresh_own_trust(agent.settings, agent.places)
    except AxisError as error:
        failure = error
    material = load_material(folder)
    # Check our own certificate as our receivers do: its path and fresh revocation lists.
    judge_of(material).judge(agent.signer.certificate, datetime.now(UTC))
    text = f"{len(material.anchors)} anchors, {len(material.crls)} lists"
    if failure is not None:
        reason, hint = words(failure, agent.settings.lang)
        return Finding(check="trust", outcome="warning", text=f"{text}; {reason}", hint=hint)
    return Finding(check="trust", outcome="ok", text=text)


def _axis(agent: Agent) -> Finding:
    with agent.spool() as spool, agent.client(spool) as client:
        me = client.me()
    missing = {"send", "receive"} - set(me.scopes)
    if missing:
        text = f"{me.system_id}: the token is not for {', '.join(sorted(missing))}"
        return Finding(check="axis", outcome="wrong", text=text)
    text = f"{me.system_id}: {', '.join(me.scopes)}"
    if me.expires_at is None:
        return Finding(check="axis", outcome="ok", text=text)
    left = me.expires_at - datetime.now(UTC)
    outcome: Outcome = "ok" if left > SOON else "warning"
    return Finding(check="axis", outcome=outcome, text=f"{text}; token: {left.days} days left")


def _clock(agent: Agent) -> Finding:
    with agent.spool() as spool, agent.client(spool) as client:
        options = dict(client.setup.options())
    try:
        with httpx.Client(**options) as http:
            date = http.get("/v1/me").headers.get("date", "")
        server_time = email.utils.parsedate_to_datetime(date)
    except (httpx.HTTPError, ValueError, TypeError):
        return Finding(check="clock", outcome="warning", text="the axis does not tell its time")
    skew = abs(datetime.now(UTC) - server_time)
    outcome: Outcome = "ok" if skew < SKEW else "wrong"
    return Finding(check="clock", outcome=outcome, text=f"{skew.total_seconds():.0f} s apart")


def _log(agent: Agent) -> Finding:
    with agent.spool() as spool, agent.client(spool) as client:
        checkpoint = client.checkpoint()
    return Finding(check="log", outcome="ok", text=f"{checkpoint.origin}: {checkpoint.size}")


def _waiting(agent: Agent) -> Finding:
    with agent.spool() as spool:
        jobs, deliveries = spool.count(Job), spool.count(Delivery)
    suspect = deliveries.get("suspect", 0)
    open_ = sum(jobs.get(state, 0) for state in OPEN_JOBS)
    unfinished = sum(
        deliveries.get(state, 0)
        for state in ("known", "kept", "shown", "agreed", "declined", "confirmed")
    )
    text = f"to send {open_}, to take {unfinished}, suspect {suspect}"
    if offered := deliveries.get("offered", 0):
        text += f", offered to the eOffice {offered}"
    return Finding(check="waiting", outcome="warning" if suspect else "ok", text=text)


def _files(agent: Agent) -> Finding:
    with agent.spool() as spool:
        _, blocked = unsent(agent.places, spool)
    counts = count_entries(agent.places)
    text = ", ".join(f"{name} {count}" for name, count in counts.items())
    if not blocked:
        return Finding(check="files", outcome="ok", text=text)
    reason, hint = words(blocked[0].error, agent.settings.lang)
    return Finding(check="files", outcome="warning", text=f"{text}; {reason}", hint=hint)


def _wrong(check: str, error: AxisError, lang: Literal["vi", "en"]) -> Finding:
    text, hint = words(error, lang)
    return Finding(check=check, outcome="wrong", text=f"{error.code}: {text}", hint=hint)
