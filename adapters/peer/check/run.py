"""Run the check of a VXP link, and keep its report for the console."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from threading import Thread
from typing import TYPE_CHECKING, Any, Final

from adapters.peer.check.exchange import CheckExchange
from adapters.peer.check.findings import derive_findings
from adapters.peer.check.observations import Observations
from adapters.peer.check.texts import ASSUMPTIONS, REASONS
from adapters.peer.process import create_vxp_client
from axis import __version__
from axis.addresses import redact_address
from axis.errors import AxisError, Lang
from axis.services.installation.records import load_record, save_record
from axis.services.installation.resources import open_sealer
from axis.services.peers.check_offices import CheckOffices, list_recent_senders
from axis.services.peers.links import PeerRecord, review_sending
from axis.services.peers.vxp_held import forget_held_items
from axis.settings import Settings

if TYPE_CHECKING:
    import sqlalchemy as sa

_TIMEOUT_S: Final = 120.0
#: A check that has left no result after this time was interrupted.
_MAX_DURATION: Final = timedelta(minutes=10)


def run_check(
    engine: sa.Engine, settings: Settings, peer: PeerRecord, offices: CheckOffices, timeout_s: float
) -> Observations:
    """Exchange the test packages, and save the report or the error."""
    review_sending()
    sealer, senders = open_sealer(settings), partial(list_recent_senders, engine, peer.system_id)

    async def exchange() -> Observations:
        async with create_vxp_client(settings, peer) as client:
            return await CheckExchange(
                client, offices, sealer, timeout_s=timeout_s, list_recent_senders=senders
            ).run()

    try:
        seen = asyncio.run(exchange())
    except AxisError as error:
        _save(
            engine, peer, failure={"vi": error.refusal.text("vi"), "en": error.refusal.text("en")}
        )
        raise
    # The link holds what it cannot download, which may happen to a copy that we have confirmed.
    forget_held_items(engine, peer.system_id, [copy.doc_id for _, copy in seen.list_copies()])
    _save(engine, peer, report={"vi": build_report(seen, "vi"), "en": build_report(seen, "en")})
    return seen


def start_check(
    engine: sa.Engine, settings: Settings, peer: PeerRecord, offices: CheckOffices
) -> None:
    """Run a check in the background, unless one is running. It can take several minutes."""

    def run() -> None:
        with suppress(AxisError):  # it has been saved
            run_check(engine, settings, peer, offices, _TIMEOUT_S)

    review_sending()  # the thread has no guard
    if not load_last_check(engine, peer).get("is_running"):
        _save(engine, peer)
        Thread(target=run, name="peer check", daemon=True).start()


def load_last_check(engine: sa.Engine, peer: PeerRecord) -> dict[str, Any]:
    """Return ``at``, ``is_running``, and any ``report`` or ``failure`` by language.

    The result is empty if the link has not been checked at its present address.
    """
    record = load_record(engine, f"peer-check {peer.system_id}")
    if record.get("url") != redact_address(peer.url):
        return {}
    at, has_ended = datetime.fromisoformat(record["at"]), "report" in record or "failure" in record
    is_running = not has_ended and datetime.now(UTC) - at < _MAX_DURATION
    return record | {"at": at, "is_running": is_running}


def _save(engine: sa.Engine, peer: PeerRecord, **result: object) -> None:
    record = {"url": redact_address(peer.url), "at": datetime.now(UTC).isoformat(), **result}
    save_record(engine, f"peer-check {peer.system_id}", record)


def build_report(seen: Observations, lang: Lang) -> dict[str, Any]:
    """Return the findings as JSON values, without secrets or the content of documents."""
    return {
        "version": __version__,
        "checked_at": seen.uploads[0].at.isoformat(timespec="seconds"),
        "complete": seen.is_complete,
        "uploads": len(seen.uploads),
        "copies": len(seen.list_copies()),
        "findings": [
            {
                "question": name,
                "result": finding.result.value,
                "reason": finding.reason,
                "facts": dict(finding.facts),
                "assumed": ASSUMPTIONS[name].in_language(lang),
                "observed": finding.reason
                and REASONS[finding.reason].in_language(lang).format_map(finding.facts),
            }
            for name, finding in derive_findings(seen).items()
        ],
    }
