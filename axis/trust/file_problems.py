"""Find and explain the unusable files in the trust folders."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from cryptography import x509

from axis.errors import AxisError, refusal_to_error
from axis.trust.certificates import parse_certificates
from axis.trust.links import parse_path_certificate
from axis.trust.material import LoadedTrustFolders, TrustFile, read_crl, read_trust_file
from axis.trust.ocsp import parse_ocsp_response
from axis.trust.path import PathValidator, check_path_certificate
from axis.trust.policies import PathRules
from axis.trust.revocation import is_supported_crl


def find_file_problems(loaded: LoadedTrustFolders, *, now: datetime) -> Iterator[AxisError]:
    """Yield an error for each unreadable file or unusable item in the trust folders.

    The freshness of revocation data is not checked.
    """
    validator = PathValidator(loaded.material)
    for file in loaded.files:
        if file.error is not None:
            yield _build_file_error(
                "certificate.file-unreadable", file.path, refusal_to_error(file.error)
            )
        for cause in _find_unusable_items(file, validator, now):
            yield _build_file_error("certificate.file-unusable", file.path, cause)


def _build_file_error(code: str, path: Path, cause: AxisError) -> AxisError:
    return AxisError(code, path=str(path), **cause.describe_cause())


def _find_unusable_items(
    file: TrustFile, validator: PathValidator, now: datetime
) -> Iterator[AxisError]:
    for certificate in file.certificates:
        try:
            _check_authority(certificate, validator, now)
        except AxisError as error:
            yield error
    for crl in file.crls:
        if not is_supported_crl(crl):
            yield AxisError("certificate.list-unsupported")
        elif not validator.authorities.knows_signer(crl):
            yield AxisError("certificate.list-signer-unknown")
    is_loaded = file.certificates or file.crls or file.answers or file.error
    if not is_loaded and _contains_material(file.path):
        yield AxisError("certificate.file-ignored")


def _check_authority(
    certificate: x509.Certificate, validator: PathValidator, now: datetime
) -> None:
    link = parse_path_certificate(certificate)
    check_path_certificate(link, now)
    if certificate in validator.material.anchors:
        return
    if not link.is_authority and not (link.usage and link.usage.crl_sign):
        raise AxisError("certificate.not-authority", subject=link.name)
    validator.find(link, now, PathRules(for_documents=False, check_revocation=False))


def _contains_material(path: Path) -> bool:
    """Return whether a skipped file contains a certificate, CRL or OCSP response."""
    if path.name.startswith(".") or path.suffix == ".part":
        return False  # the file is still being written
    for read in (parse_certificates, read_crl, parse_ocsp_response):
        with suppress(AxisError):
            read(read_trust_file(path), source=str(path))
            return True
    return False
