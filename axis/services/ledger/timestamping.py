"""Request timestamps for checkpoints, without delaying the notary.

An outage of the timestamp authority is recorded with its reason. The next timestamp, on a later
checkpoint, covers all earlier entries.
"""

from __future__ import annotations

import logging
import urllib.error
import urllib.request
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa
from cryptography import x509

from axis.errors import AxisError
from axis.ledger.timestamp import make_request, verify_token
from axis.services.installation.http import refusals_closed
from axis.settings import Settings
from axis.store.checkpoints import Timestamp, add_timestamp, last_checkpoint, last_timestamp
from axis.store.engine import transaction
from axis.trust.extensions import strip_malformed_extensions

_LOG: Final = logging.getLogger(__name__)
_TIMEOUT_S: Final = 10.0
_MOST_BYTES: Final = 1_000_000


def stamp(
    engine: sa.Engine, settings: Settings, *, log: int, now: Callable[[], datetime]
) -> Timestamp | None:
    """Request a timestamp for the last checkpoint if one is due, and return the result.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    url = settings.notary.tsa_url
    if not url:
        return None
    # 1. Check whether one is due: a checkpoint needs only one time stamp.
    with transaction(engine) as connection:
        checkpoint = last_checkpoint(connection, log)
        last = last_timestamp(connection, log)
    if checkpoint is None:
        return None
    if last is not None:
        if last.token is not None and last.size >= checkpoint.size:
            return None
        if now() - last.asked_at < timedelta(seconds=settings.notary.tsa_every_s):
            return None
    # 2. Request it, and verify the response.
    asked_at = now()
    token: bytes | None = None
    failure: str | None = None
    try:
        token = ask_authority(settings, checkpoint.note.encode())
    except (OSError, ValueError) as error:
        failure = str(error)
    except AxisError as error:
        failure = str(error)
    # 3. Record success or failure.
    timestamp = Timestamp(log, checkpoint.size, asked_at, token, failure)
    with transaction(engine) as connection:
        add_timestamp(connection, timestamp)
    if failure is not None:
        _LOG.warning("no time stamp", extra={"code": "ledger.timestamp"})
    return timestamp


def ask_authority(settings: Settings, content: bytes) -> bytes:
    """Request an RFC 3161 timestamp for bytes, and return the verified response.

    Raises:
        OSError, ValueError: the authority cannot be reached, or its certificates cannot be read.
        AxisError: ``ledger.timestamp``: its response is invalid.
    """
    request = make_request(content)
    response = _post(settings.notary.tsa_url, request.body)
    verify_token(
        response, content, roots_of(settings), nonce=request.nonce, repair=strip_malformed_extensions
    )
    return response


def roots_of(settings: Settings) -> list[x509.Certificate]:
    """Return the trust anchors of the timestamp authority.

    Raises:
        OSError, ValueError: the file cannot be read.
    """
    return x509.load_pem_x509_certificates(settings.path(settings.notary.tsa_roots).read_bytes())


def _post(url: str, body: bytes) -> bytes:
    request = urllib.request.Request(  # noqa: S310  the address is configured
        url, data=body, headers={"Content-Type": "application/timestamp-query"}, method="POST"
    )
    with (
        refusals_closed(),
        urllib.request.urlopen(request, timeout=_TIMEOUT_S) as response,  # noqa: S310
    ):
        content: bytes = response.read(_MOST_BYTES)
        return content
