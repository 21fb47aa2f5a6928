"""Parse the certificate properties that path validation needs (RFC 5280 §6.1)."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, TypeAlias, cast

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509 import ocsp
from cryptography.x509.oid import AuthorityInformationAccessOID, ExtendedKeyUsageOID, ExtensionOID

from axis.trust.algorithms import PublicKey, is_strong_key
from axis.trust.certificates import format_subject
from axis.trust.der import SEQUENCE, read_children, read_oid, split_elements
from axis.trust.errors import NoCertificatePathError
from axis.trust.extensions import MalformedExtensionError, read_extensions
from axis.trust.names import NormalizedName, normalize_x509_name

#: An object that a certification authority signs.
SignedX509Object: TypeAlias = x509.Certificate | x509.CertificateRevocationList | ocsp.OCSPResponse

ANY_POLICY: Final = "2.5.29.32.0"
_STRONG_HASHES: Final = (hashes.SHA256, hashes.SHA384, hashes.SHA512)

#: Critical extensions that are processed; any other critical extension makes a path invalid.
_PROCESSED_EXTENSIONS: Final = frozenset(
    {
        ExtensionOID.BASIC_CONSTRAINTS,
        ExtensionOID.KEY_USAGE,
        ExtensionOID.CERTIFICATE_POLICIES,
        ExtensionOID.POLICY_MAPPINGS,
        ExtensionOID.POLICY_CONSTRAINTS,
        ExtensionOID.INHIBIT_ANY_POLICY,
        ExtensionOID.NAME_CONSTRAINTS,
        ExtensionOID.SUBJECT_ALTERNATIVE_NAME,
        ExtensionOID.EXTENDED_KEY_USAGE,
        ExtensionOID.CRL_DISTRIBUTION_POINTS,
        ExtensionOID.FRESHEST_CRL,
    }
)

#: Extensions that must be well-formed even if they are not critical. Alternative names are needed
#: only under name constraints, which check :attr:`PathCertificate.has_malformed_names`.
_REQUIRED_EXTENSIONS: Final = _PROCESSED_EXTENSIONS - {
    ExtensionOID.SUBJECT_ALTERNATIVE_NAME,
    ExtensionOID.FRESHEST_CRL,
}

#: An extended key usage must name one of these, or be absent.
_DOCUMENT_SIGNING_USAGES: Final = frozenset(
    {
        ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE.dotted_string,
        ExtendedKeyUsageOID.EMAIL_PROTECTION.dotted_string,
        ExtendedKeyUsageOID.CLIENT_AUTH.dotted_string,
        "1.3.6.1.5.5.7.3.36",  # document signing, RFC 9336
        "1.3.6.1.4.1.311.10.3.12",  # document signing, as Microsoft calls it
    }
)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class PathCertificate:
    """A certificate with the parsed extensions that path validation needs."""

    certificate: x509.Certificate
    fingerprint: bytes  #: SHA-256 of the DER
    subject: NormalizedName
    issuer: NormalizedName
    key: PublicKey | None  #: None if the key is weak or of a kind that is not allowed
    is_authority: bool
    path_length: int | None
    usage: x509.KeyUsage | None
    extended_usage: frozenset[str] | None
    policies: frozenset[str]
    mappings: tuple[tuple[str, str], ...]  #: issuer's policy, subject's policy
    require_explicit: int | None
    inhibit_mapping: int | None
    inhibit_any: int | None
    constraints: x509.NameConstraints | None
    alternative: tuple[x509.GeneralName, ...]
    key_id: bytes | None
    authority_key_id: bytes | None
    crl_points: tuple[x509.DistributionPoint, ...]
    unprocessed: tuple[str, ...]  #: unsupported critical extensions
    has_malformed_names: bool = False  #: its subjectAltName cannot be read
    ocsp_urls: tuple[str, ...] = ()  #: its OCSP responders; contacted only if configured

    @property
    def is_self_issued(self) -> bool:
        """Whether the certificate's issuer and subject are the same.

        This is the case, for example, when a CA changes its key.
        """
        return self.subject == self.issuer

    @property
    def name(self) -> str:
        """The subject name for display."""
        return format_subject(self.certificate)

    @property
    def may_sign_crls(self) -> bool:
        """Whether the key may sign revocation lists."""
        return self.usage is None or self.usage.crl_sign

    @property
    def may_sign_documents(self) -> bool:
        """Whether this is an end-entity certificate whose key may sign documents."""
        if self.is_authority:
            return False
        if self.usage and not (self.usage.digital_signature or self.usage.content_commitment):
            return False
        return self.extended_usage is None or bool(self.extended_usage & _DOCUMENT_SIGNING_USAGES)


@lru_cache(maxsize=8192)
def parse_path_certificate(certificate: x509.Certificate) -> PathCertificate:
    """Parse a certificate's extensions for path validation.

    Raises:
        NoCertificatePathError: an extension, name or date cannot be read.
    """
    try:
        return _build_path_certificate(certificate)
    except (ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion) as error:
        is_explained = isinstance(error, MalformedExtensionError)
        reason = (
            str(error)
            if is_explained
            else "the certificate contains a malformed name, date or policy"
        )
        raise NoCertificatePathError(subject=format_subject(certificate), reason=reason) from error


def has_weak_hash(signed: SignedX509Object) -> bool:
    """Return whether a signature's hash algorithm is unknown or weaker than SHA-256."""
    try:
        hash_of = signed.signature_hash_algorithm
    except UnsupportedAlgorithm:
        return True
    return hash_of is not None and not isinstance(hash_of, _STRONG_HASHES)


def is_signed_by(
    signed: SignedX509Object, key: PublicKey | None, *, allow_sha1: bool = False
) -> bool:
    """Return whether a key signed a certificate, CRL or OCSP response.

    The hash must be SHA-256 or stronger. With ``allow_sha1``, RSA with SHA-1 is accepted too.
    """
    rsa_hashes = (*_STRONG_HASHES, hashes.SHA1) if allow_sha1 else _STRONG_HASHES
    try:
        if isinstance(signed, x509.Certificate):
            data = signed.tbs_certificate_bytes
        elif isinstance(signed, x509.CertificateRevocationList):
            data = signed.tbs_certlist_bytes
        else:
            data = signed.tbs_response_bytes
        hash_of = signed.signature_hash_algorithm
        match key:
            case rsa.RSAPublicKey() if isinstance(hash_of, rsa_hashes):
                scheme = _get_rsa_padding(signed)
                key.verify(signed.signature, data, scheme, hash_of)
            case ec.EllipticCurvePublicKey() if isinstance(hash_of, _STRONG_HASHES):
                key.verify(signed.signature, data, ec.ECDSA(hash_of))
            case ed25519.Ed25519PublicKey() if hash_of is None:
                key.verify(signed.signature, data)
            case _:
                return False
    except (InvalidSignature, UnsupportedAlgorithm, ValueError, TypeError):
        return False
    return True


@lru_cache(maxsize=8192)
def is_issued_by(
    link: PathCertificate, issuer: PathCertificate, *, allow_sha1: bool = False
) -> bool:
    """Return whether a certificate was signed with the given issuer's key.

    The result is cached.
    """
    return is_signed_by(link.certificate, issuer.key, allow_sha1=allow_sha1)


def _get_rsa_padding(signed: SignedX509Object) -> padding.AsymmetricPadding:
    if isinstance(signed, ocsp.OCSPResponse):
        return padding.PKCS1v15()
    named = signed.signature_algorithm_parameters
    return named if isinstance(named, padding.PSS) else padding.PKCS1v15()


def _build_path_certificate(certificate: x509.Certificate) -> PathCertificate:
    parsed = read_extensions(certificate, _REQUIRED_EXTENSIONS)
    extensions = parsed.readable
    by_type = {type(extension.value): extension.value for extension in extensions}
    unknown = {
        extension.value.oid.dotted_string: extension.value.value
        for extension in extensions
        if isinstance(extension.value, x509.UnrecognizedExtension)
    }
    basic = cast("x509.BasicConstraints | None", by_type.get(x509.BasicConstraints))
    extended = cast("x509.ExtendedKeyUsage | None", by_type.get(x509.ExtendedKeyUsage))
    policies = cast("x509.CertificatePolicies | None", by_type.get(x509.CertificatePolicies))
    constraints = cast("x509.PolicyConstraints | None", by_type.get(x509.PolicyConstraints))
    inhibit = cast("x509.InhibitAnyPolicy | None", by_type.get(x509.InhibitAnyPolicy))
    alternative = cast(
        "x509.SubjectAlternativeName | None", by_type.get(x509.SubjectAlternativeName)
    )
    key_id = cast("x509.SubjectKeyIdentifier | None", by_type.get(x509.SubjectKeyIdentifier))
    issued_by = cast("x509.AuthorityKeyIdentifier | None", by_type.get(x509.AuthorityKeyIdentifier))
    points = cast("x509.CRLDistributionPoints | None", by_type.get(x509.CRLDistributionPoints))
    access = cast(
        "x509.AuthorityInformationAccess | None", by_type.get(x509.AuthorityInformationAccess)
    )
    mapped = unknown.get(ExtensionOID.POLICY_MAPPINGS.dotted_string)
    _ = certificate.not_valid_before_utc, certificate.not_valid_after_utc
    return PathCertificate(
        certificate=certificate,
        fingerprint=hashlib.sha256(certificate.public_bytes(Encoding.DER)).digest(),
        subject=normalize_x509_name(certificate.subject),
        issuer=normalize_x509_name(certificate.issuer),
        key=_get_strong_key(certificate),
        is_authority=certificate.version is x509.Version.v3 and basic is not None and basic.ca,
        path_length=basic.path_length if basic else None,
        usage=cast("x509.KeyUsage | None", by_type.get(x509.KeyUsage)),
        extended_usage=frozenset(e.dotted_string for e in extended) if extended else None,
        policies=frozenset(p.policy_identifier.dotted_string for p in policies or ()),
        mappings=_parse_policy_mappings(mapped) if mapped is not None else (),
        require_explicit=constraints.require_explicit_policy if constraints else None,
        inhibit_mapping=constraints.inhibit_policy_mapping if constraints else None,
        inhibit_any=inhibit.skip_certs if inhibit else None,
        constraints=cast("x509.NameConstraints | None", by_type.get(x509.NameConstraints)),
        alternative=tuple(alternative or ()),
        key_id=key_id.digest if key_id else None,
        authority_key_id=issued_by.key_identifier if issued_by else None,
        crl_points=tuple(points or ()),
        unprocessed=tuple(
            extension.oid.dotted_string
            for extension in extensions
            if extension.critical and extension.oid not in _PROCESSED_EXTENSIONS
        ),
        has_malformed_names=ExtensionOID.SUBJECT_ALTERNATIVE_NAME in parsed.skipped,
        ocsp_urls=tuple(
            str(description.access_location.value)
            for description in access or ()
            if description.access_method == AuthorityInformationAccessOID.OCSP
        ),
    )


def _get_strong_key(certificate: x509.Certificate) -> PublicKey | None:
    try:
        key = certificate.public_key()
    except (ValueError, UnsupportedAlgorithm):
        return None
    return cast("PublicKey", key) if is_strong_key(key) else None


def _parse_policy_mappings(der: bytes) -> tuple[tuple[str, str], ...]:
    """Parse the PolicyMappings extension (RFC 5280 §4.2.1.5) into pairs of OIDs."""
    outer = split_elements(der)
    if len(outer) != 1 or outer[0][0] != SEQUENCE:
        raise ValueError("expected exactly one ASN.1 sequence")
    pairs = []
    for pair in read_children(outer[0]):
        first, second = map(read_oid, read_children(pair))
        pairs.append((first, second))
    if not pairs:
        raise ValueError("no policy mappings")
    return tuple(pairs)
