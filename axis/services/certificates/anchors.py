"""Install CA certificates in the trust folders, where running processes notice them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding

from axis.bilingual import localize
from axis.durable import create_folder, write_durably
from axis.formats.spelling import fold_diacritics
from axis.services.certificates.trust_source import open_trust_folder
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.review import review_change
from axis.trust.anchors import load_authority_bundle
from axis.trust.certificates import get_common_name
from axis.trust.effects import RightChange
from axis.trust.links import PathCertificate


@dataclass(frozen=True, slots=True, kw_only=True)
class InstalledAuthority:
    """A CA certificate and its file in a trust folder."""

    subject: str
    sha256: str
    file: str


def install_authorities(
    engine: sa.Engine,
    settings: Settings,
    files: Sequence[Path],
    fingerprints: Sequence[str],
    *,
    now: datetime,
) -> list[InstalledAuthority]:
    """Install the certificates in some files, unless they are installed already.

    Raises:
        AxisError: a certificate is unusable, or a root is not confirmed. Nothing was installed.
    """
    loaded, installed = open_trust_folder(settings).load(), []
    bundle = load_authority_bundle(files, loaded.material, now=now)
    bundle.require_confirmed(fingerprints)
    with transaction(engine) as connection:
        review_change(connection, *map(_describe_trust, (*bundle.anchors, *bundle.intermediates)))
    # Roots come last, because the relay refuses packages if it knows a root but not their issuer.
    for folder, links in (
        (settings.path(settings.trust.intermediates), bundle.intermediates),
        (settings.path(settings.trust.anchors), bundle.anchors),
    ):
        known = {c: f.path for f in loaded.files if f.path.parent == folder for c in f.certificates}
        for link in links:
            sha256 = link.fingerprint.hex()
            if (path := known.get(link.certificate)) is None:
                words = re.findall("[a-z0-9]+", fold_diacritics(get_common_name(link.name)).lower())
                path = folder / f"{'-'.join(words)[:60] or 'ca'}-{sha256[:16]}.pem"
                create_folder(folder)
                write_durably(path, link.certificate.public_bytes(Encoding.PEM), mode=0o644)
            installed.append(InstalledAuthority(subject=link.name, sha256=sha256, file=str(path)))
    return installed


def _describe_trust(link: PathCertificate) -> RightChange:
    named = f"{link.name} (SHA-256 {link.fingerprint.hex()})."
    return RightChange(
        commands=("cert trust", "cert register"),  # it lets registered certificates sign
        text=localize("A CA is trusted: {named}", named=named),
        key=link.fingerprint.hex(),
        is_national=True,
    )
