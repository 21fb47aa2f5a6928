"""Move an installation from its current release to this one, or leave it running as it was."""

from __future__ import annotations

import os
import pwd
import shutil
import sys
from datetime import datetime
from fnmatch import fnmatch
from pathlib import Path
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.durable import open_durably, sync_folder
from axis.errors import AxisError
from axis.operations.backup.folder import create_timestamp
from axis.operations.backup.share import open_share
from axis.operations.backup.versions import encrypt_content
from axis.operations.doctor.machine import list_secret_files
from axis.operations.setup.machine import (
    CONFIG,
    CURRENT,
    LOCAL_UNITS,
    PACKAGED_UNITS,
    PROGRAM,
    RELEASES,
    WRAPPER,
    has_systemd,
    is_successful,
    read_settings,
    run_program,
    start_unit,
)
from axis.operations.setup.rabbitmq import UNIT, LocalBroker
from axis.operations.setup.servers import find_cluster, is_local_broker
from axis.privileges import act_as
from axis.settings import Settings
from axis.store.engine import parse_database_url

_SAVED: Final = Path("/var/backups/axis")
_OLD_WRAPPER: Final = Path("/usr/local/bin/axis")
_REMOVED_UNITS: Final = Path("/etc/axis/removed-units")  #: written by the package's prerm
_PROCESS_UNITS: Final = ("axis.service", "axis@*", "axis-peers.service", "axis-agent.service")


def list_process_units() -> list[str]:
    """Return the units that run, and the enabled ones, which an interrupted run has stopped."""
    if not has_systemd():
        return []
    listed = run_program("systemctl", "list-units", "--plain", "--state=active,activating", "axis*")
    names = {*listed.split(), *(link.name for link in LOCAL_UNITS.glob("*.wants/axis*"))}
    return sorted(name for name in names if any(fnmatch(name, p) for p in _PROCESS_UNITS))


def restart_gateway() -> None:
    """Restart the units that run a gateway, so that they read the settings again."""
    for unit in ("axis.service", "axis@gateway.service"):
        start_unit(unit, "try-restart")


def enable_process_units() -> None:
    """Enable and start the units from before a removal of the package, or else ``axis``."""
    removed = _REMOVED_UNITS.read_text().split() if _REMOVED_UNITS.exists() else []
    units = [unit for unit in removed if any(fnmatch(unit, p) for p in _PROCESS_UNITS)]
    if not any(unit.startswith("axis@") for unit in (*units, *list_process_units())):
        units.append("axis.service")
    if units:
        run_program("systemctl", "enable", "--now", *units)
    _REMOVED_UNITS.unlink(missing_ok=True)


def upgrade_installation(units: list[str], *, has_backup: bool) -> tuple[Path | None, datetime]:
    """Back up, stop the units and migrate. Return the backup's folder and the time of the stop.

    The schema changes in one transaction. If that fails, the current release is started again.
    After a crash, the next run repeats all steps.

    Raises:
        AxisError: ``setup.upgrade-failed``: the installation is unchanged.
    """
    folder = dump = None
    try:
        settings = read_settings()
        cluster = find_cluster(settings.database_url)
        if cluster and cluster.query("show synchronous_standby_names") == ["axis_backup"]:
            cluster.wait_for_backup_stream()  # the migration's commit would wait forever
        is_streamed = CURRENT.exists() and is_successful("systemctl", "is-active", "axis-wal")
        if has_backup and is_streamed and settings.backup.path:
            share = open_share(settings, CONFIG)
            share.require_separate(share.base)  # the current release may not check this
            # The WAL continues a backup up to the migration. Retries would displace older ones.
            marker = Path(sys.prefix, "backed-up")
            if not (marker.exists() and is_successful(WRAPPER, "doctor", "--only=backup")):
                run_program(WRAPPER, "backup")
                marker.touch()
            folder = settings.path(settings.backup.path)
        if units:
            run_program("systemctl", "stop", *units)
        stopped_at = datetime.now(VIETNAM_TIMEZONE)
        if has_backup and not folder:
            folder = dump = _dump_installation(settings)
        try:
            run_program(PROGRAM, "db", "upgrade")
        except AxisError:
            if (is_unchanged := _accepts_schema(CURRENT / "bin/axis")) and dump:
                shutil.rmtree(dump)  # retries would fill the disk
            if is_unchanged or not _accepts_schema(PROGRAM):
                raise  # otherwise only data batches are left, which the scheduler continues
    except (AxisError, OSError) as error:
        start_units(units)
        reason = error.facts.get("reason", error) if isinstance(error, AxisError) else error
        raise AxisError("setup.upgrade-failed", reason=str(reason)) from error
    return folder, stopped_at


def switch_release() -> None:
    """Point the link to this release, and delete the packaged releases before the previous one."""
    release, previous = Path(sys.prefix).resolve(), CURRENT.resolve()
    if CURRENT.exists() and not CURRENT.is_symlink():
        CURRENT.rename(f"{CURRENT}-{create_timestamp()}")
    (link := CURRENT.with_name(".axis.new")).unlink(missing_ok=True)
    link.symlink_to(release)
    link.replace(CURRENT)
    sync_folder(CURRENT.parent)
    for old in set(RELEASES.iterdir()) - {release, previous}:
        shutil.rmtree(old)


def adopt_local_files() -> list[Path]:
    """Replace the wrapper and the units that were copied by hand, and return the edited units."""
    if not _OLD_WRAPPER.is_symlink() and _OLD_WRAPPER.exists():
        _SAVED.mkdir(mode=0o700, parents=True, exist_ok=True)
        shutil.move(_OLD_WRAPPER, _SAVED / "axis.sh")
        _OLD_WRAPPER.symlink_to(WRAPPER)  # open shells remember this path
    edited = []
    for packaged in PACKAGED_UNITS.glob("axis*.*"):
        if not (local := LOCAL_UNITS / packaged.name).is_file():
            continue  # it is missing or masked
        if _read_directives(local) != _read_directives(packaged):
            edited.append(local)
            continue
        for link in LOCAL_UNITS.glob("*.wants/axis*"):
            if link.readlink() == local:
                run_program("ln", "-sfn", packaged, link)
        local.unlink()
    return edited


def restrict_broker() -> list[AxisError]:
    """Pin the name and bind the listeners of a dedicated RabbitMQ, and return any failure."""
    try:
        settings = read_settings()
        if is_local_broker(settings.amqp.url) and is_successful("systemctl", "is-active", UNIT):
            LocalBroker(settings).restrict()
    except AxisError as error:
        return [error]
    except (OSError, ValueError) as error:  # the new release must still start
        return [AxisError("setup.program-failed", command="axis", reason=str(error))]
    return []


def start_units(units: list[str]) -> None:
    """Load the package's units, and start the given ones."""
    if has_systemd():
        run_program("systemctl", "daemon-reload")
    if units:
        run_program("systemctl", "start", *units)


def _accepts_schema(program: Path) -> bool:
    return is_successful(program, "db", "check", user="axis")


def _read_directives(unit: Path) -> list[str]:
    return [line for line in unit.read_text("utf-8").splitlines() if line and line[0] != "#"]


def _dump_installation(settings: Settings) -> Path:
    """Save the database, settings and keys of a stopped axis. A migration changes no content."""
    _SAVED.mkdir(mode=0o700, parents=True, exist_ok=True)
    shutil.rmtree(folder := _SAVED / "incomplete", ignore_errors=True)
    folder.mkdir()
    try:
        url = parse_database_url(settings.database_url)
        files = keys = {CONFIG, *(path for _, path in list_secret_files(settings))}
        if url.drivername.startswith("sqlite"):
            files = keys | {Path(f"{url.database}{suffix}") for suffix in ("", "-wal")}
        else:
            target = url.set(drivername="postgresql")._replace(password=None).render_as_string()
            words, env = ("pg_dump", "-wFc", target), {"PGPASSWORD": url.password or ""}
            with (folder / "axis.dump").open("wb") as dump:
                run_program(*words, user="axis", env=env, output=dump)
        service = pwd.getpwnam("axis")
        for path in filter(os.path.exists, files):
            ending = ".age" if path in keys and settings.backup.recipient else ""
            with open_durably(
                Path(f"{folder}{os.path.normpath(path)}{ending}"), mode=0o600
            ) as copy:
                os.fchown(copy.fileno(), service.pw_uid, service.pw_gid)
                with act_as(service), path.open("rb") as file:
                    if ending:
                        copy.write(encrypt_content(file.read(), settings.backup.recipient))
                    else:
                        shutil.copyfileobj(file, copy)
        run_program("sync", "--file-system", folder)
        return folder.rename(_SAVED / create_timestamp())
    finally:
        shutil.rmtree(folder, ignore_errors=True)
