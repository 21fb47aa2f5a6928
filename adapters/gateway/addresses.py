"""Read the IP address of an HTTP client, and match it against networks."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

Network = ipaddress.IPv4Network | ipaddress.IPv6Network

ASGIScope = Mapping[str, Any]


def get_client_address(scope: ASGIScope) -> str:
    """Return the client's IP address.

    Failed authentication attempts are counted per address.
    """
    client = scope.get("client")
    return str(client[0]) if client else "unknown"


def parse_networks(words: Iterable[str]) -> Sequence[Network]:
    """Parse a list of IP addresses and networks. IPv4-mapped ones become IPv4 networks.

    Raises:
        ValueError: one is neither an address nor a network.
    """
    return [_unmap_network(ipaddress.ip_network(word, strict=False)) for word in words]


def _unmap_network(network: Network) -> Network:
    mapped = getattr(network.network_address, "ipv4_mapped", None)
    return ipaddress.IPv4Network((mapped, network.prefixlen - 96)) if mapped else network


def is_in_networks(address: str | None, networks: Sequence[Network]) -> bool:
    """Return whether an address is in one of the networks."""
    try:
        found = ipaddress.ip_address(address or "")
    except ValueError:
        return False
    found = getattr(found, "ipv4_mapped", None) or found
    return any(found in network for network in networks if network.version == found.version)
