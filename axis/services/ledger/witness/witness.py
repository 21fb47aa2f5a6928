"""Handle add-checkpoint requests by validating, storing and cosigning the checkpoint."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable
from datetime import datetime

import sqlalchemy as sa

from axis.ledger.checkpoint import parse_checkpoint
from axis.ledger.logs import is_same_ledger
from axis.ledger.note import NoteSigner, VerifierKey, parse_note
from axis.services.ledger.witness.errors import InconsistentCheckpointError
from axis.services.ledger.witness.records import (
    get_last_cosigned_note,
    save_contradiction,
    save_last_checkpoint,
    select_cosigned_notes,
)
from axis.services.ledger.witness.validation import (
    get_log_key,
    parse_checkpoint_request,
    validate_checkpoint_request,
)
from axis.store.engine import transaction


class CheckpointWitness:
    """A witness that verifies and cosigns checkpoints for a configured set of logs."""

    def __init__(
        self,
        records: sa.Engine,
        signer: NoteSigner,
        logs: Iterable[VerifierKey],
        now: Callable[[], datetime],
    ) -> None:
        """Initialise the witness with the verifier keys of the logs that it monitors.

        A key covers all logs of its ledger, whichever of them it is named after.
        """
        self._records = records
        self._signer = signer
        self._logs = {key.name: key for key in logs}
        self._now = now

    def find_checkpoint(self, origin_hash: str) -> str | None:
        """Return the last cosigned checkpoint of the log whose origin has this SHA-256 hash."""
        with transaction(self._records) as connection:
            notes = select_cosigned_notes(connection)
        by_hash = {hashlib.sha256(name.encode()).hexdigest(): notes[name] for name in notes}
        return by_hash.get(origin_hash)

    def add_checkpoint(self, body: bytes) -> str:
        """Handle an add-checkpoint request and return this witness's cosignature line.

        Raises:
            WitnessError: the request is refused; ``status`` is the HTTP status of the response.
            DatabaseUnavailableError: the database cannot be written; nothing was cosigned.
        """
        # 1. Parse the request and find its log.
        request = parse_checkpoint_request(body)
        key = get_log_key(request, self._logs)
        now = self._now()
        try:
            # 2. Validate and store in one exclusive transaction, so that two concurrent requests
            #    cannot both extend the same checkpoint. The checkpoint is stored before the
            #    response is sent.
            with transaction(self._records) as connection:
                stored_note = get_last_cosigned_note(connection, key.name)
                last = parse_checkpoint(parse_note(stored_note).text) if stored_note else None
                for name, note in select_cosigned_notes(connection).items():
                    if is_same_ledger(name, key.name):  # a key stays retired in the other logs
                        key = key.follow(note)
                checkpoint = validate_checkpoint_request(request, key, last)
                save_last_checkpoint(connection, key.name, key.add_handovers(request.note), now)
        except InconsistentCheckpointError as error:
            # 3. The log signed a contradictory checkpoint: store it as evidence.
            with transaction(self._records) as connection:
                save_contradiction(
                    connection, key.name, stored_note or "", request.note, error.code, now
                )
            raise
        # 4. Cosign. After a crash before this step, the log retries and gets its cosignature.
        return f"{self._signer.cosign(str(checkpoint), now)}\n"
