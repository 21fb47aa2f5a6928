"""Repair the modes of key files after a volume mount has opened them to the axis's own group."""

from __future__ import annotations

import os
import stat
from pathlib import Path

from axis.operations.doctor.machine import list_secret_files
from axis.services.installation.key_files import read_key_file
from axis.settings import Settings
from axis.trust.file_modes import is_accessible_by_others, restrict_to_owner


def repair_key_modes(settings: Settings) -> list[Path]:
    """Remove the access of the process's own groups to its secrets, and return the changed files.

    Kubernetes grants this access to every file of a volume when it applies ``fsGroup``. Any wider
    access is left unchanged, because an operator must decide whether to replace the key.

    Raises:
        AxisError: ``ledger.key-open``: a key that the axis creates is open to other accounts.
    """
    repaired = []
    for _, path in list_secret_files(settings):
        if path.is_file() and _is_open_only_to_own_group(path.stat()):
            restrict_to_owner(path)
            if not is_accessible_by_others(path.stat().st_mode):
                repaired.append(path)
    notary = settings.notary
    for name in (notary.key, notary.salt_key, settings.access.key, settings.courier.key):
        if settings.path(name).is_file():
            read_key_file(settings.path(name))
    return repaired


def _is_open_only_to_own_group(status: os.stat_result) -> bool:
    return (
        is_accessible_by_others(status.st_mode)
        and not status.st_mode & stat.S_IRWXO
        and status.st_uid == os.geteuid()
        and status.st_gid in {os.getegid(), *os.getgroups()}
    )
