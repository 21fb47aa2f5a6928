"""Build the signed statements about trusted authorities and weak packages for recipients."""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime

import sqlalchemy as sa
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from axis.directory.codes import get_equivalent_code
from axis.directory.groups import OfficeGroups, list_office_groups
from axis.directory.snapshot import Directory
from axis.errors import AxisError, FaultCategory
from axis.services.certificates.trust_source import TrustSource
from axis.services.ledger.signing import load_current_signer
from axis.settings import Settings
from axis.store.engine import open_read_connection
from axis.store.trust import find_registered_certificate
from axis.trust.links import parse_path_certificate
from axis.trust.path import PathValidator, get_path_validator
from axis.trust.policies import PathRules
from axis.trust.registry import CertificateState, RegisteredCertificate
from axis.trust.statement import (
    AcceptedPackage,
    CertificateStanding,
    SignedStatement,
    TrustStatement,
    sign_statement,
)


def build_trust_statement(
    source: TrustSource,
    settings: Settings,
    directory: Directory,
    groups: OfficeGroups,
    *,
    office: str,
    certificate_sha256: bytes | None,
    nonce: str,
    now: datetime,
) -> SignedStatement:
    """Build and sign the trust statement for an office.

    It contains only the OCSP responses for the path of one registered certificate, and none if the
    digest is unknown. Sending all responses would cost tens of megabytes per agent every few hours.

    Raises:
        AxisError: ``certificate.trust-unavailable``: a trust file or the key cannot be read.
        DatabaseUnavailableError: the database cannot be reached.
    """
    validator = _load_path_validator(source)
    office_id = _find_code_holder(directory, office, now)
    known = standing = None
    if certificate_sha256 is not None:
        with open_read_connection(source.engine) as connection:
            known = find_registered_certificate(connection, certificate_sha256)
        holders = {office_id, *(each.office_id for each in directory.get_code_holders(office))}
        standing = _describe_standing(known, holders, now)
    statement = TrustStatement(
        office=office,
        codes=_list_office_codes(directory, office_id, now),
        groups=list_office_groups(directory, groups, office_id, now) if office_id else [],
        anchors=[
            link.certificate.public_bytes(Encoding.DER) for link in validator.authorities.anchors
        ],
        intermediates=[
            certificate.public_bytes(Encoding.DER)
            for certificate in validator.material.intermediates
            if _has_valid_path(validator, certificate, now)
        ],
        crls=sorted(validator.revocation.crls),
        responses=collect_ocsp_responses(validator, x509.load_der_x509_certificate(known.der))
        if known
        else {},
        certificate=standing,
    )
    return _sign(statement, source.engine, settings, nonce, now)


def _describe_standing(
    known: RegisteredCertificate | None, office_ids: set[str | None], now: datetime
) -> CertificateStanding:
    if known is None:
        return CertificateStanding(is_registered=False)
    return CertificateStanding(
        is_registered=True,
        is_bound=any(each.office_id in office_ids and each.holds(now) for each in known.bindings),
        revoked_at=known.revoked_at if known.state(now) is CertificateState.REVOKED else None,
    )


def build_package_statement(
    engine: sa.Engine,
    settings: Settings,
    package: AcceptedPackage,
    *,
    office: str,
    nonce: str,
    now: datetime,
) -> SignedStatement:
    """Build and sign the statement that says with which weakness a delivered package was accepted.

    A statement about the package stays true when a policy ends or an office changes its system,
    and its size does not depend on the directory. It has no trust material.

    It raises the same errors as :func:`build_trust_statement`.
    """
    statement = TrustStatement(
        office=office,
        codes=[],
        anchors=[],
        intermediates=[],
        crls=[],
        responses={},
        package=package,
    )
    return _sign(statement, engine, settings, nonce, now)


def _sign(
    statement: TrustStatement, engine: sa.Engine, settings: Settings, nonce: str, now: datetime
) -> SignedStatement:
    try:
        signer = load_current_signer(engine, settings, settings.notary.origin, now)
        return sign_statement(statement, signer, nonce=nonce)
    except AxisError as error:
        raise AxisError("certificate.trust-unavailable") from error


def find_current_crl(source: TrustSource, sha256: bytes) -> bytes | None:
    """Return the current DER-encoded CRL that has the given SHA-256 hash, or None.

    It raises the same errors as :func:`build_trust_statement`.
    """
    crl = _load_path_validator(source).revocation.crls.get(sha256.hex())
    return None if crl is None else crl.public_bytes(Encoding.DER)


def collect_ocsp_responses(
    validator: PathValidator, certificate: x509.Certificate
) -> dict[str, bytes]:
    """Return the newest OCSP response for each certificate in a chain.

    The result is keyed by SHA-256 hash.
    """
    responses = {}
    with suppress(AxisError):  # a certificate that cannot be parsed has no responses
        chain = validator.authorities.list_chain(parse_path_certificate(certificate))
        for link in chain:
            issuer = validator.authorities.find_issuer(link)
            newest = validator.revocation.answers.find_newest(link, issuer) if issuer else None
            if newest is not None:
                responses[link.fingerprint.hex()] = newest.response.public_bytes(Encoding.DER)
    return responses


def _load_path_validator(source: TrustSource) -> PathValidator:
    try:
        return get_path_validator(source.get_material())
    except AxisError as error:
        if error.fault is not FaultCategory.INPUT:
            raise
        # An incomplete list would make agents remove authorities.
        raise AxisError("certificate.trust-unavailable") from error


def _has_valid_path(validator: PathValidator, certificate: x509.Certificate, now: datetime) -> bool:
    """Return whether an intermediate CA's chain is valid, or was valid when it expired."""
    rules = PathRules(for_documents=False, check_revocation=False)
    try:
        validator.find(
            parse_path_certificate(certificate), min(now, certificate.not_valid_after_utc), rules
        )
    except AxisError:
        return False
    return True


def _find_code_holder(directory: Directory, code: str, now: datetime) -> str | None:
    """Return the id of the office that has a code, or that had it last."""
    office = directory.find(code, now)
    if office is not None:
        return office.office_id
    holders = directory.get_code_holders(code)
    return holders[-1].office_id if holders else None


def _list_office_codes(directory: Directory, office_id: str | None, now: datetime) -> list[str]:
    """Return an office's codes, omitting any that now belong to another office."""
    record = directory.get_record(office_id) if office_id else None
    written = {fact.code for fact in record.codes} if record else set()
    candidates = written | set(map(get_equivalent_code, written))
    return sorted(
        each for each in candidates if _find_code_holder(directory, each, now) == office_id
    )
