"""Run the agent's sending and receiving threads, which resume their work after a crash."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from typing import IO

from adapters.agent.context import AgentContext
from adapters.agent.folders import AgentFolders
from adapters.agent.receiving import InboxReceiver
from adapters.agent.renewal import renew_credentials
from adapters.agent.sending import OutboxSender
from adapters.agent.tracking import DeliveryTracker
from adapters.agent.trust_refresh import refresh_own_trust
from axis.errors import AxisError
from axis.services.certificates.crl_download import download_crls

log = logging.getLogger(__name__)


class OfficeAgent(AgentContext):
    """The agent that sends and receives one office's documents in worker threads."""

    _renewals = 0  #: clients created before the last renewal use the old token

    @contextmanager
    def open_sender(self) -> Iterator[OutboxSender]:
        """Yield an outbox sender with its own spool connection and client."""
        with self.open_spool() as spool, self.create_client(spool) as client:
            yield OutboxSender(self.settings, self.places, spool, client, lambda: self.signer)

    @contextmanager
    def open_receiver(self) -> Iterator[InboxReceiver]:
        """Yield an inbox receiver with its own spool connection and client."""
        with self.open_spool() as spool, self.create_client(spool) as client:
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

    def fetch_revocation_lists(self) -> None:
        """Download the certificate revocation lists.

        If a download fails, the previous version of that list is kept.
        """
        folder = self.places.home / self.settings.trust / "crls"
        for revocation_list in download_crls(self.settings.crl_urls, folder, now=datetime.now(UTC)):
            if revocation_list.refusal is not None:
                log.warning("could not download a CRL", extra={"url": revocation_list.url})

    def renew_credentials(self) -> None:
        """Renew the token and the certificate if they expire soon."""
        with _log_errors("renewing the credentials"):
            if renew_credentials(self.settings, self.places.home, self.signer):
                vars(self).pop("signer", None)  # read again with its new certificate
                self._renewals += 1

    def run(self, stop: threading.Event) -> None:
        """Run the worker threads until ``stop`` is set.

        Raises:
            AxisError: ``agent.busy``: another agent works in this folder.
            AxisError: ``gateway.address``: the VXP API's address is in use.
        """
        loops = {
            "watches": self._run_watch_loop,
            "sends": self._run_send_loop,
            "takes": self._run_receive_loop,
        }
        loops["tracks"] = self._run_track_loop
        with lock_agent_folder(self.places), ExitStack() as stack:
            self.places.remove_unfinished()
            if self.listening is not None:
                from adapters.agent.vxp_serve import serve_vxp_api

                loops["settles"] = self._run_settle_loop
                url = stack.enter_context(serve_vxp_api(self))
                log.info("the VXP API has started", extra={"url": url})
            threads = [
                threading.Thread(target=loop, args=(stop,), name=name)
                for name, loop in loops.items()
            ]
            for thread in threads:
                thread.start()
            for thread in threads:
                while thread.is_alive():
                    thread.join(0.2)

    def _make_continue_check(self, stop: threading.Event) -> Callable[[], bool]:
        """Return a predicate that is true until the agent stops or renews its credentials."""
        renewals = self._renewals
        return lambda: not stop.is_set() and self._renewals == renewals

    def _run_watch_loop(self, stop: threading.Event) -> None:
        while not stop.is_set():
            should_continue = self._make_continue_check(stop)
            with _log_errors("watching the outbox"), self.open_sender() as sender:
                while should_continue():
                    if not sender.queue_outbox_items():
                        stop.wait(self.settings.look_s)
            stop.wait(self.settings.look_s)

    def _run_send_loop(self, stop: threading.Event) -> None:
        while not stop.is_set():
            should_continue = self._make_continue_check(stop)
            with _log_errors("sending"), self.open_sender() as sender:
                while should_continue():
                    if not sender.process_due_jobs():
                        stop.wait(self.settings.look_s)
            stop.wait(self.settings.look_s)

    def _run_receive_loop(self, stop: threading.Event) -> None:
        lists_at = float("-inf")
        while not stop.is_set():
            if time.monotonic() - lists_at > self.settings.crl_every_s:
                self.renew_credentials()
                with _log_errors("downloading CRLs"):
                    self.fetch_revocation_lists()
                with _log_errors("refreshing the trust folder"):
                    refresh_own_trust(self.settings, self.places)
                lists_at = time.monotonic()
            with _log_errors("receiving"), self.open_receiver() as receiver:
                until = lists_at + self.settings.crl_every_s
                while not stop.is_set() and time.monotonic() <= until:
                    receiver.run_once(wait_s=self.settings.poll_s)
            stop.wait(self.settings.retry_first_s)

    def _run_track_loop(self, stop: threading.Event) -> None:
        named_at = float("-inf")
        while not stop.is_set():
            with _log_errors("tracking deliveries"), self.open_tracker() as tracker:
                if time.monotonic() - named_at > self.settings.crl_every_s:
                    tracker.refresh_office_name()
                    named_at = time.monotonic()
                tracker.check(datetime.now(UTC))
            stop.wait(self.settings.track_s)

    def _run_settle_loop(self, stop: threading.Event) -> None:
        while not stop.is_set():
            should_continue = self._make_continue_check(stop)
            with _log_errors("settling"), self.open_receiver() as receiver:
                while should_continue():
                    if not receiver.settle():
                        stop.wait(self.settings.look_s)
            stop.wait(self.settings.look_s)


@contextmanager
def _log_errors(activity: str) -> Iterator[None]:
    """Log and suppress any error raised in the enclosed block.

    A failure in one worker thread therefore does not stop the others.
    """
    try:
        yield
    except AxisError as error:
        log.warning("error while %s; will retry", activity, extra={"code": error.code})
    except Exception:
        log.exception("unexpected error while %s; will retry", activity)


@contextmanager
def lock_agent_folder(places: AgentFolders) -> Iterator[None]:
    """Lock the agent's folder so that only one agent process can use it.

    The lock is released when its process ends, even after a crash.

    Raises:
        AxisError: ``agent.busy``: another process holds it.
    """
    with (places.state / "lock").open("a+b") as file:
        try:
            _get_lock_function()(file)
        except OSError as error:
            raise AxisError("agent.busy", path=str(places.home)) from error
        yield


def _get_lock_function() -> Callable[[IO[bytes]], None]:
    try:
        import fcntl
    except ImportError:  # Windows
        import msvcrt

        def lock_bytes(file: IO[bytes]) -> None:
            file.seek(0)
            msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)  # type: ignore[attr-defined]

        return lock_bytes
    return lambda file: fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
