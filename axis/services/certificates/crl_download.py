"""Download certificate revocation lists on schedule, never while a package waits.

Only hosts in the settings are contacted, never those in certificates, so that a sender cannot make
the axis connect anywhere. The network is not trusted: the signature of a list is verified when a
path is validated.
"""

from __future__ import annotations

import base64
import hashlib
import http.client
import time
import urllib.error
import urllib.request
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from email.message import Message
from pathlib import Path
from typing import IO, Any, Final, Literal
from urllib.parse import urljoin, urlsplit

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from axis.durable import write_durably
from axis.errors import AxisError, Refusal, describe_io_error
from axis.formats.file_types import is_web_page
from axis.proxy import choose_proxy
from axis.services.installation.http import close_on_http_error
from axis.trust.material import read_crl

MAX_CRL_BYTES: Final = 64 * 1024 * 1024  #: the maximum size of a CRL
TIMEOUT_S: Final = 30.0
_MAX_REDIRECTS: Final = 5
_REDIRECT_STATUSES: Final = frozenset({301, 302, 303, 307, 308})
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
    urls: Iterable[str], folder: Path, *, now: datetime, proxy: str = ""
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
    url: str, hosts: Collection[str], *, now: datetime, proxy: str = ""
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
    proxy: str = "",
) -> bytes:
    """Download the content at a URL, following redirects only to the allowed hosts.

    Args:
        url: an HTTP or HTTPS address.
        hosts: the host names that may be contacted, with either scheme and on any port.
        max_bytes: the maximum size of the body.
        timeout_s: the maximum time for connecting and for each read.
        post: the media type and the body of a POST request, which is repeated after a redirect.
        proxy: the URL of an outgoing proxy, ``none``, or empty to use the environment.

    Raises:
        WebPageError: the response is a web page.
        DownloadFailedError: there is no successful response within the limits.
    """
    # Without a setting or a variable, urllib uses the proxy of the Windows Internet options.
    is_chosen = proxy or urllib.request.getproxies_environment()
    system_proxy = urllib.request.ProxyHandler({} if is_chosen else None)
    opener = urllib.request.build_opener(NoRedirectHandler, system_proxy)
    headers, body = ({"Content-Type": post[0]}, post[1]) if post else ({}, None)
    if not url.startswith(("http://", "https://")):
        raise DownloadFailedError("only http and https URLs are allowed")
    try:
        for _ in range(_MAX_REDIRECTS + 1):
            request = urllib.request.Request(url, body, headers)  # noqa: S310  the scheme was checked
            _set_proxy(request, proxy)
            try:
                with close_on_http_error(), opener.open(request, timeout=timeout_s) as response:
                    return _read_body(response, max_bytes, timeout_s * _TOTAL_TIMEOUT_FACTOR)
            except urllib.error.HTTPError as error:
                url = _follow_redirect(url, error, hosts)
    except (OSError, ValueError, http.client.HTTPException) as error:
        raise HostUnreachableError(describe_io_error(error)) from error
    raise DownloadFailedError(f"the server redirected more than {_MAX_REDIRECTS} times")


def _set_proxy(request: urllib.request.Request, setting: str) -> None:
    try:
        proxy = choose_proxy(request.full_url, setting)
    except AxisError as error:
        raise DownloadFailedError(error.refusal.text()) from error
    if proxy is None:
        return
    scheme, _, address = proxy.url.partition("://")
    if scheme == request.type == "https":  # urllib would send the password unencrypted
        raise DownloadFailedError("an https URL cannot be downloaded through an https proxy")
    if proxy.credentials:
        encoded = base64.b64encode(":".join(proxy.credentials).encode()).decode()
        request.add_header("Proxy-Authorization", f"Basic {encoded}")
    request.set_proxy(address, scheme)


def _follow_redirect(url: str, response: urllib.error.HTTPError, hosts: Collection[str]) -> str:
    """Return the target URL of an HTTP redirect.

    Any other response raises DownloadFailedError.
    """
    location = response.headers.get("Location")
    if response.code not in _REDIRECT_STATUSES or not location:
        raise DownloadFailedError(f"{url} returned HTTP status {response.code}")
    target = urljoin(url, location)
    parts = urlsplit(target)
    if parts.scheme not in ("http", "https") or parts.hostname not in hosts or "@" in parts.netloc:
        raise DownloadFailedError(
            f"the server redirected to {target[:200]}, which is not on a configured host"
        )
    return target


def _read_body(response: http.client.HTTPResponse, max_bytes: int, total_s: float) -> bytes:
    """Read an HTTP response body with a size limit and an overall timeout.

    The timeout prevents a slow server from delaying the other downloads.
    """
    deadline = time.monotonic() + total_s
    data = bytearray()
    while piece := response.read1(64 * 1024):
        data += piece
        if len(data) > max_bytes:
            break
        if time.monotonic() > deadline:
            raise HostUnreachableError(f"the download took more than {total_s:.0f} s")
    body = bytes(data)
    if is_web_page(body) and b"BEGIN X509 CRL" not in body:  # a page may quote a usable list
        raise WebPageError
    if len(body) > max_bytes:
        raise DownloadFailedError(f"the response is larger than {max_bytes} bytes")
    return body


class NoRedirectHandler(urllib.request.HTTPRedirectHandler):
    """A urllib handler that disables automatic redirects.

    A redirect raises an error, so that the caller can check its target.
    """

    def redirect_request(
        self,
        req: urllib.request.Request,
        fp: IO[bytes],
        code: int,
        msg: str,
        headers: Message,
        newurl: str,
    ) -> None:
        return None
