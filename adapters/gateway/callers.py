"""Authenticate systems from credentials that are cached and reloaded when their version changes."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from axis.directory.values import SystemState
from axis.drill import DRILL_RECORD
from axis.errors import AxisError
from axis.proxy import ISOLATION
from axis.services.installation.cache import CachedValue
from axis.services.installation.records import load_record
from axis.services.systems.credentials import SystemCredentials, load_credentials
from axis.trust.access.credentials import CredentialSnapshot
from axis.trust.access.sealing import decrypt_secret
from axis.trust.access.values import DEFAULT_SCOPES, AuthenticatedCaller, AuthenticationMethod

if TYPE_CHECKING:
    import sqlalchemy as sa


class CallerAuthenticator:
    """Authenticates calling systems against a cache of their credentials."""

    def __init__(self, engine: sa.Engine, secret_key: Callable[[], bytes]) -> None:
        """Initialize the credential cache.

        ``secret_key`` reads the key that encrypts shared secrets. It is called on first use.
        """
        self._secret_key = secret_key
        self._cache: CachedValue[SystemCredentials] = CachedValue(
            lambda known: load_credentials(engine, known, elapsed=time.monotonic())
        )
        drill = load_record(engine, DRILL_RECORD) if ISOLATION.is_set() else {}
        #: production's credentials, whose holders would lose whatever a drill accepts from them
        self._inherited = frozenset(drill.get("credentials", ()))
        self._opened: dict[str, bytes] = {}
        #: the credentials that the decrypted secrets belong to
        self._opened_of: CredentialSnapshot | None = None

    @property
    def is_fresh(self) -> bool:
        """Whether the cached credentials are recent enough to use without a database query."""
        return self._cache.is_fresh

    def refresh(self) -> None:
        """Reload the credentials if they have changed.

        This blocks, so call it in a thread.

        Raises:
            DatabaseUnavailableError: the database cannot be reached, and the cache is too old.
        """
        self._cache.get_value()

    def authenticate_token(self, text: str, at: datetime) -> AuthenticatedCaller:
        """Return the caller that a bearer token identifies.

        Raises:
            AxisError: the token is not valid now.
            AxisError: ``access.system-stopped``: the system is stopped.
        """
        return self._require_active(self._credentials.by_token(text, at))

    def authenticate_certificate(self, sha256: bytes, at: datetime) -> AuthenticatedCaller:
        """Return the caller that a verified TLS client certificate identifies.

        Raises:
            AxisError: the certificate is not valid now.
            AxisError: ``access.system-stopped``: the system is stopped.
        """
        return self._require_active(self._credentials.by_certificate(sha256, at))

    def list_secrets(self, system_id: str, at: datetime) -> Sequence[tuple[str, bytes]]:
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
                self._opened[secret.id] = decrypt_secret(
                    self._secret_key(), secret.sealed, secret_id=secret.id, system_id=system_id
                )
            found.append((secret.id, self._opened[secret.id]))
        return found

    def authenticate_secret(self, system_id: str, secret_id: str) -> AuthenticatedCaller:
        """Return the caller for a request that was already verified with a shared secret.

        Raises:
            AxisError: ``access.system-stopped``: the system is stopped.
        """
        return self._require_active(
            AuthenticatedCaller(
                system_id=system_id,
                scopes=DEFAULT_SCOPES,
                proof=AuthenticationMethod.SECRET,
                credential=secret_id,
            )
        )

    @property
    def _credentials(self) -> CredentialSnapshot:
        if self._cache.last is None:
            raise AxisError("access.denied")
        return self._cache.last.credentials

    def _require_active(self, caller: AuthenticatedCaller) -> AuthenticatedCaller:
        if caller.credential in self._inherited:
            raise AxisError("access.drill")
        state = self._cache.last.states.get(caller.system_id) if self._cache.last else None
        if state is None:
            raise AxisError("access.denied")
        if state != SystemState.ACTIVE.value:
            raise AxisError("access.system-stopped", system_id=caller.system_id, state=state)
        return caller
