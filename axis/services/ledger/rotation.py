"""Hand the signing of the ledger over to a new key, keeping the tree and the origin."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from datetime import datetime, timedelta
from uuid import NAMESPACE_URL, uuid5

import sqlalchemy as sa

from axis.durable import write_durably
from axis.errors import AxisError
from axis.ledger.checkpoint import verify_checkpoint
from axis.ledger.entry import EntrySealer, LedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.handover import create_handover_line
from axis.ledger.note import ED25519, NoteSigner, VerifierKey
from axis.ledger.row_check import LedgerFindingKind
from axis.ledger.tokenuri import is_token_uri
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.checkpoints import require_latest_checkpoint, resolve_log_year
from axis.services.ledger.entries import list_entries
from axis.services.ledger.rollback import find_rollback, find_signed_position
from axis.services.ledger.signing import (
    get_log_origin,
    get_signer_state_file,
    get_signer_state_folder,
    get_tile_folder,
    has_signing_key,
    load_named_signer,
    with_previous_key,
)
from axis.services.ledger.stops import find_first_open_log
from axis.services.ledger.verification import verify_log
from axis.settings import Settings
from axis.store.checkpoints import (
    KeyRecord,
    find_last_checkpoint,
    insert_key_record,
    select_cosigned_note,
    select_key_records,
)
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries, claim_notary_role, list_logs

#: An entry carries the time of the machine that made it, whose clock may be ahead.
_CLOCK_TOLERANCE = timedelta(minutes=10)
_RECENT_ENTRIES = 100_000


def find_retiring_key(
    engine: sa.Engine, settings: Settings, given: VerifierKey | None, *, is_lost: bool
) -> VerifierKey:
    """Return the key that signs the latest log now.

    Raises:
        AxisError: ``ledger.key-unknown``: it is neither recorded, nor configured, nor given.
        AxisError: ``ledger.key-lost``: its private key is needed, and is not configured.
    """
    log = _find_signed_log(engine)
    origin = get_log_origin(settings, log)
    with transaction(engine) as connection:
        records, last = select_key_records(connection), require_latest_checkpoint(connection, log)
        note = select_cosigned_note(connection, last)
    held = [signer.verifier.public for signer in _load_signers(settings, origin)]
    for public in [r.public for r in records[-1:]] or [*held, *([given.public] if given else ())]:
        key = VerifierKey(name=origin, kind=ED25519, public=public)
        with suppress(AxisError):
            verify_checkpoint(note, key)
            break
    else:
        raise AxisError("ledger.key-unknown")
    if not is_lost and key.public not in held:
        raise AxisError("ledger.key-lost", path=settings.notary.key.partition("?")[0])
    return key.follow(note)


def rotate_ledger_key(
    engine: sa.Engine,
    settings: Settings,
    sealer: EntrySealer,
    retiring: VerifierKey,
    *,
    is_lost: bool,
    overlap: timedelta,
    now: datetime,
    progress: Callable[[int, int], None] = lambda done, size: None,
) -> VerifierKey:
    """Retire a key, and return its successor. A running notary continues with the successor.

    After a crash, the key files may have changed without the database. Another call completes it.

    Raises:
        AxisError: ``notary.rolled-back`` or ``notary.rewritten``: the ledger is not intact.
        AxisError: ``ledger.key-unchanged``: a token's key must be replaced in the settings first.
    """
    # 1. The new key must not vouch for a history that was altered.
    if rollback := find_rollback(engine, settings):
        raise rollback
    log = _find_signed_log(engine)
    folder, url = get_tile_folder(settings, log), settings.database_url
    result = verify_log(url, log=log, folder=folder, key=retiring, processes=1, progress=progress)
    # After a restore, the tiles can lag behind the database until a notary has a key again.
    lines = (folder.read_checkpoint() or "").splitlines()
    allowed = {LedgerFindingKind.TILE} if lines[1:2] != [str(result.entries)] else set()
    if result.root != result.checkpoint.root or {f.wrong for f in result.findings} - allowed:
        raise AxisError("notary.rewritten", size=result.entries, where="axis ledger verify")
    # The clock of the process that recorded an entry may have been ahead of this one.
    recent = list_entries(engine, log=log, limit=_RECENT_ENTRIES)
    latest = max((datetime.fromisoformat(parse_leaf(e.leaf).time) for e in recent), default=now)
    with transaction(engine) as connection:
        # 2. The notary signs nothing more with the key that it has loaded.
        claim_notary_role(connection, "key change", now)
        records = select_key_records(connection)
        if records and records[-1].public != retiring.public:
            raise AxisError("ledger.key-unknown")
        finals = dict(_load_final_checkpoints(connection, settings, retiring))
        last = verify_checkpoint(finals[max(finals)], _rename(retiring, settings, max(finals)))
        held = {signer.verifier for signer in _load_signers(settings, retiring.name)}
        until = records[-1].overlap_until if records else None
        if not is_lost and until and now < until and held & {*retiring.list_retired()}:
            raise AxisError("ledger.overlap-running", day=f"{until:%Y-%m-%d}")
        signed_at = require_latest_checkpoint(connection, log).signed_at
        # 3. Replace the key file.
        if is_lost:
            _move_unusable_key_aside(settings, retiring, now)
        _install_successor(settings, retiring)
        new, *old = _load_signers(settings, retiring.name)
        signers = [new, *(() if is_lost else (s for s in old if s.verifier == retiring))]
        seconds = int((max(now, signed_at, latest) + _CLOCK_TOLERANCE).timestamp())
        position = max(finals), last.checkpoint.size, last.checkpoint.root, seconds
        if (opened := list_logs(connection)[-1]) > max(finals):  # receipts from a gap stay valid
            position = opened, 0, bytes(len(last.checkpoint.root)), seconds
        line = create_handover_line(
            retiring.public,
            new.verifier.public,
            position,
            [lambda text, signer=signer: signer.sign(text).blob for signer in signers],
        )
        # 4. Record it, with the new key's signature on the last checkpoint of each log.
        texts = {year: note.partition("\n\n")[0] + "\n" for year, note in finals.items()}
        record = KeyRecord(
            public=new.verifier.public,
            since=now,
            handover=line,
            overlap_until=None if is_lost else now + overlap,
            signatures={
                text: str(load_named_signer(settings, get_log_origin(settings, year)).sign(text))
                for year, text in texts.items()
            },
        )
        insert_key_record(connection, record)
        facts = {"retired": retiring.public.hex(), "successor": record.public.hex()}
        entry = LedgerEntry(
            event=LedgerEvent.KEY_CHANGE,
            at=now,
            package_id=uuid5(NAMESPACE_URL, line),
            facts=facts | {"change": "lost" if is_lost else "planned"},
        )
        append_ledger_entries(connection, [sealer.seal(entry)])
    return new.verifier.follow("\n".join([*retiring.list_lines(), line]))


def _find_signed_log(engine: sa.Engine) -> int:
    """Return the latest log that has a checkpoint. Without a key, a new segment has none."""
    with transaction(engine) as connection:
        return find_signed_position(connection)[0] or resolve_log_year(connection, None)


def _rename(key: VerifierKey, settings: Settings, log: int) -> VerifierKey:
    return replace(key, name=get_log_origin(settings, log))


def _load_final_checkpoints(
    connection: sa.Connection, settings: Settings, key: VerifierKey
) -> list[tuple[int, str]]:
    """Return each log's verified last checkpoint, which a crash may have left in a file only."""
    finals, first_open = [], find_first_open_log(connection)
    for log in list_logs(connection):
        recorded, saved = (
            find_last_checkpoint(connection, log),
            get_signer_state_file(settings, log),
        )
        notes = [recorded.note] if recorded else []
        notes += (
            [saved.read_text("utf-8", "replace")] if saved.exists() and log >= first_open else []
        )
        sizes = {
            n: verify_checkpoint(n, _rename(key, settings, log)).checkpoint.size for n in notes
        }
        finals += [(log, max(notes, key=sizes.__getitem__))] if notes else []
    return finals


def _load_signers(settings: Settings, name: str) -> list[NoteSigner]:
    signers = []
    for each in (settings, with_previous_key(settings)):
        with suppress(AxisError):
            signers.append(load_named_signer(each, name))
    return signers


def _move_unusable_key_aside(settings: Settings, retiring: VerifierKey, now: datetime) -> None:
    """Rename a key file that is damaged, or that a restore has brought back although retired."""
    if has_signing_key(settings) and not is_token_uri(settings.notary.key):
        path, suffix = settings.path(settings.notary.key), "damaged"
        with suppress(AxisError):
            if load_named_signer(settings, retiring.name).verifier not in retiring.list_retired():
                return
            suffix = "retired"
        path.rename(f"{path}.{suffix}-{now:%Y%m%d%H%M%S}")


def _install_successor(settings: Settings, retiring: VerifierKey) -> None:
    """Make ``[notary] key`` a key that has never signed the ledger."""
    previous, notary = with_previous_key(settings), settings.notary
    if has_signing_key(settings):
        public = load_named_signer(settings, retiring.name).verifier.public
        is_used = public in {retiring.public, *(each.retired for each in retiring.handovers)}
        if is_used and (is_token_uri(notary.key) or is_token_uri(previous.notary.key)):
            raise AxisError("ledger.key-unchanged")
        if public == retiring.public:
            settings.path(notary.key).replace(settings.path(previous.notary.key))
        elif is_used:
            raise AxisError("ledger.key-retired")
    if not has_signing_key(settings):
        create_notary_key(settings.path(notary.key))
    # The saved checkpoints detect a rollback, so they follow a key that has another place.
    before, after = get_signer_state_folder(previous), get_signer_state_folder(settings)
    if before.is_dir() and not after.exists():
        for file in before.iterdir():
            write_durably(after / file.name, file.read_bytes())
