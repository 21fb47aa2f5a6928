"""Cache the reference data that packages are validated against, and reload it on change."""

from __future__ import annotations

import threading
from dataclasses import replace
from datetime import date, timedelta

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.admission.context import ReferenceData
from axis.delivery.admission.policy import ALLOW_ALL_POLICY, SendingPolicy
from axis.directory.values import QUEUED_RECEIVE_METHODS
from axis.envelope.limits import PackageLimits
from axis.envelope.types.registry import TypeRegistry
from axis.services.certificates.trust_source import TrustSource
from axis.store.attachments import find_upgrade_time, list_file_blocks
from axis.store.directory import load_latest_directory, select_directory_version
from axis.store.directory_groups import load_office_groups
from axis.store.engine import open_read_connection, transaction
from axis.store.peers import select_peers, select_vxp_link_ids
from axis.store.reference_versions import select_all_versions
from axis.store.trust import load_certificate_registry, select_registry_version
from axis.store.types import load_type_registry, select_types_version
from axis.store.vxp_codes import select_delisted_codes
from axis.trust.material import TrustFolder, TrustMaterial


class ReferenceDataCache:
    """A cache of the directory, certificates, message types and trust material.

    The data is reloaded when its version changes.
    """

    def __init__(
        self,
        engine: sa.Engine,
        *,
        limits: PackageLimits,
        trust: TrustFolder,
        policy: SendingPolicy = ALLOW_ALL_POLICY,
        grace: timedelta = timedelta(0),
        moved_on: date | None = None,
    ) -> None:
        self._engine = engine
        self._limits = limits
        self.trust = TrustSource(engine, trust)
        self._policy = policy
        self._grace = grace
        self._moved_on = moved_on
        self._reference: ReferenceData | None = None
        self._versions: tuple[int, int, int] | None = None
        self._queued: frozenset[str] = frozenset()
        self._lock = threading.Lock()

    def get_current(self) -> ReferenceData:
        """Return the reference data, reloading it if it has changed.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        with self._lock:
            with open_read_connection(self._engine) as connection:
                versions, revocation = select_all_versions(connection)
                material = self.trust.get_material(connection, versions=revocation)
            if self._reference is None or versions != self._versions:
                self._reload(material)
                assert self._reference is not None  # noqa: S101  set by the previous line
            elif self._reference.registry.material is not material:
                registry = self._reference.registry.replace_material(material)
                self._reference = replace(self._reference, registry=registry)
            return self._reference

    def _reload(self, material: TrustMaterial) -> None:
        with transaction(self._engine) as connection:
            versions = (
                select_directory_version(connection),
                select_registry_version(connection),
                select_types_version(connection),
            )
            self._reference = ReferenceData(
                directory=load_latest_directory(connection),
                registry=load_certificate_registry(connection, material),
                limits=self._limits,
                policy=self._policy,
                grace=self._grace,
                moved_on=self._find_move_date(connection),
                groups=load_office_groups(connection),
                types=self._load_types(connection, versions[2]),
                blocked=frozenset(block.sha256 for block in list_file_blocks(connection)),
                vxp_links=select_vxp_link_ids(connection),
                delisted=select_delisted_codes(connection),
                is_upgraded=find_upgrade_time(connection) is not None,
            )
            self._versions = versions
            self._queued = frozenset(
                system.system_id
                for system in self._reference.directory.get_systems().values()
                if system.receives_by in QUEUED_RECEIVE_METHODS
            )

    def _find_move_date(self, connection: sa.Connection) -> date | None:
        """Return the last day on which any office may have used the national axis directly."""
        days = [
            peer.added_at.astimezone(VIETNAM_TIMEZONE).date() - timedelta(days=1)
            for peer in select_peers(connection)
            if peer.vxp_system_id
        ]
        return max(filter(None, (self._moved_on, min(days, default=None))), default=None)

    def _load_types(self, connection: sa.Connection, version: int) -> TypeRegistry:
        """Load the message types, or reuse the cached ones if they have not changed."""
        if self._reference is None or self._versions is None or version != self._versions[2]:
            return load_type_registry(connection)
        return self._reference.types

    def get_types(self) -> TypeRegistry | None:
        """Return the message types that the last batch was validated against."""
        return None if self._reference is None else self._reference.types

    def get_queued_systems(self) -> frozenset[str]:
        """Return the ids of the systems that receive their deliveries through RabbitMQ."""
        return self._queued
