"""Authenticate API requests against an immutable in-memory snapshot of all credentials."""

from __future__ import annotations

import hmac
from collections import defaultdict
from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import Final

from axis.errors import AxisError
from axis.trust.access.tokens import parse_token
from axis.trust.access.values import (
    AuthenticatedCaller,
    AuthenticationMethod,
    ClientCertificate,
    SharedSecret,
    StoredToken,
)

_NO_DIGEST: Final = bytes(32)


class CredentialSnapshot:
    """An in-memory snapshot of all API credentials at one database version."""

    __slots__ = ("_certificates", "_secrets", "_tokens", "version")

    def __init__(
        self,
        version: int,
        tokens: Iterable[StoredToken] = (),
        certificates: Iterable[ClientCertificate] = (),
        secrets: Iterable[SharedSecret] = (),
    ) -> None:
        self.version: Final = version
        self._tokens: Final = {token.id: token for token in tokens}
        self._certificates: Final[dict[bytes, list[ClientCertificate]]] = defaultdict(list)
        for certificate in certificates:
            self._certificates[certificate.sha256].append(certificate)
        self._secrets: Final[dict[str, list[SharedSecret]]] = defaultdict(list)
        for secret in secrets:
            self._secrets[secret.system_id].append(secret)

    def by_token(self, text: str, at: datetime) -> AuthenticatedCaller:
        """Authenticate a system by its bearer token.

        Raises:
            AxisError: ``access.denied``: the token is unknown.
            AxisError: ``access.expired``: the token has expired; raised only if its secret is
                correct.
        """
        presented = parse_token(text)
        token = self._tokens.get(presented.id)
        # Compare even if the token is unknown, so that the response takes equally long.
        expected = token.digest if token is not None else _NO_DIGEST
        if not hmac.compare_digest(expected, presented.digest) or token is None:
            raise AxisError("access.denied")
        token.term.demand(at, token.id)
        return AuthenticatedCaller(
            system_id=token.system_id,
            scopes=token.scopes,
            proof=AuthenticationMethod.TOKEN,
            credential=token.id,
            until=token.term.until,
        )

    def by_certificate(self, sha256: bytes, at: datetime) -> AuthenticatedCaller:
        """Authenticate a system by a client certificate that the TLS layer has verified.

        Raises:
            AxisError: ``access.denied``: the certificate is not bound to a system.
            AxisError: ``access.expired``: the binding has ended.
        """
        bound = self._certificates.get(sha256)
        if not bound:
            raise AxisError("access.denied")
        in_force = [certificate for certificate in bound if certificate.term.holds(at)]
        if not in_force:
            max(bound, key=lambda certificate: certificate.term.created_at).term.demand(
                at, sha256.hex()[:12]
            )
        chosen = max(in_force, key=lambda certificate: certificate.term.created_at)
        return AuthenticatedCaller(
            system_id=chosen.system_id,
            scopes=chosen.scopes,
            proof=AuthenticationMethod.CERTIFICATE,
            credential=sha256.hex()[:12],
            until=chosen.term.until,
        )

    def secrets_of(self, system_id: str, at: datetime) -> Sequence[SharedSecret]:
        """Return the shared secrets of a system that are valid at a given time.

        A system has two valid secrets during a rotation.
        """
        return [secret for secret in self._secrets.get(system_id, ()) if secret.term.holds(at)]
