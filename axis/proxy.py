"""Choose the outgoing HTTP proxy for a URL, from a setting or the usual environment variables."""

from __future__ import annotations

import ipaddress
import os
import re
import threading
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import SplitResult, unquote, urlsplit

from axis.errors import AxisError

#: The value of a proxy setting that selects a direct connection, whatever the variables say.
DIRECT: Final = "none"
#: Set while this process has the settings of a restore drill, which sends no request and no mail.
ISOLATION: Final = threading.Event()
ISOLATION_REASON: Final = "a restore drill contacts no other server"
_DEFAULT_PORTS: Final = {"http": 80, "https": 443}
_HOST_PATTERN: Final = re.compile(r"[a-z0-9_.:-]+")
_DOMAIN_PATTERN: Final = re.compile(r"(?ai)\*?\.?([\w-]+\.)*[\w-]*[a-z][\w-]*\.?")
_ENTRY_WITH_PORT_PATTERN: Final = re.compile(r"(\[.*\]|[^:]*):([0-9]{1,5})")


@dataclass(frozen=True, slots=True, kw_only=True)
class OutgoingProxy:
    """An HTTP proxy. Only ``credentials`` is secret."""

    url: str  #: scheme, host and port
    credentials: tuple[str, str] | None = field(default=None, repr=False)  #: user and password


def choose_proxy(
    url: str, setting: str = "", variables: Mapping[str, str] = os.environ
) -> OutgoingProxy | None:
    """Return the proxy for requests to a URL, or None for a direct connection.

    Args:
        url: the address of the server.
        setting: the URL of a proxy, ``none``, or an empty string to use the variables.
        variables: the environment.

    Raises:
        AxisError: ``client.proxy-invalid``: the proxy that applies is not an HTTP proxy's URL.
    """
    try:
        scheme, host, port = _split_url(url)
    except ValueError:
        return None  # the request itself reports the invalid URL
    if setting.strip():
        proxy = parse_proxy_setting(setting)
    else:
        proxy = _read_variables(variables, scheme, host, port)
    # For a proxy on another machine, a loopback address would mean that machine.
    if proxy and is_loopback_host(host) and not is_loopback_host(urlsplit(proxy.url).hostname):
        return None
    return proxy


def parse_proxy_setting(text: str, *, source: str = "proxy") -> OutgoingProxy | None:
    """Parse ``[http[s]://][USER:PASSWORD@]HOST[:PORT]``. An empty text and ``none`` give None.

    Raises:
        AxisError: ``client.proxy-invalid``, which names ``source`` and never quotes the text.
    """
    text = text.strip()
    if text.lower() in ("", DIRECT):
        return None
    proxy = None
    with suppress(ValueError):  # its message can quote the password
        proxy = _build_proxy(urlsplit(text if "://" in text else f"http://{text}"))
    if proxy is None:
        raise AxisError("client.proxy-invalid", source=source)
    return proxy


def is_loopback_host(host: str | None) -> bool:
    """Return whether a host name or an IP address always means this machine."""
    try:
        return ipaddress.ip_address(host or "").is_loopback
    except ValueError:
        return host == "localhost"


def is_listed(url: str, entries: Iterable[str]) -> bool:
    """Return whether a list with the entries of ``NO_PROXY`` covers the server of a URL."""
    try:
        _, host, port = _split_url(url)
    except ValueError:
        return False
    return any(_is_exception(entry, host, port) for entry in entries)


def normalize_exception(entry: str) -> str:
    """Return an entry as ``NO_PROXY`` has it, if it is a URL or a network as Windows writes it."""
    if match := re.fullmatch(r"(?i)https?://([^/@]+)/?", entry):
        return match[1]
    if match := re.fullmatch(r"((?:[0-9]+\.){1,3})\*(?:\.\*)*", entry):
        known = match[1].count(".")
        return f"{match[1]}{'.'.join('0' * (4 - known))}/{8 * known}"
    return entry


def is_valid_exception(entry: str) -> bool:
    """Return whether an entry of ``NO_PROXY`` can cover any server."""
    host = match[1] if (match := _ENTRY_WITH_PORT_PATTERN.fullmatch(entry)) else entry
    with suppress(ValueError):
        return bool(ipaddress.ip_network(host.strip("[]"), strict=False))
    return entry == "*" or bool(_DOMAIN_PATTERN.fullmatch(host))


def _split_url(url: str) -> tuple[str, str, int]:
    parts = urlsplit(url)
    return parts.scheme, parts.hostname or "", parts.port or _DEFAULT_PORTS.get(parts.scheme, 0)


def _build_proxy(parts: SplitResult) -> OutgoingProxy | None:
    host = parts.hostname or ""
    # An unescaped "/", "?" or "#" in a password would turn its beginning into the host and port.
    has_rest = parts.path.strip("/") or parts.query or parts.fragment
    if parts.scheme not in _DEFAULT_PORTS or has_rest or not _HOST_PATTERN.fullmatch(host):
        return None
    if ":" in host:
        host = f"[{ipaddress.IPv6Address(host)}]"
    elif re.fullmatch(r"[0-9.]+", host):
        ipaddress.IPv4Address(host)
    user, password = unquote(parts.username or ""), unquote(parts.password or "")
    return OutgoingProxy(
        url=f"{parts.scheme}://{host}:{parts.port or _DEFAULT_PORTS[parts.scheme]}",
        credentials=(user, password) if user or password else None,
    )


def _read_variables(
    variables: Mapping[str, str], scheme: str, host: str, port: int
) -> OutgoingProxy | None:
    exceptions = variables.get("no_proxy") or variables.get("NO_PROXY", variables.get("no_proxy"))
    if is_loopback_host(host) and exceptions != "":
        return None
    if any(_is_exception(entry, host, port) for entry in re.split(r"[,\s]+", exceptions or "")):
        return None
    names = [f"{scheme}_proxy", f"{scheme}_proxy".upper(), "all_proxy", "ALL_PROXY"]
    if "REQUEST_METHOD" in variables:  # under CGI, a request's "Proxy" header sets this variable
        names = [name for name in names if name != "HTTP_PROXY"]
    name = next((name for name in names if variables.get(name, "").strip()), None)
    return parse_proxy_setting(variables[name], source=name) if name else None


def _is_exception(entry: str, host: str, port: int) -> bool:
    """Return whether an entry of ``NO_PROXY`` covers a server. Names are never resolved."""
    if entry == "*":
        return True
    if match := _ENTRY_WITH_PORT_PATTERN.fullmatch(entry):
        if int(match[2]) != port:
            return False
        entry = match[1]
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        domain = entry.lower().removeprefix("*").strip(".")
        return bool(domain) and f".{host.rstrip('.')}".endswith(f".{domain}")
    try:
        return address in ipaddress.ip_network(entry.strip("[]"), strict=False)
    except ValueError:
        return False
