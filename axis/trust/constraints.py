"""Check the name constraints of a certificate path (RFC 5280 §4.2.1.10, §6.1.3 b–c)."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final
from urllib.parse import urlsplit

from cryptography import x509
from cryptography.x509.oid import NameOID

from axis.trust.links import PathCertificate
from axis.trust.names import hide_identity_numbers, is_within_subtree, normalize_x509_name


class NameConstraintState:
    """The name constraints accumulated from the CAs in a certificate path."""

    def __init__(self) -> None:
        self._permitted: list[list[x509.GeneralName]] = []
        self._excluded: list[x509.GeneralName] = []

    def add(self, constraints: x509.NameConstraints | None) -> None:
        """Add the name constraints of the next CA in the path.

        They apply to all subsequent certificates.
        """
        if constraints is None:
            return
        if constraints.permitted_subtrees is not None:
            self._permitted.append(list(constraints.permitted_subtrees))
        self._excluded += constraints.excluded_subtrees or ()

    def refusal(self, link: PathCertificate) -> str | None:
        """Describe how a certificate violates the name constraints, or return None."""
        if not self._permitted and not self._excluded:
            return None
        if link.has_malformed_names:
            return (
                "the subject alternative names are malformed, so name constraints cannot be checked"
            )
        try:
            for kind, value in _iter_certificate_names(link):
                if any(_matches_constraint(kind, value, excluded) for excluded in self._excluded):
                    return f"the name {_format_name(value)} is excluded by a name constraint"
                for permitted in self._permitted:
                    same_type = [subtree for subtree in permitted if type(subtree) is kind]
                    if same_type and not any(
                        _matches_constraint(kind, value, subtree) for subtree in same_type
                    ):
                        return (
                            f"the name {_format_name(value)} is not permitted by the name "
                            "constraints"
                        )
        except UnknownConstraintError as error:
            return f"a name constraint cannot be evaluated: {error}"
        return None


def _iter_certificate_names(link: PathCertificate) -> Iterator[tuple[type, Any]]:
    subject = link.certificate.subject
    if subject.rdns:
        yield x509.DirectoryName, subject
    for name in link.alternative:
        yield type(name), name.value
    if not any(isinstance(name, x509.RFC822Name) for name in link.alternative):
        for address in subject.get_attributes_for_oid(NameOID.EMAIL_ADDRESS):
            yield x509.RFC822Name, address.value


def _matches_constraint(kind: type, value: Any, constraint: x509.GeneralName) -> bool:
    """Return whether a name matches a constraint.

    Raises:
        UnknownConstraintError: the name and the constraint have the same, unsupported type.
    """
    if type(constraint) is not kind:
        return False
    check = _MATCHERS.get(kind)
    if check is None:
        raise UnknownConstraintError(kind.__name__)
    return check(value, constraint.value)


class UnknownConstraintError(ValueError):
    """A certificate name is subject to an unsupported type of name constraint."""


def _matches_directory_name(name: x509.Name, base: x509.Name) -> bool:
    return is_within_subtree(normalize_x509_name(name), normalize_x509_name(base))


def _matches_email(address: str, constraint: str) -> bool:
    local, _, host = address.rpartition("@")
    if "@" in constraint:
        wanted, _, wanted_host = constraint.rpartition("@")
        return local == wanted and host.lower() == wanted_host.lower()
    return _matches_host(host, constraint)


def _matches_dns_name(name: str, constraint: str) -> bool:
    name, constraint = name.lower().rstrip("."), constraint.lower().rstrip(".")
    if constraint.startswith("."):
        return name.endswith(constraint)
    return not constraint or name == constraint or name.endswith(f".{constraint}")


def _matches_uri(uri: str, constraint: str) -> bool:
    host = urlsplit(uri).hostname
    if not host:
        raise UnknownConstraintError("a URI without a host")
    return _matches_host(host, constraint)


def _matches_host(host: str, constraint: str) -> bool:
    host, constraint = host.lower(), constraint.lower()
    return host.endswith(constraint) if constraint.startswith(".") else host == constraint


def _matches_ip_address(
    address: ipaddress.IPv4Address | ipaddress.IPv6Address,
    network: ipaddress.IPv4Network | ipaddress.IPv6Network,
) -> bool:
    return address in network


_MATCHERS: Final[Mapping[type, Callable[[Any, Any], bool]]] = {
    x509.DirectoryName: _matches_directory_name,
    x509.RFC822Name: _matches_email,
    x509.DNSName: _matches_dns_name,
    x509.UniformResourceIdentifier: _matches_uri,
    x509.IPAddress: _matches_ip_address,
}


def _format_name(value: object) -> str:
    return hide_identity_numbers(
        value.rfc4514_string() if isinstance(value, x509.Name) else str(value)
    )
