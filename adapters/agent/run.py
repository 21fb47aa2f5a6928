"""Run the agent's sending and receiving threads, which resume their work after a crash."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Iterator
from concurrent import futures
from contextlib import ExitStack, contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import IO, Final

from adapters.agent.daily_backup import back_up_if_due
from adapters.agent.folders import AgentFolders
from adapters.agent.log_file import keep_log
from adapters.agent.register_backfill import backfill_registers, backfill_weaknesses
from adapters.agent.retry import compute_retry_time
from adapters.agent.services import AgentServices, log_errors
from adapters.agent.settings import SETTINGS_FILE_NAME, load_agent_settings
from adapters.agent.trust_refresh import refresh_own_trust
from axis.background import BackgroundCall
from axis.durable import create_folder
from axis.errors import AxisError
from axis.formats.forms import resolve_saved_path
from axis.sections import LogSettings
from axis.workers.process import restrict_file_permissions
from axis.workers.serve.logs import configure_logging

log = logging.getLogger(__name__)

#: How often (s) deliveries are checked while a clerk looks at outgoing documents.
_WATCHED_TRACK_S: Final = 3.0
#: How long (s) a stopping agent waits for its threads, which may be blocked in a request.
_STOP_GRACE_S: Final = 3.0


class OfficeAgent(AgentServices):
    """The agent that sends and receives one office's documents in worker threads."""

    def run(self, stop: threading.Event) -> None:
        """Run the worker threads until ``stop`` is set.

        Raises:
            AxisError: ``agent.busy``: another agent works in this folder.
            AxisError: ``gateway.address``: the VXP API's address is in use.
            AxisError: ``agent.port``: the web mailbox's port is in use.
        """
        loops = {
            "watches": self._run_watch_loop,
            "sends": self._run_send_loop,
            "takes": self._run_receive_loop,
            "cleans": self._run_cleanup_loop,
        }
        loops |= {"tracks": self._run_track_loop, "backs up": self._run_backup_loop}
        with lock_agent_folder(self.places), ExitStack() as stack:
            self.places.remove_unfinished()
            # Threads that create a new spool at the same time would lock each other out.
            with log_errors("opening the spool"), self.open_spool() as spool:
                self.places.remove_unused_bytes(spool.collect_open_digests())
            if self.listening is not None:
                from adapters.agent.vxp_serve import serve_vxp_api

                loops["settles"] = self._run_settle_loop
                url = stack.enter_context(serve_vxp_api(self))
                log.info("the VXP API has started", extra={"url": url})
            if self.settings.web.enabled:
                from adapters.agent.web.routes import build_mailbox_routes
                from adapters.agent.web.server import serve_mailbox

                loops["indexes"] = self._run_index_loop
                stack.enter_context(serve_mailbox(self.places, build_mailbox_routes(), self))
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
        """Return a predicate that is true until the agent stops or its clients are outdated."""
        renewals, files = self._renewals, self._read_client_files()

        def should_continue() -> bool:
            if self._read_client_files() == files:
                return not stop.is_set() and self._renewals == renewals
            with self.open_spool() as spool:
                spool.retry_now()
            return False

        return should_continue

    def _read_client_files(self) -> list[bytes]:
        """Return the ledger key and the token, which a client reads only when it is created."""
        with suppress(OSError):
            names = self.settings.log_key, self.settings.token_file
            return [(self.places.home / name).read_bytes() for name in names]
        return []

    def _run_watch_loop(self, stop: threading.Event) -> None:
        while not stop.is_set():
            should_continue = self._make_continue_check(stop)
            with log_errors("watching the outbox"), self.open_sender() as sender:
                while should_continue():
                    if not sender.queue_outbox_items():
                        stop.wait(self.settings.look_s)
            stop.wait(self.settings.look_s)

    def _run_send_loop(self, stop: threading.Event) -> None:
        while not stop.is_set():
            should_continue = self._make_continue_check(stop)
            with log_errors("sending"), self.open_sender() as sender:
                while should_continue():
                    if not sender.process_due_jobs():
                        stop.wait(self.settings.look_s)
            stop.wait(self.settings.look_s)

    def _run_receive_loop(self, stop: threading.Event) -> None:
        lists_at = float("-inf")
        while not stop.is_set():
            if time.monotonic() - lists_at > self.settings.crl_every_s:
                self.renew_credentials()
                with log_errors("downloading CRLs"):
                    self.fetch_revocation_lists()
                with log_errors("refreshing the trust folder"):
                    if refusal := refresh_own_trust(self.settings, self.places):
                        log.error("the axis refuses the certificate", extra={"code": refusal.code})
                lists_at = time.monotonic()
            with log_errors("receiving") as errors, self.connection.watch(AxisError):
                self._receive_until(lists_at + self.settings.crl_every_s, stop)
            stop.wait(compute_retry_time(self.settings, 1, *errors) - time.time())

    def _receive_until(self, until: float, stop: threading.Event) -> None:
        should_continue = self._make_continue_check(stop)
        with self.open_receiver() as receiver:
            while should_continue() and time.monotonic() <= until:
                receiver.run_once(wait_s=0 if self.connection.outage else self.settings.poll_s)
                if self.connection.record_success():
                    with self.open_spool() as spool:
                        spool.retry_now()
                if self._renewal_awaits_pin and not self.needs_pin:
                    self.renew_credentials()
                    return

    def _run_track_loop(self, stop: threading.Event) -> None:
        named_at = float("-inf")
        while not stop.is_set():
            with log_errors("tracking deliveries"), self.open_tracker() as tracker:
                if time.monotonic() - named_at > self.settings.crl_every_s:
                    tracker.refresh_office_name()
                    named_at = time.monotonic()
                tracker.check(datetime.now(UTC))
            due = time.monotonic() + self.settings.track_s
            while not stop.wait(min(_WATCHED_TRACK_S, self.settings.track_s)):
                if self.tracking_requested.is_set() or time.monotonic() >= due:
                    break
            self.tracking_requested.clear()

    def _run_backup_loop(self, stop: threading.Event) -> None:
        while not stop.is_set():
            with log_errors("backing up"), self.open_spool() as spool:
                while not stop.wait(self.settings.look_s):
                    back_up_if_due(self, spool, datetime.now(UTC), stop)
            stop.wait(self.settings.retry_most_s)

    def _run_cleanup_loop(self, stop: threading.Event) -> None:
        while not stop.is_set():
            self.places.remove_temporary_files(stop)
            stop.wait(3600)

    def _run_index_loop(self, stop: threading.Event) -> None:
        """Keep the data current that only the web mailbox needs."""
        from adapters.agent.web.work_lists import include_earlier_entries, refresh_work_lists

        while not stop.is_set():
            self.refresh_directory()
            with log_errors("filling the registers"), self.open_spool() as spool:
                backfill_registers(spool, self.places, stop)
                backfill_weaknesses(spool, self.places, stop)
                include_earlier_entries(spool)
                while refresh_work_lists(spool) and not stop.wait(0.05):
                    pass  # the pause lets other threads write
            stop.wait(self.settings.track_s)

    def _run_settle_loop(self, stop: threading.Event) -> None:
        while not stop.is_set():
            should_continue = self._make_continue_check(stop)
            with log_errors("settling"), self.open_receiver() as receiver:
                while should_continue():
                    if not receiver.settle():
                        stop.wait(self.settings.look_s)
            stop.wait(self.settings.look_s)


def run_agent(
    home: Path,
    stop: threading.Event,
    *,
    listen: str | None = None,
    may_enroll: bool = False,
    announce: Callable[[OfficeAgent | None], None] = lambda _: None,
) -> None:
    """Set up logging and run the agent until ``stop`` is set. Any thread may call this.

    It returns within a few seconds of ``stop``, and the process should then exit. Threads that
    still wait for the axis keep the folder locked until they end, or until the process does.

    Args:
        home: the agent's root folder.
        stop: ends the agent.
        listen: address of the VXP API, which overrides the settings.
        may_enroll: serve the enrollment page first if the folder has no settings. A saved
            request is always resumed.
        announce: called with None before enrollment, and with the agent before it starts.

    Raises:
        AxisError: the agent cannot start.
    """
    configure_logging(LogSettings(), "agent")
    restrict_file_permissions(0o027)  # clerks in the agent's group must read received files
    places = AgentFolders(home.absolute())
    is_new = not resolve_saved_path(home / SETTINGS_FILE_NAME).exists()
    may_enroll = may_enroll or (is_new and places.enrollment_request.exists())
    if is_new and not (may_enroll or places.state.is_dir()):
        load_agent_settings(home)  # refuses a wrong folder before anything is created in it
    with suppress(OSError):  # preparing the folders explains it
        create_folder(places.state, mode=0o700)
        with lock_agent_folder(places):
            pass  # a second agent must not write to the log
    with keep_log(places):
        if is_new and may_enroll:
            announce(None)
            _run_until_stopped(lambda: wait_for_enrollment(home, stop), stop)
        if not stop.is_set():
            announce(agent := OfficeAgent(home, listen=listen))
            _run_until_stopped(lambda: agent.run(stop), stop)


def _run_until_stopped(work: Callable[[], object], stop: threading.Event) -> None:
    """Run ``work`` in daemon threads. If they are abandoned, they resume as after a crash."""
    result = BackgroundCall[object]("agent").start(work)
    while not (stop.is_set() or result.done()):
        futures.wait([result], 0.2)
    if futures.wait([result], _STOP_GRACE_S).done:
        result.result()


def wait_for_enrollment(home: Path, stop: threading.Event) -> bool:
    """Serve the enrollment page until the folder is enrolled. Return False if stopped before.

    Raises:
        AxisError: ``agent.busy``: another agent works in this folder.
    """
    from adapters.agent.pending_enrollment import PendingEnrollment
    from adapters.agent.web.enrollment import build_enrollment_routes
    from adapters.agent.web.server import serve_mailbox

    places = AgentFolders(home.absolute())
    places.prepare()
    with lock_agent_folder(places):
        pending = PendingEnrollment(places.home)
        with serve_mailbox(places, build_enrollment_routes(pending)):
            return pending.wait(stop)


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
