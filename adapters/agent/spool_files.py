"""Describe and restore the spool's files, which are named after their digests."""

from __future__ import annotations

import shutil
from collections.abc import Iterable, Mapping
from pathlib import Path

from adapters.agent.document_folders import find_delivery_folder
from adapters.agent.folders import AgentFolders, is_link, open_regular_file
from adapters.agent.spool import SpooledAttachment, SpooledDelivery
from adapters.client.digests import hash_content
from axis.durable import open_durably


def describe_attachments(files: Mapping[str, Path]) -> tuple[SpooledAttachment, ...]:
    """Return the spool's records of detached attachments, whose files are given by ContentId."""
    return tuple(
        SpooledAttachment(digest=path.name, size_bytes=path.stat().st_size)
        for path in files.values()
    )


def restore_spool_file(target: Path, copies: Iterable[Path]) -> bool:
    """Restore a missing file from a copy whose SHA-256 is its name. Return whether it exists."""
    for path in () if target.exists() else copies:
        if path.is_file() and not is_link(path) and hash_content(path).sha256.hex() == target.name:
            with open_regular_file(path) as source, open_durably(target) as file:
                shutil.copyfileobj(source, file, 1 << 20)
            break
    return target.exists()


def restore_delivery_file(places: AgentFolders, delivery: SpooledDelivery, digest: str) -> bool:
    """Copy a file from a delivery's folder if the spool lacks it. Return whether it exists."""
    target = places.bytes / digest
    folder = None if target.exists() else find_delivery_folder(places, delivery)
    return restore_spool_file(target, folder.glob("*") if folder else ())
