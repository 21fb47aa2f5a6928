"""Request cosignatures from the witnesses, without delaying the notary."""

from __future__ import annotations

import logging
import urllib.error
import urllib.request
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError, describe_io_error
from axis.ledger.checkpoint import verify_checkpoint
from axis.ledger.merkle import build_consistency_proof
from axis.ledger.note import SignedNote, VerifierKey, parse_note, parse_verifier_key
from axis.ledger.tiles import TileNodes
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.witness.errors import WitnessUnusableError
from axis.services.ledger.witness.validation import encode_checkpoint_request
from axis.store.checkpoints import (
    CosignatureRecord,
    SignedCheckpoint,
    find_cosigned_size,
    find_last_checkpoint,
    insert_cosignature,
)
from axis.store.engine import transaction

_LOG: Final = logging.getLogger(__name__)
_TIMEOUT_S: Final = 10.0
_MAX_RESPONSE_BYTES: Final = 100_000
_SIZE_MEDIA_TYPE: Final = "text/x.tlog.size"


@dataclass(frozen=True, slots=True, kw_only=True)
class WitnessAddress:
    """The URL of a witness, and the key that verifies its cosignatures."""

    url: str  #: submission prefix
    key: VerifierKey  #: type 0x04


def parse_witness(text: str) -> WitnessAddress:
    """Parse a ``[notary] witnesses`` setting of the form ``URL VERIFIER-KEY``.

    Raises:
        VerifierKeyError: the key is invalid.
    """
    url, _, key = text.strip().partition(" ")
    return WitnessAddress(url=url.rstrip("/"), key=parse_verifier_key(key))


def collect_cosignatures(
    engine: sa.Engine,
    witnesses: Sequence[WitnessAddress],
    *,
    log: int,
    folder: TileFolder,
    log_key: VerifierKey,
    now: Callable[[], datetime],
) -> int:
    """Ask witnesses to cosign the latest checkpoint and return its cosignature count.

    A witness that does not respond is logged and retried on the next call.

    Raises:
        AxisError: ``notary.rolled-back``: a witness knows a larger log of ours than we do.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        last = find_last_checkpoint(connection, log)
    if last is None:
        return 0
    count = 0
    for witness in witnesses:
        with transaction(engine) as connection:
            known = find_cosigned_size(connection, log, witness.key.name) or 0
        if known == last.size:
            count += 1
            continue
        try:
            line = _request_cosignature(witness, last, known, folder, log_key)
        except WitnessUnusableError as error:
            _LOG.warning(
                "could not obtain a cosignature from a witness",
                extra={"witness": witness.key.name, "code": error.code},
            )
            continue
        with transaction(engine) as connection:
            insert_cosignature(
                connection, CosignatureRecord(log, last.size, witness.key.name, line, now())
            )
        count += 1
    return count


def _request_cosignature(
    witness: WitnessAddress,
    last: SignedCheckpoint,
    known: int,
    folder: TileFolder,
    log_key: VerifierKey,
) -> str:
    """Request a cosignature from a witness, verify it, and return its signature line.

    Raises:
        WitnessUnusableError: the witness gives no valid cosignature now.
        AxisError: ``notary.rolled-back``: the witness has cosigned a larger version of this log.
    """
    nodes = TileNodes(folder.read, last.size)
    for _ in range(2):
        # The witness may know a later checkpoint than we recorded, if we crashed before recording
        # it.
        proof = build_consistency_proof(nodes, known, last.size)
        status, kind, response = _post_checkpoint(
            witness, encode_checkpoint_request(known, proof, last.note)
        )
        if status != 409 or kind != _SIZE_MEDIA_TYPE or not response.strip().isdecimal():
            break
        witness_size = int(response)
        if witness_size > last.size:
            raise AxisError(
                "notary.rolled-back", expected=witness_size, got=last.size, where=witness.key.name
            )
        if witness_size == known:
            break
        known = witness_size
    if status != 200:
        raise WitnessUnusableError(name=witness.key.name, reason=f"{status} {response.strip()}")
    note = parse_note(last.note)
    try:
        lines = parse_note(note.text + "\n" + response).signatures
        line = next(
            line
            for line in lines
            if (line.name, line.key_id) == (witness.key.name, witness.key.key_id)
        )
        cosigned_note = SignedNote(text=note.text, signatures=(*note.signatures, line))
        verify_checkpoint(str(cosigned_note), log_key, [witness.key])
    except (AxisError, StopIteration) as error:
        raise WitnessUnusableError(
            name=witness.key.name, reason="the response contains no valid cosignature"
        ) from error
    return str(line)


def _post_checkpoint(witness: WitnessAddress, body: bytes) -> tuple[int, str, str]:
    request = urllib.request.Request(  # noqa: S310  the address is configured
        f"{witness.url}/add-checkpoint", data=body, method="POST"
    )
    try:
        with urllib.request.urlopen(request, timeout=_TIMEOUT_S) as response:  # noqa: S310
            return response.status, "", response.read(_MAX_RESPONSE_BYTES).decode(errors="replace")
    except urllib.error.HTTPError as error:
        kind = error.headers.get_content_type()
        with error:
            return error.code, kind, error.read(_MAX_RESPONSE_BYTES).decode(errors="replace")
    except OSError as error:
        raise WitnessUnusableError(
            name=witness.key.name, reason=describe_io_error(error)
        ) from error
