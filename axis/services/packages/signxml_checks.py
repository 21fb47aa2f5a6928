"""Verify each accepted package once more with signxml, from storage and in the background.

The transaction that accepts a package marks it as pending, so neither a restart nor the order of
commits can skip one. After a crash, the packages of the interrupted batch are checked again.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.errors import AxisError
from axis.formats.parser_process import ParserProcess
from axis.services.packages.signxml_process import DISAGREED, SignxmlResult, create_signxml_process
from axis.store.alarms import save_alarm
from axis.store.bodies import BodyStore
from axis.store.bodies.errors import BodyCorruptError, BodyMissingError, BodyStoreFullError
from axis.store.engine import open_read_connection, transaction
from axis.store.signxml_checks import (
    PendingCheck,
    has_verdicts,
    list_pending_checks,
    save_check_outcomes,
)
from axis.trust.values import find_signxml_obstacle

log = logging.getLogger(__name__)

#: The intake is busy at 20 packages a second, which is three times the national peak.
BUSY_PACKAGES: Final = 40
_BUSY_PERIOD: Final = timedelta(seconds=2)
#: A batch ends at either limit, so that the check soon notices a busy intake or a shutdown.
_BATCH_PACKAGES: Final = 100
_BATCH_S: Final = 0.5


@dataclass(slots=True, kw_only=True)
class SignxmlChecker:
    """The background check. It owns a child process, so call :meth:`close` after use."""

    engine: sa.Engine
    bodies: BodyStore
    clock: Callable[[], datetime]
    process: ParserProcess = field(default_factory=create_signxml_process)
    #: The position in this round, which lets it pass a package that cannot be read now.
    _after: PendingCheck | None = None

    def close(self) -> None:
        """Stop the child process. It is started again when it is needed."""
        self.process.close()

    def check_batch(self) -> bool:
        """Check the next packages. Return False at the end of a round, or if the intake is busy.

        Raises:
            AxisError: the database, the body store or the child process is unavailable.
        """
        after, self._after, now = self._after, None, self.clock()
        with open_read_connection(self.engine) as connection:
            batch = list_pending_checks(connection, after=after, limit=_BATCH_PACKAGES)
            if batch and has_verdicts(
                connection, BUSY_PACKAGES, now - _BUSY_PERIOD, now + _BUSY_PERIOD
            ):
                return False
        if not batch:
            if after is None:  # a whole interval has passed without a package
                self.close()
            return False
        results: dict[UUID, SignxmlResult] = {}
        deadline = time.monotonic() + _BATCH_S
        for package in batch:
            try:
                results[package.id] = self._check_package(package)
            except (BodyStoreFullError, OSError):
                self.bodies.check_available()  # ends the round, unless only this file is affected
                log.warning("could not read a package for signxml", extra={"id": str(package.id)})
            if time.monotonic() > deadline:
                break
        if results:
            self._save_results(results)
        self._after = package
        return True

    def _check_package(self, package: PendingCheck) -> SignxmlResult:
        if obstacle := find_signxml_obstacle(package.size_bytes, package.weak):
            return SignxmlResult(obstacle)
        if package.purged:
            return SignxmlResult("purged")
        try:
            body = self.bodies.read(package.digest)
        except (BodyMissingError, BodyCorruptError):
            return SignxmlResult("content-lost")
        # The first process may have been killed from outside.
        result = self.process.parse(body, SignxmlResult) or self.process.parse(body, SignxmlResult)
        return result or SignxmlResult("resource-limit")

    def _save_results(self, results: dict[UUID, SignxmlResult]) -> None:
        with transaction(self.engine) as connection:
            save_check_outcomes(connection, {key: str(r.outcome) for key, r in results.items()})
            for key, result in results.items():
                if result.outcome == DISAGREED:
                    error = AxisError(
                        "signxml.disagreement", package=str(key), reason=result.reason
                    )
                    save_alarm(connection, error.refusal, str(key), at=self.clock())
