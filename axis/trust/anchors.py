"""Sort supplied CA certificates into trust anchors and intermediates, and check them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path

from axis.errors import AxisError
from axis.trust.certificates import format_issuer, parse_certificates, refuse_private_keys
from axis.trust.links import PathCertificate, is_issued_by, parse_path_certificate
from axis.trust.material import TrustMaterial, read_trust_file
from axis.trust.path import PathValidator, check_path_certificate
from axis.trust.pem import decode_pem_text, read_pem_blocks
from axis.trust.policies import PathRules


@dataclass(frozen=True, slots=True, kw_only=True)
class AuthorityBundle:
    """Root certificates, and intermediates that chain to them or to an installed root."""

    anchors: tuple[PathCertificate, ...]
    intermediates: tuple[PathCertificate, ...]

    def require_confirmed(self, fingerprints: Iterable[str]) -> None:
        """Check that the SHA-256 fingerprints name every root, and nothing outside the bundle.

        Case and separators are ignored, and so is the label that OpenSSL prints.
        """
        given = {"".join(filter(str.isalnum, f.rpartition("=")[2].lower())) for f in fingerprints}
        known = {link.fingerprint.hex() for link in (*self.anchors, *self.intermediates)}
        if unknown := given - known:
            raise AxisError("certificate.fingerprint-unknown", got=min(unknown)[:80])
        for root in self.anchors:
            if (sha256 := root.fingerprint.hex()) not in given:
                raise AxisError("certificate.root-unconfirmed", subject=root.name, sha256=sha256)


def load_authority_bundle(
    files: Sequence[Path], installed: TrustMaterial, *, now: datetime
) -> AuthorityBundle:
    """Read PEM, DER and PKCS#7 files. The caller must still have the roots confirmed.

    Raises:
        AxisError: a file is damaged, or has a private key or an unusable certificate.
    """
    links = {link.fingerprint: link for file in files for link in _read_authorities(file)}.values()
    for link in links:
        if not link.is_authority:
            raise AxisError("certificate.not-authority", subject=link.name)
        check_path_certificate(link, now)
    roots = tuple(e for e in links if e.is_self_issued and is_issued_by(e, e, allow_sha1=True))
    others = tuple(link for link in links if link not in roots)
    validator = PathValidator(
        replace(
            installed,
            anchors=(*installed.anchors, *(link.certificate for link in roots)),
            intermediates=(*installed.intermediates, *(link.certificate for link in others)),
        )
    )
    for link in others:
        if not validator.authorities.list_named(link.issuer):
            issuer = format_issuer(link.certificate)
            raise AxisError("certificate.issuer-missing", subject=link.name, issuer=issuer)
    for link in others:
        validator.find(link, now, PathRules(for_documents=False, check_revocation=False))
    return AuthorityBundle(anchors=roots, intermediates=others)


def _read_authorities(file: Path) -> list[PathCertificate]:
    data, source = read_trust_file(file), str(file)
    refuse_private_keys(data, source=source)
    certificates = parse_certificates(data, source=source)
    if (decode_pem_text(data) or "").count("-BEGIN ") > len(read_pem_blocks(data)):
        raise AxisError(
            "certificate.unreadable",
            source=source,
            problem="certificate.damaged",
            reason="the file is damaged or is not a certificate file",
        )
    return [parse_path_certificate(certificate) for certificate in certificates]
