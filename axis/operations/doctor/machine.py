"""Checks of this machine: settings, key files, body store, disks and clocks."""

from __future__ import annotations

import os
import stat
import time
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from axis.addresses import redact_passwords
from axis.broker.errors import BusUnavailableError
from axis.errors import AxisError
from axis.formats.forms import resolve_saved_path
from axis.ledger.tokenuri import is_token_uri
from axis.operations.doctor.disks import (
    VOLATILE_FILE_SYSTEMS,
    find_postgresql_folders,
    get_file_system_type,
    get_free_space,
    is_hidden_mount,
    read_recorded_folders,
)
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.installation.system_clock import load_trusted_time
from axis.settings import RUNNING_SETTINGS_FILE, Settings
from axis.store.bodies import open_configured_body_store
from axis.store.bodies.errors import BodyCorruptError, BodyStoreFullError
from axis.store.bodies.opening import check_bucket_safety
from axis.store.checks import count_bytes_received, select_server_time
from axis.store.engine import transaction
from axis.store.server_location import select_local_server_settings
from axis.trust.file_modes import is_accessible_by_others

_WEEK: Final = timedelta(days=7)
_LOOPBACK_PREFIXES: Final = ("127.", "localhost", "::1")
#: The ``Date`` of an HTTP response has a resolution of one second.
_HTTP_DATE_RESOLUTION_S: Final = 1.0
_MB: Final = 1_000_000
#: Twice PostgreSQL's default ``max_wal_size``.
_MIN_DATABASE_FREE_BYTES: Final = 2000 * _MB


def check_settings(context: CheckContext, findings: CheckFindings) -> None:
    """Check that no setting is insecure or meant only for testing."""
    settings = context.settings
    gateway = settings.gateway
    findings.note(home=settings.home, gateway=f"{gateway.host}:{gateway.port}")
    if settings.is_drill:
        findings.add(AxisError("doctor.drill"))
    if not (
        gateway.host.startswith(_LOOPBACK_PREFIXES) or gateway.tls_certificate or gateway.proxies
    ):
        findings.add(AxisError("doctor.gateway-open", host=gateway.host))
    authority = settings.path(settings.trust.anchors).parent
    if any((authority / name).exists() for name in ("root.key", "issuing.key")):
        findings.add(AxisError("doctor.trial-authority", path=str(authority)))
    broker = urlsplit(settings.amqp.url)
    if (broker.username or "guest", broker.password or "guest") == ("guest", "guest"):
        findings.add(AxisError("doctor.guest-account", host=broker.hostname))


def check_secrets(context: CheckContext, findings: CheckFindings) -> None:
    """Check that every key file exists and that no other account can read it."""
    count = 0
    for key, path in list_secret_files(context.settings):
        try:
            status = path.stat()
        except OSError:
            findings.add(AxisError("doctor.secret-absent", path=str(path), key=key))
            continue
        count += 1
        # The service reads root's settings through its own group.
        is_foreign = key == "AXIS_CONFIG" and os.name == "posix" and status.st_uid != os.geteuid()
        is_shared = is_foreign and status.st_gid == os.getegid()
        mode = status.st_mode
        if is_accessible_by_others(mode & ~stat.S_IRGRP if is_shared else mode):
            findings.add(
                AxisError("doctor.secret-open", path=str(path), got=f"{stat.S_IMODE(mode):03o}")
            )
    findings.note(files=count)


def list_secret_files(settings: Settings) -> Iterator[tuple[str, Path]]:
    """Yield the setting and the path of each file that holds a secret."""
    if not is_token_uri(settings.notary.key):
        yield "[notary] key", settings.path(settings.notary.key)
    yield "[notary] salt_key", settings.path(settings.notary.salt_key)
    yield "[access] key", settings.path(settings.access.key)
    yield "[courier] key", settings.path(settings.courier.key)
    for key, name in (
        ("[evidence] key", settings.evidence.key),
        ("[audit] key", settings.audit.key),
        ("[gateway] tls_key", settings.gateway.tls_key),
        ("[bodies] credentials", settings.bodies.credentials),
        ("[alerts] smtp_password", settings.alerts.smtp_password),
    ):
        if name:
            yield key, settings.path(name)
    # Settings files contain passwords too, in URLs.
    written = resolve_saved_path(Path(os.environ.get("AXIS_CONFIG") or settings.path("axis.toml")))
    for path in (written, written.with_name(RUNNING_SETTINGS_FILE)):
        text = path.read_text("latin-1").replace("\0", "") if path.is_file() else ""
        if redact_passwords(text) != text:
            yield "AXIS_CONFIG", path


def check_body_store(context: CheckContext, findings: CheckFindings) -> None:
    """Check that package storage is readable, writable and on a persistent disk."""
    settings = context.settings.bodies
    root = context.settings.path(settings.path)
    if not root.is_dir():
        raise BodyStoreFullError(reason=f"{root} does not exist")
    check_bucket_safety(context.settings)
    store = open_configured_body_store(context.settings)
    probe = b"axis doctor " + os.urandom(4096)
    started = time.monotonic()
    stored = store.put(probe)
    took = time.monotonic() - started
    try:
        if store.read(stored.digest) != probe:
            raise BodyCorruptError(digest=stored.digest.hex(), got="–")
    finally:
        store.remove(stored.digest)
    kind = get_file_system_type(root)
    findings.note(sync_ms=round(took * 1000), file_system=kind)
    if settings.url:
        findings.note(url=settings.url)
    elif kind in VOLATILE_FILE_SYSTEMS:
        findings.add(
            AxisError(
                "doctor.place",
                path=str(root),
                got=kind,
                reason="loses all data when the machine restarts",
            )
        )


def check_disk_space(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the disks have enough free space for the coming weeks."""
    settings = context.settings
    week = 0
    if not settings.bodies.url:  # S3 uses no local disk
        with transaction(context.engine) as connection:
            week = count_bytes_received(connection, context.now() - _WEEK)
    per_day = week / _WEEK.days
    places = [
        settings.path(settings.bodies.path),
        settings.path(settings.notary.tiles),
        Path(settings.home).absolute(),
    ]
    if settings.database_url.startswith("sqlite"):
        places.append(Path(settings.database_url.removeprefix("sqlite:///")))
    findings.note(mb_per_day=round(per_day / _MB))
    seen: set[int] = set()
    for path in places:
        space = get_free_space(path)
        if space.device in seen:
            continue
        seen.add(space.device)
        left = space.free_bytes - settings.intake.free_bytes
        days = int(max(0, left) / per_day) if per_day else None
        free_mb = space.free_bytes // _MB
        findings.note(**{f"free_mb_of_{path.name or 'root'}": free_mb})
        if left <= 0 or space.free_files < 1000:
            findings.add(AxisError("doctor.disk-full", path=str(path), free_mb=free_mb, days=0))
        elif days is not None and days < settings.doctor.disk_days:
            findings.add(AxisError("doctor.disk", path=str(path), free_mb=free_mb, days=days))
    for path in _list_database_folders(context, findings):
        space = get_free_space(path)
        if space.device not in seen:
            seen.add(space.device)
            free_mb = space.free_bytes // _MB
            findings.note(**{f"free_mb_of_{path.name}": free_mb})
            if space.free_bytes < _MIN_DATABASE_FREE_BYTES or space.free_files < 1000:
                findings.add(AxisError("doctor.database-disk", path=str(path), free_mb=free_mb))


def _list_database_folders(context: CheckContext, findings: CheckFindings) -> list[Path]:
    """Return PostgreSQL's folders, and report the first whose disk cannot be determined."""
    if context.engine.name != "postgresql":
        return []
    if folders := [Path(name) for name in context.settings.doctor.database_folders]:
        hidden = list(filter(is_hidden_mount, folders))
    else:
        with transaction(context.engine) as connection:
            folders = find_postgresql_folders(select_local_server_settings(connection))
        hidden = [path for path in folders if not os.access(path, os.F_OK)]
        if (recorded := read_recorded_folders())[:1] == folders[:1]:
            folders, hidden = recorded, list(filter(is_hidden_mount, recorded))
    if hidden or not folders:
        path = str(hidden[0]) if hidden else "PGDATA"
        findings.add(AxisError("doctor.database-disk-unwatched", path=path))
    return [path for path in folders if path not in hidden]


def check_clocks(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the clocks of this machine, the database and RabbitMQ agree."""
    max_skew_s = context.settings.doctor.clock_s
    with transaction(context.engine) as connection:
        trusted = load_trusted_time(connection)
        before = context.now()
        theirs = select_server_time(connection)
        ours = before + (context.now() - before) / 2
    if trusted and (problem := trusted.find_problem(ours)):
        findings.add(problem)
    if theirs is not None:
        _check_clock_skew("the database", (theirs - ours).total_seconds(), max_skew_s, findings)
    try:
        clock = context.broker.clock
    except BusUnavailableError:
        clock = None  # the RabbitMQ check reports this error
    if clock is not None:
        _check_clock_skew(
            "RabbitMQ",
            (clock[0] - clock[1]).total_seconds(),
            max_skew_s + _HTTP_DATE_RESOLUTION_S,
            findings,
        )


def _check_clock_skew(
    other: str, seconds: float, max_skew_s: float, findings: CheckFindings
) -> None:
    findings.note(**{f"{other.removeprefix('the ').lower()}_ms": round(seconds * 1000)})
    if abs(seconds) > max_skew_s:
        findings.add(AxisError("doctor.clock-differs", other=other, seconds=f"{seconds:+.1f}"))
