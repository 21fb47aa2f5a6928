"""Parse PKCS#11 URIs: the subset of RFC 7512 that identifies one key and the file with the PIN.

``pkcs11:token=LABEL;object=LABEL?module-path=FILE&pin-source=file:FILE``. The PIN itself must never
be in the settings, so ``pin-value`` is refused.
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Final
from urllib.parse import unquote

from axis.errors import AxisError

PKCS11_SCHEME: Final = "pkcs11:"
_REQUIRED_ATTRIBUTES: Final = ("token", "object", "module-path", "pin-source")
_KNOWN_ATTRIBUTES: Final = frozenset((*_REQUIRED_ATTRIBUTES, "type"))


@dataclass(frozen=True, slots=True, kw_only=True)
class TokenUri:
    """The location of a private key in a PKCS#11 token."""

    module: Path  #: the library that accesses the token
    token: str  #: label of the token
    label: str  #: label of the key
    pin_file: Path  #: the file with the PIN


def is_token_uri(key: str) -> bool:
    """Return whether a key setting is a PKCS#11 URI rather than a file path."""
    return key.startswith(PKCS11_SCHEME)


def parse_token_uri(uri: str) -> TokenUri:
    """Parse a ``pkcs11:`` URI (RFC 7512 §2.3).

    Raises:
        AxisError: ``notary.key-uri``: an attribute is missing, repeated, unknown or contains the
            PIN; the message never quotes a value.
    """
    path, _, query = uri.removeprefix(PKCS11_SCHEME).partition("?")
    attributes: dict[str, str] = {}
    pieces = [*path.split(";"), *query.split("&")]
    for name, _, value in (piece.partition("=") for piece in pieces if piece):
        if name == "pin-value":
            raise AxisError(
                "notary.key-uri",
                reason="pin-value is not allowed because it would store the PIN in the settings "
                "file",
            )
        if name not in _KNOWN_ATTRIBUTES:
            raise AxisError(
                "notary.key-uri",
                reason="unknown attribute; the supported attributes are "
                + ", ".join(sorted(_KNOWN_ATTRIBUTES)),
            )
        if name in attributes:
            raise AxisError("notary.key-uri", reason=f"the attribute {name} appears more than once")
        attributes[name] = unquote(value)
    for name in _REQUIRED_ATTRIBUTES:
        if not attributes.get(name):
            raise AxisError("notary.key-uri", reason=f"the attribute {name} is missing")
    if attributes.get("type", "private") != "private":
        raise AxisError("notary.key-uri", reason="the type attribute must be set to private")
    pin = attributes["pin-source"].removeprefix("file:").removeprefix("//")
    if not pin.startswith("/"):
        raise AxisError(
            "notary.key-uri", reason="pin-source must be a file: URI with an absolute path"
        )
    return TokenUri(
        module=Path(attributes["module-path"]),
        token=attributes["token"],
        label=attributes["object"],
        pin_file=Path(pin),
    )
