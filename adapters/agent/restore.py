"""Restore a backup of the mailbox into a folder without documents."""

from __future__ import annotations

import io
import shutil
import zipfile
import zlib
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, NamedTuple
from unicodedata import normalize

import msgspec
from cryptography.fernet import InvalidToken

from adapters.agent.backup import (
    KEYS_MEMBER,
    LABEL_MEMBER,
    MIN_PASSWORD_LENGTH,
    SALT_BYTES,
    SAVED_FOLDERS,
    SPOOL_MEMBER,
    BackupLabel,
    create_cipher,
    list_changed_settings,
    list_files,
)
from adapters.agent.catch_up import INCOMPLETE_KEY, PENDING_KEY, PERIODS_KEY, add_to_list
from adapters.agent.folders import (
    AgentFolders,
    find_unused_name,
    mark_as_downloaded,
)
from adapters.agent.register import DocumentRegister
from adapters.agent.settings import (
    RESTORED_SETTINGS_NAME,
    SETTINGS_FILE_NAME,
    load_agent_settings,
    write_agent_settings,
)
from adapters.agent.spool import (
    OPEN_JOB_STATES,
    AgentSpool,
    SendJob,
    SpooledDelivery,
    decode_record,
)
from axis import VIETNAM_TIMEZONE
from axis.durable import (
    create_folder,
    open_durably,
    rename_patiently,
    replace_durably,
    write_durably,
)
from axis.errors import AxisError
from axis.formats.forms import resolve_saved_path
from axis.privileges import act_as_caller
from axis.trust.file_modes import restrict_to_owner_and_group

_RESTORED_KEY: Final = "restored from"
_ARCHIVE_ERRORS: Final = (zipfile.BadZipFile, zlib.error, KeyError, RuntimeError, EOFError)


class RestoredBackup(NamedTuple):
    """The result of a restore."""

    label: BackupLabel
    has_keys: bool
    notices: list[AxisError]  #: missing data, with the next steps


def restore_backup(file: Path, places: AgentFolders, password: str | None = None) -> bool:
    """Call :func:`restore_mailbox`, and return whether the keys were restored too."""
    return restore_mailbox(file, places, password).has_keys


def restore_mailbox(
    file: Path, places: AgentFolders, password: str | None = None
) -> RestoredBackup:
    """Restore a backup into a folder without documents. The agent catches up when it next runs.

    The caller must hold the folder's lock. An enrolled folder keeps its own keys.

    Raises:
        AxisError: the folder is in use, too small or another office's, or the file or the password
            is wrong.
    """
    if (places.home / SPOOL_MEMBER).exists():
        with AgentSpool(places.home / SPOOL_MEMBER) as spool:
            has_entries = spool.connection.execute("select 1 from register").fetchone()
            if (
                has_entries
                or spool.count_by_state(SendJob)
                or spool.count_by_state(SpooledDelivery)
            ):
                raise AxisError("agent.restore-occupied", path=str(places.home))
    try:
        with act_as_caller(file):
            archive = zipfile.ZipFile(file)
        with archive, places.open_scratch_folder() as folder:
            size, free = (
                sum(e.file_size for e in archive.infolist()),
                shutil.disk_usage(places.home).free,
            )
            if size > free:
                raise AxisError("agent.no-room", got=free, expected=size)
            if archive.testzip():
                raise zipfile.BadZipFile
            members = _list_members(archive)
            _extract(archive, {SPOOL_MEMBER: members[SPOOL_MEMBER]}, Path(folder))
            with AgentSpool(Path(folder, SPOOL_MEMBER)) as spool:
                data = archive.read(members[LABEL_MEMBER]) if LABEL_MEMBER in members else None
                label = decode_record(data, BackupLabel) if data else _infer_label(spool)
                sealed = archive.read(members[KEYS_MEMBER]) if KEYS_MEMBER in members else None
                has_keys = _restore_settings(places, label, sealed, password)
                _create_staff_folders(places, label.staff_folders)
                known = tuple(f"{name}/" for name in (*SAVED_FOLDERS, *label.staff_folders))
                names = {n for n in members if n.startswith(known)} - set(label.skipped)
                _extract(archive, {name: members[name] for name in names}, places.home)
                for name in (name for name in names if not name.startswith(known[0])):
                    mark_as_downloaded(places.home / name)
                held = _hold_back_unsent(places, spool)
                DocumentRegister(spool).forget_next_numbers(datetime.now(VIETNAM_TIMEZONE).year)
                made_at = label.made_at.astimezone(VIETNAM_TIMEZONE)
                spool.set_value(_RESTORED_KEY, f"{made_at:%d/%m/%Y %H:%M}")
                spool.set_value(PENDING_KEY, spool.get_value(PENDING_KEY) or made_at.isoformat())
                period = [made_at.timestamp(), datetime.now(UTC).timestamp()]
                add_to_list(spool, PERIODS_KEY, period)
                notice = find_restore_notice(spool)
            # The spool comes last, so that a failed run can be repeated.
            replace_durably(folder / SPOOL_MEMBER, places.home / SPOOL_MEMBER)
    except (*_ARCHIVE_ERRORS, msgspec.DecodeError) as error:
        raise AxisError("agent.backup-damaged", path=str(file)) from error
    skipped = (
        AxisError("agent.backup-skipped", names=", ".join(label.skipped)) if label.skipped else None
    )
    is_enrolled = resolve_saved_path(places.home / SETTINGS_FILE_NAME).exists()
    keys = AxisError("agent.restore-has-keys") if sealed and not is_enrolled else None
    return RestoredBackup(label, has_keys, list(filter(None, (notice, skipped, held, keys))))


def find_restore_notice(spool: AgentSpool) -> AxisError | None:
    """Return what a restore has not brought back, until the clerk has stated the next numbers."""
    register, at = DocumentRegister(spool), spool.get_value(_RESTORED_KEY)
    if spool.get_value(INCOMPLETE_KEY):
        return AxisError("agent.restored-partly", at=at)
    if at is None or register.find_next_number(register.get_restore_year()):
        return None
    return AxisError("agent.restored", at=at)


def _list_members(archive: zipfile.ZipFile) -> dict[str, str]:
    """Return the archive's names by their paths in the mailbox, even if it was packed again."""
    separator = "/" if any(name.endswith(SPOOL_MEMBER) for name in archive.namelist()) else "\\"
    names = {name.replace(separator, "/"): name for name in archive.namelist()}
    roots = [
        name.removesuffix(SPOOL_MEMBER) for name in names if f"/{name}".endswith(f"/{SPOOL_MEMBER}")
    ]
    if (root := min(roots, key=len, default=None)) is None:
        raise zipfile.BadZipFile
    return {path.removeprefix(root): name for path, name in names.items() if path.startswith(root)}


def _infer_label(spool: AgentSpool) -> BackupLabel:
    """Describe a backup of version 1.0.0 by its latest activity, because it has no label."""
    seen = [
        (datetime.fromisoformat(each.facts["routed_at"]), each.facts.get("office") or "")
        for each in spool.list_page(SpooledDelivery)[0]
        if each.facts.get("routed_at")
    ]
    sent = DocumentRegister(spool).list_page("out", limit=100).entries
    seen += [(each.at, each.summary.sender.code) for each in sent if each.summary.sender.code]
    made_at, office = max(seen, default=(datetime(2000, 1, 1, tzinfo=VIETNAM_TIMEZONE), ""))
    return BackupLabel(office=office, made_at=made_at)


def _restore_settings(
    places: AgentFolders, label: BackupLabel, sealed: bytes | None, password: str | None
) -> bool:
    """Restore the keys with their settings and return True, or else only the label's settings."""
    path = resolve_saved_path(places.home / SETTINGS_FILE_NAME)
    if path.exists():
        own = load_agent_settings(places.home)
        if label.office not in ("", own.office, *own.former):
            raise AxisError("agent.restore-other-office", got=label.office, expected=own.office)
        if missing := label.settings.keys() - list_changed_settings(own).keys():
            write_agent_settings(places.home, {key: label.settings[key] for key in sorted(missing)})
    elif sealed and password is not None:
        with zipfile.ZipFile(io.BytesIO(_decrypt(sealed, password))) as keys:
            create_folder(places.home / "keys", mode=0o700)  # Windows ignores the modes of files
            _extract(keys, {name: name for name in keys.namelist()}, places.home, mode=0o600)
        return True
    elif label.office:
        values = label.settings | {"office": label.office}
        write_durably(places.state / RESTORED_SETTINGS_NAME, msgspec.json.encode(values))
    return False


def _create_staff_folders(places: AgentFolders, names: list[str]) -> None:
    """Create the staff's top-level folders, which must not be the agent's private ones."""
    home = places.home.resolve()
    for name in names:
        folder = (home / name).resolve()
        if folder.parent != home or folder in (home / "keys", home / "trust", home / ".agent"):
            raise zipfile.BadZipFile
        if not folder.exists():
            create_folder(folder)
            restrict_to_owner_and_group(folder)


def _hold_back_unsent(places: AgentFolders, spool: AgentSpool) -> AxisError | None:
    """Move files without a send job out of ``outbox``, because they may have been sent since."""
    jobs = spool.list_due(SendJob, OPEN_JOB_STATES, float("inf"))
    busy = {places.home / source.path for job in jobs for source in job.sources}
    folder = places.rejected / find_unused_name(places.rejected, "khoi phuc")
    for path in set(list_files(places.outbox)) - busy:
        create_folder((target := folder / path.relative_to(places.outbox)).parent)
        rename_patiently(path, target)
        if path.parent != places.outbox and not any(path.parent.iterdir()):
            path.parent.rmdir()
    return AxisError("agent.restored-unsent", path=str(folder)) if folder.exists() else None


def _decrypt(sealed: bytes, password: str) -> bytes:
    """Decrypt the keys. Version 1.0.0 did not normalise the password, so each form is tried."""
    for text in dict.fromkeys([normalize("NFC", password), password, normalize("NFD", password)]):
        with suppress(InvalidToken):
            return create_cipher(text, sealed[:SALT_BYTES]).decrypt(sealed[SALT_BYTES:])
    raise AxisError("agent.backup-password", expected=MIN_PASSWORD_LENGTH)


def _extract(
    archive: zipfile.ZipFile, members: dict[str, str], home: Path, mode: int | None = None
) -> None:
    for name, member in members.items():
        if not (home / name).resolve().is_relative_to(home.resolve()) or ".." in Path(name).parts:
            raise zipfile.BadZipFile
        if not name.endswith("/"):
            with archive.open(member) as source, open_durably(home / name, mode=mode) as target:
                shutil.copyfileobj(source, target, 1 << 20)
