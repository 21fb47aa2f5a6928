"""Open the configured body store, and reject a store that could lose data."""

from __future__ import annotations

import configparser
import hashlib
import os
import secrets
from contextlib import suppress
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast
from urllib.parse import urlsplit

from axis.errors import AxisError
from axis.formats.decoding import read_text
from axis.settings import Settings
from axis.store.bodies.disk import DiskBodyStore
from axis.store.bodies.store import BodyStore

if TYPE_CHECKING:
    from obstore.store import ClientConfig, S3Config

    from axis.store.bodies.s3 import S3BodyStore

#: Retries bridge short outages of the service. A longer outage makes the request fail.
_MAX_RETRIES: Final = 3
_CONNECT_TIMEOUT: Final = timedelta(seconds=5)
#: Time-out for a whole transfer. Slow callers slow down reading: 4 GiB at 1 Mbit/s take ten hours.
_TRANSFER_TIMEOUT: Final = timedelta(days=1)
_LOOPBACK_PREFIXES: Final = ("127.", "localhost", "::1")
_PROBE_PREFIX: Final = "probes"


def open_configured_body_store(settings: Settings) -> BodyStore:
    """Open the body store (a folder or an S3 bucket) configured in ``[bodies]``.

    Raises:
        AxisError: ``body.store-settings``: the settings are invalid.
        AxisError: ``body.store-absent``: a bucket is configured, but the S3 library is not
            installed.
        BodyStoreFullError: the folder cannot be created.
    """
    root = settings.path(settings.bodies.path)
    if settings.bodies.url:
        return _open_s3(settings, root)
    # A store is created only once. If it were created again while its disk is not mounted, it would
    # accept bodies that disappear when the disk is back. The marker is outside the store, and there
    # is one marker for each path.
    name = hashlib.sha256(os.fsencode(settings.bodies.path)).hexdigest()[:8]
    marker = settings.path(f".bodies-{name}")
    is_new = not os.path.exists(marker)  # noqa: PTH110  a Path raises where it may not look
    bodies = DiskBodyStore(root, least_free=settings.intake.free_bytes, create=is_new)
    if is_new:
        with suppress(OSError):  # the home folder may be read-only
            marker.touch(mode=0o600)
    return bodies


def check_bucket_safety(settings: Settings) -> None:
    """Check at start-up that a configured S3 bucket provides the required guarantees.

    Raises:
        AxisError: ``body.store-unsafe``: the service ignores conditional writes, or is not
            encrypted.
        BodyStoreFullError: the service is not responding.
        AxisError: the store cannot be opened.
    """
    if not settings.bodies.url:
        return
    endpoint = urlsplit(settings.bodies.endpoint)
    if endpoint.scheme == "http" and not (endpoint.hostname or "").startswith(_LOOPBACK_PREFIXES):
        raise AxisError(
            "body.store-unsafe",
            url=settings.bodies.url,
            reason=f"the connection to {settings.bodies.endpoint} is not encrypted",
        )
    _check_conditional_writes(
        _open_s3(settings, settings.path(settings.bodies.path)), settings.bodies.url
    )


def _check_conditional_writes(store: S3BodyStore, url: str) -> None:
    """Check that the bucket supports conditional writes and range reads.

    One object is written twice. The second write must be rejected, and the first must be readable.
    """
    from axis.store.bodies.s3 import translate_s3_errors

    key, first = f"{_PROBE_PREFIX}/{secrets.token_hex(8)}", secrets.token_bytes(32)
    store.create(key, first)
    try:
        if store.create(key, bytes(32)):
            reason = "the store ignores conditional writes and overwrites existing objects"
            raise AxisError("body.store-unsafe", url=url, reason=reason)
        with translate_s3_errors():
            read = b"".join(store.stream_object(key, start=1, missing=b""))
        if read != first[1:]:
            raise AxisError(
                "body.store-unsafe",
                url=url,
                reason="the data read back from the store differs from the data written",
            )
    finally:
        store.delete(key)


def _open_s3(settings: Settings, root: Path) -> S3BodyStore:
    options = settings.bodies
    location = urlsplit(options.url)
    if location.scheme != "s3" or not location.netloc:
        raise AxisError(
            "body.store-settings",
            key="url",
            reason=f"{options.url} is not in the format s3://BUCKET/PREFIX",
        )
    if options.endpoint and urlsplit(options.endpoint).scheme not in ("http", "https"):
        raise AxisError(
            "body.store-settings", key="endpoint", reason=f"{options.endpoint} is not a valid URL"
        )
    try:
        from obstore.exceptions import BaseError
        from obstore.store import S3Store

        from axis.store.bodies.s3 import S3BodyStore
    except ImportError as error:
        raise AxisError("body.store-absent") from error
    overrides: dict[str, str] = (
        _read_aws_credentials(settings.path(options.credentials)) if options.credentials else {}
    )
    if options.endpoint:
        overrides["endpoint"] = options.endpoint
    if options.kms_key_id and not options.encryption.startswith("aws:kms"):
        raise AxisError("body.store-settings", key="kms_key_id", reason="encryption is not aws:kms")
    if options.encryption:
        overrides["aws_server_side_encryption"] = options.encryption
    if options.kms_key_id:
        overrides["aws_sse_kms_key_id"] = options.kms_key_id
    client: dict[str, object] = {
        "timeout": _TRANSFER_TIMEOUT,
        "read_timeout": timedelta(seconds=options.timeout_s),
        "connect_timeout": _CONNECT_TIMEOUT,
        "allow_http": options.endpoint.startswith("http://"),
    }
    if options.ca:
        client["root_certificate"] = _read_setting_file(settings.path(options.ca), "ca")
    try:
        store = S3Store(
            location.netloc,
            prefix=location.path.strip("/") or None,
            config=cast(
                "S3Config", {"region": options.region, "disable_bulk_delete": True, **overrides}
            ),
            client_options=cast("ClientConfig", client),
            retry_config={"max_retries": _MAX_RETRIES, "retry_timeout": _TRANSFER_TIMEOUT},
        )
    except (BaseError, ValueError) as error:
        raise AxisError(
            "body.store-settings", key="url", reason=str(error).partition("\n")[0]
        ) from error
    return S3BodyStore(store, root, least_free=settings.intake.free_bytes)


def _read_aws_credentials(path: Path) -> dict[str, str]:
    """Read the active profile from an AWS credentials file.

    The profile is named by ``AWS_PROFILE`` and defaults to ``default``.
    """
    parser = configparser.ConfigParser(interpolation=None)
    try:
        parser.read_string(_read_setting_file(path, "credentials"))
        section = parser[os.environ.get("AWS_PROFILE", "default")]
        found = {
            "access_key_id": section["aws_access_key_id"],
            "secret_access_key": section["aws_secret_access_key"],
        }
    except (configparser.Error, KeyError) as error:
        # The message must not quote the file, which contains a secret.
        raise AxisError(
            "body.store-settings",
            key="credentials",
            reason=f"{path} is not a valid AWS credentials file ({type(error).__name__})",
        ) from None
    if token := section.get("aws_session_token"):
        found["session_token"] = token
    return found


def _read_setting_file(path: Path, key: str) -> str:
    try:
        return read_text(path)
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", "not a text file")
        raise AxisError("body.store-settings", key=key, reason=f"{path}: {reason}") from error
