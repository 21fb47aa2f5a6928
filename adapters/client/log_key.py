"""The public key with which a client verifies the ledger."""

from __future__ import annotations

from dataclasses import replace

from axis.errors import AxisError
from axis.ledger.checkpoint import parse_checkpoint
from axis.ledger.logs import get_ledger_name
from axis.ledger.note import VerifierKey, parse_note, parse_verifier_key


class LogKey:
    """The public key that verifies an installation's ledger.

    A log's name ends with its number, and the key is the same for all logs. The object follows
    planned key changes.
    """

    def __init__(self, text: str | bytes) -> None:
        """Parse a key in the format that ``axis ledger key`` prints.

        Raises:
            VerifierKeyError: it is not a valid key.
        """
        self._key = parse_verifier_key(text)

    def __str__(self) -> str:
        return str(self._key)

    def follow(self, note: str | None) -> None:
        """Adopt the key changes that a note proves."""
        self._key = self._key.follow(note or "")

    @property
    def name(self) -> str:
        """The name of the ledger log without its number."""
        return get_ledger_name(self._key.name)

    @property
    def undated(self) -> VerifierKey:
        """The verifier key with the log's number removed from its name.

        It verifies everything except checkpoints.
        """
        return replace(self._key, name=self.name)

    def of(self, note: str) -> VerifierKey:
        """Return the verifier key for the given checkpoint.

        Raises:
            AxisError: ``client.log-name``: the checkpoint belongs to another axis's log.
            AxisError: it is not a valid checkpoint.
        """
        origin = parse_checkpoint(parse_note(note).text).origin
        if get_ledger_name(origin) != self.name:
            raise AxisError("client.log-name", expected=self.name, got=origin)
        return replace(self._key, name=origin)
