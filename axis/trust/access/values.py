"""Value types for the credentials of systems, their scopes and the authenticated caller."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum

from axis.errors import AxisError


class AccessScope(StrEnum):
    """The permissions of a credential."""

    SEND = "send"  #: submit packages and track their deliveries
    RECEIVE = "receive"  #: the mailbox: list, fetch, confirm, refuse
    DIRECTORY = "directory"  #: read the list of offices
    STATISTICS = "statistics"  #: statistics of all offices; never granted by default
    TYPES = "types"  #: declare which message types its offices accept; never granted by default


DEFAULT_SCOPES = frozenset(AccessScope) - {AccessScope.STATISTICS, AccessScope.TYPES}


class AuthenticationMethod(StrEnum):
    """The method by which a caller was authenticated."""

    TOKEN = "token"  # noqa: S105  a word, not a secret
    CERTIFICATE = "certificate"
    SECRET = "secret"  # noqa: S105  likewise


@dataclass(frozen=True, slots=True, kw_only=True)
class AuthenticatedCaller:
    """An authenticated system."""

    system_id: str
    scopes: frozenset[AccessScope]
    proof: AuthenticationMethod
    credential: str  #: id of the credential for logs, never the secret
    until: datetime | None = None  #: when the credential ends, if that is known

    def demand(self, scope: AccessScope) -> None:
        """Raise an error unless the caller has the given scope.

        Raises:
            AxisError: ``access.scope``: its credential does not have the scope.
        """
        if scope not in self.scopes:
            raise AxisError("access.scope", scope=scope.value)


@dataclass(frozen=True, slots=True, kw_only=True)
class CredentialValidity:
    """The validity period of a credential."""

    created_at: datetime
    expires_at: datetime | None  #: exclusive; None while no end is known
    revoked_at: datetime | None = None

    def holds(self, at: datetime) -> bool:
        """Return whether the credential is valid at the given time."""
        return self.until is None or at < self.until

    @property
    def until(self) -> datetime | None:
        """The time at which the credential expires or was revoked, whichever is earlier."""
        ends = [end for end in (self.expires_at, self.revoked_at) if end is not None]
        return min(ends, default=None)

    def demand(self, at: datetime, credential: str) -> None:
        """Raise an error unless the credential is valid at the given time.

        Raises:
            AxisError: ``access.expired``: the credential has expired. Raise this only after the
                caller has proved that it knows the secret.
        """
        if self.until is not None and at >= self.until:
            raise AxisError(
                "access.expired",
                credential=credential,
                until=self.until.isoformat(timespec="seconds"),
            )


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredToken:
    """A bearer token as stored, without its secret."""

    id: str
    system_id: str
    digest: bytes  #: SHA-256 of the secret part
    scopes: frozenset[AccessScope]
    term: CredentialValidity
    note: str
    created_by: str


@dataclass(frozen=True, slots=True, kw_only=True)
class SharedSecret:
    """A shared secret for signing request headers, stored in encrypted form."""

    id: str
    system_id: str
    sealed: bytes  #: see :mod:`axis.trust.access.sealing`
    term: CredentialValidity
    note: str
    created_by: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientCertificate:
    """A client certificate that a system uses for mutual TLS."""

    sha256: bytes
    system_id: str
    scopes: frozenset[AccessScope]
    term: CredentialValidity
    created_by: str
