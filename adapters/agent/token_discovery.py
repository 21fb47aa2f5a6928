"""Find the signing certificates on the USB tokens that are plugged into this machine.

Loading a library runs its code, so libraries come only from system folders and the environment.
"""

from __future__ import annotations

import hashlib
import logging
import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from axis.trust.certificates import Certificate
from axis.trust.token_access import TOKEN_LOCK, list_certificates, require_pkcs11, reset_library

log = logging.getLogger(__name__)

MODULE_VARIABLE: Final = "AXIS_PKCS11_MODULE"
#: Libraries in System32. Names that end in ``_s.dll`` are not PKCS#11 libraries.
_WINDOWS_LIBRARIES: Final = (
    # The Government Cipher Committee issues SafeNet and Bit4id tokens.
    "eTPKCS11.dll",
    "IDPrimePKCS1164.dll",
    "bit4xpki.dll",
    # Public CAs
    "viettel-ca.dll",
    "viettel-ca_v[0-9].dll",
    "vnpt-ca_csp11.dll",
    "vnpt-ca_v34.dll",
    "vnptca_p11_v[0-9].dll",
    "vnptca_p11_v[0-9][0-9].dll",
    "fpt-ca.dll",
    "fpt-ca_v[0-9].dll",
    "BkavCA.dll",
    "BkavCAv2S.dll",
    "CA2_csp11.dll",
    "misaca_csp11_v[0-9].dll",
    # Feitian tokens, which several CAs resell, and OpenSC
    "eps2003csp11.dll",
    "eps2003csp11v2.dll",
    "ShuttleCsp11_3003.dll",
    "opensc-pkcs11.dll",
)
_WINDOWS_PROGRAMS: Final = ("OpenSC Project/OpenSC/pkcs11/opensc-pkcs11.dll",)
_UNIX_FOLDERS: Final = (
    "/usr/lib",
    "/usr/lib64",
    "/usr/lib/x86_64-linux-gnu",
    "/usr/lib/aarch64-linux-gnu",
    "/usr/local/lib",
)
_UNIX_LIBRARIES: Final = (
    "libeTPkcs11.so",
    "libeTPkcs11.dylib",
    "libbit4xpki.so",
    "bit4id/libbit4xpki.so",
    "viettel-ca_v[0-9].dylib",
    "libcastle.so",
    "opensc-pkcs11.so",
    "softhsm/libsofthsm2.so",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class TokenCertificate:
    """A certificate on a token, and the library through which it was found."""

    module: Path
    token: str  #: the token's label
    certificate: Certificate

    @property
    def id(self) -> str:
        """An identifier for forms, which must not carry the path of a library."""
        parts = (os.fsencode(self.module), self.token.encode(), self.certificate.sha256)
        return hashlib.sha256(b"\0".join(parts)).hexdigest()[:24]


def find_token_libraries(environment: Mapping[str, str]) -> list[Path]:
    """Return the libraries in ``AXIS_PKCS11_MODULE``, or else those at well-known paths.

    The variable is a list like ``PATH``. It replaces the search, so that an administrator can
    exclude a faulty library.
    """
    if named := environment.get(MODULE_VARIABLE):
        paths = [Path(name).absolute() for name in named.split(os.pathsep) if name]
    else:
        paths = list(_search_system_folders(environment))
    unique: dict[Path, Path] = {}
    for path in paths:
        unique.setdefault(path.resolve(), path)  # a library can be initialized only once
    return list(unique.values())


def _search_system_folders(environment: Mapping[str, str]) -> Iterator[Path]:
    places: list[tuple[Path, tuple[str, ...]]]
    if windows := environment.get("SYSTEMROOT"):
        places = [(Path(windows, "System32"), _WINDOWS_LIBRARIES)]
        if programs := environment.get("PROGRAMFILES"):
            places.append((Path(programs), _WINDOWS_PROGRAMS))
    else:
        places = [(Path(folder), _UNIX_LIBRARIES) for folder in _UNIX_FOLDERS]
    for folder, patterns in places:
        for pattern in patterns:
            yield from sorted(folder.glob(pattern), reverse=True)  # the newest version first


def find_token_certificates(modules: list[Path]) -> list[TokenCertificate]:
    """Return each certificate that the libraries show without a PIN, once.

    This ends the logins of this process. A library or token that fails is logged and skipped.

    Raises:
        TokenUnavailableError: the ``pkcs11`` extra is not installed.
    """
    require_pkcs11()
    found: dict[bytes, TokenCertificate] = {}
    with TOKEN_LOCK:
        for module in modules:
            for item in _read_library(module):
                found.setdefault(item.certificate.sha256, item)
    return list(found.values())


def _read_library(module: Path) -> Iterator[TokenCertificate]:
    from pkcs11 import TokenFlag

    try:
        tokens = list(reset_library(module).get_tokens(token_flags=TokenFlag.TOKEN_INITIALIZED))
    except (RuntimeError, ValueError) as error:
        log.warning("could not use the PKCS#11 library %s: %r", module, error)
        return
    for token in tokens:
        try:
            certificates = list_certificates(token)
        except RuntimeError as error:
            log.warning("could not read the USB token %s: %r", token.label, error)
            continue
        for certificate in certificates:
            yield TokenCertificate(module=module, token=token.label, certificate=certificate)
