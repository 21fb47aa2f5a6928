"""Request cosignatures from the witnesses, without delaying the notary."""

from __future__ import annotations

import hashlib
import logging
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.checkpoint import verify_checkpoint
from axis.ledger.logs import get_log_year, get_segment, make_log_number
from axis.ledger.merkle import build_consistency_proof, compute_root_hash, verify_consistency
from axis.ledger.note import SignedNote, VerifierKey, parse_exact_note, parse_verifier_key
from axis.ledger.tiles import TileNodes, TileReader
from axis.sections import ProxySettings
from axis.services.installation.http import RequestFailedError, send_request
from axis.services.ledger.log_tiles import LogTiles
from axis.services.ledger.rollback import record_contradiction, record_objection
from axis.services.ledger.signing import get_log_origin, get_tile_folder, load_ledger_key
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.witness.errors import WitnessUnusableError
from axis.services.ledger.witness.validation import encode_checkpoint_request
from axis.settings import Settings
from axis.store.checkpoints import (
    CosignatureRecord,
    SignedCheckpoint,
    find_cosigned_size,
    find_last_checkpoint,
    insert_cosignature,
)
from axis.store.engine import transaction
from axis.store.ledger import find_log_size, list_logs

_LOG: Final = logging.getLogger(__name__)
_TIMEOUT_S: Final = 10.0
_QUERY_TIMEOUT_S: Final = 3.0  #: the notary waits for this query before it signs
_MAX_RESPONSE_BYTES: Final = 100_000
_MAX_REDIRECTS: Final = 10
_SIZE_MEDIA_TYPE: Final = "text/x.tlog.size"
_SIZE: Final = re.compile(r"\s*\d{1,18}\s*", re.ASCII)
_TEMPORARY_STATUSES: Final = frozenset({429, 500, 502, 503, 504})


class _WitnessDownError(WitnessUnusableError):
    """Raised when a witness has neither accepted nor refused a request."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WitnessAddress:
    """The URL of a witness, and the key that verifies its cosignatures."""

    url: str  #: submission prefix
    key: VerifierKey  #: type 0x04
    proxy: ProxySettings | str = field(default="", repr=False)


def parse_witness(text: str, proxy: ProxySettings | str = "") -> WitnessAddress:
    """Parse a ``[notary] witnesses`` setting of the form ``URL VERIFIER-KEY``.

    Raises:
        VerifierKeyError: the key is invalid.
    """
    url, _, key = text.strip().partition(" ")
    return WitnessAddress(url=url.rstrip("/"), key=parse_verifier_key(key), proxy=proxy)


def collect_cosignatures(
    engine: sa.Engine,
    witnesses: Sequence[WitnessAddress],
    *,
    log: int,
    folder: TileFolder,
    log_key: VerifierKey,
    now: Callable[[], datetime],
    ask_again: bool = False,
) -> int:
    """Ask witnesses to cosign the latest checkpoint and return its cosignature count.

    A witness that does not respond is logged and retried on the next call. Calls may overlap.
    With ``ask_again``, a witness is asked even if its cosignature is already stored, and its
    outage is raised.

    Raises:
        AxisError: ``notary.rolled-back`` or ``notary.rewritten``: a witness has objected.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        # Read in this order, so that no cosignature is newer than the checkpoint.
        sizes = [find_cosigned_size(connection, log, each.key.name) or 0 for each in witnesses]
        last = find_last_checkpoint(connection, log)
    if last is None:
        return 0
    count, tiles = 0, LogTiles(engine, log, folder).read
    for witness, known in zip(witnesses, sizes, strict=True):
        if known == last.size and not ask_again:
            count += 1
            continue
        try:
            line = _request_cosignature(witness, last, known, tiles, log_key)
        except WitnessUnusableError as error:
            if ask_again and isinstance(error, _WitnessDownError):
                raise
            _LOG.warning(
                "could not obtain a cosignature from a witness",
                extra={"witness": witness.key.name, "code": error.code, "facts": error.facts},
            )
            continue
        except AxisError as error:
            if error.code in ("notary.rolled-back", "notary.rewritten"):
                size, name = int(error.facts.get("expected") or last.size), witness.key.name
                with transaction(engine) as connection:
                    if last.size < size <= (find_log_size(connection, log) or 0):
                        continue  # The entries exist. A later call proves their consistency.
                    common = _find_common_position(connection, witness, log)
                    record_objection(connection, log, size, name, now(), common)
            raise
        with transaction(engine) as connection:
            insert_cosignature(
                connection, CosignatureRecord(log, last.size, witness.key.name, line, now())
            )
        count += 1
    return count


def record_witness_objections(
    engine: sa.Engine, settings: Settings, now: datetime, witnesses: Sequence[str] | None = None
) -> list[str]:
    """Store each witness's objection to the database, and return those that did not respond.

    Nothing is signed. ``witnesses`` defaults to all of ``[notary] witnesses``.
    """
    unavailable = []
    for text in settings.notary.witnesses if witnesses is None else witnesses:
        try:
            _compare_with_witness(engine, settings, parse_witness(text, settings.proxy), now)
        except _WitnessDownError:
            unavailable.append(text)
    return unavailable


def _compare_with_witness(
    engine: sa.Engine, settings: Settings, witness: WitnessAddress, now: datetime
) -> None:
    """Ask about the latest two logs, and those that a lost history may have started."""
    with transaction(engine) as connection:
        logs = list_logs(connection)[-2:] or [now.year]
    latest, years = logs[-1], range(min(*map(get_log_year, logs), now.year), now.year + 1)
    notes, segment = dict[int, str](), get_segment(latest)
    while segment <= get_segment(max([latest, *notes])) + 1:
        for log in (make_log_number(year, segment) for year in years):
            if note := _fetch_checkpoint(witness, get_log_origin(settings, log)):
                notes[log] = note
        segment += 1
    with transaction(engine) as connection:
        for log, note in notes.items():
            common, name = _find_common_position(connection, witness, log), witness.key.name
            record_contradiction(connection, settings, note, source=name, common=common, now=now)
    for log in logs:  # some witnesses answer only a request for a cosignature
        if log not in notes and get_segment(log) == get_segment(latest):
            try:
                collect_cosignatures(
                    engine,
                    [witness],
                    log=log,
                    folder=get_tile_folder(settings, log),
                    log_key=load_ledger_key(engine, settings, log),
                    now=lambda: now,
                    ask_again=True,
                )
            except _WitnessDownError:
                raise
            except AxisError as error:  # any objection has been stored
                extra = {"witness": witness.key.name, "code": error.code}
                _LOG.warning("a witness did not confirm a log", extra=extra)


def _find_common_position(
    connection: sa.Connection, witness: WitnessAddress, max_log: int
) -> tuple[int, int]:
    """Return the log and size of the last checkpoint that a witness is known to have cosigned."""
    for log in reversed(list_logs(connection)):
        if log <= max_log and (size := find_cosigned_size(connection, log, witness.key.name)):
            return log, size
    return 0, 0


def _fetch_checkpoint(witness: WitnessAddress, origin: str) -> str | None:
    """Return a witness's last checkpoint of a log, if it shows one that is named so."""
    path = f"{hashlib.sha256(origin.encode()).hexdigest()}/checkpoint"
    status, _, note = _call_witness(witness, path, None, _QUERY_TIMEOUT_S)
    return note if status == 200 and note.startswith(f"{origin}\n") else None


def _request_cosignature(
    witness: WitnessAddress,
    last: SignedCheckpoint,
    known: int,
    tiles: TileReader,
    log_key: VerifierKey,
) -> str:
    """Request a cosignature from a witness, verify it, and return its signature line.

    Raises:
        WitnessUnusableError: the witness gives no valid cosignature now.
        AxisError: ``notary.rolled-back``: the witness has cosigned a larger version of this log.
        AxisError: ``notary.rewritten``: the witness has cosigned other entries.
    """
    nodes = TileNodes(tiles, last.size)
    for _ in range(2):
        # The witness may know a later checkpoint than we recorded, if we crashed before recording
        # it.
        proof = build_consistency_proof(nodes, known, last.size)
        if proof:  # a proof from a damaged tile would look like a rewritten log
            verify_consistency(known, last.size, proof, compute_root_hash(nodes, known), last.root)
        status, kind, response = _call_witness(
            witness, "add-checkpoint", encode_checkpoint_request(known, proof, last.note)
        )
        if status != 409 or kind != _SIZE_MEDIA_TYPE or not _SIZE.fullmatch(response):
            break
        witness_size = int(response)
        if witness_size > last.size:
            raise AxisError(
                "notary.rolled-back", expected=witness_size, got=last.size, where=witness.key.name
            )
        if witness_size == known == last.size:  # the same size, but another root
            status = 422
        if witness_size == known:
            break
        known = witness_size
    if status == 422:
        raise AxisError("notary.rewritten", size=known, where=witness.key.name)
    if status != 200:
        raise WitnessUnusableError(
            name=witness.key.name, reason=f"{status} {response.strip()[:200]}"
        )
    note = parse_exact_note(last.note)
    try:
        lines = parse_exact_note(note.text + "\n" + response).signatures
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


def _call_witness(
    witness: WitnessAddress, path: str, body: bytes | None, timeout_s: float = _TIMEOUT_S
) -> tuple[int, str, str]:
    try:
        response = send_request(
            f"{witness.url}/{path}",
            proxy=witness.proxy,
            max_bytes=_MAX_RESPONSE_BYTES,
            timeout_s=timeout_s,
            body=body,
            redirects=_MAX_REDIRECTS if body is None else 0,
        )
    except RequestFailedError as error:
        raise _WitnessDownError(name=witness.key.name, reason=str(error)) from error
    if response.status in _TEMPORARY_STATUSES:
        raise _WitnessDownError(name=witness.key.name, reason=f"HTTP {response.status}")
    kind = response.headers.get("Content-Type", "").partition(";")[0].strip().lower()
    return response.status, kind, response.body.decode(errors="replace")
