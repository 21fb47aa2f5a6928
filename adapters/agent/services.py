"""The operations of an office agent, which its threads, web mailbox and checks share."""

from __future__ import annotations

import logging
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec

from adapters.agent.catch_up import PENDING_KEY, catch_up
from adapters.agent.connection import ConnectionMonitor
from adapters.agent.context import AgentContext
from adapters.agent.log_file import describe_error
from adapters.agent.offices import CACHE_FILE_NAME, OfficeDirectoryCache
from adapters.agent.receiving import InboxReceiver
from adapters.agent.renewal import renew_credentials
from adapters.agent.sending import OutboxSender
from adapters.agent.settings import write_agent_settings
from adapters.agent.spool import AgentSpool
from adapters.agent.tracking import DeliveryTracker
from adapters.client import Client
from adapters.client.errors import UnreachableError
from axis.errors import AxisError
from axis.services.certificates.crl_download import download_crls

log = logging.getLogger(__name__)


class AgentServices(AgentContext):
    """The state and operations of an office agent. It starts no threads or servers."""

    _renewals = 0  #: clients created before the last renewal or change of settings are outdated
    _renewal_awaits_pin = False

    def __init__(self, home: Path, *, listen: str | None = None) -> None:
        """Load the settings; see :class:`adapters.agent.context.AgentContext`."""
        super().__init__(home, listen=listen)
        self.connection = ConnectionMonitor()
        self.directory = OfficeDirectoryCache(
            self.places.state / CACHE_FILE_NAME, fresh_s=self.settings.vxp.offices_s
        )
        #: The web mailbox sets this while a clerk looks at outgoing documents.
        self.tracking_requested = threading.Event()
        self._catch_up_lock = threading.Lock()
        self._settings_lock = threading.Lock()

    def change_settings(self, **changes: Any) -> None:
        """Save other values for the proxy or the credentials, and use them from the next request.

        Raises:
            AxisError: a new value or the settings file is invalid, or it cannot be written.
        """
        with self._settings_lock:
            try:
                write_agent_settings(self.places.home, msgspec.to_builtins(changes))
            except OSError as error:
                home = str(self.places.home)
                raise AxisError(
                    "agent.folder-unusable", path=home, reason=error.strerror
                ) from error
            self.settings = msgspec.structs.replace(self.settings, **changes)
            if "pkcs11" in changes:
                vars(self).pop("signer", None)
                vars(self).pop("token_login", None)
            self._renewals += 1
        log.info("changed the settings", extra={"task": " ".join(changes)})
        with self.open_spool() as spool:
            spool.retry_now()

    @contextmanager
    def open_sender(self) -> Iterator[OutboxSender]:
        """Yield an outbox sender with its own spool connection and client."""
        with self.open_spool() as spool, self.create_client(spool) as client:
            self._catch_up(spool, client)
            yield OutboxSender(self.settings, self.places, spool, client, lambda: self.signer)

    @contextmanager
    def open_receiver(self) -> Iterator[InboxReceiver]:
        """Yield an inbox receiver with its own spool connection and client."""
        with self.open_spool() as spool, self.create_client(spool) as client:
            self._catch_up(spool, client)
            yield InboxReceiver(
                self.settings,
                self.places,
                spool,
                client,
                lambda: self.signer,
                offers=self.listening is not None,
            )

    @contextmanager
    def open_tracker(self) -> Iterator[DeliveryTracker]:
        """Yield a new delivery tracker."""
        with self.open_spool() as spool, self.create_client(spool) as client:
            yield DeliveryTracker(self.settings, self.places, spool, client)

    def _catch_up(self, spool: AgentSpool, client: Client) -> None:
        """Finish a restore, and file the recovered documents before their statuses arrive."""
        with self._catch_up_lock:
            if spool.get_value(PENDING_KEY):
                catch_up(spool, self.places, client)
                OutboxSender(
                    self.settings, self.places, spool, client, lambda: self.signer
                ).process_due_jobs()

    def fetch_revocation_lists(self) -> None:
        """Download the certificate revocation lists.

        If a download fails, the previous version of that list is kept.
        """
        folder = self.places.home / self.settings.trust / "crls"
        urls, proxy = self.settings.crl_urls, self.settings.proxy
        for revocation_list in download_crls(urls, folder, now=datetime.now(UTC), proxy=proxy):
            if revocation_list.refusal is not None:
                log.warning("could not download a CRL", extra={"url": revocation_list.url})

    def refresh_directory(self) -> None:
        """Refresh the copy of the directory if it is stale and the axis answers."""
        with log_errors("refreshing the directory"), self.open_spool() as spool:
            if self.directory.is_stale:
                with self.create_client(spool, patience_s=2.0) as client:
                    self.directory.refresh(client)

    def renew_credentials(self) -> None:
        """Renew the token and the certificate if they expire soon."""
        self._renewal_awaits_pin = self.needs_pin
        with log_errors("renewing the credentials"), self.connection.watch(UnreachableError):
            if renew_credentials(self.settings, self.places.home, self.signer):
                vars(self).pop("signer", None)  # read again with its new certificate
                self._renewals += 1


@contextmanager
def log_errors(activity: str) -> Iterator[list[AxisError]]:
    """Log and suppress any error raised in the enclosed block.

    A failure in one worker thread therefore does not stop the others.
    """
    errors: list[AxisError] = []
    try:
        yield errors
    except AxisError as error:
        errors.append(error)
        facts = {"task": activity, **describe_error(error), "reason": error.refusal.text("en")}
        log.warning("a task failed; will retry", extra=facts)
    except Exception:
        log.exception("a task failed unexpectedly; will retry", extra={"task": activity})
