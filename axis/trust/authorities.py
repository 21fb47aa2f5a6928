"""Index the certification authorities of the trust material, and decide where SHA-1 is accepted.

SHA-1 is forbidden, except for signatures of *legacy authorities*: the Government's first generation
(G1). An authority is a legacy authority only if the operator has installed it, and either its
fingerprint is pinned or an installed, pinned root has issued it. It may use SHA-1 on end-entity
certificates, on installed authorities and on revocation data. A SHA-1 certificate of an authority
that only came with a document is never accepted, because a hash collision could have forged it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress

from cryptography import x509

from axis.errors import AxisError
from axis.trust.certificates import format_issuer
from axis.trust.errors import NoCertificatePathError
from axis.trust.links import (
    PathCertificate,
    has_weak_hash,
    is_issued_by,
    is_signed_by,
    parse_path_certificate,
)
from axis.trust.material import TrustMaterial
from axis.trust.names import NormalizedName, normalize_x509_name


class AuthorityIndex:
    """An index of trust anchors and intermediate certificates by subject."""

    def __init__(self, material: TrustMaterial) -> None:
        self._unreadable: dict[NormalizedName, NoCertificatePathError] = {}
        self.anchors = self._parse_certificates(material.anchors)
        installed = [*self._parse_certificates(material.intermediates), *self.anchors]
        self._installed = frozenset(link.fingerprint for link in installed)
        self._legacy = _find_legacy_authorities(installed, material.legacy_pins)
        intermediates = self._parse_certificates(
            dict.fromkeys((*material.intermediates, *material.carried))
        )
        self._intermediates: dict[NormalizedName, list[PathCertificate]] = {}
        for link in intermediates:
            self._intermediates.setdefault(link.subject, []).append(link)

    def list_intermediates(self, subject: NormalizedName) -> Sequence[PathCertificate]:
        """Return the intermediate certificates that have the given subject.

        Both installed certificates and those supplied with a document are included.
        """
        return self._intermediates.get(subject, ())

    def list_named(self, subject: NormalizedName) -> list[PathCertificate]:
        """Return all CA certificates that have the given subject, trust anchors first."""
        anchors = [anchor for anchor in self.anchors if anchor.subject == subject]
        return [*anchors, *self.list_intermediates(subject)]

    def is_legacy(self, link: PathCertificate) -> bool:
        """Return whether a certificate belongs to a legacy authority that may use SHA-1."""
        return link.fingerprint in self._legacy

    def has_issued(self, issuer: PathCertificate, link: PathCertificate) -> bool:
        """Return whether a CA signed a certificate using a permitted hash algorithm."""
        sha1 = self.is_legacy(issuer) and (
            not link.is_authority or link.fingerprint in self._installed
        )
        return is_issued_by(link, issuer, allow_sha1=sha1)

    def has_signed_crl(self, signer: PathCertificate, crl: x509.CertificateRevocationList) -> bool:
        """Return whether a certificate may sign CRLs and has signed the given CRL."""
        return signer.may_sign_crls and is_signed_by(
            crl, signer.key, allow_sha1=self.is_legacy(signer)
        )

    def find_issuer(self, link: PathCertificate) -> PathCertificate | None:
        """Return the CA certificate that signed a given certificate.

        The issuer's own path is not validated.
        """
        named = self.list_named(link.issuer)
        return next((issuer for issuer in named if self.has_issued(issuer, link)), None)

    def list_chain(self, link: PathCertificate) -> list[PathCertificate]:
        """Return a certificate and its issuers up to, but excluding, the trust anchor.

        Only names and signatures are checked. The list is empty if no anchor is reached.
        """
        anchors = {anchor.fingerprint for anchor in self.anchors}
        chain: dict[bytes, PathCertificate] = {}
        current: PathCertificate | None = link
        while current is not None and current.fingerprint not in chain:
            if current.fingerprint in anchors:
                return list(chain.values())
            chain[current.fingerprint] = current
            current = self.find_issuer(current)
        return []

    def knows_signer(self, crl: x509.CertificateRevocationList) -> bool:
        """Return whether a CRL was signed by a CA in this index.

        The signer's path is not validated.
        """
        try:
            named = self.list_named(normalize_x509_name(crl.issuer))
        except ValueError:
            return False
        return any(self.has_signed_crl(signer, crl) for signer in named)

    def explain_missing_issuer(self, link: PathCertificate) -> AxisError:
        """Return the error that explains why no issuer was found for a certificate."""
        issuer = format_issuer(link.certificate)
        named = [] if link.is_self_issued else self.list_named(link.issuer)
        weak = next((candidate for candidate in named if candidate.key is None), None)
        if weak is not None:
            return AxisError(
                "certificate.weak-key", got=f"an unsupported key in the certificate {weak.name}"
            )
        if link.issuer in self._unreadable:
            problem = "certificate.issuer-unusable"
            reason = str(self._unreadable[link.issuer].facts["reason"])
        elif link.is_self_issued:
            problem, reason = (
                "certificate.root-not-trusted",
                "the root certificate is not a trust anchor",
            )
        elif not named:
            problem, reason = "certificate.no-issuer", "the issuer's certificate was not found"
        elif has_weak_hash(link.certificate):
            problem, reason = (
                "certificate.weak-hash",
                "the certificate is signed with a weak hash algorithm",
            )
        else:
            problem, reason = (
                "certificate.other-issuer-key",
                "the certificate's signature does not match the issuer's key",
            )
        return NoCertificatePathError(
            problem=problem, subject=link.name, issuer=issuer, reason=reason
        )

    def _parse_certificates(
        self, certificates: Iterable[x509.Certificate]
    ) -> list[PathCertificate]:
        """Parse certificates, recording the error for each one that cannot be parsed."""
        links = []
        for certificate in certificates:
            try:
                links.append(parse_path_certificate(certificate))
            except NoCertificatePathError as error:
                with suppress(ValueError):
                    self._unreadable[normalize_x509_name(certificate.subject)] = error
        return links


def _find_legacy_authorities(
    installed: Sequence[PathCertificate], pins: frozenset[bytes]
) -> frozenset[bytes]:
    """Return the fingerprints of the legacy authorities among the installed certificates."""
    pinned = [link for link in installed if link.fingerprint in pins]
    below = [
        link
        for root in pinned
        if root.is_self_issued
        for link in installed
        if link.is_authority
        and link.issuer == root.subject
        and is_issued_by(link, root, allow_sha1=True)
    ]
    return frozenset(link.fingerprint for link in (*pinned, *below))
