"""Load the notary's signing key from a PEM file or a PKCS#11 token.

A token is opened once per process. If it fails, it is opened again for the next signature.
"""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

import sqlalchemy as sa
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from msgspec import structs

from axis.drill import DRILL_SEGMENT, ORIGIN_PREFIX
from axis.errors import AxisError
from axis.ledger.handover import iter_handovers
from axis.ledger.logs import get_segment
from axis.ledger.note import ED25519, ExternalSigningKey, NoteSigner, VerifierKey
from axis.ledger.tokenuri import is_token_uri, parse_token_uri
from axis.services.installation.key_files import create_notary_key, create_salt_key, read_signer
from axis.services.installation.resources import use_database
from axis.services.ledger.tilefolder import TileFolder
from axis.settings import Settings
from axis.store.checkpoints import select_handover_lines, select_key_records
from axis.store.engine import open_read_connection, select_current_revision
from axis.store.ledger import find_latest_log, has_inbox_entries

if TYPE_CHECKING:
    from axis.trust.token import TokenKey

#: Folder for the last checkpoints that were signed with a token, which has no folder of its own.
_TOKEN_STATE_NAME: Final = "notary.token"  # noqa: S105  a file's name


def has_signing_key(settings: Settings) -> bool:
    """Return whether a ledger signing key is configured.

    A hardware token is not checked for availability.
    """
    key = settings.notary.key
    return is_token_uri(key) or settings.path(key).exists()


def create_missing_keys(settings: Settings, *, is_salt_only: bool = False) -> list[Path]:
    """Create the missing keys of a new ledger, and return their files.

    A key in a PKCS#11 token is made with the token's own tool.

    Raises:
        AxisError: ``ledger.key-lost``: a key is missing, and the ledger exists already.
        DatabaseUnavailableError: a key is missing, and the database cannot be reached.
    """
    salt, key = settings.path(settings.notary.salt_key), settings.path(settings.notary.key)
    missing = {} if salt.exists() else {salt: create_salt_key}
    if not (is_salt_only or has_signing_key(settings)):
        missing[key] = create_notary_key
    if missing and _has_ledger(settings, counts_unsigned=salt in missing):
        raise AxisError("ledger.key-lost", path=str(next(iter(missing))))
    for path, create in missing.items():
        create(path)
    return list(missing)


def _has_ledger(settings: Settings, *, counts_unsigned: bool) -> bool:
    """Return whether the files or the database, either of which may be lost, show a ledger."""
    tiles, url = settings.path(settings.notary.tiles), settings.database_url
    if any(get_signer_state_folder(settings).glob("[0-9]*")) or any(tiles.glob("*/checkpoint")):
        return True
    if url.startswith("sqlite") and not Path(url.partition(":///")[2]).exists():
        return False
    with use_database(url) as engine, open_read_connection(engine) as connection:
        return select_current_revision(connection) is not None and bool(
            find_latest_log(connection) or (counts_unsigned and has_inbox_entries(connection))
        )


def load_named_signer(settings: Settings, name: str) -> NoteSigner:
    """Load the notary's key and return a ``NoteSigner`` with the given key name.

    Raises:
        AxisError: the key cannot be used.
        AxisError: ``notary.key-uri``: the token URI in the settings is incomplete.
        TokenUnavailableError, AxisError: the token or its PIN file cannot be used.
    """
    key = settings.notary.key
    if not is_token_uri(key):
        return read_signer(settings.path(key), name)
    opened = _open_cached_token(key, settings.path(_TOKEN_STATE_NAME).parent)
    if not isinstance(opened.public, Ed25519PublicKey):
        raise AxisError("notary.key", path="the PKCS#11 token")
    held = ExternalSigningKey(public=opened.public.public_bytes_raw(), sign=opened.sign)
    return NoteSigner(name, held)


def with_previous_key(settings: Settings) -> Settings:
    """Return the settings in which the key from before a key change is the notary's key."""
    key = settings.notary.key
    default = f"{_TOKEN_STATE_NAME if is_token_uri(key) else key}.previous"
    notary = structs.replace(settings.notary, key=settings.notary.previous_key or default)
    return structs.replace(settings, notary=notary)


def load_current_signer(
    engine: sa.Engine | None, settings: Settings, name: str, now: datetime | None = None
) -> NoteSigner:
    """Load the notary's key with its history. With ``now``, the previous key may sign too.

    Without a database, the history is unknown.

    Raises:
        AxisError: ``ledger.key-retired``: this machine does not have the current key.
        AxisError: the key cannot be used; see :func:`load_named_signer`.
    """
    signer = load_named_signer(settings, name)
    if engine is None:
        return signer
    with open_read_connection(engine) as connection:
        records = select_key_records(connection)
    if not records or not records[-1].handover:
        return signer
    if records[-1].public != signer.verifier.public:
        raise AxisError("ledger.key-retired")
    signer.verifier = signer.verifier.follow("\n".join(r.handover or "" for r in records))
    if now and now < (records[-1].overlap_until or now):
        with suppress(AxisError):  # the operator ends the overlap by deleting the key
            previous = load_named_signer(with_previous_key(settings), name)
            is_retired = previous.verifier in signer.verifier.list_retired()
            signer.predecessor = previous if is_retired else None
    return signer


def load_ledger_key(engine: sa.Engine, settings: Settings, log: int) -> VerifierKey:
    """Return the key that verifies a log, with its history.

    Raises:
        AxisError: the key has never been changed, and its file or token cannot be used.
    """
    with open_read_connection(engine) as connection:
        lines, origin = select_handover_lines(connection), get_log_origin(settings, log)
        if is_inherited_log(settings, log):  # the last key is the drill's own
            public = select_key_records(connection)[-2:][0].public
            return VerifierKey(name=origin, kind=ED25519, public=public).follow(lines)
    if not settings.is_drill and (handovers := list(iter_handovers(lines.splitlines()))):
        return VerifierKey(name=origin, kind=ED25519, public=handovers[-1].successor).follow(lines)
    return load_log_signer(settings, log).verifier


def get_signer_state_folder(settings: Settings) -> Path:
    """Return the folder that stores the last signed checkpoints.

    It is next to the key, so it survives a restore of the database.
    """
    key = settings.notary.key
    path = settings.path(_TOKEN_STATE_NAME if is_token_uri(key) else key)
    return path.with_name(f"{path.name}.signed")


def get_log_origin(settings: Settings, log: int) -> str:
    """Return the origin string that identifies the log for a given year.

    The origin is also the name of the log's key.
    """
    origin = f"{settings.notary.origin}/{log}"
    return origin.removeprefix(ORIGIN_PREFIX) if is_inherited_log(settings, log) else origin


def is_inherited_log(settings: Settings, log: int) -> bool:
    """Return whether a log of a drill is production's, so that the drill never signs it."""
    return settings.is_drill and get_segment(log) < DRILL_SEGMENT


def get_tile_folder(settings: Settings, log: int) -> TileFolder:
    """Return the folder in which a year's log is published."""
    return TileFolder(settings.path(settings.notary.tiles) / str(log))


def load_log_signer(settings: Settings, log: int) -> NoteSigner:
    """Load the checkpoint signer for the given year's log.

    Raises:
        AxisError: the key cannot be used; see :func:`load_named_signer`.
    """
    return load_named_signer(settings, get_log_origin(settings, log))


def get_signer_state_file(settings: Settings, log: int) -> Path:
    """Return the path of the file that stores a log's last signed checkpoint.

    The file is kept in a folder next to the signing key.
    """
    return get_signer_state_folder(settings) / str(log)


@lru_cache(maxsize=2)
def _open_cached_token(uri: str, state_folder: Path) -> TokenKey:
    from axis.trust.token import open_token_key  # it loads the XML and X.509 libraries

    location = parse_token_uri(uri)
    return open_token_key(
        location.module,
        token=location.token,
        label=location.label,
        pin_file=location.pin_file,
        state_folder=state_folder,
    )
