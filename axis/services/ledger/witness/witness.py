"""Handle add-checkpoint requests by validating, storing and cosigning the checkpoint."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import datetime

import sqlalchemy as sa

from axis.ledger.checkpoint import parse_checkpoint
from axis.ledger.note import NoteSigner, VerifierKey, parse_note
from axis.services.ledger.witness.errors import ContradictionError
from axis.services.ledger.witness.records import keep_last, keep_suspect, last_note
from axis.services.ledger.witness.validation import judge, log_of, parse_request
from axis.store.engine import transaction


class Witness:
    """A witness that cosigns the checkpoints of the logs that it follows."""

    def __init__(
        self,
        records: sa.Engine,
        signer: NoteSigner,
        logs: Iterable[VerifierKey],
        now: Callable[[], datetime],
    ) -> None:
        """Follow the logs with the given verifier keys, whose names are the logs' origins."""
        self._records = records
        self._signer = signer
        self._logs = {key.name: key for key in logs}
        self._now = now

    def add_checkpoint(self, body: bytes) -> str:
        """Handle an add-checkpoint request and return this witness's cosignature line.

        Raises:
            WitnessError: the request is refused; ``status`` is the HTTP status of the response.
            DatabaseUnavailableError: the database cannot be written; nothing was cosigned.
        """
        # 1. Parse the request and find its log.
        request = parse_request(body)
        key = log_of(request, self._logs)
        now = self._now()
        try:
            # 2. Validate and store in one exclusive transaction, so that two concurrent requests
            #    cannot both extend the same checkpoint. The checkpoint is stored before the
            #    response is sent.
            with transaction(self._records) as connection:
                stored_note = last_note(connection, key.name)
                last = parse_checkpoint(parse_note(stored_note).text) if stored_note else None
                checkpoint = judge(request, key, last)
                keep_last(connection, key.name, request.note, now)
        except ContradictionError as error:
            # 3. The log signed a contradictory checkpoint: store it as evidence.
            with transaction(self._records) as connection:
                keep_suspect(connection, key.name, stored_note or "", request.note, error.code, now)
            raise
        # 4. Cosign. After a crash before this step, the log retries and gets its cosignature.
        return f"{self._signer.cosign(str(checkpoint), now)}\n"
