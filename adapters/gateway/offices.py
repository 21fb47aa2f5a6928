"""Cache the directory of offices for the APIs, and reload it when its version changes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, NamedTuple

from axis.directory.search import OfficeNameIndex
from axis.directory.snapshot import Directory
from axis.services.installation.cache import CachedValue
from axis.services.offices.queries import OfficeChangeSet, list_changed_offices, reload_offices

if TYPE_CHECKING:
    from sqlalchemy import Engine


class IndexedDirectory(NamedTuple):
    """One version of the office directory, with indexes for queries."""

    directory: Directory
    names: OfficeNameIndex
    touched: Mapping[str, int]  #: every office, with the version that last changed it


class GatewayDirectoryCache:
    """An in-memory cache of the office directory."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._listed = CachedValue(self._reload)

    def current(self) -> IndexedDirectory:
        """Return the current directory, reloading it if necessary.

        Call this in a thread, because the first load takes seconds.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        return self._listed.get_value()

    def _reload(self, listed: IndexedDirectory | None) -> IndexedDirectory:
        if listed is None:
            return _build_indexed_directory(list_changed_offices(self._engine))
        changed = reload_offices(self._engine, listed.directory)
        return listed if changed is None else _build_indexed_directory(changed)

    def get_changes_since(self, since: int) -> tuple[Directory, Mapping[str, int]]:
        """Return the current directory and the offices changed since the given version.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        listed = self.current()
        if since == 0:
            return listed.directory, listed.touched
        changed = list_changed_offices(self._engine, since=since, directory=listed.directory)
        return changed.directory, changed.versions


def _build_indexed_directory(offices: OfficeChangeSet) -> IndexedDirectory:
    return IndexedDirectory(offices.directory, OfficeNameIndex(offices.directory), offices.versions)
