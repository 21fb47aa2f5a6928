"""Create the TLS contexts of clients, which accept the same certificates on every Python."""

from __future__ import annotations

import ssl
import sys
from functools import lru_cache
from pathlib import Path

import certifi

from axis.errors import AxisError, describe_io_error


def create_client_context(ca: Path | str | None, *, with_system: bool = False) -> ssl.SSLContext:
    """Return a context that trusts the CAs in a PEM or DER file, or else those of the system.

    With ``with_system``, it trusts both.

    Raises:
        AxisError: ``settings.ca-file``: the file cannot be read or has no certificate.
    """
    try:
        data = Path(ca).read_bytes() if ca else b""
        file, der = (None, data) if data.startswith(b"0\x82") else (ca or None, None)
        context = create_context_from(file=file, data=der)
    except OSError as error:
        is_unusable = isinstance(error, ssl.SSLError)
        reason = "no certificate found" if is_unusable else describe_io_error(error)
        raise AxisError("settings.ca-file", path=str(ca), reason=reason) from error
    if ca and with_system:
        context.load_default_certs()
    if with_system or not ca:
        paths = ssl.get_default_verify_paths()
        # Windows fetches a public root only for its own TLS clients.
        if sys.platform == "win32" or not (paths.cafile or paths.capath):
            context.load_verify_locations(certifi.where())
    return context


def create_context_from(
    *, file: Path | str | None = None, data: str | bytes | None = None
) -> ssl.SSLContext:
    """Return a context that trusts the CAs in a PEM file, in PEM text or in DER bytes."""
    context = ssl.create_default_context(cafile=file, cadata=data)
    # Python 3.13 sets both flags. The first refuses the CAs that plain `openssl req -x509` makes,
    # which can also be in the system's store. The second lets an intermediate CA be the anchor.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


def get_system_context() -> ssl.SSLContext:
    """Return a shared context that trusts the system's CAs. The caller must not change it.

    Loading the CAs takes longer than a request, so it is repeated only when their file changes.
    """
    paths = ssl.get_default_verify_paths()
    return _load_system_context((paths, paths.cafile and Path(paths.cafile).stat().st_mtime_ns))


@lru_cache(maxsize=1)
def _load_system_context(_version: object) -> ssl.SSLContext:
    return create_client_context(None)
