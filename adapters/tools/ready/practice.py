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
    build_country,
    issue_certificates,
    issue_tokens,
    read_signer,
)
from adapters.tools.demo.country import CENTRE, COMMUNES, OFFICES, PROVINCE, SYSTEMS
from adapters.tools.demo.installation import be_quiet
from adapters.tools.documents import document
from adapters.tools.ready.hub_recorder import serve_hub_recorded
from adapters.tools.ready.recorder import begin_records, end_interruptions, serve_recorded
from axis.directory.reorganisations import Act, Successor
from axis.directory.values import SuccessionKind, micros
from axis.envelope.types.folder import files_of, folder_of
from axis.envelope.types.registry import SYSTEM as TAKER
from axis.envelope.types.registry import State
from axis.envelope.writer import encode
from axis.sections import MetricSettings
from axis.services.installation.key_files import write_key_file
from axis.services.installation.resources import open_database
from axis.services.ledger import signing
from axis.services.message_types.registry import add_type, change_state
from axis.services.message_types.subscribers import declare_for
from axis.services.offices.changes import import_offices, reorganise
from axis.services.systems.credentials import add_secret
from axis.services.systems.policies import set_signature_policy
from axis.settings import (
    AmqpSettings,
    CourierSettings,
    GatewaySettings,
    HubSettings,
    RelaySettings,
    Settings,
)
from axis.trust.pki import KeyKind, issue, write_crls
from axis.trust.registry import SignaturePolicy
from axis.trust.sign import Signer, signer_of
from axis.workers.serve.prepare import prepare
from axis.workers.serve.processes import processes_of, serve_courier
from axis.workers.serve.supervise import Supervisor

#: The vendor's system, and the offices that it acts for.
SYSTEM: Final = "practice"
#: An office that was merged into :data:`COMMUNE`; documents still arrive under its code.
MERGED: Final = COMMUNES[1]
COMMUNE: Final = COMMUNES[0]
OURS: Final = (PROVINCE, COMMUNE, MERGED)


def crowd(count: int) -> tuple[str, ...]:
    """Return the codes of communes without a system, for documents with many recipients."""
    return tuple(f"000.{10 + n % 90}.{2 + n // 90:02}.H41" for n in range(count))


CROWD: Final = crowd(90)  #: communes that exist in every practice axis

BY: Final = "practice"
_PROCESSES: Final[Sequence[str]] = ("notary", "clock", "relay-0")

#: Total validity period of a certificate that is about to expire.
_DAYS: Final = 30


class Api(StrEnum):
    """The API that the vendor's system uses."""

    HTTP = "http"
    VXP = "vxp"
    AMQP = "amqp"
    WEBHOOK = "webhook"  #: notified by webhook; fetches through the HTTP API


class PracticeAxis:
    """A test installation that connects the vendor's system to a simulated office.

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
        courier: CourierSettings = CourierSettings(),  # noqa: B008  it is immutable
    ) -> None:
        """Open the axis in a folder, or create it there.

        Raises:
            AxisError: the files there cannot be used.
        """
        self.api = Api.HTTP  #: see :func:`adapters.tools.ready.connecting.connect_system`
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
        prepare(self.settings)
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
        files = [certificates / "offices" / f"{CENTRE}.{suffix}" for suffix in ("pem", "key")]
        self.signers = {CENTRE: read_signer(*files)}
        log_key = signing.signer_of(self.settings, now.year).verifier
        (self.connect / "log.vkey").write_text(f"{log_key}\n", encoding="utf-8")
        report = document(time.time_ns(), PROVINCE, [CENTRE], subject="Báo cáo")  # new in each run
        (self.connect / "unsigned.edxml").write_bytes(encode(report, {"1": b"content"}))
        self._workers: Supervisor | None = None
        self._apis: Supervisor | None = None

    @property
    def url(self) -> str:
        """The address of the practice axis."""
        gateway = self.settings.gateway
        return f"http://{gateway.host}:{gateway.port}"

    def allow_unsigned(self, *, allowed: bool) -> None:
        """Set whether the vendor's system may submit unsigned packages, as legacy systems do."""
        now = datetime.now(UTC)
        set_signature_policy(
            self.engine,
            SYSTEM,
            SignaturePolicy.LEGACY_UNSIGNED if allowed else SignaturePolicy.STRICT,
            until=now + timedelta(days=365),
            reason="axis ready",
            now=now,
        )

    def start(self) -> None:
        """Start the worker and API processes of the practice axis."""
        begin_records(self.settings)
        targets = processes_of(self.settings, adapter_processes)
        workers = {name: targets[name] for name in _PROCESSES}
        self._workers = Supervisor(self.settings, workers, before=be_quiet)
        self._workers.start()
        self.start_apis()

    def start_apis(self) -> None:
        """Start the API processes unless they are already running."""
        if self._apis is None:
            apis = {"gateway": serve_recorded}
            if self.api is Api.AMQP:
                apis["hub"] = serve_hub_recorded
            elif self.api is Api.WEBHOOK:
                apis["courier"] = serve_courier
            self._apis = Supervisor(self.settings, apis, before=be_quiet)
            self._apis.start()

    def stop_apis(self) -> None:
        """Stop the API processes, while the Government Office can still send documents."""
        if self._apis is not None:
            self._apis.stop()
            self._apis = None

    def stop(self) -> None:
        """Stop the processes and close the database."""
        self.stop_apis()
        if self._workers is not None:
            self._workers.stop()
        self.engine.dispose()

    def new_signer(self, *, valid: timedelta) -> Signer:
        """Create a signer of the Government Office whose certificate expires soon."""
        now = datetime.now(UTC).replace(microsecond=0)
        begins = now + valid - timedelta(days=_DAYS)
        key, certificate = issue(
            self.settings.path("certs"), name=CENTRE, now=begins, kind=KeyKind.P256, days=_DAYS
        )
        bind_certificates(self.engine, [(certificate, [CENTRE])], now=now)
        return signer_of(key, certificate)

    def add_offices(self, codes: Sequence[str]) -> None:
        """Add communes without a system, unless they already exist."""
        if len(codes) > len(CROWD):
            rows = f"code,name,level,parent_code,kind\n{_rows(codes)}".encode()
            now = datetime.now(UTC)
            import_offices(self.engine, rows, source="axis ready", by=BY, now=now)

    def let_tasks_come(self) -> None:
        """Activate the message type ``task`` and subscribe the vendor's system to it."""
        now, files = datetime.now(UTC), files_of(folder_of("task", "1"))
        if add_type(self.engine, self.settings, files, name="task", version="1", now=now):
            change_state(self.engine, "task/1", State.ACTIVE, now=now)
        declare_for(self.engine, "task/1", TAKER, SYSTEM, takes=True, now=now)

    def _create(self, now: datetime) -> None:
        """Create the offices with their systems, certificates and credentials."""
        centre = next(system for system in SYSTEMS if CENTRE in system.offices)
        ours = ConnectedSystem(system_id=SYSTEM, name="eOffice", offices=OURS)
        build_country(self.engine, OFFICES + _rows(CROWD), [centre, ours], now=now)
        issued = issue_certificates(
            self.engine,
            self.settings.path("certs"),
            {CENTRE: [CENTRE], SYSTEM: OURS},
            name="Practice",
            now=now,
        )
        merger = Act(
            kind=SuccessionKind.MERGE,
            old=(MERGED,),
            new=(Successor(code=COMMUNE),),
            at=micros(now + timedelta(seconds=1)),
            legal_basis="axis ready",
        )
        reorganise(self.engine, merger, by=BY, now=now)
        self.connect.mkdir(mode=0o700)
        for file, name in zip(issued[SYSTEM], ("office.pem", "office.key"), strict=True):
            shutil.copy(file, self.connect / name)
        token = issue_tokens(self.engine, self.settings, [SYSTEM])[SYSTEM]
        write_key_file(self.connect / "token", token.encode())
        secret = secrets.token_hex(32).encode()
        add_secret(
            self.engine,
            self.settings,
            SYSTEM,
            secret,
            days=None,
            rotate=False,
            note="axis ready",
            by=BY,
            now=now,
        )
        write_key_file(self.connect / "secret", secret)


def courier_settings(settings: Settings) -> CourierSettings:
    """Return the webhook settings for the practice axis, which also allow loopback URLs."""
    courier = settings.courier
    return CourierSettings(
        allow=(*courier.allow, "127.0.0.0/8", "::1/128"),
        ca=str(settings.path(courier.ca).absolute()) if courier.ca else "",
    )


def _rows(codes: Sequence[str]) -> str:
    return "".join(
        f"{code},UBND xã luyện tập {number},commune,{PROVINCE},committee\n"
        for number, code in enumerate(codes, 1)
    )
