"""Load the input of path validation: trust anchors, intermediates, CRLs and OCSP responses.

``Material`` is immutable; :class:`TrustFolder` reads it from files and again when they change.
"""

from __future__ import annotations

import hashlib
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from stat import S_ISREG
from typing import Final

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import Encoding

from axis.errors import AxisError
from axis.trust.certificates import read_all
from axis.trust.ocsp import OcspAnswer, read_answers

_SUFFIXES: Final = {".pem", ".crt", ".cer", ".der", ".p7b", ".p7c"}
_OCSP_SUFFIXES: Final = {".ors", ".ocsp"}
_CRL_SUFFIXES: Final = {".crl", ".pem", ".der"}

#: SHA-256 of the Government's first-generation (G1) root and of its issuing authority for state
#: offices. Both expire in March 2030. :mod:`axis.trust.authorities` says what a pin allows.
G1_FINGERPRINTS: Final = frozenset(
    {
        bytes.fromhex("f7bc89054cec7f12730d7b8cd3eb7955b163835087e5eb873edfb584763b3f90"),
        bytes.fromhex("75e969c07ba35c29c72bbc1bfb880f20f3891a619b00b77eb02ca6160736a1fe"),
    }
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Material:
    """Anchors, intermediates, CRLs and OCSP responses; they are verified during path validation."""

    anchors: tuple[x509.Certificate, ...] = ()
    intermediates: tuple[x509.Certificate, ...] = ()  #: installed by the operator
    #: untrusted intermediates that came with a document; SHA-1 is never accepted on them
    carried: tuple[x509.Certificate, ...] = ()
    crls: tuple[x509.CertificateRevocationList, ...] = ()
    answers: tuple[OcspAnswer, ...] = ()
    source: str = "–"  #: the source, for people
    legacy_pins: frozenset[bytes] = G1_FINGERPRINTS  #: authorities that may sign with SHA-1


def read_crl(data: bytes, *, source: str) -> x509.CertificateRevocationList:
    """Return the CRL of a PEM or DER file; its signature is verified when it is used.

    Raises:
        AxisError: ``certificate.unreadable``: the data is not a CRL.
    """
    try:
        if b"BEGIN X509 CRL" in data:
            return x509.load_pem_x509_crl(data)
        return x509.load_der_x509_crl(data)
    except (ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion) as error:
        reason = str(error).split("\n", 1)[0]
        raise AxisError("certificate.unreadable", source=source, reason=reason) from error


def load_material(folder: Path) -> Material:
    """Load a folder with ``anchors/``, ``intermediates/`` and ``crls/``, or a flat one.

    Without ``anchors/``, self-issued certificates are anchors. Of the others, those whose issuer is
    in the folder are intermediates, and the rest are anchors too.

    Raises:
        AxisError: ``certificate.unreadable``: a file does not contain certificates or a CRL.
    """
    if (folder / "anchors").is_dir():
        return Material(
            anchors=tuple(_certificates(folder / "anchors")),
            intermediates=tuple(_certificates(folder / "intermediates")),
            crls=tuple(_crls(folder / "crls")),
            answers=tuple(_answers(folder / "crls")),
            source=str(folder),
        )
    certificates = list(_certificates(folder))
    subjects = {certificate.subject for certificate in certificates}
    self_issued = [
        certificate for certificate in certificates if certificate.issuer == certificate.subject
    ]
    between = [e for e in certificates if e.issuer != e.subject and e.issuer in subjects]
    rest = [e for e in certificates if e.issuer not in subjects]
    return Material(
        anchors=tuple(self_issued + rest),
        intermediates=tuple(between),
        crls=tuple(_crls(folder)),
        answers=tuple(_answers(folder)),
        source=str(folder),
    )


def load_folders(anchors: Path, intermediates: Path, crls: Path) -> Material:
    """Load three folders; a missing folder counts as empty.

    Raises:
        AxisError: ``certificate.unreadable``: a file in them cannot be read.
    """
    return Material(
        anchors=tuple(_certificates(anchors)),
        intermediates=tuple(_certificates(intermediates)),
        crls=tuple(_crls(crls)),
        answers=tuple(_answers(crls)),
        source=str(anchors),
    )


class TrustFolder:
    """Loads three folders, and reloads them when a file was added, removed or changed."""

    def __init__(self, anchors: Path, intermediates: Path, crls: Path) -> None:
        self._folders = (anchors, intermediates, crls)
        self._lock = threading.Lock()
        self._seen: tuple[tuple[str, int, int], ...] | None = None
        self._material = Material()

    def current(self) -> Material:
        """Return the current material; the same object as long as no file has changed.

        Raises:
            AxisError: ``certificate.unreadable``: a file in the folders cannot be read.
        """
        with self._lock:
            seen = tuple(state for folder in self._folders for state in _states(folder))
            if seen != self._seen:
                self._material = load_folders(*self._folders)
                self._seen = seen
            return self._material


def _states(folder: Path) -> list[tuple[str, int, int]]:
    """Return path, time and size of each file; in few system calls, as each batch asks for it."""
    try:
        files = [(str(path), path.stat()) for path in folder.iterdir()]
    except (FileNotFoundError, NotADirectoryError):
        return []
    return sorted(
        (path, found.st_mtime_ns, found.st_size) for path, found in files if S_ISREG(found.st_mode)
    )


def _files(folder: Path) -> list[Path]:
    return sorted(path for path in folder.iterdir() if path.is_file()) if folder.is_dir() else []


def _certificates(folder: Path) -> Iterator[x509.Certificate]:
    seen: set[bytes] = set()
    for path in _files(folder):
        if path.suffix.lower() not in _SUFFIXES:
            continue
        data = _read(path)
        if b"BEGIN X509 CRL" in data or b"PRIVATE KEY" in data:
            continue
        for certificate in read_all(data, source=str(path)):
            fingerprint = hashlib.sha256(certificate.public_bytes(Encoding.DER)).digest()
            if fingerprint not in seen:
                seen.add(fingerprint)
                yield certificate


def _crls(folder: Path) -> Iterator[x509.CertificateRevocationList]:
    for path in _files(folder):
        if path.suffix.lower() not in _CRL_SUFFIXES:
            continue
        data = _read(path)
        if path.suffix.lower() == ".crl" or b"BEGIN X509 CRL" in data:
            yield read_crl(data, source=str(path))


def _answers(folder: Path) -> Iterator[OcspAnswer]:
    for path in _files(folder):
        if path.suffix.lower() in _OCSP_SUFFIXES:
            yield from read_answers(_read(path), source=str(path))


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        reason = error.strerror or "unreadable"
        raise AxisError("certificate.unreadable", source=str(path), reason=reason) from error
