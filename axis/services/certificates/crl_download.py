"""Download certificate revocation lists on schedule, never while a package waits.

Only hosts in the settings are contacted, never those in certificates, so that a sender cannot make
the axis connect anywhere. The network is not trusted: the signature of a list is verified when a
path is validated.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any, Final, Literal
from urllib.parse import urlsplit

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from axis.durable import write_durably
from axis.errors import AxisError, Refusal, describe_io_error
from axis.formats.file_types import is_web_page
from axis.sections import ProxySettings
from axis.services.installation.http import RedirectRefusedError, RequestFailedError, send_request
from axis.trust.material import read_crl

MAX_CRL_BYTES: Final = 64 * 1024 * 1024  #: the maximum size of a CRL
TIMEOUT_S: Final = 30.0
_MAX_REDIRECTS: Final = 5
_TOTAL_TIMEOUT_FACTOR: Final = 10  #: a whole response may take this many times the read timeout


class DownloadFailedError(Exception):
    """Raised when a download fails.

    The message gives the reason.
    """


class HostUnreachableError(DownloadFailedError):
    """Raised when a server does not send a complete HTTP response."""


class WebPageError(DownloadFailedError):
    """Raised when a server returns a web page instead of revocation data."""

    def __init__(self) -> None:
        super().__init__("the server returned a web page")


def describe_download_failure(error: Exception) -> dict[str, Any]:
    """Return the facts that explain a failed download in an error.

    A web page is a ``problem`` of the general error, so that each source has only one alert.
    """
    if isinstance(error, WebPageError):
        return {"reason": str(error), "problem": "certificate.web-page"}
    return {"reason": describe_io_error(error) if isinstance(error, OSError) else str(error)}


@dataclass(frozen=True, slots=True, kw_only=True)
class CrlDownloadResult:
    """The result of downloading one certificate revocation list."""

    url: str
    outcome: Literal["taken", "unchanged", "failed"]
    next_update: datetime | None = None
    refusal: Refusal | None = None


def download_crls(
    urls: Iterable[str], folder: Path, *, now: datetime, proxy: ProxySettings | str = ""
) -> Iterator[CrlDownloadResult]:
    """Download each CRL into a folder, keeping the current file if a download fails."""
    folder.mkdir(parents=True, exist_ok=True)
    configured = tuple(urls)
    hosts = collect_hosts(configured)
    for url in configured:
        try:
            crl = download_crl(url, hosts, now=now, proxy=proxy)
            is_saved = _save_crl(url, crl, folder / get_crl_filename(url))
        except AxisError as error:
            yield CrlDownloadResult(url=url, outcome="failed", refusal=error.refusal)
            continue
        outcome: Literal["taken", "unchanged"] = "taken" if is_saved else "unchanged"
        yield CrlDownloadResult(url=url, outcome=outcome, next_update=crl.next_update_utc)


def get_crl_filename(url: str) -> str:
    """Return the local file name for the CRL at a URL."""
    return f"{hashlib.sha256(url.encode()).hexdigest()[:16]}.crl"


def download_crl(
    url: str, hosts: Collection[str], *, now: datetime, proxy: ProxySettings | str = ""
) -> x509.CertificateRevocationList:
    """Download and parse the CRL at a URL, without verifying its signature.

    Raises:
        AxisError: ``certificate.list-not-fetched``: the download failed or is not a current CRL.
    """
    try:
        data = download_url(url, hosts, max_bytes=MAX_CRL_BYTES, timeout_s=TIMEOUT_S, proxy=proxy)
        crl = read_crl(data, source=url)
    except DownloadFailedError as error:
        facts = describe_download_failure(error)
        raise AxisError("certificate.list-not-fetched", url=url, **facts) from error
    except AxisError as error:
        raise build_crl_error(url, "the response is not a complete CRL") from error
    if crl.next_update_utc is None or crl.next_update_utc < now:
        raise build_crl_error(url, "the downloaded CRL has expired")
    return crl


def check_crl_replacement(
    url: str, new: x509.CertificateRevocationList, old: x509.CertificateRevocationList
) -> None:
    """Check that a downloaded CRL may replace the current CRL.

    Raises:
        AxisError: ``certificate.list-not-fetched``: it has another issuer, or is older.
    """
    if new.issuer != old.issuer:
        raise build_crl_error(url, "the downloaded CRL was issued by a different CA")
    if new.last_update_utc < old.last_update_utc:
        raise build_crl_error(url, "the downloaded CRL is older than the stored CRL")


def build_crl_error(url: str, reason: str) -> AxisError:
    """Build the error for a CRL that could not be downloaded or stored."""
    return AxisError("certificate.list-not-fetched", url=url, reason=reason)


def _save_crl(url: str, crl: x509.CertificateRevocationList, target: Path) -> bool:
    """Save a CRL in place of the stored one and return whether it changed."""
    old = None
    with suppress(OSError, AxisError):  # a missing or damaged file is replaced
        old = read_crl(target.read_bytes(), source=str(target))
    try:
        if old is not None:
            if old == crl:
                return False
            check_crl_replacement(url, crl, old)
        write_durably(target, crl.public_bytes(Encoding.DER))
    except (OSError, ValueError) as error:
        raise build_crl_error(
            url, f"the CRL could not be saved: {describe_io_error(error)}"
        ) from error
    return True


def collect_hosts(urls: Iterable[str]) -> frozenset[str]:
    """Return the host names of the given URLs, ignoring invalid URLs."""
    hosts = set()
    for url in urls:
        with suppress(ValueError):
            hosts.add(urlsplit(url).hostname or "")
    return frozenset(hosts - {""})


def download_url(
    url: str,
    hosts: Collection[str],
    *,
    max_bytes: int,
    timeout_s: float,
    post: tuple[str, bytes] | None = None,
    proxy: ProxySettings | str = "",
) -> bytes:
    """Download the content at a URL, following redirects only to the allowed hosts.

    Args:
        url: an HTTP or HTTPS address.
        hosts: the host names that may be contacted, with either scheme and on any port.
        max_bytes: the maximum size of the body.
        timeout_s: the maximum time for connecting and for each read.
        post: the media type and the body of a POST request, which is repeated after a redirect.
        proxy: the ``[proxy]`` settings, or a proxy's URL, ``none``, or empty for the variables.

    Raises:
        WebPageError: the response is a web page.
        DownloadFailedError: there is no successful response within the limits.
    """
    try:
        response = send_request(
            url,
            proxy=proxy,
            max_bytes=max_bytes,
            timeout_s=timeout_s,
            total_s=timeout_s * _TOTAL_TIMEOUT_FACTOR,
            body=post[1] if post else None,
            headers={"Content-Type": post[0]} if post else None,
            redirects=_MAX_REDIRECTS,
            hosts=hosts,
        )
    except RedirectRefusedError as error:
        raise DownloadFailedError(str(error)) from error
    except RequestFailedError as error:
        raise HostUnreachableError(str(error)) from error
    if not response.is_success:
        raise DownloadFailedError(f"{response.url} returned HTTP status {response.status}")
    # A page may quote a usable list.
    if is_web_page(response.body) and b"BEGIN X509 CRL" not in response.body:
        raise WebPageError
    if response.is_truncated:
        raise DownloadFailedError(f"the response is larger than {max_bytes} bytes")
    return response.body
