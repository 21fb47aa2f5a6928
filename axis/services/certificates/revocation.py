"""Download CRLs and OCSP responses from the configured hosts, and store them in the database."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final, Literal

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from axis.errors import AxisError
from axis.services.certificates.crl_download import (
    CrlDownloadResult,
    build_crl_error,
    check_crl_replacement,
    collect_hosts,
    download_crl,
    get_crl_filename,
)
from axis.services.certificates.ocsp_download import (
    OcspClient,
    OcspQueryResult,
    get_response_filename,
)
from axis.services.certificates.trust_source import TrustSource
from axis.settings import Settings
from axis.store import revocation
from axis.store.engine import open_read_connection, transaction
from axis.store.trust import select_registered_certificates
from axis.trust.authorities import AuthorityIndex
from axis.trust.errors import NoCertificatePathError
from axis.trust.links import PathCertificate, parse_path_certificate
from axis.trust.material import read_crl
from axis.trust.ocsp import VerifiedOcspResponse
from axis.trust.path import PathValidator
from axis.trust.policies import PathRules
from axis.trust.registry import CertificateState
from axis.trust.revocation import is_supported_crl

#: An authority needs no OCSP response while CRLs give its status for at least this time.
_CRL_MARGIN: Final = timedelta(hours=1)
#: Expired responses about certificates that are not registered are kept for this time.
_EXPIRED_RETENTION: Final = timedelta(days=7)


def fetch_crls(
    source: TrustSource, settings: Settings, *, now: datetime, only: Collection[str] = ()
) -> Iterator[CrlDownloadResult]:
    """Download and store each configured CRL, keeping the stored CRL if a download fails.

    A failure does not affect the other downloads. ``only`` selects some of the addresses.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    if not settings.trust.crl_urls:
        return
    authorities = AuthorityIndex(source.folder.load().material)
    for url in only or settings.trust.crl_urls:
        old = None
        with open_read_connection(source.engine) as connection:
            stored = revocation.find_crl(connection, url)
        with suppress(AxisError):  # a missing or damaged list is replaced
            old = read_crl(stored or b"", source=url)
        try:
            crl = download_crl(url, _list_allowed_hosts(settings), now=now, proxy=settings.proxy)
            _check_crl(url, crl, old, authorities, now)
        except AxisError as error:
            yield CrlDownloadResult(url=url, outcome="failed", refusal=error.refusal)
            continue
        outcome: Literal["taken", "unchanged"] = "unchanged" if crl == old else "taken"
        if outcome == "taken":
            der = crl.public_bytes(Encoding.DER)
            with transaction(source.engine) as connection:
                revocation.save_crl(connection, url, der, next_update=crl.next_update_utc or now)
            _remove_legacy_file(source.folder.crl_folder / get_crl_filename(url))
        yield CrlDownloadResult(url=url, outcome=outcome, next_update=crl.next_update_utc)


def fetch_ocsp_responses(
    source: TrustSource,
    settings: Settings,
    certificates: Iterable[x509.Certificate],
    *,
    carried: Sequence[x509.Certificate] = (),
    skip: Callable[[bytes], bool] = lambda _: False,
    clock: Callable[[], datetime],
) -> list[OcspQueryResult]:
    """Fetch and store OCSP responses for certificates and their intermediate CAs.

    Only the responders in ``[trust] ocsp_urls`` are queried, and only if the stored response has
    passed half of its validity. There is no result for a certificate that cannot be parsed or has
    no known issuer, nor for an intermediate whose status a current CRL gives. Afterwards
    ``source.current()`` contains the responses.

    Args:
        source: the trust material and its database.
        settings: the settings of the installation.
        certificates: the certificates to query, which need not be registered.
        carried: untrusted intermediates that came with the certificates.
        skip: returns whether the certificate with this SHA-256 is left out.
        clock: it is read for each certificate, because querying thousands takes a long time.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    if not settings.trust.ocsp_urls:
        return []
    material = source.get_material(skip_unreadable=True)
    by_crls = PathValidator(
        replace(material, carried=tuple(carried), answers=(), stored_answers={})
    )
    client = OcspClient(
        settings.trust.ocsp_urls,
        by_crls.authorities,
        _list_allowed_hosts(settings),
        proxy=settings.proxy,
    )

    def save(response: VerifiedOcspResponse) -> None:
        with transaction(source.engine) as connection:
            revocation.save_ocsp_response(connection, response)
        _remove_legacy_file(
            source.folder.crl_folder / get_response_filename(response.link.fingerprint)
        )

    results = []
    for link in _add_intermediates(certificates, by_crls.authorities):
        if skip(link.fingerprint) or (
            link.is_authority and _is_covered_by_crl(by_crls, link, clock())
        ):
            continue
        with open_read_connection(source.engine) as connection:
            current = revocation.find_ocsp_response(connection, link.fingerprint)
        if result := client.refresh(link, current, save, now=clock()):
            results.append(result)
    return results


def list_certificates_in_use(
    source: TrustSource, *, now: datetime, only_due: bool = False
) -> list[x509.Certificate]:
    """Return the active registered certificates and their intermediate CA certificates.

    With ``only_due``, only certificates that are bound to an office and need a new OCSP response
    are included.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(source.engine) as connection:
        registered = select_registered_certificates(connection)
        fresh = revocation.list_fresh_ocsp_digests(connection, at=now) if only_due else set()
    active = [
        each
        for each in registered
        if each.state(now) is CertificateState.ACTIVE
        and (not only_due or any(binding.holds(now) for binding in each.bindings))
    ]
    authorities = AuthorityIndex(source.folder.load().material)
    issuers: list[x509.Certificate] = []
    # One certificate for each issuer's name is enough, and saves parsing all the others.
    for der in {each.issuer: each.der for each in active}.values():
        with suppress(NoCertificatePathError):
            name = parse_path_certificate(x509.load_der_x509_certificate(der)).issuer
            issuers += [link.certificate for link in authorities.list_intermediates(name)]
    due = (each.der for each in active if each.sha256 not in fresh)
    valid = [issuer for issuer in issuers if now <= issuer.not_valid_after_utc]
    return [*valid, *map(x509.load_der_x509_certificate, due)]


def purge_expired_revocation_data(
    source: TrustSource, settings: Settings, *, now: datetime
) -> None:
    """Delete the expired revocation data that will not be renewed.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(source.engine) as connection:
        revocation.delete_expired_crls(connection, settings.trust.crl_urls, now=now)
    with transaction(source.engine) as connection:
        revocation.delete_expired_ocsp_responses(connection, before=now - _EXPIRED_RETENTION)


def _check_crl(
    url: str,
    new: x509.CertificateRevocationList,
    old: x509.CertificateRevocationList | None,
    authorities: AuthorityIndex,
    now: datetime,
) -> None:
    """Check that a downloaded CRL may be stored.

    Only an authentic, current CRL is protected from replacement, so that a forged CRL cannot keep
    the real one out.
    """
    if not is_supported_crl(new):
        raise build_crl_error(url, "the CRL has a malformed or unsupported extension or entry")
    if old is None or (old.next_update_utc or now) <= now or not authorities.knows_signer(old):
        return
    check_crl_replacement(url, new, old)
    if not authorities.knows_signer(new):
        raise build_crl_error(url, "the CRL is not signed by any installed CA")


def _add_intermediates(
    certificates: Iterable[x509.Certificate], authorities: AuthorityIndex
) -> list[PathCertificate]:
    """Return the given certificates preceded by their intermediate CA certificates.

    Duplicates are removed.
    """
    links: dict[bytes, PathCertificate] = {}
    for certificate in certificates:
        with suppress(NoCertificatePathError):
            chain = authorities.list_chain(parse_path_certificate(certificate))
            links.update((link.fingerprint, link) for link in chain)
    return sorted(links.values(), key=lambda link: not link.is_authority)


def _is_covered_by_crl(by_crls: PathValidator, link: PathCertificate, now: datetime) -> bool:
    try:
        by_crls.find(link, now + _CRL_MARGIN, PathRules(for_documents=False))
    except AxisError:
        return False
    return True


def _list_allowed_hosts(settings: Settings) -> frozenset[str]:
    return collect_hosts((*settings.trust.crl_urls, *settings.trust.ocsp_urls))


def _remove_legacy_file(path: Path) -> None:
    """Delete a downloaded file left by an earlier release, if it exists."""
    with suppress(OSError):
        path.unlink()
