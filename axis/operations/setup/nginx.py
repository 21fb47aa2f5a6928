"""Install the TLS certificate and the nginx site, and check the axis's public address."""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from cryptography import x509

from axis.durable import write_durably
from axis.operations.alerts.probes import NGINX_SITE
from axis.operations.doctor.trust import TLS_CHAIN
from axis.operations.setup.answers import parse_host
from axis.operations.setup.machine import LOCAL_UNITS, SITE_TEMPLATE, run_program, start_unit
from axis.settings import Settings
from axis.trust.names import shorten_attribute

TLS_KEY: Final = Path("/etc/axis/tls/key.pem")
_SITE: Final = Path("/etc/nginx/sites-available/axis")


def is_behind_local_proxy(settings: Settings) -> bool:
    """Return whether nginx on this machine is meant to terminate TLS."""
    return "127.0.0.1" in settings.gateway.proxies and Path("/usr/sbin/nginx").exists()


def needs_certificate() -> bool:
    """Return whether the nginx site uses a certificate file that is missing."""
    site = _SITE if _SITE.exists() else SITE_TEMPLATE
    return str(TLS_CHAIN) in site.read_text("utf-8") and not TLS_CHAIN.exists()


def check_site(url: str) -> None:
    """Request the axis's public address from this machine's nginx, and verify the certificate."""
    trust = f"--cacert {TLS_CHAIN}" if TLS_CHAIN.exists() else "--insecure"
    options = f"-fsS --retry 5 --retry-all-errors --connect-to ::127.0.0.1: {trust}"
    run_program(
        "curl", *options.split(), "--proto", "=http,https", "--url", f"{url.rstrip('/')}/health"
    )


def has_new_issuer(old_chain: bytes, new_chain: bytes | None) -> bool:
    """Return whether clients that trust only the old chain's CA would refuse the new certificate.

    None stands for a new self-signed certificate.
    """
    with suppress(ValueError):  # no client can have used an unreadable certificate
        return _identify_issuer(old_chain) != (new_chain and _identify_issuer(new_chain))
    return False


def _identify_issuer(chain: bytes) -> object:
    leaf = x509.load_pem_x509_certificate(chain)
    if leaf.issuer == leaf.subject:
        return leaf  # clients trust exactly this certificate
    values = (extension.value for extension in leaf.extensions)
    keys = [v.key_identifier for v in values if isinstance(v, x509.AuthorityKeyIdentifier)]
    return leaf.issuer, keys


def install_certificate(files: tuple[bytes, bytes] | None, host: str) -> None:
    """Install a chain and its key for nginx, or create a self-signed certificate."""
    TLS_KEY.parent.mkdir(exist_ok=True)
    if files is None:
        name = f"{'IP' if re.fullmatch(r'[0-9.]+', host) else 'DNS'}:{host}"
        both = run_program(
            *("openssl", "req", "-x509", "-newkey", "rsa:3072", "-noenc", "-days", "365"),
            *("-subj", f"/CN={shorten_attribute(host)}"),
            *("-addext", f"subjectAltName={name}", "-keyout", "-"),
        ).encode()
        key, start, rest = both.partition(b"-----BEGIN CERTIFICATE-----")
        files = start + rest, key
    TLS_CHAIN.unlink(missing_ok=True)  # after a crash, the certificate is requested again
    write_durably(TLS_KEY, files[1], mode=0o600)
    write_durably(TLS_CHAIN, files[0], mode=0o644)


def enable_restarts() -> None:
    """Have systemd restart a failed nginx that serves the axis, which Debian's unit does not."""
    if NGINX_SITE.exists():
        text = b"[Service]\nRestart=on-failure\nRestartSec=5\n"
        write_durably(LOCAL_UNITS / "nginx.service.d/axis.conf", text, mode=0o644)


def enable_site(host: str) -> None:
    """Enable the nginx site. An existing site keeps the administrator's changes."""
    if not _SITE.exists():
        text = SITE_TEMPLATE.read_text("utf-8").replace("truc.example.vn", parse_host(host))
        write_durably(_SITE, text.encode(), mode=0o644)
    with suppress(FileExistsError):
        NGINX_SITE.symlink_to(_SITE)
    run_program("nginx", "-t")
    enable_restarts()
    run_program("systemctl", "daemon-reload")
    start_unit("nginx", "reload-or-restart")
