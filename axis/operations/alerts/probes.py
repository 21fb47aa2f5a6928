"""Ask each supporting server for a sign of life, so that an outage is known before it is needed.

The backup, the virus scanner and the links have checks of their own. A server that answers but does
its work wrongly is reported by the process that uses it.
"""

from __future__ import annotations

import ssl
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from email.utils import mktime_tz, parsedate_tz
from functools import partial
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

import sqlalchemy as sa

from axis.addresses import get_server_name
from axis.errors import AxisError, describe_io_error
from axis.operations.alerts.recipients import load_mail_settings
from axis.operations.alerts.send import AlertSender
from axis.operations.doctor.values import get_problem_subject
from axis.proxy import DIRECT, choose_proxy
from axis.services.installation.alarms import replace_alarms
from axis.services.installation.http import RequestFailedError, send_request
from axis.services.peers.links import list_peers
from axis.services.systems.webhooks.addresses import validate_webhook_url
from axis.services.systems.webhooks.transport import build_address_check
from axis.settings import Settings
from axis.trust.tls import create_client_context

UNREACHABLE_CODES: Final = {
    "mail": "doctor.mail-unreachable",
    "webhook": "doctor.webhook-unreachable",
    "witness": "doctor.witness-unreachable",
    "tsa": "doctor.tsa-unreachable",
    "revocation": "doctor.revocation-unreachable",
    "portal": "doctor.portal-unreachable",
    "openid": "doctor.openid-unreachable",
    "proxy": "doctor.proxy-unreachable",
}
_CLOCK_CODE: Final = "clock.disagrees"
_SITE_CODE: Final = "doctor.site-unreachable"
NGINX_SITE: Final = Path("/etc/nginx/sites-enabled/axis")
PROBE_CODES: Final = frozenset({*UNREACHABLE_CODES.values(), _CLOCK_CODE, _SITE_CODE})
_MAX_SKEW_S: Final = 180
_TIMEOUT_S: Final = 15.0
_MAX_THREADS: Final = 32
#: Any other status is a sign of life, because most of these servers expect another method.
_OUTAGE_STATUSES: Final = frozenset({502, 503, 504})


@dataclass(frozen=True, slots=True)
class SupportingServer:
    """A server that the axis uses, but does not need for local deliveries."""

    kind: str
    name: str  #: it is shown in alerts, and therefore has no secret
    url: str = ""
    proxy: str = DIRECT
    ca: str = ""


def probe_supporting_servers(engine: sa.Engine, settings: Settings, now: datetime) -> bool:
    """Raise an alarm for each server that does not answer, and return whether any has come back."""
    if settings.is_drill:  # it uses none of them
        return replace_alarms(engine, PROBE_CODES, [], now=now)
    settings = load_mail_settings(engine, settings)
    servers = list({(s.kind, s.name): s for s in _iter_servers(settings)}.values())
    skews: dict[str, float] = {}
    with ThreadPoolExecutor(_MAX_THREADS) as pool:
        results = pool.map(partial(_probe, settings, skews), servers)
    failures = dict(zip(servers, results, strict=True))
    for peer in list_peers(engine):
        proxy = settings.peer.proxy or settings.proxy.select(peer.url)
        link = SupportingServer("link", peer.system_id, peer.url, proxy)
        failures[link] = peer.failure if peer.failed_at else None
    problems = [(each, get_problem_subject(each)) for each in _iter_problems(settings, failures)]
    # Nothing on a machine can tell that all of it has started with the same wrong time.
    if skews and abs(skew := min(skews.values(), key=abs)) > _MAX_SKEW_S:
        error = AxisError(
            _CLOCK_CODE, names=", ".join(sorted(skews)), minutes=round(abs(skew) / 60)
        )
        problems.append((error, "axis"))
    if reason := _probe_public_address(settings):
        problems.append((AxisError(_SITE_CODE, url=settings.gateway.url, reason=reason), "axis"))
    return replace_alarms(engine, PROBE_CODES, problems, now=now)


def _iter_servers(settings: Settings) -> Iterator[SupportingServer]:
    def build(
        kind: str, url: str, *, name: str = "", proxy: str = "", ca: str = ""
    ) -> SupportingServer:
        with suppress(ValueError):  # the probe reports a malformed address
            proxy = proxy or settings.proxy.select(url)
        return SupportingServer(kind, name or get_server_name(url), url, proxy, ca)

    notary, portal, trust = settings.notary, settings.portal, settings.trust
    if settings.alerts.smtp_host:
        yield SupportingServer("mail", get_server_name(settings.alerts.smtp_host))
    for url in settings.alerts.webhooks:
        with suppress(AxisError):  # the check of the recipients reports an invalid address
            # A request to the webhook's own path might be taken for an alert.
            root = f"https://{get_server_name(validate_webhook_url(url))}/"
            yield build("webhook", root, ca=settings.courier.ca)
    for url, _, key in (text.strip().partition(" ") for text in notary.witnesses):
        yield build("witness", f"{url.rstrip('/')}/add-checkpoint", name=key.partition("+")[0])
    for url in (*trust.ocsp_urls, *trust.crl_urls, *notary.tsa_crl_urls):
        yield build("revocation", url)
    if notary.tsa_url:
        yield build("tsa", notary.tsa_url)
    if url := portal.forward_url:
        yield build("portal", url, name="portal", proxy=portal.forward_proxy, ca=portal.forward_ca)
    if settings.console.openid_issuer:
        yield build("openid", settings.console.openid_issuer)


def _probe(settings: Settings, skews: dict[str, float], server: SupportingServer) -> str | None:
    """Return the reason why a server does not answer, or None. ``skews`` gets its clock's lead."""
    try:
        if server.kind == "mail":  # it does not sign in, because a wrong password locks accounts
            with AlertSender(settings).connect_to_mail_server():
                return None
        ca = settings.path(server.ca) if server.ca else None
        is_webhook = server.kind == "webhook"
        response = send_request(
            server.url,
            method="HEAD",
            proxy=server.proxy,
            max_bytes=0,
            timeout_s=_TIMEOUT_S,
            tls=create_client_context(ca, with_system=True) if ca else None,
            check_address=build_address_check(server.url, settings) if is_webhook else None,
        )
        status, date = response.status, parsedate_tz(response.headers.get("Date", ""))
        if date and "Age" not in response.headers:  # a cache repeats an earlier date
            with suppress(ValueError, OverflowError):
                skews[server.name] = mktime_tz(date) - time.time()
        if status in _OUTAGE_STATUSES and not is_webhook:
            raise RequestFailedError(f"the server returned HTTP status {status}")
    except AxisError as error:
        return None if error.code == "alert.settings" else error.refusal.text()
    except (OSError, ValueError) as error:
        return describe_io_error(error)
    return None


def _probe_public_address(settings: Settings) -> str | None:
    """Return why this machine's nginx does not lead to a gateway that answers, or None."""
    url = urlsplit(settings.gateway.url)
    if url.scheme != "https" or not NGINX_SITE.exists():
        return None
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # the certificate has a check of its own
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    local, host = f"https://127.0.0.1:{url.port or 443}/health", {"Host": url.netloc}
    try:
        status = send_request(
            local, headers=host, proxy=DIRECT, max_bytes=0, timeout_s=_TIMEOUT_S, tls=tls
        ).status
    except RequestFailedError as error:
        return str(error)
    return f"the server returned HTTP status {status}" if status in _OUTAGE_STATUSES else None


def _iter_problems(
    settings: Settings, failures: Mapping[SupportingServer, str | None]
) -> Iterator[AxisError]:
    """Yield a problem for each failed server, or a single one for the proxy in front of them."""
    routes: dict[str, dict[SupportingServer, str | None]] = defaultdict(dict)
    for server, failure in failures.items():
        proxy = None
        with suppress(AxisError, ValueError):
            proxy = choose_proxy(server.url, server.proxy)
        routes[proxy.url if proxy else ""][server] = failure
    for url, behind in routes.items():
        # A link may take a minute to notice an outage, so only its failure is evidence.
        known = [failure for server, failure in behind.items() if failure or server.kind != "link"]
        if url and known and (reason := _find_proxy_failure(settings, url, known)):
            names = ", ".join(dict.fromkeys(server.name for server in behind))
            yield AxisError(UNREACHABLE_CODES["proxy"], proxy=url, servers=names, reason=reason)
            continue
        for server, reason in behind.items():
            if reason and server.kind in UNREACHABLE_CODES:
                yield AxisError(UNREACHABLE_CODES[server.kind], servers=server.name, reason=reason)


def _find_proxy_failure(settings: Settings, url: str, failures: list[str | None]) -> str | None:
    """Return why a proxy is at fault, given the failure of each server behind it."""
    if not all(failures):
        return None
    # A proxy also answers with an error, or not at all, for a single server that is down.
    if len(failures) > 1 and all(url in (failure or "") for failure in failures):
        return failures[0]
    return _probe(settings, {}, SupportingServer("proxy", url, url))
