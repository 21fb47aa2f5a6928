"""Cache the directory of offices for the APIs, and reload it when its version changes."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import TYPE_CHECKING, NamedTuple, cast

from axis.delivery.model.values import Package
from axis.directory.groups import ExpandedGroup, OfficeGroups, expand_all_groups
from axis.directory.ownership import FormerSystemIndex, can_read_sent_package
from axis.directory.scope import ProvinceScope, build_province_scope
from axis.directory.search import OfficeNameIndex
from axis.directory.snapshot import Directory
from axis.directory.values import to_micros
from axis.services.installation.cache import CachedValue
from axis.services.offices.groups import load_groups
from axis.services.offices.queries import OfficeChangeSet, list_changed_offices, reload_offices
from axis.services.packages.results import load_former_system_index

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
        self._loading: asyncio.Task[IndexedDirectory] | None = None
        #: by province: the directory's version and period, and the scope that was built for them
        self._scopes: dict[str, tuple[tuple[int, int], ProvinceScope]] = {}
        self._former_systems: FormerSystemIndex | None = None
        self._former_systems_lock = threading.Lock()
        self._groups: tuple[int, OfficeGroups] | None = None  #: with the directory's version
        self._expanded_groups: tuple[object, Sequence[ExpandedGroup]] | None = None
        self._expanded_groups_lock = threading.Lock()

    def current(self) -> IndexedDirectory:
        """Return the current directory, reloading it if necessary.

        Call this in a thread, because the first load takes seconds.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        return self._listed.get_value()

    def get_if_fresh(self) -> IndexedDirectory | None:
        """Return the directory if that needs no query, or else None. This never blocks."""
        return self._listed.last if self._listed.is_fresh else None

    async def get_recent(self) -> IndexedDirectory:
        """Return the current directory, or the previous one while a large change is loading."""
        if not self._listed.is_fresh:
            if self._loading is None or self._loading.done():
                self._loading = asyncio.create_task(asyncio.to_thread(self.current))
            with suppress(TimeoutError):
                patience_s = 0.5 if self._listed.last else None
                return await asyncio.wait_for(asyncio.shield(self._loading), patience_s)
        return cast("IndexedDirectory", self._listed.last)

    def expire(self) -> None:
        """Make the next call of :meth:`current` check the database. Call this in a thread."""
        self._listed.expire()

    def get_province_scope(self, province_id: str, at: datetime) -> ProvinceScope:
        """Return the scope of a province in the current directory. Call this in a thread."""
        directory = self.current().directory
        period = directory.version, directory.get_period_index(at)
        cached = self._scopes.get(province_id)
        if cached is None or cached[0] != period:
            cached = period, build_province_scope(directory, province_id, at)
            self._scopes[province_id] = cached
        return cached[1]

    def get_groups(self) -> OfficeGroups:
        """Return the definitions of the address groups. Call this in a thread.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        version, cached = self.current().directory.version, self._groups
        if cached is None or cached[0] != version:
            cached = self._groups = version, load_groups(self._engine)
        return cached[1]

    def expand_groups(self, at: datetime) -> Sequence[ExpandedGroup]:
        """Return the address groups with their members. Call this in a thread.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        with self._expanded_groups_lock:
            directory, groups, t = self.current().directory, self.get_groups(), to_micros(at)
            valid = [group for group in groups.groups if group.start <= t < group.end]
            key = directory.version, directory.get_period_index(at), valid
            if self._expanded_groups is None or self._expanded_groups[0] != key:
                self._expanded_groups = key, expand_all_groups(directory, groups, at)
            return self._expanded_groups[1]

    def can_read_package(self, system_id: str, package: Package, *, at: datetime) -> bool:
        """Return whether a system may read a package as its sender. Call this in a thread.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        return can_read_sent_package(
            self.current().directory,
            system_id,
            submitter=package.system_id,
            sender_office=package.sender_office,
            at=at,
        )

    def find_former_systems(self, system_id: str, at: datetime) -> Mapping[str, list[str]]:
        """Map other systems to the offices whose packages from them a system may read.

        Call this in a thread.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        with self._former_systems_lock:
            directory, index = self.current().directory, self._former_systems
            if index is None or index.directory is not directory:
                index = self._former_systems = load_former_system_index(self._engine, directory)
        return index.find_former_systems(system_id, at)

    def _reload(self, listed: IndexedDirectory | None) -> IndexedDirectory:
        if listed is None:
            return _build_indexed_directory(list_changed_offices(self._engine))
        changed = reload_offices(self._engine, listed.directory)
        return listed if changed is None else _update_indexed_directory(listed, changed)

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


def _update_indexed_directory(old: IndexedDirectory, changed: OfficeChangeSet) -> IndexedDirectory:
    directory, touched = changed.directory, {**old.touched, **changed.versions}
    for office_id in changed.versions:
        if directory.get_record(office_id) is None:  # its addition was revoked
            del touched[office_id]
    return IndexedDirectory(directory, old.names.advance(directory, changed.versions), touched)
