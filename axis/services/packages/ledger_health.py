"""Stop the intake while the ledger cannot be continued, or lacks signatures or cosignatures.

A database that is older than a signed checkpoint always stops the intake. The other checks are
optional (``[notary] witness_strict``, ``stop_after_s``), because accepted packages are signed as
soon as the notary works again.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.background import BackgroundCall
from axis.errors import AxisError
from axis.ledger.errors import CosignersOverdueError
from axis.services.ledger.rollback import find_rollback
from axis.services.ledger.witness_monitor import require_cosignatures
from axis.settings import Settings
from axis.store.checkpoints import find_last_checkpoint
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.ledger import find_latest_log, find_log_size, has_inbox_entries

_LOG: Final = logging.getLogger(__name__)

_ROLLBACK_CHECK_TIMEOUT_S: Final = 2.0
_SIGNING_CHECK_TIMEOUT_S: Final = 5.0


def _get_current_time() -> datetime:
    return datetime.now(UTC)


class _SigningProgress(NamedTuple):
    """The extent to which the ledger is covered by a signed checkpoint."""

    log: int | None
    size: int  #: size of the last checkpoint
    is_behind: bool  #: whether there are entries after the last checkpoint


class LedgerHealth:
    """A health check that stops package intake if the ledger is not being signed or cosigned."""

    def __init__(
        self,
        engine: sa.Engine,
        settings: Settings,
        *,
        now: Callable[[], datetime] = _get_current_time,
        elapsed: Callable[[], float] = time.monotonic,
    ) -> None:
        self._engine = engine
        self._settings = settings
        self._now = now
        self._elapsed = elapsed
        self._behind: tuple[int | None, int, float] | None = None
        self._is_rolled_back = False
        self._rollback_check: BackgroundCall[None] = BackgroundCall("rollback check")
        self._signing_check: BackgroundCall[str | None] = BackgroundCall("signing check")

    def find_stop_reason(self) -> str | None:
        """Return the reason to stop accepting packages, or None if the ledger is healthy.

        The reason is ``database-restored``, ``witnesses``, ``notary`` or ``database-away``.

        The notary counts as unable to sign if entries waited for ``stop_after_s`` and nothing was
        signed in that time. The timestamps of the entries are ignored, because a queue that is
        processed late produces old entries.
        """
        if self._check_rollback():
            return "database-restored"
        notary = self._settings.notary
        strict = notary.witness_strict and notary.witness_quorum > 0
        if not strict and notary.stop_after_s <= 0:
            return None
        try:
            return self._signing_check.run(
                partial(self._check_signing, strict=strict), timeout_s=_SIGNING_CHECK_TIMEOUT_S
            )
        except (DatabaseUnavailableError, TimeoutError):
            return "database-away"  # the ledger's state cannot be determined

    def _check_signing(self, *, strict: bool) -> str | None:
        notary = self._settings.notary
        try:
            signed = self._read_progress()
            if notary.stop_after_s > 0 and self._measure_lag(signed) > notary.stop_after_s:
                return "notary"
            if strict and signed.log is not None:
                require_cosignatures(self._engine, self._settings, log=signed.log, now=self._now())
        except CosignersOverdueError as error:
            _LOG.warning("package intake has been stopped", extra={"code": error.code})
            return "witnesses"
        return None

    def _check_rollback(self) -> bool:
        """Return the latest result. A database that does not respond must not stop the intake."""

        def check() -> None:
            with suppress(AxisError):
                self._is_rolled_back = find_rollback(self._engine, self._settings) is not None

        with suppress(TimeoutError):
            self._rollback_check.run(check, timeout_s=_ROLLBACK_CHECK_TIMEOUT_S)
        return self._is_rolled_back

    def _read_progress(self) -> _SigningProgress:
        with transaction(self._engine) as connection:
            log = find_latest_log(connection)
            if log is None:
                return _SigningProgress(None, 0, has_inbox_entries(connection))
            last = find_last_checkpoint(connection, log)
            size = last.size if last else 0
            head = find_log_size(connection, log) or 0
            return _SigningProgress(log, size, head > size or has_inbox_entries(connection))

    def _measure_lag(self, signed: _SigningProgress) -> float:
        """Return how long ledger signing has been stalled, in seconds."""
        if not signed.is_behind:
            self._behind = None
            return 0.0
        if self._behind is None or self._behind[:2] != (signed.log, signed.size):
            self._behind = (signed.log, signed.size, self._elapsed())
        return self._elapsed() - self._behind[2]
