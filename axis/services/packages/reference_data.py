"""Cache the reference data that packages are validated against, and reload it on change."""

from __future__ import annotations

import threading
from dataclasses import replace
from datetime import timedelta

import sqlalchemy as sa

from axis.delivery.admission.policy import OPEN, Policy
from axis.directory.snapshot import Directory
from axis.directory.values import QUEUED
from axis.envelope.limits import Limits
from axis.envelope.types.registry import TypeRegistry
from axis.services.certificates.trust_source import TrustSource
from axis.services.packages.validation import Reference
from axis.store.attachments import find_upgrade_time, list_blocks
from axis.store.directory import directory_version, load_directory, refresh_directory
from axis.store.directory_groups import load_groups
from axis.store.engine import reading, reference_versions, transaction
from axis.store.trust import load_registry, registry_version
from axis.store.types import load_types, types_version
from axis.trust.material import Material, TrustFolder


class ReferenceSource:
    """A cache of the directory, certificates, message types and trust material.

    The data is reloaded when its version changes.
    """

    def __init__(
        self,
        engine: sa.Engine,
        *,
        limits: Limits,
        trust: TrustFolder,
        policy: Policy = OPEN,
        grace: timedelta = timedelta(0),
    ) -> None:
        self._engine = engine
        self._limits = limits
        self.trust = TrustSource(engine, trust)
        self._policy = policy
        self._grace = grace
        self._reference: Reference | None = None
        self._versions: tuple[int, int, int] | None = None
        self._queued: frozenset[str] = frozenset()
        self._lock = threading.Lock()

    def current(self) -> Reference:
        """Return the current reference data, at the cost of two version queries.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        with self._lock:
            with reading(self._engine) as connection:
                versions = reference_versions(connection)
                material = self.trust.current(connection)
            if self._reference is None or versions != self._versions:
                self._renew(material)
                assert self._reference is not None  # noqa: S101  set by the previous line
            elif self._reference.registry.material is not material:
                registry = self._reference.registry.replace_material(material)
                self._reference = replace(self._reference, registry=registry)
            return self._reference

    def _renew(self, material: Material) -> None:
        with transaction(self._engine) as connection:
            versions = (
                directory_version(connection),
                registry_version(connection),
                types_version(connection),
            )
            self._reference = Reference(
                directory=self._directory(connection),
                registry=load_registry(connection, material),
                limits=self._limits,
                policy=self._policy,
                grace=self._grace,
                groups=load_groups(connection),
                types=self._types(connection, versions[2]),
                blocked=frozenset(block.sha256 for block in list_blocks(connection)),
                is_upgraded=find_upgrade_time(connection) is not None,
            )
            self._versions = versions
            self._queued = frozenset(
                system.system_id
                for system in self._reference.directory.systems().values()
                if system.receives_by in QUEUED
            )

    def _types(self, connection: sa.Connection, version: int) -> TypeRegistry:
        """Return the message types, reusing their compiled schemas if the version is unchanged."""
        if self._reference is None or self._versions is None or version != self._versions[2]:
            return load_types(connection)
        return self._reference.types

    def _directory(self, connection: sa.Connection) -> Directory:
        if self._reference is None:
            return load_directory(connection)
        return refresh_directory(connection, self._reference.directory)

    def types(self) -> TypeRegistry | None:
        """Return the message types that the last batch was validated against."""
        return None if self._reference is None else self._reference.types

    def queued_systems(self) -> frozenset[str]:
        """Return the ids of the systems that receive their deliveries through RabbitMQ."""
        return self._queued
