"""Request and monitor cosignatures and timestamps in a background thread of the notary."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from types import TracebackType
from typing import Final, Self

import sqlalchemy as sa

from axis.errors import AxisError, FaultCategory
from axis.ledger.errors import CosignersOverdueError
from axis.services.installation.process_failures import describe_crash
from axis.services.ledger.cosigning import (
    collect_cosignatures,
    parse_witness,
    record_witness_objections,
)
from axis.services.ledger.signing import get_tile_folder, has_signing_key, load_ledger_key
from axis.services.ledger.timestamping import timestamp_latest_checkpoint
from axis.settings import Settings
from axis.store.checkpoints import find_first_checkpoint_above, find_last_cosigned_checkpoint
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log

_LOG: Final = logging.getLogger(__name__)
_POLL_INTERVAL_S: Final = 1.0


class WitnessMonitor:
    """A background thread that requests cosignatures and timestamps.

    :meth:`check` raises any fatal error that the thread has found. The ``unchecked`` witnesses are
    compared with the database as soon as they respond.
    """

    def __init__(
        self,
        engine: sa.Engine,
        settings: Settings,
        now: Callable[[], datetime],
        *,
        unchecked: Sequence[str] = (),
    ) -> None:
        self._unchecked = unchecked
        self._engine = engine
        self._settings = settings
        self._now = now
        self._stop = threading.Event()
        self._failure: AxisError | None = None
        self._thread: threading.Thread | None = None

    def __enter__(self) -> Self:
        if self._settings.notary.witnesses or self._settings.notary.tsa_url:
            self._thread = threading.Thread(target=self._run, name="attendance", daemon=True)
            self._thread.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._stop.set()
        if self._thread is not None:
            self._thread.join()

    def check(self) -> None:
        """Raise an error that stops the notary if a witness has reported a conflict.

        Raises:
            AxisError: ``notary.rolled-back``: a witness knows a larger log of ours than we do.
        """
        if self._failure is not None:
            raise self._failure

    def _run(self) -> None:
        while not self._stop.wait(_POLL_INTERVAL_S):
            try:
                self._unchecked = record_witness_objections(
                    self._engine, self._settings, self._now(), self._unchecked
                )
                run_witness_round(self._engine, self._settings, self._now)
            except AxisError as error:
                if error.fault is FaultCategory.AXIS:
                    self._failure = error
                    return
                _LOG.warning("witness monitoring round failed", extra={"code": error.code})
            except Exception as error:  # nothing would restart this thread
                crash = describe_crash(error)
                extra = {"code": crash.code, "facts": crash.facts}
                _LOG.warning("witness monitoring round failed", extra=extra)


def run_witness_round(engine: sa.Engine, settings: Settings, now: Callable[[], datetime]) -> None:
    """Request cosignatures and a timestamp once, and check the witness quorum.

    Raises:
        AxisError: ``notary.rolled-back``: a witness knows a larger log of ours than we do.
        CosignersOverdueError: too few witnesses have cosigned within the allowed time.
        AxisError: the keys or the database cannot be used now.
    """
    with transaction(engine) as connection:
        log = find_latest_log(connection)
    if log is None or not has_signing_key(settings):
        return
    collect_cosignatures(
        engine,
        [parse_witness(text, settings.proxy) for text in settings.notary.witnesses],
        log=log,
        folder=get_tile_folder(settings, log),
        log_key=load_ledger_key(engine, settings, log),
        now=now,
    )
    timestamp_latest_checkpoint(engine, settings, log=log, now=now)
    require_cosignatures(engine, settings, log=log, now=now())


def require_cosignatures(engine: sa.Engine, settings: Settings, *, log: int, now: datetime) -> None:
    """Check that enough witnesses cosigned every checkpoint within the allowed time.

    APIs call this if they must stop accepting packages while cosignatures are missing.

    Raises:
        CosignersOverdueError: a checkpoint still lacks cosignatures after the allowed time.
    """
    quorum = settings.notary.witness_quorum
    if quorum <= 0:
        return
    with transaction(engine) as connection:
        cosigned = find_last_cosigned_checkpoint(connection, log, at_least=quorum)
        oldest = find_first_checkpoint_above(connection, log, cosigned.size if cosigned else 0)
    if oldest is None:
        return
    late = now - oldest.signed_at
    if late > timedelta(seconds=settings.notary.witness_within_s):
        raise CosignersOverdueError(
            expected=quorum, size=oldest.size, seconds=int(late.total_seconds())
        )
