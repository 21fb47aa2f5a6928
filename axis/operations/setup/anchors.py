"""Keep the answers about the offices' CA, and install its certificates once the database exists."""

from __future__ import annotations

import os
import re
import tomllib
from pathlib import Path
from typing import Final

import msgspec
from cryptography.hazmat.primitives.serialization import Encoding

from axis.addresses import has_credentials, redact_address
from axis.durable import write_durably
from axis.errors import AxisError
from axis.operations.setup import machine, settings_file, upgrade
from axis.trust.anchors import AuthorityBundle
from axis.trust.certificates import parse_certificates
from axis.trust.links import parse_path_certificate

#: Confirmed certificates, which an interrupted setup installs in its next run.
_PENDING: Final = Path("/etc/axis/new-authorities.pem")


def parse_revocation_urls(text: str) -> dict[str, list[str]]:
    """Return the ``[trust]`` settings for a list of URLs. Those of CRLs end in ``.crl``."""
    settings: dict[str, list[str]] = {}
    for url in text.replace(",", " ").split():
        if has_credentials(url) or not re.fullmatch(r"https?://[\w.-]+(:\d{1,5})?(/\S*)?", url):
            raise AxisError("setup.revocation-url", url=redact_address(url)[:200])
        is_crl = url.lower().partition("?")[0].endswith(".crl")
        settings.setdefault("crl_urls" if is_crl else "ocsp_urls", []).append(url)
    return settings


def add_trust_settings(text: str, urls: dict[str, list[str]]) -> str:
    """Return a settings file with the URLs, or raise ``setup.conflict`` if it has other ones."""
    known = tomllib.loads(text).get("trust", {})
    if any(known.get(name, value) != value for name, value in urls.items()):
        raise AxisError("setup.conflict", options="--revocation")
    lines = msgspec.toml.encode({k: v for k, v in urls.items() if k not in known}).decode()
    if header := re.search(r"(?m)^\s*\[trust\].*\n", text):
        return text[: header.end()] + lines + text[header.end() :]
    return f"{text}\n[trust]\n{lines}" if lines else text


def save_answers(bundle: AuthorityBundle | None, urls: dict[str, list[str]]) -> None:
    """Store the answers. The settings file must exist, and a running axis restarts for new URLs."""
    if urls:
        settings_file.replace_settings(add_trust_settings(machine.CONFIG.read_text("utf-8"), urls))
        for unit in upgrade.list_process_units():
            machine.start_unit(unit, "try-restart")
    if bundle:
        links = (*bundle.anchors, *bundle.intermediates)
        pem = b"".join(link.certificate.public_bytes(Encoding.PEM) for link in links)
        write_durably(_PENDING, pem, mode=0o644)


def install_pending() -> None:
    """Run ``axis cert trust`` in the caller's name, so that roles and approvals apply."""
    if not _PENDING.exists():
        return
    links = map(parse_path_certificate, parse_certificates(_PENDING.read_bytes(), source="setup"))
    options = [f"--fingerprint={link.fingerprint.hex()}" for link in links]
    words = (str(machine.WRAPPER), "cert", "trust", str(_PENDING), *options, "--why=axis setup")
    try:
        machine.run_program(*words, env={"SUDO_UID": os.environ.get("SUDO_UID", "0")})
    except AxisError as error:
        if re.search(r"\b(admin|certificate)\.[a-z-]+: ", str(error.facts["reason"])):
            _PENDING.unlink()  # the next caller must not install what this one was refused
        raise
    _PENDING.unlink()
