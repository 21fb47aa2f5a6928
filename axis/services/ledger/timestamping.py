"""Request timestamps for checkpoints, without delaying the notary.

An outage of the timestamp authority is recorded with its reason. The next timestamp, on a later
checkpoint, covers all earlier entries.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa
from cryptography import x509

from axis.errors import AxisError, describe_io_error
from axis.ledger.timestamp import build_timestamp_request, verify_timestamp_response
from axis.services.installation.http import RequestFailedError, send_request
from axis.settings import Settings
from axis.store.checkpoints import (
    TimestampRecord,
    find_last_checkpoint,
    find_last_timestamp,
    insert_timestamp,
)
from axis.store.engine import transaction
from axis.trust.extensions import strip_malformed_extensions

_LOG: Final = logging.getLogger(__name__)
_TIMEOUT_S: Final = 10.0
_MAX_RESPONSE_BYTES: Final = 1_000_000


def timestamp_latest_checkpoint(
    engine: sa.Engine, settings: Settings, *, log: int, now: Callable[[], datetime]
) -> TimestampRecord | None:
    """Request a timestamp for the last checkpoint if one is due, and return the result.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    url = settings.notary.tsa_url
    if not url:
        return None
    # 1. Check whether one is due: a checkpoint needs only one time stamp.
    with transaction(engine) as connection:
        checkpoint = find_last_checkpoint(connection, log)
        last = find_last_timestamp(connection, log)
    if checkpoint is None:
        return None
    if last is not None:
        if last.token is not None and last.size >= checkpoint.size:
            return None
        if abs(now() - last.asked_at) < timedelta(seconds=settings.notary.tsa_every_s):
            return None
    # 2. Request it, and verify the response.
    asked_at = now()
    token: bytes | None = None
    failure: str | None = None
    try:
        token = request_timestamp(settings, checkpoint.note.encode())
    except (OSError, ValueError) as error:
        failure = describe_io_error(error)
    except AxisError as error:
        failure = str(error)
    # 3. Record success or failure.
    timestamp = TimestampRecord(log, checkpoint.size, asked_at, token, failure)
    with transaction(engine) as connection:
        insert_timestamp(connection, timestamp)
    if failure is not None:
        _LOG.warning(
            "could not obtain a timestamp for the checkpoint", extra={"code": "ledger.timestamp"}
        )
    return timestamp


def request_timestamp(settings: Settings, content: bytes) -> bytes:
    """Request an RFC 3161 timestamp for ``content`` and return the verified response.

    Raises:
        OSError, ValueError: the authority cannot be reached, or its certificates cannot be read.
        AxisError: ``ledger.timestamp``: its response is invalid.
    """
    request = build_timestamp_request(content)
    response = _post_timestamp_query(settings, request.body)
    verify_timestamp_response(
        response,
        content,
        load_timestamp_roots(settings),
        nonce=request.nonce,
        repair=strip_malformed_extensions,
    )
    return response


def load_timestamp_roots(settings: Settings) -> list[x509.Certificate]:
    """Return the trust anchors of the timestamp authority.

    Raises:
        OSError, ValueError: the file cannot be read.
    """
    return x509.load_pem_x509_certificates(settings.path(settings.notary.tsa_roots).read_bytes())


def _post_timestamp_query(settings: Settings, body: bytes) -> bytes:
    response = send_request(
        settings.notary.tsa_url,
        proxy=settings.proxy,
        max_bytes=_MAX_RESPONSE_BYTES,
        timeout_s=_TIMEOUT_S,
        body=body,
        headers={"Content-Type": "application/timestamp-query"},
    )
    if not response.is_success:
        raise RequestFailedError(f"the server returned HTTP status {response.status}")
    return response.body
