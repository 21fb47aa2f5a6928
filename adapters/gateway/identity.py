"""Authenticate HTTP callers by a bearer token or a TLS client certificate.

Behind a reverse proxy the certificate arrives in a header. The header is trusted only if the
settings name it and the proxy's address; the proxy must remove it from incoming requests.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import ipaddress
import ssl
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any, Final
from urllib.parse import unquote

from adapters.gateway.installation import Installation
from adapters.gateway.limits import Limits
from axis.errors import AxisError
from axis.settings import GatewaySettings
from axis.trust.access.values import Caller

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
ASGIScope = Mapping[str, Any]

_MOST_CERTIFICATE: Final = 16 * 1024


def header_of(scope: ASGIScope, name: bytes) -> str | None:
    """Return the value of a header, or None.

    Raises:
        AxisError: ``access.denied``: the header occurs twice, so its value is ambiguous.
    """
    values = [value for key, value in scope["headers"] if key == name]
    if len(values) > 1:
        raise AxisError("access.denied")
    return values[0].decode("latin-1") if values else None


async def identify(scope: ASGIScope, installation: Installation, limits: Limits) -> Caller:
    """Authenticate the caller of a request.

    Args:
        scope: ASGI scope of the request.
        installation: the installation whose credentials are valid.
        limits: counts failed attempts by address, and requests by system.

    Raises:
        AxisError: no valid credential.
        AxisError: ``http.rate``: too many requests, or too many failed attempts from this address.
        DatabaseUnavailableError: it cannot be decided now.
    """
    address = client_address(scope)
    callers = installation.callers
    if not callers.is_fresh:
        await installation.in_thread(callers.refresh)
    try:
        caller = _authenticate(scope, installation, installation.now())
    except AxisError:
        limits.demand_anonymous(address)
        raise
    limits.demand_rate(caller.system_id)
    installation.calls.note(caller.system_id, "rest", installation.now())
    return caller


def _authenticate(scope: ASGIScope, installation: Installation, now: datetime) -> Caller:
    authorization = header_of(scope, b"authorization")
    if authorization is not None:
        scheme, _, token = authorization.partition(" ")
        if scheme.lower() != "bearer":
            raise AxisError("access.denied")
        return installation.callers.by_token(token.strip(), now)
    der = certificate_of(scope, installation.settings.gateway)
    if der is None:
        raise AxisError("access.denied")
    return installation.callers.by_certificate(hashlib.sha256(der).digest(), now)


def certificate_of(scope: ASGIScope, settings: GatewaySettings) -> bytes | None:
    """Return the client's certificate (DER), whose key the client has proved to hold.

    Raises:
        AxisError: ``access.denied``: the proxy's header cannot be read.
    """
    tls = (scope.get("extensions") or {}).get("tls")
    if tls and tls["client_cert_chain"]:
        return ssl.PEM_cert_to_DER_cert(tls["client_cert_chain"][0])
    name = settings.proxy_certificate_header
    if name and scope["state"].get("from_proxy"):
        value = header_of(scope, name.lower().encode())
        return _header_certificate(value) if value else None
    return None


def client_address(scope: ASGIScope) -> str:
    """Return the client's address, by which failed attempts are counted."""
    client = scope.get("client")
    return str(client[0]) if client else "unknown"


def networks_of(words: Iterable[str]) -> Sequence[Network]:
    """Parse addresses and networks of proxies.

    Raises:
        ValueError: one is neither an address nor a network.
    """
    return [ipaddress.ip_network(word, strict=False) for word in words]


def is_among(address: str | None, networks: Sequence[Network]) -> bool:
    """Return whether an address is in one of the networks."""
    try:
        found = ipaddress.ip_address(address or "")
    except ValueError:
        return False
    return any(found in network for network in networks if network.version == found.version)


def _header_certificate(value: str) -> bytes:
    """Parse a client certificate from a proxy header, in RFC 9440 or escaped PEM format."""
    if len(value) > _MOST_CERTIFICATE:
        raise AxisError("access.denied")
    text = value.strip()
    try:
        if text.startswith(":") and text.endswith(":"):
            return base64.b64decode(text.strip(":"), validate=True)
        return ssl.PEM_cert_to_DER_cert(unquote(text))
    except (binascii.Error, ValueError) as error:
        raise AxisError("access.denied") from error
