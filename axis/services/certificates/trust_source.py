"""Load and cache trust material from the trust folders and the stored revocation data."""

from __future__ import annotations

import threading
import time
from collections import ChainMap
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Final

import sqlalchemy as sa
from cryptography import x509

from axis.errors import AxisError
from axis.settings import Settings
from axis.store import revocation
from axis.store.engine import open_read_connection, open_read_only_engine
from axis.store.errors import DatabaseUnavailableError, SchemaOutdatedError
from axis.trust.material import TrustFolder, TrustMaterial, read_crl

_SCAN_INTERVAL_S: Final = 30.0  #: how often all OCSP response files are scanned, if there are many
_RELOAD_INTERVAL_S: Final = 86_400.0  #: how often deleted responses are dropped from memory
_MAX_RECENT: Final = 500  #: changed responses that are kept outside the large index


class TrustSource:
    """A cache of CA certificates and revocation data.

    Only the files and database rows that have changed are reloaded.
    """

    def __init__(self, engine: sa.Engine, folder: TrustFolder) -> None:
        self.engine = engine
        self.folder = folder
        self._lock = threading.Lock()
        self._scanned_at = self._reloaded_at = float("-inf")
        self._versions = revocation.RevocationVersions()
        self._crls: dict[str, tuple[int, x509.CertificateRevocationList]] = {}
        self._answers: ChainMap[int, Mapping[bytes, bytes]] = ChainMap({}, {})
        self._files: TrustMaterial | None = None
        self._material = TrustMaterial()

    def get_material(
        self,
        connection: sa.Connection | None = None,
        *,
        skip_unreadable: bool = False,
        versions: revocation.RevocationVersions | None = None,
    ) -> TrustMaterial:
        """Return the current CA certificates and revocation data.

        The same object is returned until the data changes.

        Args:
            connection: an open connection to use for the one query that this normally costs.
            skip_unreadable: leave out files that cannot be read. Code that rejects packages must
                not set this, because a damaged file would make it reject valid ones.
            versions: the result of that query, if the caller has just read it.

        Raises:
            AxisError: ``certificate.unreadable``: a file in the trust folders cannot be read.
            DatabaseUnavailableError: the database cannot be reached.
        """
        if connection is None:
            with open_read_connection(self.engine) as opened:
                return self.get_material(opened, skip_unreadable=skip_unreadable)
        with self._lock:
            now = time.monotonic()
            is_quick = now - self._scanned_at < _SCAN_INTERVAL_S
            loaded = self.folder.load(quick=is_quick)
            if not is_quick:
                self._scanned_at = now
            files = loaded.material if skip_unreadable else loaded.require_readable()
            # The versions are read first, so a row that is stored meanwhile is loaded next time.
            versions = versions or revocation.select_revocation_versions(connection)
            material = self._material
            if files is not self._files or versions.crls != self._versions.crls:
                stored = self._load_crls(connection)
                material = replace(files, crls=(*files.crls, *stored))
            is_restored = versions.responses < self._versions.responses  # from a backup
            if is_restored or now - self._reloaded_at > _RELOAD_INTERVAL_S:
                self._answers = _add_responses(connection, ChainMap({}, {}), after=0)
                self._reloaded_at = now
            elif versions.responses != self._versions.responses:
                after = self._versions.responses
                self._answers = _add_responses(connection, self._answers, after=after)
            if material.stored_answers is not self._answers:
                material = replace(material, stored_answers=self._answers)
            self._files, self._versions, self._material = files, versions, material
            return material

    def _load_crls(self, connection: sa.Connection) -> list[x509.CertificateRevocationList]:
        crls = {}
        for url, version in revocation.list_crl_versions(connection).items():
            known = self._crls.get(url)
            if known is not None and known[0] == version:
                crls[url] = known
            elif der := revocation.find_crl(connection, url):
                with suppress(AxisError):  # a damaged row gives no status, and is fetched again
                    crls[url] = version, read_crl(der, source=url)
        self._crls = crls
        return [crl for _, crl in crls.values()]


def open_trust_folder(settings: Settings) -> TrustFolder:
    """Return the configured folders for trust anchors, intermediate CAs and CRLs."""
    trust = settings.trust
    return TrustFolder(*map(settings.path, (trust.anchors, trust.intermediates, trust.crls)))


def open_trust_source(engine: sa.Engine, settings: Settings) -> TrustSource:
    """Create the cache of CA certificates and revocation data.

    A process should create it once and reuse it.
    """
    return TrustSource(engine, open_trust_folder(settings))


def load_available_trust_material(settings: Settings) -> TrustMaterial:
    """Load the trust files and, if the database is available, its revocation data.

    Raises:
        AxisError: ``certificate.unreadable``: a file in the trust folders cannot be read.
    """
    folder = open_trust_folder(settings)
    if settings.trust.crl_urls or settings.trust.ocsp_urls:
        with suppress(DatabaseUnavailableError, SchemaOutdatedError):
            engine = open_read_only_engine(settings.database_url, answer_s=settings.doctor.answer_s)
            try:
                return TrustSource(engine, folder).get_material()
            finally:
                engine.dispose()
    return folder.current()


def _add_responses(
    connection: sa.Connection, known: ChainMap[int, Mapping[bytes, bytes]], *, after: int
) -> ChainMap[int, Mapping[bytes, bytes]]:
    """Return a copy of the OCSP response index, updated with newly stored responses.

    Only the small map of recent changes is copied, so the cost does not grow with the index.
    """
    updated = known.copy()
    for serial, sha256, der in revocation.list_ocsp_responses(connection, after=after):
        updated[serial] = {**updated.get(serial, {}), sha256: der}
    recent, older = updated.maps
    return ChainMap({}, {**older, **recent}) if len(recent) > _MAX_RECENT else updated
