"""Check the prerequisites for sending and receiving with the agent."""

from __future__ import annotations

import email.utils
import shutil
import sqlite3
from collections.abc import Callable, Hashable, Iterator
from concurrent import futures
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import lru_cache, partial
from itertools import filterfalse
from pathlib import Path
from typing import Final, Literal

import httpx

from adapters.agent.compose import build_staff_note
from adapters.agent.daily_backup import find_backup_problem, load_backup_state
from adapters.agent.folders import AgentFolders, remove_path, write_file_atomically
from adapters.agent.log_file import describe_error
from adapters.agent.outbox import count_folder_entries
from adapters.agent.restore import find_restore_notice
from adapters.agent.sending import list_unsent_items
from adapters.agent.services import AgentServices
from adapters.agent.settings import load_agent_settings
from adapters.agent.spool import OPEN_JOB_STATES, SendJob, SpooledDelivery
from adapters.agent.trust_refresh import refresh_own_trust
from adapters.client.errors import get_message_and_hint
from axis.addresses import redact_address, redact_refused_address
from axis.background import BackgroundCall
from axis.bilingual import BilingualText, localize
from axis.errors import AxisError, Lang
from axis.sections import URL_PATTERN
from axis.trust.certificates import get_common_name
from axis.trust.material import load_trust_material
from axis.trust.path import get_path_validator

CheckOutcome = Literal["ok", "warning", "wrong"]

MIN_FREE_BYTES: Final = 1024**3
MAX_CLOCK_SKEW: Final = timedelta(minutes=2)
EXPIRY_WARNING_PERIOD: Final = timedelta(days=30)
_PATIENCE_S: Final = 1.0  #: how long a failed request is retried
PAGE_DEADLINE_S: Final = 8.0  #: how long the mailbox waits for the checks


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentCheckResult:
    """The result of one of the agent's diagnostic checks."""

    check: str
    outcome: CheckOutcome
    text: str
    hint: str = ""
    codes: tuple[str, ...] = ()  #: of the errors that the text quotes, which can name documents


def run_agent_checks(home: Path, lang: Lang | None = None) -> Iterator[AgentCheckResult]:
    """Run the diagnostic checks and yield their results, by default in the agent's language.

    If the settings are invalid, only that error is reported.
    """
    try:
        settings = load_agent_settings(home)
    except AxisError as error:
        yield _build_failed_result("settings", error, lang or "vi")
        return
    agent = AgentServices(home)
    for name in _CHECKS:
        yield _run_check(name, agent, lang or settings.lang)


def check_running_agent(agent: AgentServices, lang: Lang) -> list[AgentCheckResult]:
    """Run all checks at once with the agent's own key and login, and report any that is late."""
    calls = {
        name: _get_call(agent, agent.settings, lang, name).start(
            partial(_run_check, name, agent, lang)
        )
        for name in _CHECKS
    }
    futures.wait(calls.values(), PAGE_DEADLINE_S)
    late = AxisError("agent.check-late", seconds=int(PAGE_DEADLINE_S))
    return [
        call.result() if call.done() else _build_failed_result(name, late, lang)
        for name, call in calls.items()
    ]


@lru_cache(maxsize=32)
def _get_call(*_identity: Hashable) -> BackgroundCall[AgentCheckResult]:
    """Return the call that reloads of a page share while it hangs, until the settings change."""
    return BackgroundCall("check")


def _run_check(name: str, agent: AgentServices, lang: Lang) -> AgentCheckResult:
    try:
        return _CHECKS[name](agent, lang)
    except AxisError as error:
        return _build_failed_result(name, error, lang)
    except (OSError, sqlite3.Error) as error:
        if full := agent.places.explain_full_disk(error):
            return _build_failed_result(name, full, lang)
        reason = getattr(error, "strerror", None) or str(error)
        problem = localize("{reason}", context="failed reading or writing", reason=reason)
        return AgentCheckResult(
            check=name,
            outcome="wrong",
            text=problem.in_language(lang),
            codes=(type(error).__name__,),
        )


def _check_settings(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    for url in filterfalse(URL_PATTERN.fullmatch, agent.settings.crl_urls):
        entry, example = redact_refused_address(url), "http://ca.example.vn/ca.crl"
        raise AxisError("agent.list-entry", key="crl_urls", entry=entry, example=example)
    text = f"{agent.settings.office} → {redact_address(agent.settings.url)}"
    return AgentCheckResult(check="settings", outcome="ok", text=text)


def _check_folders(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    places: AgentFolders = agent.places
    for folder in (places.outbox, places.sent, places.rejected, places.inbox, places.bytes):
        probe = folder / ".doctor"
        write_file_atomically(probe, b"x")
        remove_path(probe)
    if len({path.stat().st_dev for path in (places.staging, places.inbox, places.sent)}) > 1:
        text = localize("inbox, sent and .agent must be on the same file system").in_language(lang)
        return AgentCheckResult(check="folders", outcome="wrong", text=text)
    free = shutil.disk_usage(places.home).free
    outcome: CheckOutcome = "ok" if free > MIN_FREE_BYTES else "warning"
    text = localize("{} MiB free").in_language(lang).format(free // 1024**2)
    return AgentCheckResult(check="folders", outcome=outcome, text=text)


def _check_spool(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    with agent.open_spool() as spool:
        result = spool.check_integrity()
    outcome: CheckOutcome = "ok" if result == "ok" else "wrong"
    damage = localize("{result}", context="damaged database", result=result)
    text = localize("ok", context="intact database") if result == "ok" else damage
    return AgentCheckResult(check="spool", outcome=outcome, text=text.in_language(lang))


def _check_key(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    login = agent.token_login
    if login is not None:
        login.check_token()  # only the running agent is logged in, so the key cannot be tried
    certificate = agent.signer.certificate if login is None else agent.certificate
    left = certificate.not_after - datetime.now(UTC)
    outcome: CheckOutcome = (
        "ok" if left > EXPIRY_WARNING_PERIOD else "warning" if left > timedelta(0) else "wrong"
    )
    text = f"{get_common_name(certificate.subject)}, {_describe_validity(left, lang)}"
    if login is not None:
        text += localize("; the USB token is plugged in").in_language(lang)
    return AgentCheckResult(check="key", outcome=outcome, text=text)


def _describe_validity(left: timedelta, lang: Lang) -> str:
    if left < timedelta(0):
        return localize("expired", context="validity").in_language(lang)
    return localize("valid for {} more days").in_language(lang).format(left.days)


def _check_trust_store(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    folder = agent.places.home / agent.settings.trust
    agent.fetch_revocation_lists()
    failure = None
    try:
        if refusal := refresh_own_trust(agent.settings, agent.places):
            return _build_failed_result("trust", refusal, lang)
    except AxisError as error:
        failure = error
    material = load_trust_material(folder)
    # Check our own certificate as our receivers do: its path and fresh revocation lists.
    get_path_validator(material).judge(agent.certificate, datetime.now(UTC))
    text = localize("{} trust anchors, {} CRLs").in_language(lang)
    text = text.format(len(material.anchors), len(material.crls))
    if failure is not None:
        return _build_warning("trust", text, failure, lang)
    return AgentCheckResult(check="trust", outcome="ok", text=text)


def _check_api_access(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    with agent.open_spool() as spool, agent.create_client(spool, patience_s=_PATIENCE_S) as client:
        me = client.me()
    missing = {"send", "receive"} - set(me.scopes)
    if missing:
        lacks = localize("the access token is missing required scopes").in_language(lang)
        text = f"{me.system_id}: {lacks}: {', '.join(sorted(missing))}"
        return AgentCheckResult(check="axis", outcome="wrong", text=text)
    # The names of the scopes are English words, so only the Vietnamese text is a sentence.
    rights = BilingualText(
        en=", ".join(me.scopes), vi=localize("may send and receive documents").vi
    )
    text = f"{me.system_id}: {rights.in_language(lang)}"
    if me.expires_at is None:
        return AgentCheckResult(check="axis", outcome="ok", text=text)
    left = me.expires_at - datetime.now(UTC)
    outcome: CheckOutcome = "ok" if left > EXPIRY_WARNING_PERIOD else "warning"
    text += localize("; the access token is ").in_language(lang) + _describe_validity(left, lang)
    return AgentCheckResult(check="axis", outcome=outcome, text=text)


def _check_clock_skew(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    with agent.open_spool() as spool, agent.create_client(spool, patience_s=_PATIENCE_S) as client:
        options = dict(client.setup.options())
    try:
        with httpx.Client(**options) as http:
            date = http.get("/v1/me").headers.get("date", "")
        server_time = email.utils.parsedate_to_datetime(date)
    except (httpx.HTTPError, ValueError, TypeError):
        text = localize("could not read the time from the axis").in_language(lang)
        return AgentCheckResult(check="clock", outcome="warning", text=text)
    skew = abs(datetime.now(UTC) - server_time)
    outcome: CheckOutcome = "ok" if skew < MAX_CLOCK_SKEW else "wrong"
    text = localize("differs from the axis by {:.0f} s").in_language(lang)
    return AgentCheckResult(check="clock", outcome=outcome, text=text.format(skew.total_seconds()))


def _check_ledger(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    with agent.open_spool() as spool, agent.create_client(spool, patience_s=_PATIENCE_S) as client:
        checkpoint = client.checkpoint()
    size = localize("{size} entries", size=checkpoint.size).in_language(lang)
    text = f"{checkpoint.origin}: {size}"
    return AgentCheckResult(check="log", outcome="ok", text=text)


def _check_backlog(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    with agent.open_spool() as spool:
        jobs, deliveries = spool.count_by_state(SendJob), spool.count_by_state(SpooledDelivery)
    suspect = deliveries.get("suspect", 0)
    open_ = sum(jobs.get(state, 0) for state in OPEN_JOB_STATES)
    unfinished = sum(
        deliveries.get(state, 0)
        for state in ("known", "kept", "shown", "agreed", "declined", "confirmed")
    )
    template = localize("{} pending outgoing, {} pending incoming, {} failed verification")
    text = template.in_language(lang).format(open_, unfinished, suspect)
    if offered := deliveries.get("offered", 0):
        text += f", {offered} " + localize("waiting for the eOffice system").in_language(lang)
    return AgentCheckResult(check="waiting", outcome="warning" if suspect else "ok", text=text)


def _check_outbox_files(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    with agent.open_spool() as spool:
        _, blocked = list_unsent_items(agent.places, spool)
    counts = count_folder_entries(agent.places)
    listed = ", ".join(f"{name} {count}" for name, count in counts.items())
    text = localize("{counts}", context="entries in each folder", counts=listed).in_language(lang)
    if not blocked:
        return AgentCheckResult(check="files", outcome="ok", text=text)
    return _build_warning("files", text, blocked[0].error, lang)


def _check_backup(agent: AgentServices, lang: Lang) -> AgentCheckResult:
    with agent.open_spool() as spool:
        found = find_restore_notice(spool), find_backup_problem(agent, spool, datetime.now(UTC))
        state = load_backup_state(agent, spool)
    if notes := [get_message_and_hint(error, lang) for error in found if error]:
        text, hint = ("; ".join(texts) for texts in zip(*notes, strict=True))
        codes = tuple(error.code for error in found if error)
        return AgentCheckResult(
            check="backup", outcome="warning", text=text, hint=hint, codes=codes
        )
    off = localize("switched off").in_language(lang)
    text = f"{state.folder}: {state.made_at:%d/%m/%Y %H:%M}" if state.made_at else off
    return AgentCheckResult(check="backup", outcome="ok", text=text)


def _build_warning(check: str, text: str, error: AxisError, lang: Lang) -> AgentCheckResult:
    reason, hint = get_message_and_hint(error, lang)
    text, codes = f"{text}; {reason}", tuple(describe_error(error).values())
    return AgentCheckResult(check=check, outcome="warning", text=text, hint=hint, codes=codes)


def _build_failed_result(check: str, error: AxisError, lang: Lang) -> AgentCheckResult:
    note = build_staff_note(error, lang)
    text, codes = f"{error.code}: {note.text}", tuple(describe_error(error).values())
    return AgentCheckResult(check=check, outcome="wrong", text=text, hint=note.hint, codes=codes)


_CHECKS: Final[dict[str, Callable[[AgentServices, Lang], AgentCheckResult]]] = {
    "settings": _check_settings,
    "folders": _check_folders,
    "spool": _check_spool,
    "key": _check_key,
    "trust": _check_trust_store,
    "axis": _check_api_access,
    "clock": _check_clock_skew,
    "log": _check_ledger,
    "waiting": _check_backlog,
    "files": _check_outbox_files,
    "backup": _check_backup,
}
