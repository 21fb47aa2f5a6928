"""Perform the work of the active notary, from its takeover until the next takeover."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError, FaultCategory
from axis.ledger.checkpoint import Checkpoint
from axis.ledger.continuation import build_continuation_entry
from axis.ledger.entry import SealedLedgerEntry
from axis.ledger.logs import get_log_year, get_segment, make_log_number
from axis.operations.backup.share import compare_checkpoints
from axis.services.installation.system_clock import find_clock_ahead, load_trusted_time
from axis.services.ledger.cosigning import record_witness_objections
from axis.services.ledger.divergence import find_open_divergence
from axis.services.ledger.rollback import record_contradicting_files, record_objection
from axis.services.ledger.signing import (
    get_log_origin,
    get_signer_state_file,
    get_tile_folder,
    has_signing_key,
    load_current_signer,
)
from axis.services.ledger.stops import find_stop
from axis.settings import Settings
from axis.store.checkpoints import (
    KeyRecord,
    find_last_checkpoint,
    insert_key_record,
    select_key_records,
)
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.ledger import (
    SequencingResult,
    claim_notary_role,
    find_latest_log,
    insert_log,
    require_notary_epoch,
    sequence_entries,
)
from axis.workers.notary.clock_guard import ClockGuard
from axis.workers.notary.closing import complete_damaged_logs
from axis.workers.notary.publisher import LogPublisher
from axis.workers.notary.standby import publish_closed_logs

_LOG: Final = logging.getLogger(__name__)


class ActiveNotary:
    """The active notary, which orders entries, signs checkpoints and starts each year's log."""

    def __init__(
        self,
        engine: sa.Engine,
        settings: Settings,
        *,
        holder: str,
        now: Callable[[], datetime],
        elapsed: Callable[[], float],
    ) -> None:
        """Take over as the active notary.

        From then on, the previous notary can no longer write.
        """
        self._engine = engine
        self._settings = settings
        self._clock = ClockGuard(now, elapsed)
        self._publisher: tuple[int, LogPublisher] | None = None
        self._overlap_until: datetime | None = None  #: while the previous key signs too
        self._log: int | None = None  #: the log of the current year, once it is open
        self._is_checked = False
        self._signs = has_signing_key(settings)
        with transaction(engine) as connection:
            if not self._signs and select_key_records(connection):  # a standby may have the key
                raise AxisError("ledger.key-retired")
            self.epoch = claim_notary_role(connection, holder, now())
        if not self._signs:
            _LOG.warning(
                "no signing key is configured; ledger entries will be sequenced but not signed"
            )

    @property
    def can_sign(self) -> bool:
        """Whether a signing key is configured."""
        return self._signs

    @property
    def is_published(self) -> bool:
        """Whether the tile folder has everything that was signed."""
        return self._publisher is None or self._publisher[1].is_published

    @contextmanager
    def publish_on_outage(self) -> Iterator[None]:
        """Publish the last checkpoint if a block loses the database, which may never return."""
        try:
            yield
        except DatabaseUnavailableError:
            if self._publisher is not None:
                self._publisher[1].publish_signed()
            raise

    def run_round(self, *, publish: bool = True) -> int:
        """Order and sign all pending entries, and return how many were added to the log.

        Without ``publish``, the tile folder is left to a later round, unless there is a backlog.

        Raises:
            AxisError: nothing more was signed; the code gives the reason.
        """
        # 1. Compare the database with every known checkpoint, before anything is added to it.
        if not self._is_checked:
            self.check_history()
        # 2. Choose the log. The log of a past year is completed and signed before the next one
        #    begins.
        log = self._open_current_log()
        # 3. Order the entries, and sign after each batch, so that receipts do not wait for a long
        #    backlog.
        placed = 0
        while True:
            with transaction(self._engine) as connection:
                _require_no_stop(connection, self._settings)
                moved = sequence_entries(
                    connection, log=log, epoch=self.epoch, limit=self._settings.notary.batch
                )
            placed += moved.placed
            has_backlog = moved.taken >= self._settings.notary.batch
            self._publish(log, moved=moved, publish=publish or has_backlog)
            if not has_backlog:
                return placed

    def check_history(self) -> list[str]:
        """Compare the database with all known checkpoints, and return the unavailable witnesses."""
        engine, now = self._engine, self._clock.check(signed_at=None)
        compare_checkpoints(engine, self._settings)
        record_contradicting_files(engine, self._settings, now)
        unavailable = record_witness_objections(engine, self._settings, now)
        with transaction(engine) as connection:
            _require_no_stop(connection, self._settings)
            latest = find_latest_log(connection)
        if latest is not None and self._signs:
            try:
                self._publisher = (latest, self._open_publisher(latest))
            except AxisError as error:
                if error.code == "notary.rewritten":  # the rows differ from their own checkpoint
                    size, where = int(error.facts["size"] or 0), str(error.facts["where"])
                    with transaction(engine) as connection:
                        record_objection(connection, latest, size, where, now)
                if error.fault is FaultCategory.AXIS:  # entries are still added without the token
                    raise
        self._is_checked = True
        return unavailable

    def _open_current_log(self) -> int:
        now = self._clock.check(signed_at=None)
        if self._log and get_log_year(self._log) == now.year:  # nobody else opens logs in this term
            return self._log
        with transaction(self._engine) as connection:
            _require_no_stop(connection, self._settings)
            latest = find_latest_log(connection)
        log = make_log_number(now.year, get_segment(latest or 0))
        if latest == log:
            self._log = log
            return log
        if latest is not None and latest > log:
            if self._is_trusted(now):
                return latest  # it was opened too early, and a closed log never grows again
            year = str(get_log_year(latest))
            raise AxisError("notary.clock-backwards", expected=year, got=now.isoformat())
        if latest is not None:
            if find_clock_ahead(self._engine, now):
                return latest  # closing a year cannot be undone
            self._publish(latest)
        with transaction(self._engine) as connection:
            require_notary_epoch(connection, self.epoch)
            insert_log(
                connection, log, self._build_continuation_entry(connection, latest, log, now)
            )
        return log

    def _build_continuation_entry(
        self, connection: sa.Connection, latest: int | None, log: int, now: datetime
    ) -> SealedLedgerEntry | None:
        """Return the first entry of a new log, which refers to the end of the previous log."""
        last = find_last_checkpoint(connection, latest) if latest is not None else None
        if latest is None or last is None:
            return None
        ended = Checkpoint(
            origin=get_log_origin(self._settings, latest), size=last.size, root=last.root
        )
        return build_continuation_entry(ended, get_log_origin(self._settings, log), now)

    def _publish(
        self, log: int, *, moved: SequencingResult | None = None, publish: bool = True
    ) -> None:
        if not self._signs:
            return
        is_over = self._overlap_until and self._overlap_until <= self._clock.check(signed_at=None)
        if self._publisher is None or self._publisher[0] != log or is_over:
            self._publisher = (log, self._open_publisher(log))
        publisher = self._publisher[1]
        signed_at, now = publisher.signed_at, self._clock.check(signed_at=None)
        if signed_at and signed_at > now and self._is_trusted(now):
            signed_at = None  # the clock was ahead at the last signature
        publisher.advance(
            lambda: self._clock.check(signed_at=signed_at), moved=moved, publish=publish
        )

    def _is_trusted(self, now: datetime) -> bool:
        with transaction(self._engine) as connection:
            trusted = load_trusted_time(connection)
        return trusted is not None and not trusted.is_behind(now)

    def _open_publisher(self, log: int) -> LogPublisher:
        engine, settings, now = self._engine, self._settings, self._clock.check(signed_at=None)
        signer = load_current_signer(engine, settings, get_log_origin(settings, log), now)
        publisher = LogPublisher(
            engine,
            log=log,
            epoch=self.epoch,
            signer=signer,
            folder=get_tile_folder(settings, log),
            memory=get_signer_state_file(settings, log),
        )
        with transaction(engine) as connection:
            require_notary_epoch(connection, self.epoch)
            records = select_key_records(connection)
            if not records:  # a successor must name this key, even if it is lost
                insert_key_record(connection, KeyRecord(signer.verifier.public, now))
            self._overlap_until = records[-1].overlap_until if signer.predecessor else None
        complete_damaged_logs(engine, settings, self.epoch, now)
        publish_closed_logs(engine, settings, log)
        return publisher


def _require_no_stop(connection: sa.Connection, settings: Settings) -> None:
    if divergence := find_open_divergence(connection, settings):
        raise divergence.error
    if stop := find_stop(connection):
        raise stop
