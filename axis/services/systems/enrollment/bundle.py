"""Build the bundle with which an office's agent enrolls."""

from __future__ import annotations

import io
import re
import zipfile
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from datetime import datetime

import sqlalchemy as sa
import tomli_w
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from axis.addresses import has_credentials, redact_address
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeLevel, OfficeState
from axis.envelope.filenames import make_safe_filenames
from axis.errors import AxisError
from axis.services.certificates.trust_source import open_trust_folder
from axis.services.ledger.checkpoints import get_latest_log
from axis.services.ledger.signing import load_ledger_key
from axis.settings import Settings


@dataclass(frozen=True, slots=True, kw_only=True)
class EnrollmentBundle:
    """The address and public trust data that an agent needs. Certificates are in PEM."""

    url: str
    office: str
    log_key: str
    ca: str  #: verifies the axis's TLS certificate; empty if a public CA issued it
    crl_urls: Sequence[str]
    anchors: Sequence[str]
    intermediates: Sequence[str]

    def encode(self, code: str) -> bytes:
        """Return the bundle's file, including the secret one-time code."""
        fields = {"url": self.url, "office": self.office, "code": code} | asdict(self)
        return tomli_w.dumps(fields).encode()

    def encode_archive(self, codes: Mapping[str, str]) -> bytes:
        """Return a ZIP archive with a bundle for each office, given their one-time codes."""
        with zipfile.ZipFile(written := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
            names = make_safe_filenames([f"{office}.toml" for office in codes])
            for name, (office, code) in zip(names, codes.items(), strict=True):
                archive.writestr(name, replace(self, office=office).encode(code))
        return written.getvalue()


def prepare_enrollment_bundle(
    engine: sa.Engine, settings: Settings, *, office: str, url: str, ca: Iterable[x509.Certificate]
) -> EnrollmentBundle:
    """Collect everything for a bundle except its code, without changing anything.

    Raises:
        AxisError: the ledger has no log yet, or its key or a trust file cannot be read.
        AxisError: ``enrollment.bad-url``: ``url`` is not an HTTP or HTTPS address.
    """
    if has_credentials(url) or not re.fullmatch(r"https?://[^\s/@]+(/\S*)?", url):
        raise AxisError("enrollment.bad-url", url=redact_address(url)[:200])
    material = open_trust_folder(settings).current()
    return EnrollmentBundle(
        url=url,
        office=office,
        log_key=str(load_ledger_key(engine, settings, get_latest_log(engine))),
        ca="".join(encode_as_pem(ca)),
        crl_urls=list(settings.trust.crl_urls),
        anchors=encode_as_pem(material.anchors),
        intermediates=encode_as_pem(material.intermediates),
    )


def derive_agent_system_id(office_code: str) -> str:
    """Return the default id of the system of an office's agent."""
    return "agent-" + "".join(letter if letter.isalnum() else "-" for letter in office_code.lower())


def plan_commune_systems(directory: Directory, code: str, now: datetime) -> dict[str, str]:
    """Map the code of each commune below an office to a system id, unless it has its own system.

    Raises:
        OfficeUnknownError: there is no such office now.
        AxisError: ``enrollment.no-communes``: there is no such commune.
    """
    systems, pending = {}, [directory.require_office(code, now).office_id]
    acting = (directory.get_office_system(r.office_id, now) for r in directory.iter_records())
    served = Counter(system.system_id for system in acting if system)
    while pending:
        for child_id in directory.iter_children(pending.pop(), now):
            child, own = (
                directory.get_office(child_id, now),
                directory.get_office_system(child_id, now),
            )
            if child is None or child.state is not OfficeState.ACTIVE or not child.code:
                continue
            if child.level is not OfficeLevel.COMMUNE:
                pending.append(child_id)
            elif own is None or served[own.system_id] > 1 or directory.is_peer(own.system_id):
                systems[child.code] = derive_agent_system_id(child.code)
    if not systems:
        raise AxisError("enrollment.no-communes", code=code)
    return dict(sorted(systems.items()))


def encode_as_pem(certificates: Iterable[x509.Certificate]) -> list[str]:
    """Encode each certificate in PEM format."""
    return [certificate.public_bytes(Encoding.PEM).decode() for certificate in certificates]
