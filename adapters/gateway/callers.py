"""Authenticate systems from credentials that are cached and reloaded when their version changes."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from axis.directory.values import SystemState
from axis.errors import AxisError
from axis.services.installation.cache import Cached
from axis.services.systems.credentials import SystemCredentials, load_credentials
from axis.trust.access.credentials import Credentials
from axis.trust.access.sealing import open_secret
from axis.trust.access.values import ALL_SCOPES, Caller, Proof

if TYPE_CHECKING:
    import sqlalchemy as sa


class Callers:
    """An authenticator that identifies calling systems by their cached credentials."""

    def __init__(self, engine: sa.Engine, secret_key: Callable[[], bytes]) -> None:
        """Initialize the credential cache.

        ``secret_key`` reads the key that encrypts shared secrets. It is called on first use.
        """
        self._secret_key = secret_key
        self._cache: Cached[SystemCredentials] = Cached(
            lambda known: load_credentials(engine, known, elapsed=time.monotonic())
        )
        self._opened: dict[str, bytes] = {}
        #: the credentials that the decrypted secrets belong to
        self._opened_of: Credentials | None = None

    @property
    def is_fresh(self) -> bool:
        """Whether the credentials are new enough to be used without a query."""
        return self._cache.is_fresh

    def refresh(self) -> None:
        """Reload the credentials if they have changed.

        This blocks, so call it in a thread.

        Raises:
            DatabaseUnavailableError: the database cannot be reached, and the cache is too old.
        """
        self._cache.current()

    def by_token(self, text: str, at: datetime) -> Caller:
        """Return the caller that a bearer token identifies.

        Raises:
            AxisError: the token is not valid now.
            AxisError: ``access.system-stopped``: the system is stopped.
        """
        return self._running(self._credentials.by_token(text, at))

    def by_certificate(self, sha256: bytes, at: datetime) -> Caller:
        """Return the caller identified by a client certificate that TLS has verified.

        Raises:
            AxisError: the certificate is not valid now.
            AxisError: ``access.system-stopped``: the system is stopped.
        """
        return self._running(self._credentials.by_certificate(sha256, at))

    def secrets_of(self, system_id: str, at: datetime) -> Sequence[tuple[str, bytes]]:
        """Return a system's currently valid shared secrets as ``(id, secret)`` pairs.

        Raises:
            AxisError: ``access.secret-unreadable``: the configured key does not decrypt them.
        """
        credentials = self._credentials
        if self._opened_of is not credentials:
            self._opened, self._opened_of = {}, credentials
        found = []
        for secret in credentials.secrets_of(system_id, at):
            if secret.id not in self._opened:
                self._opened[secret.id] = open_secret(
                    self._secret_key(), secret.sealed, secret_id=secret.id, system_id=system_id
                )
            found.append((secret.id, self._opened[secret.id]))
        return found

    def by_secret(self, system_id: str, secret_id: str) -> Caller:
        """Return the caller whose request an API has verified with this shared secret.

        Raises:
            AxisError: ``access.system-stopped``: the system is stopped.
        """
        return self._running(
            Caller(
                system_id=system_id,
                scopes=ALL_SCOPES,
                proof=Proof.SECRET,
                credential=secret_id,
            )
        )

    @property
    def _credentials(self) -> Credentials:
        if self._cache.last is None:
            raise AxisError("access.denied")
        return self._cache.last.credentials

    def _running(self, caller: Caller) -> Caller:
        state = self._cache.last.states.get(caller.system_id) if self._cache.last else None
        if state is None:
            raise AxisError("access.denied")
        if state != SystemState.ACTIVE.value:
            raise AxisError("access.system-stopped", system_id=caller.system_id, state=state)
        return caller
