"""Load the input of path validation: trust anchors, intermediates, CRLs and OCSP responses.

``TrustMaterial`` is immutable; :class:`TrustFolder` reads it from files and again when they change.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from stat import S_ISREG
from typing import Final, TypeAlias

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm

from axis.errors import AxisError, Refusal, refusal_to_error
from axis.trust.certificates import parse_certificates
from axis.trust.errors import build_revocation_data_error
from axis.trust.ocsp import OcspStatus, StoredOcspResponses, parse_ocsp_response

_CERTIFICATE_SUFFIXES: Final = {".pem", ".crt", ".cer", ".der", ".p7b", ".p7c"}
_OCSP_SUFFIXES: Final = (".ors", ".ocsp")
_CRL_SUFFIXES: Final = {".crl", ".pem", ".der"}
MAX_FILE_BYTES: Final = 96 * 1024 * 1024  #: enough for the largest downloaded CRL in PEM form
_QUICK_SCAN_THRESHOLD: Final = 32  #: up to this many OCSP files are cheap to check every time

_FileState: TypeAlias = tuple[int, int, int, int]  #: mode, inode, modification time and size

#: SHA-256 of the Government's first-generation (G1) root and of its issuing authority for state
#: offices. Both expire in March 2030. :mod:`axis.trust.authorities` says what a pin allows.
G1_FINGERPRINTS: Final = frozenset(
    {
        bytes.fromhex("f7bc89054cec7f12730d7b8cd3eb7955b163835087e5eb873edfb584763b3f90"),
        bytes.fromhex("75e969c07ba35c29c72bbc1bfb880f20f3891a619b00b77eb02ca6160736a1fe"),
    }
)


@dataclass(frozen=True, slots=True, kw_only=True)
class TrustMaterial:
    """The trust anchors, intermediates, CRLs and OCSP responses used for path validation.

    They are verified during path validation, not when they are loaded.
    """

    anchors: tuple[x509.Certificate, ...] = ()
    intermediates: tuple[x509.Certificate, ...] = ()  #: installed by the operator
    #: untrusted intermediates that came with a document; SHA-1 is never accepted on them
    carried: tuple[x509.Certificate, ...] = ()
    crls: tuple[x509.CertificateRevocationList, ...] = ()
    answers: tuple[OcspStatus, ...] = ()
    #: responses from the database, which are parsed only when they are needed
    stored_answers: StoredOcspResponses = field(default_factory=dict, hash=False, repr=False)
    source: str = "–"  #: the origin, for messages
    legacy_pins: frozenset[bytes] = G1_FINGERPRINTS  #: authorities that may sign with SHA-1


@dataclass(frozen=True, slots=True, kw_only=True)
class TrustFile:
    """The content of one file in a trust folder, or the error from reading it."""

    path: Path
    certificates: tuple[x509.Certificate, ...] = ()
    crls: tuple[x509.CertificateRevocationList, ...] = ()
    answers: tuple[OcspStatus, ...] = ()
    error: Refusal | None = None


@dataclass(frozen=True, slots=True)
class LoadedTrustFolders:
    """The trust material, files and read errors from loading the trust folders."""

    material: TrustMaterial
    files: tuple[TrustFile, ...]
    errors: tuple[Refusal, ...]

    def require_readable(self) -> TrustMaterial:
        """Return the trust material, raising an error if any file was unreadable.

        Raises:
            AxisError: ``certificate.unreadable``: a file cannot be read.
        """
        if self.errors:
            raise refusal_to_error(self.errors[0])
        return self.material


def read_crl(data: bytes, *, source: str) -> x509.CertificateRevocationList:
    """Parse a CRL from PEM or DER data.

    The signature is verified later, when the CRL is used.

    Raises:
        AxisError: ``certificate.unreadable``: the data is not a CRL.
    """
    try:
        if b"BEGIN X509 CRL" in data:
            return x509.load_pem_x509_crl(data)
        return x509.load_der_x509_crl(data)
    except (ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion) as error:
        reason = "the file is not a complete CRL in PEM or DER format"
        raise build_revocation_data_error(data, source, reason) from error


def load_trust_material(folder: Path) -> TrustMaterial:
    """Load trust material from a folder.

    The folder either has the subfolders ``anchors/``, ``intermediates/`` and ``crls/``, or is flat.
    Without ``anchors/``, self-issued certificates are anchors. Of the others, those whose issuer is
    in the folder are intermediates, and the rest are anchors too.

    Raises:
        AxisError: ``certificate.unreadable``: a file does not contain certificates or a CRL.
    """
    if (folder / "anchors").is_dir():
        return replace(
            load_trust_folders(folder / "anchors", folder / "intermediates", folder / "crls"),
            source=str(folder),
        )
    found = load_trust_folders(folder, folder, folder)
    subjects = {certificate.subject for certificate in found.anchors}
    self_issued = [each for each in found.anchors if each.issuer == each.subject]
    intermediates = [e for e in found.anchors if e.issuer != e.subject and e.issuer in subjects]
    rest = [each for each in found.anchors if each.issuer not in subjects]
    return replace(found, anchors=tuple(self_issued + rest), intermediates=tuple(intermediates))


def load_trust_folders(anchors: Path, intermediates: Path, crls: Path) -> TrustMaterial:
    """Load the anchor, intermediate and CRL folders, treating missing folders as empty.

    Raises:
        AxisError: ``certificate.unreadable``: a file in them cannot be read.
    """
    return TrustFolder(anchors, intermediates, crls).current()


class TrustFolder:
    """A loader for trust material on disk that picks up new and changed files."""

    def __init__(self, anchors: Path, intermediates: Path, crls: Path) -> None:
        self.crl_folder = crls
        self._source = str(anchors)
        self._folders = (
            _WatchedFolder(anchors, _read_certificate_file),
            _WatchedFolder(intermediates, _read_certificate_file),
            _WatchedFolder(crls, _read_revocation_file),
        )
        self._lock = threading.Lock()
        self._loaded: LoadedTrustFolders | None = None

    def current(self) -> TrustMaterial:
        """Return the current trust material, reusing the same object until a file changes.

        Raises:
            AxisError: ``certificate.unreadable``: a file in the folders cannot be read.
        """
        return self.load().require_readable()

    def load(self, *, quick: bool = False) -> LoadedTrustFolders:
        """Load the trust folders, listing any unreadable files in the result.

        With ``quick``, a folder with many OCSP responses is listed only if a file was added,
        renamed or removed. A response that was overwritten in place is then not noticed.
        """
        with self._lock:
            changes = [folder.refresh(quick=quick) for folder in self._folders]
            if self._loaded is None or any(changes):
                anchors, intermediates, crls = (folder.list_files() for folder in self._folders)
                files = (*anchors, *intermediates, *crls)
                material = TrustMaterial(
                    anchors=_collect_certificates(anchors),
                    intermediates=_collect_certificates(intermediates),
                    crls=tuple(crl for file in crls for crl in file.crls),
                    answers=tuple(answer for file in crls for answer in file.answers),
                    source=self._source,
                )
                errors = tuple(file.error for file in files if file.error is not None)
                self._loaded = LoadedTrustFolders(material, files, errors)
            return self._loaded


class _WatchedFolder:
    """A cache of the parsed files in one folder.

    It keeps each file's metadata in order to detect changes.
    """

    def __init__(self, path: Path, read: Callable[[Path], TrustFile]) -> None:
        self._path = path
        self._read = read
        self._files: dict[str, tuple[_FileState, TrustFile]] = {}
        self._listed: _FileState | None = None
        self._others: list[str] = []  #: the names of all files except OCSP responses

    def list_files(self) -> list[TrustFile]:
        return [file for _, file in self._files.values()]

    def refresh(self, *, quick: bool) -> bool:
        """Read new and changed files, and return whether anything changed."""
        listed = _get_file_state(self._path)
        if (
            quick
            and len(self._files) - len(self._others) > _QUICK_SCAN_THRESHOLD
            and listed == self._listed
            and all(_get_file_state(self._path / n) == self._files[n][0] for n in self._others)
        ):
            return False
        files, is_changed = {}, False
        for path in self._list_paths():
            state = _get_file_state(path)
            if state is None or not S_ISREG(state[0]):
                continue
            known = self._files.get(path.name)
            if known is None or known[0] != state or known[1].error is not None:
                file = self._read_safely(path)
                # A file with an error is read every time, because the cause may be temporary.
                if known is None or known[0] != state or file.error is None:
                    known, is_changed = (state, file), True
            files[path.name] = known
        is_changed = is_changed or len(files) != len(self._files)
        self._files, self._listed = files, listed
        self._others = [name for name in files if not name.lower().endswith(_OCSP_SUFFIXES)]
        return is_changed

    def _list_paths(self) -> list[Path]:
        try:
            return sorted(self._path.iterdir(), key=str)
        except (FileNotFoundError, NotADirectoryError):
            return []
        except OSError as error:
            raise _build_unreadable_error(self._path, error.strerror) from error

    def _read_safely(self, path: Path) -> TrustFile:
        try:
            return self._read(path)
        except AxisError as error:
            return TrustFile(path=path, error=error.refusal)


def _get_file_state(path: Path) -> _FileState | None:
    try:
        found = path.stat()
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        raise _build_unreadable_error(path, error.strerror) from error
    return found.st_mode, found.st_ino, found.st_mtime_ns, found.st_size


def _collect_certificates(files: Iterable[TrustFile]) -> tuple[x509.Certificate, ...]:
    return tuple(dict.fromkeys(each for file in files for each in file.certificates))


def _read_certificate_file(path: Path) -> TrustFile:
    if path.suffix.lower() in _CERTIFICATE_SUFFIXES:
        data = read_trust_file(path)
        if b"BEGIN X509 CRL" not in data and b"PRIVATE KEY" not in data:
            return TrustFile(
                path=path, certificates=tuple(parse_certificates(data, source=str(path)))
            )
    return TrustFile(path=path)


def _read_revocation_file(path: Path) -> TrustFile:
    suffix, source = path.suffix.lower(), str(path)
    if suffix in _OCSP_SUFFIXES:
        answers = parse_ocsp_response(read_trust_file(path), source=source)
        return TrustFile(path=path, answers=tuple(answers))
    if suffix in _CRL_SUFFIXES:
        data = read_trust_file(path)
        if suffix == ".crl" or b"BEGIN X509 CRL" in data:
            return TrustFile(path=path, crls=(read_crl(data, source=source),))
        # The .der suffix does not identify the content of a file.
        with suppress(AxisError):
            return TrustFile(path=path, crls=(read_crl(data, source=source),))
        with suppress(AxisError):
            return TrustFile(path=path, answers=tuple(parse_ocsp_response(data, source=source)))
    return TrustFile(path=path)


def read_trust_file(path: Path) -> bytes:
    """Return the bytes of a file in a trust folder.

    Raises:
        AxisError: ``certificate.unreadable``: the file cannot be opened or is too large.
    """
    try:
        if path.stat().st_size > MAX_FILE_BYTES:
            raise _build_unreadable_error(path, f"the file is larger than {MAX_FILE_BYTES} bytes")
        return path.read_bytes()
    except OSError as error:
        raise _build_unreadable_error(path, error.strerror) from error


def _build_unreadable_error(path: Path, reason: str | None) -> AxisError:
    return AxisError("certificate.unreadable", source=str(path), reason=reason or "unreadable")
