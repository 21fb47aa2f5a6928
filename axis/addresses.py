"""Find and hide the passwords in addresses.

No URL parser is used, because people do not escape ``@``, ``/``, ``#``, ``?`` or spaces in a
password, and a parser then takes a part of it for the host or the path.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

#: The arguments, facts and log fields whose whole value is an address, with or without a scheme.
ADDRESS_NAMES: Final = frozenset({"url", "host", "smtp_host", "proxy"})
_MASK: Final = "***"
#: A server and its port, which must not be taken for a user and a password before a later ``@``.
#: That ``@`` is in a parameter's value or deep in the path.
_SERVER: Final = (
    r"\[|[\w.-]{1,253}:\d{1,5}(?:(?:/[\w.~%-]{0,256})?\?[\w-]{1,64}=|/(?!\d)[\w.~%-]{0,256}/)"
)
_USER: Final = r"[^\s/:?#]{0,256}:"
_SCHEME: Final = re.compile(r"\s*(?:[A-Za-z][\w+.-]{0,31}://)?")
_LOGIN: Final = re.compile(rf"(?!{_SERVER})(?:[^/:?#]*:.*|[^/?#]*)@", re.DOTALL)
_PARAMETER: Final = r"(?:\w{0,16}password|passwd|pass|pwd)="
_ADDRESS_PARAMETER: Final = re.compile(rf"([?&;]{_PARAMETER})[^&]+", re.IGNORECASE)
#: In each pattern, a password follows the first group.
_PASSWORDS: Final = (
    re.compile(
        rf"(://(?!{_SERVER}|\*\*\*@){_USER})"
        r"(?!\*\*\*@|\s|\d{1,5}(?:[^\w\s@][^\s@]{0,256})?\s)"  # the address has ended
        r"(?:(?!://).){1,1024}(?=@)"
    ),
    re.compile(
        r"((?<![^\s\"'=“(])[\w.-]{1,64}:)(?!//)[^\s=\"']{1,128}(?=@[\w.-]{1,253}(:\d|/[a-z]))"
    ),
    re.compile(rf"([?&;]{_PARAMETER})(?!\*\*\*)[^&\s]+", re.IGNORECASE),
    # These messages of urllib and httpx quote the start of a password that contains a "/".
    re.compile(r"((?:Port could not be cast to integer value as|Invalid port:) )['\"].*"),
    re.compile(r"(int\(port\)[\s^~]{1,200}ValueError: ).*"),
)


def redact_passwords(text: str) -> str:
    """Replace the password of each address in a text with ``***``. Shorten it only afterwards."""
    if "@" in text or "=" in text or "ort" in text:
        for pattern in _PASSWORDS:
            text = pattern.sub(rf"\1{_MASK}", text)
    return text


def redact_address(url: str) -> str:
    """Replace the credentials in an address, which may be malformed, with ``***``."""
    scheme, login, rest = _split_login(url)
    return scheme + (login and f"{_MASK}@") + _ADDRESS_PARAMETER.sub(rf"\1{_MASK}", rest)


def redact_values(value: Any, name: object = "") -> Any:
    """Hide the passwords in all texts of a JSON value that has the given name."""
    if isinstance(value, str):
        return redact_address(value) if name in ADDRESS_NAMES else redact_passwords(value)
    if isinstance(value, Mapping):
        return {key: redact_values(item, key) for key, item in value.items()}
    if type(value) in (list, tuple):
        return type(value)(redact_values(item, name) for item in value)
    return value


def has_credentials(url: str) -> bool:
    """Return whether an address has a user name or a password, even a hidden one."""
    return bool(_split_login(url)[1] or _ADDRESS_PARAMETER.search(url))


def is_plain_address(url: str) -> bool:
    """Return whether an address has no part that could be a secret.

    Any parameter may be one, and a password may look like a port and a path.
    """
    return not (has_credentials(url) or "?" in url or "@" in url)


def redact_refused_address(url: str) -> str:
    """Replace every part that :func:`is_plain_address` refuses with ``***``."""
    shown = re.sub(r"(?s)(^\w+://|^).*@", rf"\1{_MASK}@", redact_address(url))
    return re.sub(r"\?.*", f"?{_MASK}", shown)


def get_server_name(url: str) -> str:
    """Return the host and port of an address, whose other parts may be secret or malformed."""
    return re.split(r"[/?#\\]", _split_login(url)[2], maxsplit=1)[0][:200]


def _split_login(url: str) -> tuple[str, str, str]:
    """Split an address after its ``://`` and after the ``@`` that ends its credentials."""
    start = scheme.end() if (scheme := _SCHEME.match(url)) else 0
    parameter = _ADDRESS_PARAMETER.search(url)  # its value may contain an "@" too
    login = _LOGIN.match(url, start, parameter.start() if parameter else len(url))
    end = login.end() if login else start
    return url[:start], url[start:end], url[end:]
