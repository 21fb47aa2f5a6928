"""Helpers for the tests of the console's pages for systems, certificates and enrollments."""

from __future__ import annotations

import base64
import tomllib
from datetime import UTC, datetime

import msgspec
import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding

from adapters.agent import enrollment
from axis.directory.snapshot import Directory
from axis.services.ledger.signing import create_missing_keys
from axis.services.offices.queries import load_current_directory
from axis.services.systems.credentials import load_credentials
from axis.services.systems.enrollment.request import verify_enrollment_request
from axis.services.systems.enrollment.steps import offer_enrollment, submit_enrollment_request
from axis.store.engine import transaction
from axis.store.ledger import insert_log
from axis.trust.access.credentials import CredentialSnapshot
from axis.trust.access.tokens import generate_token
from axis.trust.certificates import Certificate
from axis.trust.keys import PrivateKey
from axis.trust.pki import KeyKind, generate_key, issue_certificate
from axis.trust.sign import Signer
from tests.support.admin_console import AdminConsole, Client, Page

#: A commune of the province H41 that has no system.
COMMUNE = "000.09.09.H41"


def now() -> datetime:
    return datetime.now(UTC)


def read_directory(console: AdminConsole) -> Directory:
    return load_current_directory(console.axis.engine)


def read_credentials(console: AdminConsole) -> CredentialSnapshot:
    """Return the credentials as the APIs see them."""
    return load_credentials(console.axis.engine, None, elapsed=0).credentials


def issue(console: AdminConsole, name: str = "UBND xã Mới") -> tuple[PrivateKey, Certificate]:
    """Issue a certificate from the installation's CA without registering it."""
    authority = console.axis.settings.path("certs")
    return issue_certificate(authority, name=name, now=now(), kind=KeyKind.P256)


def as_upload(certificate: Certificate, field: str = "file") -> dict[str, tuple[str, bytes]]:
    return {field: ("chứng thư.pem", certificate.x509.public_bytes(Encoding.PEM))}


def get_digest(console: AdminConsole, code: str) -> str:
    """Return the fingerprint of the certificate with which an office of the installation signs."""
    return console.axis.signers[code].certificate.sha256.hex()


def find_link(page: Page, path: str) -> str:
    """Return the page's first link to a path, with its query."""
    return page.find(f"//main//a[contains(@href, '{path}')]/@href")[0].removeprefix("/console")


def start_ledger(console: AdminConsole) -> None:
    """Create the ledger's key and log, whose public key an enrollment bundle contains."""
    create_missing_keys(console.axis.settings)
    with transaction(console.axis.engine) as connection:
        insert_log(connection, now().year, None)


class EnrollingAgent:
    """An office's agent that enrolls with a bundle from the console."""

    def __init__(self, console: AdminConsole, registrar: Client, office: str, **values) -> None:
        result = registrar.carry_out(
            "/admin/enrollment/new", office=office, url="https://truc.invalid", **values
        )
        content = base64.b64decode(result.find("//a[@download]/@href")[0].partition(",")[2])
        self.bundle = msgspec.convert(
            tomllib.loads(content.decode()), enrollment.AgentEnrollmentBundle
        )
        self.id = self.bundle.code.split("_")[1]
        self.engine = console.axis.engine
        self.key, self.token = generate_key(KeyKind.P256), generate_token().text

    def ask(self, signer: Signer | None = None):
        """Send the request: with a certificate if there is a signer, or else with a CSR."""
        if signer is None:
            sent = enrollment._build_request_with_csr(self.key, self.bundle, self.token)
        else:
            sent = enrollment.build_request_with_certificate(self.bundle.code, signer, self.token)
        return _submit_request(self.engine, self.bundle.code, sent)


def request_enrollment(engine: sa.Engine, office: str, system_id: str) -> str:
    """Create an enrollment whose signing request waits for approval, and return its id."""
    code = offer_enrollment(
        engine, office_code=office, system_id=system_id, by="test", now=now(), days=7
    )
    bundle = enrollment.AgentEnrollmentBundle(url="", office=office, code=code.text, log_key="")
    key, token = generate_key(KeyKind.P256), generate_token().text
    _submit_request(engine, code.text, enrollment._build_request_with_csr(key, bundle, token))
    return code.id


def _submit_request(engine: sa.Engine, code: str, sent: dict[str, str]):
    fields = {"request": None, "certificate": None} | sent
    return submit_enrollment_request(
        engine,
        code,
        lambda: verify_enrollment_request(**fields, now=now()),
        now=now(),
        token_days=365,
    )
