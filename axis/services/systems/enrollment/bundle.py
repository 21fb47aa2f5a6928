"""Build the bundle with which an office's agent enrolls."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass

import sqlalchemy as sa
import tomli_w
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from axis.errors import AxisError
from axis.services.certificates.trust_source import open_trust_folder
from axis.services.ledger.checkpoints import get_latest_log
from axis.services.ledger.signing import load_log_signer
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


def prepare_enrollment_bundle(
    engine: sa.Engine, settings: Settings, *, office: str, url: str, ca: Iterable[x509.Certificate]
) -> EnrollmentBundle:
    """Collect everything for a bundle except its code, without changing anything.

    Raises:
        AxisError: the ledger has no log yet, or its key or a trust file cannot be read.
        AxisError: ``enrollment.bad-url``: ``url`` is not an HTTP or HTTPS address.
    """
    if not re.fullmatch(r"https?://[^\s/@]+(/\S*)?", url):
        raise AxisError("enrollment.bad-url", url=url.rpartition("@")[2][:200])
    material = open_trust_folder(settings).current()
    return EnrollmentBundle(
        url=url,
        office=office,
        log_key=str(load_log_signer(settings, get_latest_log(engine)).verifier),
        ca="".join(encode_as_pem(ca)),
        crl_urls=list(settings.trust.crl_urls),
        anchors=encode_as_pem(material.anchors),
        intermediates=encode_as_pem(material.intermediates),
    )


def derive_agent_system_id(office_code: str) -> str:
    """Return the default id of the system of an office's agent."""
    return "agent-" + "".join(letter if letter.isalnum() else "-" for letter in office_code.lower())


def encode_as_pem(certificates: Iterable[x509.Certificate]) -> list[str]:
    """Encode each certificate in PEM format."""
    return [certificate.public_bytes(Encoding.PEM).decode() for certificate in certificates]
