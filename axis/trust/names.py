"""Build and compare distinguished names, and prepare them for display.

By RFC 5280 §7.1, case, white space and string type do not matter in a comparison.
"""

from __future__ import annotations

import re
import warnings
from functools import lru_cache
from typing import Final, TypeAlias

from cryptography import x509

from axis.formats.unicode import normalize_unicode

# Vietnamese names often exceed the 64 bytes that X.520 allows, and cryptography warns of each.
warnings.filterwarnings("ignore", "Attribute's length must be", UserWarning)

#: The relative names from the root down, each as a set of (type, normalized value).
NormalizedName: TypeAlias = tuple[frozenset[tuple[str, str | bytes]], ...]

_MAX_ATTRIBUTE_BYTES: Final = 64
_MASK: Final = "***"
#: An organization's tax code has 10 or 13 digits. A citizen's number has 9 or 12, even when it is
#: used as a tax code.
_TAX_CODE: Final = r"(?P<kept>\b(?:MST|MNS|TIN)[ :=-]*(?:\d{10}(?:-?\d{3})?|\d{7})(?!\d))"
_IDENTITY_DOCUMENT: Final = (
    r"(?:CMND|CMTND|CMT|CCCD|CC|HC|ĐDCN|Hộ chiếu|Passport|(?:IDC|PAS|PNO)[A-Z]{2})"
)
#: In any attribute: a number after the name of an identity document, or nine or more digits.
_IDENTITY_NUMBER: Final = re.compile(
    rf"{_TAX_CODE}|(?P<label>\b{_IDENTITY_DOCUMENT}[ :=.-]*)[A-Z]{{0,2}}\d(?:[ .-]?\d){{5,}}"
    r"|\d{9,}|(?<![\d.])\d{3}(?:[ .-]\d{3}){2,3}(?![\d.])",
    re.IGNORECASE,
)
#: UID, serialNumber and uniqueIdentifier exist to identify the holder, so any long number counts.
_IDENTIFYING_ATTRIBUTE: Final = re.compile(
    r"((?:^|[,+])(?:UID|2\.5\.4\.45|2\.5\.4\.5)=)((?:\\.|[^,+\\])*)"
)
_LONG_NUMBER: Final = re.compile(rf"{_TAX_CODE}|(?P<label>)[A-Z]{{0,2}}\d(?:[ .-]?\d){{5,}}")


def build_x509_name(name: str, code: str | None = None, *, suffix: str = "") -> x509.Name:
    """Return the subject for a Vietnamese certificate or request, without empty attributes.

    Long values are shortened. ``suffix`` is always kept at the end of the common name.
    """
    values = {
        x509.NameOID.COUNTRY_NAME: "VN",
        x509.NameOID.COMMON_NAME: shorten_attribute(name, suffix),
        x509.NameOID.ORGANIZATION_IDENTIFIER: shorten_attribute(code or ""),
    }
    return x509.Name([x509.NameAttribute(oid, value) for oid, value in values.items() if value])


def shorten_attribute(text: str, suffix: str = "") -> str:
    """Return as many whole letters of a text as fit in 64 bytes of UTF-8, followed by a suffix."""
    encoded = normalize_unicode("NFC", text).encode(errors="replace")
    return encoded[: _MAX_ATTRIBUTE_BYTES - len(suffix.encode())].decode(errors="ignore") + suffix


@lru_cache(maxsize=32_768)
def hide_identity_numbers(name: str) -> str:
    """Mask citizens' identity numbers in a full or partial distinguished name (RFC 4514).

    Each number is replaced by ``***``. The tax code of an organization is kept.
    """

    def hide(found: re.Match[str]) -> str:
        return found["kept"] or (found["label"] or "") + _MASK

    name = _IDENTITY_NUMBER.sub(hide, name)
    return _IDENTIFYING_ATTRIBUTE.sub(
        lambda found: found[1] + _LONG_NUMBER.sub(hide, found[2]), name
    )


@lru_cache(maxsize=8192)
def normalize_x509_name(name: x509.Name) -> NormalizedName:
    """Normalise a distinguished name for comparison."""
    return tuple(normalize_relative_name(relative) for relative in name.rdns)


def normalize_relative_name(
    relative: x509.RelativeDistinguishedName,
) -> frozenset[tuple[str, str | bytes]]:
    """Normalise a relative distinguished name for comparison."""
    return frozenset(
        (attribute.oid.dotted_string, _normalize_attribute(attribute.value))
        for attribute in relative
    )


def is_within_subtree(name: NormalizedName, base: NormalizedName) -> bool:
    """Return whether a distinguished name equals ``base`` or is in its subtree."""
    return name[: len(base)] == base


def _normalize_attribute(value: str | bytes) -> str | bytes:
    if isinstance(value, bytes):
        return value
    return " ".join(normalize_unicode("NFKC", value).casefold().split())
