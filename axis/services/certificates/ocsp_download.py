"""Query OCSP responders about certificates, on schedule, never while a package waits.

As for CRLs, only configured hosts are contacted. A response replaces the current one if it is
signed by the issuer or its delegated responder, states that the certificate is good or revoked now,
and is not older. Any other response (stale, unknown, refused) is ignored; the current one is valid
until its end. After that the revocation status is unknown, and packages are held until it is known.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Final, Literal

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509 import ocsp

from axis.durable import write_durably
from axis.errors import AxisError, Refusal
from axis.sections import ProxySettings
from axis.services.certificates.crl_download import (
    DownloadFailedError,
    HostUnreachableError,
    collect_hosts,
    describe_download_failure,
    download_url,
)
from axis.trust.authorities import AuthorityIndex
from axis.trust.certificates import Certificate
from axis.trust.errors import CertificateRevokedError, NoCertificatePathError
from axis.trust.links import PathCertificate, parse_path_certificate
from axis.trust.material import TrustMaterial
from axis.trust.ocsp import (
    GoodOcspStatus,
    OcspResponseIndex,
    OcspStatus,
    VerifiedOcspResponse,
    parse_ocsp_response,
)

MAX_RESPONSE_BYTES: Final = 64 * 1024  #: the maximum size of a response
TIMEOUT_S: Final = 15.0
MAX_CLOCK_SKEW: Final = timedelta(minutes=5)  #: how far a responder's clock may be ahead of ours
_MEDIA_TYPE: Final = "application/ocsp-request"
_MAX_FAILURES: Final = 3  #: a responder that is unreachable this often in a row is skipped


@dataclass(frozen=True, slots=True, kw_only=True)
class OcspQueryResult:
    """The result of an OCSP query for one certificate."""

    sha256: bytes  #: SHA-256 of the certificate
    subject: str
    outcome: Literal["good", "revoked", "fresh", "failed"]  #: fresh: no query was due
    url: str = ""
    until: datetime | None = None  #: expiry of the current response, if its status is good
    refusal: Refusal | None = None


class OcspClient:
    """An OCSP client for a single batch of queries.

    Responders that prove unreachable are skipped for the rest of the batch.
    """

    def __init__(
        self,
        urls: Iterable[str],
        authorities: AuthorityIndex,
        other_hosts: Collection[str] = (),
        *,
        proxy: ProxySettings | str = "",
    ) -> None:
        """Initialise the client with the responder URLs.

        Redirects are allowed only to the hosts in ``urls`` and ``other_hosts``.
        """
        self._urls = tuple(urls)
        self._hosts = collect_hosts(self._urls).union(other_hosts)
        self._authorities, self._proxy = authorities, proxy
        self._failures: Counter[str] = Counter()
        self._last_failure: dict[str, str] = {}

    def refresh(
        self,
        link: PathCertificate,
        current: bytes | None,
        save: Callable[[VerifiedOcspResponse], None],
        *,
        now: datetime,
    ) -> OcspQueryResult | None:
        """Fetch and save a new OCSP response once half of the current one's lifetime is over.

        Return None if there is no responder or the issuer is unknown; path validation reports that.
        """
        issuer = self._authorities.find_issuer(link)
        if issuer is None or not self._urls:
            return None
        result = partial(OcspQueryResult, sha256=link.fingerprint, subject=link.name)
        known: list[OcspStatus] = []
        with suppress(AxisError):  # revoked or unreadable: query again
            known = _read_certificate_statuses(link, current) if current else []
            good = self._check(known, link, issuer, now)
            if good is not None and now < _find_midpoint(good.since, good.until):
                return result(outcome="fresh", until=good.until)
        # The responders that the certificate names come first, and their failure is reported.
        named = collect_hosts(link.ocsp_urls)
        failures = []
        for url in sorted(self._urls, key=lambda url: named.isdisjoint(collect_hosts([url]))):
            try:
                response, good = self._query(url, link, issuer, now)
                if any(old.single.this_update_utc > response.this_update for old in known):
                    raise DownloadFailedError(
                        "the new OCSP response is older than the stored response"
                    )
                save(response)
            except (DownloadFailedError, OSError) as error:
                failures.append((url, describe_download_failure(error)))
                continue
            if good is None:
                return result(outcome="revoked", url=url)
            return result(outcome="good", url=url, until=good.until)
        url, facts = failures[0]
        failure = AxisError("certificate.answer-not-fetched", subject=link.name, url=url, **facts)
        return result(outcome="failed", url=url, refusal=failure.refusal)

    def _query(
        self, url: str, link: PathCertificate, issuer: PathCertificate, now: datetime
    ) -> tuple[VerifiedOcspResponse, GoodOcspStatus | None]:
        """Query an OCSP responder and return the verified response and certificate status.

        The status is None if the certificate is revoked.

        Raises:
            DownloadFailedError: there is no response, or it is not authentic and current.
        """
        data = self._post(url, _build_request(link, issuer))
        try:
            answers = _read_certificate_statuses(link, data)
        except AxisError as error:
            raise DownloadFailedError("the server did not return an OCSP response") from error
        try:
            good = self._check(answers, link, issuer, now)
        except CertificateRevokedError:
            good = None
        else:
            if good is None:
                raise DownloadFailedError(_explain_unusable_response(data, answers))
        since = max(answer.single.this_update_utc for answer in answers)
        until = max(answer.until for answer in answers)
        refresh_at = _find_midpoint(good.since, good.until) if good else now
        response = VerifiedOcspResponse(
            link=link, der=data, this_update=since, next_update=until, refresh_at=refresh_at
        )
        return response, good

    def _check(
        self,
        answers: Sequence[OcspStatus],
        link: PathCertificate,
        issuer: PathCertificate,
        now: datetime,
    ) -> GoodOcspStatus | None:
        """Validate OCSP responses at the current time, tolerating slight clock skew."""
        since = max((answer.single.this_update_utc for answer in answers), default=now)
        at = since if now < since <= now + MAX_CLOCK_SKEW else now
        allow_sha1 = self._authorities.is_legacy(issuer)
        return OcspResponseIndex(answers).check(link, issuer, at, allow_sha1=allow_sha1)

    def _post(self, url: str, request: bytes) -> bytes:
        if self._failures[url] >= _MAX_FAILURES:
            raise HostUnreachableError(self._last_failure[url])
        try:
            data = download_url(
                url,
                self._hosts,
                max_bytes=MAX_RESPONSE_BYTES,
                timeout_s=TIMEOUT_S,
                post=(_MEDIA_TYPE, request),
                proxy=self._proxy,
            )
        except HostUnreachableError as error:
            self._failures[url] += 1
            self._last_failure[url] = str(error)
            raise
        self._failures[url] = 0
        return data


def download_ocsp_responses(
    certificates: Iterable[Certificate],
    issuers: Iterable[x509.Certificate],
    urls: Iterable[str],
    folder: Path,
    *,
    clock: Callable[[], datetime],
    proxy: ProxySettings | str = "",
) -> Iterator[OcspQueryResult]:
    """Download OCSP responses for the given certificates into a folder, as needed.

    A certificate whose issuer is not among ``issuers`` is skipped; path validation reports it.
    ``clock`` is read for each certificate, because querying thousands takes a long time.
    """
    folder.mkdir(parents=True, exist_ok=True)
    client = OcspClient(
        urls, AuthorityIndex(TrustMaterial(intermediates=tuple(issuers))), proxy=proxy
    )

    def save(response: VerifiedOcspResponse) -> None:
        target = folder / get_response_filename(response.link.fingerprint)
        write_durably(target, response.der)

    for certificate in certificates:
        try:
            link = parse_path_certificate(certificate.x509)
        except NoCertificatePathError:
            continue
        file = folder / get_response_filename(link.fingerprint)
        current = file.read_bytes() if file.exists() else None
        if result := client.refresh(link, current, save, now=clock()):
            yield result


def get_response_filename(certificate_sha256: bytes) -> str:
    """Return the local file name for a certificate's OCSP response."""
    return f"{certificate_sha256.hex()}.ors"


def _read_certificate_statuses(link: PathCertificate, data: bytes) -> list[OcspStatus]:
    """Return the statuses in an OCSP response that match a certificate's serial number."""
    serial = link.certificate.serial_number
    answers = parse_ocsp_response(data, source="–")
    return [answer for answer in answers if answer.single.serial_number == serial]


def _explain_unusable_response(data: bytes, answers: Sequence[OcspStatus]) -> str:
    status = ocsp.load_der_ocsp_response(data).response_status
    if status is not ocsp.OCSPResponseStatus.SUCCESSFUL:
        return f"the OCSP responder refused the request: {status.name.lower()}"
    if any(answer.single.certificate_status is ocsp.OCSPCertStatus.UNKNOWN for answer in answers):
        return "unknown"
    return "the response is out of date, is not authentic or refers to a different certificate"


def _find_midpoint(since: datetime, until: datetime) -> datetime:
    return since + (until - since) / 2


def _build_request(link: PathCertificate, issuer: PathCertificate) -> bytes:
    """Build an RFC 5019 OCSP request for one certificate, with SHA-1 ids and no nonce."""
    builder = ocsp.OCSPRequestBuilder().add_certificate(
        link.certificate,
        issuer.certificate,
        hashes.SHA1(),  # noqa: S303  SHA-1 only identifies the issuer here
    )
    return builder.build().public_bytes(Encoding.DER)
