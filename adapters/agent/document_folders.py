"""Find a document's folder after staff have renamed it or moved it within the agent's folder.

A folder is recognised by the identifier in its note, or else by the digest of its package. Its name
proves nothing, because another document can get a name that has become free.
"""

from __future__ import annotations

import hashlib
import os
import re
import threading
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Final, Generic, TypeVar

from adapters.agent.folders import AgentFolders, is_link, is_staff_link, open_regular_file
from adapters.agent.outbox import AGENT_PACKAGE_NAMES
from adapters.agent.spool import SendJob, SpooledDelivery

T = TypeVar("T")

#: The note of each kind of folder, and the labels of its identifier in all releases.
_NOTES: Final = {
    "inbox": ("thong-tin.txt", "Mã lượt chuyển phát|Mã giao nhận|Delivery"),
    "sent": ("ket-qua.txt", "SHA-256"),
    "rejected": ("ly-do.txt", "Mã lượt gửi|Submission"),
}
_MAX_NOTE_BYTES: Final = 1024 * 1024
#: A folder changed less than this time (s) ago may change again without a new time stamp.
_MTIME_GRANULARITY_S: Final = 5.0
#: Scans of many folders are spaced out, so that they leave the processor to the web mailbox.
_MANY_FOLDERS: Final = 2000
_PAUSE_PER_SCAN: Final = 30
_MAX_PAUSE_S: Final = 60


class FolderScanner(Generic[T]):
    """Applies a function to the staff's folders at any depth, and again after a change."""

    def __init__(
        self, home: Path, read: Callable[[Path], T], skipped: Collection[str] = ()
    ) -> None:
        self._home, self._read = home, read
        self._skipped = {str(home / name) for name in ("keys", "trust", "outbox", *skipped)}
        self._known: dict[str, tuple[object, T, list[str]]] = {}
        self._next_scan_at = 0.0

    @property
    def is_due(self) -> bool:
        """Whether the pause after the previous scan has ended."""
        return time.monotonic() >= self._next_scan_at

    def scan(self, now_s: float) -> dict[str, T]:
        """Return the results that are not empty, by path. Links are not followed."""
        began, known, paths = time.thread_time(), {}, self._list_children(str(self._home))
        for path in paths:
            with suppress(OSError):  # it was removed, or is not readable
                status = os.lstat(path)
                stamp, entry = (status.st_ino, status.st_mtime_ns), self._known.get(path)
                if entry is None or entry[0] != stamp:
                    if is_staff_link(folder := Path(path), self._home):
                        continue
                    is_settled = now_s - status.st_mtime > _MTIME_GRANULARITY_S
                    entry = is_settled and stamp, self._read(folder), self._list_children(path)
                known[path] = entry
                paths += entry[2]
        self._known = known
        if len(known) > _MANY_FOLDERS:
            pause_s = min(_PAUSE_PER_SCAN * (time.thread_time() - began), _MAX_PAUSE_S)
            self._next_scan_at = time.monotonic() + pause_s
        return {path: result for path, (_, result, _) in known.items() if result}

    def _list_children(self, path: str) -> list[str]:
        with os.scandir(path) as entries:
            found = {each.path for each in entries if each.name[0] != "." and each.is_dir()}
        return sorted(found - self._skipped)


def read_folder_id(folder: Path) -> str | None:
    """Return the delivery id, job id or package digest that identifies a document's folder.

    Raises:
        OSError: a note or a package cannot be read now.
    """
    # The expected note comes first, because an attachment may be another document's note.
    labels = dict(_NOTES[kind] for kind in (folder.parent.name, *_NOTES) if kind in _NOTES)
    for name in (*labels, *AGENT_PACKAGE_NAMES):
        if (folder / name).is_file():
            with suppress(FileNotFoundError), open_regular_file(folder / name) as file:
                if name in AGENT_PACKAGE_NAMES:
                    return hashlib.file_digest(file, "sha256").hexdigest()  # type: ignore[call-overload,no-any-return]
                text = file.read(_MAX_NOTE_BYTES).decode(errors="replace")
                if found := re.search(rf"(?m)^(?:{labels[name]}): ([0-9a-f-]+)\s*$", text):
                    return found[1]
    return None


def list_outlying_folders(home: Path) -> list[Path]:
    """Return the documents' folders that staff have moved out of the agent's main folders."""
    names = (*(note for note, _ in _NOTES.values()), *AGENT_PACKAGE_NAMES)
    scanner = FolderScanner(
        home, lambda folder: any((folder / name).is_file() for name in names), (*_NOTES, "suspect")
    )
    return [Path(path) for path in scanner.scan(time.time())]


class _FolderIndex:
    """The last known folders of each identifier, which all threads of an agent share."""

    def __init__(self, home: Path) -> None:
        self._scanner = FolderScanner(home, read_folder_id)
        self._paths: dict[str | None, list[str]] = {}
        self._lock = threading.Lock()

    def find(self, original: Path, ids: Collection[str | None], *, force_scan: bool) -> Path | None:
        try:
            occupant = read_folder_id(original)
        except OSError:  # a program has locked its note
            return original
        if occupant and occupant in ids:
            return original
        with self._lock:
            if not self._list_folders(ids) and (force_scan or self._scanner.is_due):
                self._paths = {}
                for path, key in self._scanner.scan(time.time()).items():
                    self._paths.setdefault(key, []).append(path)
            found = self._list_folders(ids)
        if not occupant and original.is_dir() and not is_link(original):
            found = found or [original]  # staff have deleted its note and its package
        return max(found, key=lambda path: path.name == original.name, default=None)

    def _list_folders(self, ids: Collection[str | None]) -> list[Path]:
        found = []
        for key in ids:
            for folder in map(Path, self._paths.get(key, ())):
                with suppress(OSError):
                    found += [folder] if read_folder_id(folder) == key else []
        return found


_get_index = lru_cache(maxsize=8)(_FolderIndex)


def find_delivery_folder(
    places: AgentFolders,
    delivery: SpooledDelivery | None,
    name: str | None = None,
    *,
    force_scan: bool = False,
) -> Path | None:
    """Return a received package's folder. ``name`` selects that of an earlier arrival."""
    if delivery is None or not (name := name or delivery.target):
        return None
    ids = delivery.id, delivery.facts.get("sha256")
    return _get_index(places.home).find(places.inbox / name, ids, force_scan=force_scan)


def find_job_folder(places: AgentFolders, job: SendJob, *, force_scan: bool = False) -> Path | None:
    """Return a sent or refused package's folder. ``force_scan`` ignores the pause between scans."""
    if job.target is None:
        return None
    parent = places.rejected if job.is_refused else places.sent
    ids = (job.id, job.came) if job.is_refused else (job.sha256,)
    return _get_index(places.home).find(parent / job.target, ids, force_scan=force_scan)
