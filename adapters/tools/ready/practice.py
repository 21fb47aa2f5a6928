"""Set up the practice axis against which a vendor tests its system.

Its offices, keys and credentials are kept between runs.
"""

from __future__ import annotations

import secrets
import shutil
import time
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from pathlib import Path
from typing import Final

import msgspec

from adapters import processes as adapter_processes
from adapters.tools.country import (
    ConnectedSystem,
    bind_certificates,
    enable_bundled_type,
    issue_certificates,
    issue_tokens,
    populate_directory,
    read_signer,
)
from adapters.tools.demo.country import COMMUNES, GOVERNMENT_OFFICE, OFFICES_CSV, PROVINCE, SYSTEMS
from adapters.tools.demo.installation import disable_logging
from adapters.tools.documents import build_document_envelope
from adapters.tools.ready.hub_recorder import run_recording_hub
from adapters.tools.ready.recorder import (
    clear_request_log,
    end_interruptions,
    run_recording_gateway,
)
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.values import SuccessionKind, to_micros
from axis.envelope.writer import encode_package
from axis.sections import MetricSettings
from axis.services.installation.key_files import write_key_file
from axis.services.installation.resources import open_database
from axis.services.ledger import signing
from axis.services.offices.changes import import_offices, reorganise_offices
from axis.services.systems.credentials import add_shared_secret
from axis.services.systems.policies import set_signature_policy
from axis.settings import (
    AmqpSettings,
    GatewaySettings,
    HubSettings,
    RelaySettings,
    Settings,
    WebhookSenderSettings,
)
from axis.trust.pki import KeyKind, issue_certificate, write_crls
from axis.trust.registry import SignaturePolicy
from axis.trust.sign import Signer, create_signer
from axis.workers.serve.prepare import prepare_installation
from axis.workers.serve.processes import get_process_targets, serve_webhook_sender
from axis.workers.serve.supervise import ProcessSupervisor

#: The vendor's system, and the offices that it acts for.
VENDOR_SYSTEM: Final = "practice"
#: An office that was merged into :data:`COMMUNE`; documents still arrive under its code.
MERGED_OFFICE: Final = COMMUNES[1]
COMMUNE: Final = COMMUNES[0]
VENDOR_OFFICES: Final = (PROVINCE, COMMUNE, MERGED_OFFICE)


def generate_commune_codes(count: int) -> tuple[str, ...]:
    """Generate office codes for communes that have no system.

    They are used to address documents to many recipients.
    """
    return tuple(f"000.{10 + n % 90}.{2 + n // 90:02}.H41" for n in range(count))


UNCONNECTED_COMMUNES: Final = generate_commune_codes(
    90
)  #: communes that exist in every practice axis

PRACTICE_ACTOR: Final = "practice"
_WORKER_PROCESSES: Final[Sequence[str]] = ("notary", "clock", "relay-0")

#: Total validity period of a certificate that is about to expire.
_CERTIFICATE_DAYS: Final = 30


class VendorApi(StrEnum):
    """The API that the vendor's system uses."""

    HTTP = "http"
    VXP = "vxp"
    AMQP = "amqp"
    WEBHOOK = "webhook"  #: notified by webhook; fetches through the HTTP API


class PracticeAxis:
    """A trial installation that connects a vendor's system to a simulated office.

    The simulated office is the Government Office.
    """

    def __init__(
        self,
        home: Path,
        *,
        broker_url: str,
        host: str,
        port: int,
        hub: HubSettings = HubSettings(),  # noqa: B008  it is immutable
        courier: WebhookSenderSettings = WebhookSenderSettings(),  # noqa: B008  it is immutable
    ) -> None:
        """Open the trial installation in a folder, creating it if necessary.

        Raises:
            AxisError: the files there cannot be used.
        """
        self.api = (
            VendorApi.HTTP
        )  #: see :func:`adapters.tools.ready.connecting.configure_vendor_system`
        now = datetime.now(UTC).replace(microsecond=0)
        self.connect = home / "connect"  #: folder with the files that the vendor's system needs
        done = self.connect / "done"
        if not done.exists():
            shutil.rmtree(home / "axis", ignore_errors=True)
            shutil.rmtree(self.connect, ignore_errors=True)
        self.settings = Settings(
            home=str(home / "axis"),
            amqp=AmqpSettings(url=broker_url),
            gateway=GatewaySettings(host=host, port=port),
            relay=RelaySettings(examiners=0),  # enough for one system, and quick to start
            metrics=MetricSettings(port=0),
            hub=hub,
            courier=courier,
        )
        prepare_installation(self.settings)
        self.settings.path("axis.toml").write_bytes(msgspec.toml.encode(self.settings))
        self.engine = open_database(self.settings.database_url)
        if not done.exists():
            self._create(now)
            done.touch()
        end_interruptions(self.settings)
        certificates = self.settings.path("certs")
        write_crls(certificates, now=now)
        for name in ("anchors", "intermediates", "crls"):  # for a system that verifies signatures
            kept = self.connect / "certs" / name
            shutil.copytree(certificates / name, kept, dirs_exist_ok=True)
        files = [
            certificates / "offices" / f"{GOVERNMENT_OFFICE}.{suffix}" for suffix in ("pem", "key")
        ]
        self.signers = {GOVERNMENT_OFFICE: read_signer(*files)}
        log_key = signing.load_log_signer(self.settings, now.year).verifier
        (self.connect / "log.vkey").write_text(f"{log_key}\n", encoding="utf-8")
        report = build_document_envelope(
            time.time_ns(), PROVINCE, [GOVERNMENT_OFFICE], subject="Báo cáo"
        )  # new in each run
        (self.connect / "unsigned.edxml").write_bytes(encode_package(report, {"1": b"content"}))
        self._workers: ProcessSupervisor | None = None
        self._apis: ProcessSupervisor | None = None

    @property
    def url(self) -> str:
        """The base URL of the trial installation."""
        gateway = self.settings.gateway
        return f"http://{gateway.host}:{gateway.port}"

    def allow_unsigned(self, *, allowed: bool) -> None:
        """Set whether the vendor's system may submit unsigned packages.

        Legacy systems do not sign their packages.
        """
        now = datetime.now(UTC)
        set_signature_policy(
            self.engine,
            VENDOR_SYSTEM,
            SignaturePolicy.LEGACY_UNSIGNED if allowed else SignaturePolicy.STRICT,
            until=now + timedelta(days=365),
            reason="axis ready",
            now=now,
        )

    def start(self) -> None:
        """Start the trial installation's worker and API processes."""
        clear_request_log(self.settings)
        targets = get_process_targets(self.settings, adapter_processes)
        workers = {name: targets[name] for name in _WORKER_PROCESSES}
        self._workers = ProcessSupervisor(self.settings, workers, before=disable_logging)
        self._workers.start()
        self.start_apis()

    def start_apis(self) -> None:
        """Start the API processes unless they are already running."""
        if self._apis is None:
            apis = {"gateway": run_recording_gateway}
            if self.api is VendorApi.AMQP:
                apis["hub"] = run_recording_hub
            elif self.api is VendorApi.WEBHOOK:
                apis["courier"] = serve_webhook_sender
            self._apis = ProcessSupervisor(self.settings, apis, before=disable_logging)
            self._apis.start()

    def stop_apis(self) -> None:
        """Stop the API processes.

        The simulated Government Office can still send documents.
        """
        if self._apis is not None:
            self._apis.stop()
            self._apis = None

    def stop(self) -> None:
        """Stop the processes and close the database."""
        self.stop_apis()
        if self._workers is not None:
            self._workers.stop()
        self.engine.dispose()

    def create_expiring_signer(self, *, valid: timedelta) -> Signer:
        """Create a signer whose certificate is about to expire.

        It signs for the simulated Government Office.
        """
        now = datetime.now(UTC).replace(microsecond=0)
        begins = now + valid - timedelta(days=_CERTIFICATE_DAYS)
        key, certificate = issue_certificate(
            self.settings.path("certs"),
            name=GOVERNMENT_OFFICE,
            now=begins,
            kind=KeyKind.P256,
            days=_CERTIFICATE_DAYS,
        )
        bind_certificates(self.engine, [(certificate, [GOVERNMENT_OFFICE])], now=now)
        return create_signer(key, certificate)

    def add_offices(self, codes: Sequence[str]) -> None:
        """Add any of the given communes that are missing from the directory.

        The new communes have no system.
        """
        if len(codes) > len(UNCONNECTED_COMMUNES):
            rows = f"code,name,level,parent_code,kind\n{_format_commune_rows(codes)}".encode()
            now = datetime.now(UTC)
            import_offices(self.engine, rows, source="axis ready", by=PRACTICE_ACTOR, now=now)

    def enable_task_messages(self) -> None:
        """Activate the ``task`` message type and subscribe the vendor's system to it."""
        now = datetime.now(UTC)
        enable_bundled_type(self.engine, self.settings, "task", [VENDOR_SYSTEM], now=now)

    def _create(self, now: datetime) -> None:
        """Create the offices with their systems, certificates and credentials."""
        centre = next(system for system in SYSTEMS if GOVERNMENT_OFFICE in system.offices)
        ours = ConnectedSystem(system_id=VENDOR_SYSTEM, name="eOffice", offices=VENDOR_OFFICES)
        populate_directory(
            self.engine,
            OFFICES_CSV + _format_commune_rows(UNCONNECTED_COMMUNES),
            [centre, ours],
            now=now,
        )
        issued = issue_certificates(
            self.engine,
            self.settings.path("certs"),
            {GOVERNMENT_OFFICE: [GOVERNMENT_OFFICE], VENDOR_SYSTEM: VENDOR_OFFICES},
            name="Practice",
            now=now,
        )
        merger = OfficeReorganisation(
            kind=SuccessionKind.MERGE,
            old=(MERGED_OFFICE,),
            new=(SuccessorOffice(code=COMMUNE),),
            at=to_micros(now + timedelta(seconds=1)),
            legal_basis="axis ready",
        )
        reorganise_offices(self.engine, merger, by=PRACTICE_ACTOR, now=now)
        self.connect.mkdir(mode=0o700)
        for file, name in zip(issued[VENDOR_SYSTEM], ("office.pem", "office.key"), strict=True):
            shutil.copy(file, self.connect / name)
        token = issue_tokens(self.engine, self.settings, [VENDOR_SYSTEM])[VENDOR_SYSTEM]
        write_key_file(self.connect / "token", token.encode())
        secret = secrets.token_hex(32).encode()
        add_shared_secret(
            self.engine,
            self.settings,
            VENDOR_SYSTEM,
            secret,
            days=None,
            rotate=False,
            note="axis ready",
            by=PRACTICE_ACTOR,
            now=now,
        )
        write_key_file(self.connect / "secret", secret)


def build_webhook_settings(settings: Settings) -> WebhookSenderSettings:
    """Return the webhook settings for the trial installation.

    They allow loopback URLs in addition to the configured addresses.
    """
    courier = settings.courier
    return WebhookSenderSettings(
        allow=(*courier.allow, "127.0.0.0/8", "::1/128"),
        ca=str(settings.path(courier.ca).absolute()) if courier.ca else "",
    )


def _format_commune_rows(codes: Sequence[str]) -> str:
    return "".join(
        f"{code},UBND xã luyện tập {number},commune,{PROVINCE},committee\n"
        for number, code in enumerate(codes, 1)
    )
