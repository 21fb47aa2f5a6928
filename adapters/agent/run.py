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
from adapters.agent.folders import Places
from adapters.agent.receiving import Receiver
from adapters.agent.renewal import renew_credentials
from adapters.agent.sending import Sender
from adapters.agent.tracking import DeliveryTracker
from adapters.agent.trust_refresh import refresh_own_trust
from axis.errors import AxisError
from axis.services.certificates.crl_download import fetch_lists

log = logging.getLogger(__name__)


class Agent(AgentContext):
    """The office agent, which runs the worker threads for one office's folder."""

    _renewals = 0  #: clients created before the last renewal use the old token

    @contextmanager
    def sending(self) -> Iterator[Sender]:
        """Yield an outbox sender with its own spool connection and client."""
        with self.spool() as spool, self.client(spool) as client:
            yield Sender(self.settings, self.places, spool, client, lambda: self.signer)

    @contextmanager
    def receiving(self) -> Iterator[Receiver]:
        """Yield an inbox receiver with its own spool connection and client."""
        with self.spool() as spool, self.client(spool) as client:
            yield Receiver(
                self.settings,
                self.places,
                spool,
                client,
                lambda: self.signer,
                offers=self.listening is not None,
            )

    @contextmanager
    def open_tracker(self) -> Iterator[DeliveryTracker]:
        """Yield a new tracker of deliveries."""
        with self.spool() as spool, self.client(spool) as client:
            yield DeliveryTracker(self.settings, self.places, spool, client)

    def fetch_lists(self) -> None:
        """Download the revocation lists, keeping the previous version of any that fails."""
        folder = self.places.home / self.settings.trust / "crls"
        for revocation_list in fetch_lists(self.settings.crl_urls, folder, now=datetime.now(UTC)):
            if revocation_list.refusal is not None:
                log.warning("a revocation list was not fetched", extra={"url": revocation_list.url})

    def renew_credentials(self) -> None:
        """Renew the token and the certificate if they expire soon."""
        with _logged("renewing the token"):
            if renew_credentials(self.settings, self.places.home, self.signer):
                vars(self).pop("signer", None)  # read again with its new certificate
                self._renewals += 1

    def run(self, stop: threading.Event) -> None:
        """Run the worker threads until ``stop`` is set.

        Raises:
            AxisError: ``agent.busy``: another agent works in this folder.
            AxisError: ``gateway.address``: the VXP API's address is in use.
        """
        loops = {"watches": self._watch, "sends": self._send, "takes": self._take}
        loops["tracks"] = self._track
        with only_one(self.places), ExitStack() as stack:
            self.places.remove_unfinished()
            if self.listening is not None:
                from adapters.agent.vxp_serve import serving

                loops["settles"] = self._settle
                url = stack.enter_context(serving(self))
                log.info("the VXP API is served", extra={"url": url})
            threads = [
                threading.Thread(target=loop, args=(stop,), name=name)
                for name, loop in loops.items()
            ]
            for thread in threads:
                thread.start()
            for thread in threads:
                while thread.is_alive():
                    thread.join(0.2)

    def _going_on(self, stop: threading.Event) -> Callable[[], bool]:
        """Return a predicate that is true until the agent stops or renews its credentials."""
        renewals = self._renewals
        return lambda: not stop.is_set() and self._renewals == renewals

    def _watch(self, stop: threading.Event) -> None:
        while not stop.is_set():
            should_continue = self._going_on(stop)
            with _logged("watching outbox"), self.sending() as sender:
                while should_continue():
                    if not sender.take():
                        stop.wait(self.settings.look_s)
            stop.wait(self.settings.look_s)

    def _send(self, stop: threading.Event) -> None:
        while not stop.is_set():
            should_continue = self._going_on(stop)
            with _logged("sending"), self.sending() as sender:
                while should_continue():
                    if not sender.advance():
                        stop.wait(self.settings.look_s)
            stop.wait(self.settings.look_s)

    def _take(self, stop: threading.Event) -> None:
        lists_at = float("-inf")
        while not stop.is_set():
            if time.monotonic() - lists_at > self.settings.crl_every_s:
                self.renew_credentials()
                with _logged("fetching revocation lists"):
                    self.fetch_lists()
                with _logged("refreshing the trust folder"):
                    refresh_own_trust(self.settings, self.places)
                lists_at = time.monotonic()
            with _logged("receiving"), self.receiving() as receiver:
                until = lists_at + self.settings.crl_every_s
                while not stop.is_set() and time.monotonic() <= until:
                    receiver.round(wait_s=self.settings.poll_s)
            stop.wait(self.settings.retry_first_s)

    def _track(self, stop: threading.Event) -> None:
        named_at = float("-inf")
        while not stop.is_set():
            with _logged("tracking deliveries"), self.open_tracker() as tracker:
                if time.monotonic() - named_at > self.settings.crl_every_s:
                    tracker.refresh_office_name()
                    named_at = time.monotonic()
                tracker.check(datetime.now(UTC))
            stop.wait(self.settings.track_s)

    def _settle(self, stop: threading.Event) -> None:
        while not stop.is_set():
            should_continue = self._going_on(stop)
            with _logged("settling"), self.receiving() as receiver:
                while should_continue():
                    if not receiver.settle():
                        stop.wait(self.settings.look_s)
            stop.wait(self.settings.look_s)


@contextmanager
def _logged(activity: str) -> Iterator[None]:
    """Log errors of one thread's work, so that the other threads continue."""
    try:
        yield
    except AxisError as error:
        log.warning("%s rests a while", activity, extra={"code": error.code})
    except Exception:
        log.exception("%s failed; it begins again", activity)


@contextmanager
def only_one(places: Places) -> Iterator[None]:
    """Lock the agent's folder so that only one agent process can use it.

    The lock is released when its process ends, even after a crash.

    Raises:
        AxisError: ``agent.busy``: another process holds it.
    """
    with (places.state / "lock").open("a+b") as file:
        try:
            _lock()(file)
        except OSError as error:
            raise AxisError("agent.busy", path=str(places.home)) from error
        yield


def _lock() -> Callable[[IO[bytes]], None]:
    try:
        import fcntl
    except ImportError:  # Windows
        import msvcrt

        def lock_bytes(file: IO[bytes]) -> None:
            file.seek(0)
            msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)  # type: ignore[attr-defined]

        return lock_bytes
    return lambda file: fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
