"""Fetch revocation lists and OCSP responses, and remove unused attachments.

This runs alongside the scheduler's rounds, because a slow responder must not delay reminders. A
failed fetch raises an alarm, which ends when a fetch succeeds. The last list or response stays in
use until it expires.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.addresses import redact_address
from axis.errors import Refusal
from axis.services.attachments.cleanup import AttachmentCleanupResult, clean_up_attachments
from axis.services.certificates import revocation
from axis.services.certificates.trust_source import open_trust_source
from axis.services.installation.alarms import clear_other_alarms
from axis.services.installation.system_clock import find_certain_time
from axis.services.recovery.items import RECENT_PACKAGES, record_lost_content
from axis.settings import Settings
from axis.store.alarms import mark_alarms_ended, save_alarm, select_alarms
from axis.store.bodies import open_configured_body_store
from axis.store.engine import transaction

log = logging.getLogger(__name__)

#: How often OCSP responses that are due are fetched. Real responses last only a few hours, and a
#: newly registered certificate cannot sign until it has one.
OCSP_EVERY_S: Final = 60.0
_CRL_FAILED_CODE: Final = "certificate.list-not-fetched"
_OCSP_FETCH_FAILED_CODE: Final = "certificate.answer-not-fetched"


class MaintenanceJob:
    """A job that refreshes revocation data, removes unused attachments and finds lost content."""

    def __init__(
        self, *, engine: sa.Engine, settings: Settings, clock: Callable[[], datetime]
    ) -> None:
        self.engine = engine
        self.settings = settings
        self.clock = clock
        self._trust = open_trust_source(engine, settings)
        #: For each certificate without a good response: the last delay (s) and the next attempt.
        self._retries: dict[bytes, tuple[float, datetime]] = {}
        self._failed_lists: list[str] = []

    def run_round(self) -> None:
        """Run the hourly maintenance tasks once.

        Failed steps are retried on the next run.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        self.fetch_revocation_lists()
        now = find_certain_time(self.engine, self.clock())
        revocation.purge_expired_revocation_data(self._trust, self.settings, now=now)
        self.remove_unused_attachments()
        record_lost_content(self.engine, self.settings, intact=RECENT_PACKAGES)

    def fetch_revocation_lists(self, only: Collection[str] = ()) -> int:
        """Fetch all configured CRLs or some of them, and return how many were stored."""
        now = self.clock()
        names = [redact_address(url) for url in self.settings.trust.crl_urls]
        clear_other_alarms(self.engine, _CRL_FAILED_CODE, names, now=now)
        results = list(revocation.fetch_crls(self._trust, self.settings, now=now, only=only))
        failed = {redact_address(each.url): each.refusal for each in results if each.refusal}
        fetched = [redact_address(result.url) for result in results if result.refusal is None]
        self._failed_lists = [result.url for result in results if result.refusal]
        self._update_alarms(_CRL_FAILED_CODE, failed, fetched)
        return sum(result.outcome == "taken" for result in results)

    def retry_revocation_lists(self) -> None:
        """Fetch the CRLs whose latest download has failed."""
        if self._failed_lists:
            self.fetch_revocation_lists(self._failed_lists)

    def fetch_ocsp_responses(self) -> int:
        """Refresh the OCSP responses that are due, and return how many were requested.

        After a failure the delay for that certificate doubles, up to ``[trust] fetch_every_s``.
        """
        if not self.settings.trust.ocsp_urls:
            return 0
        now = self.clock()
        waiting = {sha256 for sha256, (_, at) in self._retries.items() if now < at}
        results = revocation.fetch_ocsp_responses(
            self._trust,
            self.settings,
            revocation.list_certificates_in_use(self._trust, now=now, only_due=True),
            skip=waiting.__contains__,
            clock=self.clock,
        )
        for result in results:
            delay_s, _ = self._retries.pop(result.sha256, (OCSP_EVERY_S / 2, now))
            if result.outcome in ("failed", "revoked"):
                delay_s = min(2 * delay_s, self.settings.trust.fetch_every_s)
                self._retries[result.sha256] = delay_s, now + timedelta(seconds=delay_s)
            if result.outcome == "revoked":
                log.warning("a certificate was revoked", extra={"sha256": result.sha256.hex()})
        failed = {
            _format_alarm_subject(result.sha256): result.refusal
            for result in results
            if result.refusal is not None
        }
        # An alarm also ends if another process fetched the response, or it is no longer needed.
        with transaction(self.engine) as connection:
            raised = {
                alarm.subject
                for alarm in select_alarms(connection)
                if alarm.code == _OCSP_FETCH_FAILED_CODE
            }
        ended = raised - failed.keys() - set(map(_format_alarm_subject, waiting))
        self._update_alarms(_OCSP_FETCH_FAILED_CODE, failed, sorted(ended))
        return sum(result.outcome != "fresh" for result in results)

    def end_retry_delays(self) -> None:
        """Let the next run ask again for every missing OCSP response."""
        self._retries = {}

    def remove_unused_attachments(self) -> AttachmentCleanupResult:
        """Remove unreferenced attachments and abandoned uploads."""
        return clean_up_attachments(
            self.engine,
            open_configured_body_store(self.settings),
            self.settings.parts,
            now=find_certain_time(self.engine, self.clock()),
        )

    def _update_alarms(self, code: str, failed: dict[str, Refusal], fetched: list[str]) -> None:
        now = self.clock()
        with transaction(self.engine) as connection:
            for subject, refusal in failed.items():
                save_alarm(connection, refusal, subject, at=now)
            mark_alarms_ended(connection, code, fetched, at=now)
        for subject, refusal in failed.items():
            log.error(
                "alarm",
                extra={"code": refusal.code, "subject": subject, "facts": dict(refusal.facts)},
            )


def _format_alarm_subject(sha256: bytes) -> str:
    return f"sha256:{sha256.hex()}"
