"""Read the settings from one TOML file and ``AXIS_…`` environment variables.

``AXIS_DATABASE_URL`` overrides ``url`` in ``[database]``, and so on for every key of every section.
Unknown keys are refused, and secrets are configured only as paths of files. Relative paths are
relative to ``home``. The file is written only by people. If ``axis serve`` runs its own private
servers, it writes their settings to a second file next to it, which applies to keys that the first
one does not set.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote, urlsplit

import msgspec

from axis.errors import AxisError
from axis.formats.forms import as_saved, read_bytes, read_form
from axis.sections import (
    AccessSettings,
    AlertSettings,
    AttachmentSettings,
    BodiesSettings,
    DoctorSettings,
    LogSettings,
    MetricSettings,
    PeopleSettings,
    PolicySettings,
    ReportSettings,
    Section,
    TelemetrySettings,
    WitnessSettings,
    WorkdaySettings,
)

#: The second file, next to ``axis.toml``: settings of the last ``axis serve --private-broker``.
RUNNING: Final = "running.toml"


class DatabaseSettings(Section, frozen=True):
    """The database."""

    url: str = "sqlite:///axis.db"  #: ``sqlite:///FILE`` (under home) or ``postgresql://…``


class AmqpSettings(Section, frozen=True):
    """The connection to RabbitMQ."""

    url: str = "amqp://guest:guest@127.0.0.1:5672/"  #: with account and vhost; cluster: HOST:PORT,…
    publish_timeout_s: float = 30.0  #: a publish that hangs longer counts as failed
    publish_window: int = 500  #: confirms awaited at once


class RelaySettings(Section, frozen=True):
    """Parallelism and batch sizes of the relay."""

    workers: int = 1  #: processes that share the work
    examiners: int = 1  #: processes of each worker that read, and one for what is urgent; 0: none
    batch: int = 250  #: packages per transaction, at most
    gather_ms: int = 0  #: how long a batch that is not full waits for more, while more comes
    prefetch: int = 750  #: packages that RabbitMQ hands to a worker before they are acknowledged


class TrustSettings(Section, frozen=True):
    """Trust anchors and revocation data."""

    anchors: str = "certs/anchors"  #: folder of certificates that paths may end in
    intermediates: str = "certs/intermediates"  #: folder of certificates between
    crls: str = "certs/crls"  #: folder of CRLs and OCSP responses that are installed by hand
    crl_urls: tuple[str, ...] = ()  #: CRLs that the clock and ``axis cert fetch`` bring, no others
    ocsp_urls: tuple[str, ...] = ()  #: OCSP responders to query; no others are contacted
    fetch_every_s: float = 3600.0  #: how often the clock fetches CRLs; longest OCSP retry delay
    authority: str = ""  #: own authority (``axis cert init-ca``), which renews agents' certificates
    second_opinion: bool = True  #: verify each signature by two independent implementations


class DirectorySettings(Section, frozen=True):
    """Grace periods of the directory."""

    grace_days: int = 90  #: an office that has ended may still sign for so long
    snapshot_days: int = 30  #: a sealed list of offices may be relied on for so long


class NotarySettings(Section, frozen=True):
    """The notary: ledger, witnesses and time stamps."""

    origin: str = "axis.example/ledger"  #: the ledger's name in checkpoints; never changes
    key: str = "notary.key"  #: path of the signing key (PEM, Ed25519), or a ``pkcs11:`` URI
    tiles: str = "ledger"  #: folder of the logs as tiles, one folder for each year
    salt_key: str = "salt.key"  #: path of the 32-byte key that salts are derived from
    interval_ms: int = 200  #: how often new entries get their place
    batch: int = 2500  #: entries that get their place at once, at most
    witnesses: tuple[str, ...] = ()  #: ``URL VERIFIER-KEY`` of each witness that is asked
    witness_quorum: int = 0  #: so many of them must cosign …
    witness_within_s: float = 60.0  #: … within so long, else there is an alarm
    witness_strict: bool = False  #: then nothing more is accepted either, until they have
    stop_after_s: float = 0.0  #: accept nothing while the notary signed nothing for so long; 0: do
    tsa_url: str = ""  #: time stamping authority (RFC 3161); empty: none
    tsa_roots: str = ""  #: PEM file of the certificates that its tokens may end in
    tsa_every_s: float = 60.0  #: how often a checkpoint is time stamped


class EvidenceSettings(Section, frozen=True):
    """The seal of evidence packages."""

    key: str = ""  #: path of the seal's private key (PEM)
    certificate: str = ""  #: path of the seal's certificate (PEM)


class AuditSettings(Section, frozen=True):
    """Who may create exports and reports, and the keys that sign them."""

    people: tuple[str, ...] = ()  #: accounts of this machine that may; empty: whoever can run it
    database_url: str = ""  #: what they read by, a user of its own; empty: as in ``[database]``
    role: str = ""  #: role of PostgreSQL that this user must have, such as ``axis_auditor``
    key: str = ""  #: path of the key (PEM, Ed25519) that manifests are signed with; empty: notary's
    salt_key: str = ""  #: path of the key for the record of an export; empty: the notary's


class IntakeSettings(Section, frozen=True):
    """Limits above which new packages are temporarily refused."""

    waiting: int = 100_000  #: packages in the intake queue above which nothing more is taken
    free_bytes: int = 1024 * 1024 * 1024  #: room on the bodies' disk below which nothing is taken
    retry_after_s: int = 30  #: what senders are told to wait


class GatewaySettings(Section, frozen=True):
    """The HTTP API."""

    host: str = "127.0.0.1"  #: address to listen on
    port: int = 8040  #: port to listen on
    url: str = ""  #: how callers reach it, for links in answers; empty: as they called
    tls_certificate: str = ""  #: PEM file of the server's certificate chain; empty: plain HTTP
    tls_key: str = ""  #: PEM file of its private key
    client_ca: str = ""  #: PEM file of the authorities of client certificates; empty: none asked
    proxies: tuple[str, ...] = ()  #: addresses or networks of reverse proxies that are believed
    proxy_certificate_header: str = ""  #: header in which they give the client's certificate
    wait_s: float = 20.0  #: the longest time that a submission waits for its verdict
    poll_s: float = 60.0  #: the longest time that a mailbox is waited for
    look_ms: int = 250  #: how often the records are asked for all who wait
    again_s: float = 300.0  #: after so long a mailbox cursor starts over with what is unconfirmed
    head_bytes: int = 32768  #: the longest head of a request
    head_s: float = 10.0  #: a head must be there within so long
    body_s: float = 30.0  #: a body that stands still for so long is given up
    idle_s: float = 75.0  #: a connection without a request is closed after so long
    connections: int = 4096  #: above so many, callers are told to come later
    submitting: int = 256  #: packages that are read at once
    rate: str = "12000/minute"  #: requests of one system
    anonymous_rate: str = "120/minute"  #: failed proofs from one address
    quota: str = "100000/day"  #: packages of one system
    quota_bytes: int = 200 * 1024 * 1024 * 1024  #: bytes that one system may submit in a day
    limits_store: str = "memory://"  #: where counts are kept; ``redis://…`` shares them

    @property
    def prefix(self) -> str:
        """The path under which a reverse proxy publishes the axis, such as ``/truc``; or empty."""
        return quote(urlsplit(self.url).path.rstrip("/"), safe="/%")


class ConsoleSettings(Section, frozen=True):
    """The web console for administrators and auditors."""

    name: str = "Trục liên thông văn bản"  #: what it calls itself, in titles and authenticators
    idle_minutes: int = 30  #: a session in which nothing is asked ends after so long
    session_hours: int = 10  #: every session ends after so long
    signin_rate: str = "10/minute"  #: tries to sign in, of one address and of one account
    openid_issuer: str = ""  #: OpenID provider that people may sign in by; empty: none
    openid_client: str = ""  #: by what name the provider knows this console
    openid_secret: str = ""  #: path of the file with the client's secret; empty: a public client
    openid_claim: str = "preferred_username"  #: claim that holds the name of the account


class PartSettings(Section, frozen=True):
    """Attachments that are uploaded separately, before their envelope."""

    part_bytes: int = 4 * 1024 * 1024 * 1024  #: the largest attachment that may be brought apart
    waiting_bytes: int = 32 * 1024 * 1024 * 1024  #: of one system's, without an envelope yet
    uploads: int = 64  #: uploads of one system under way at once
    keep_hours: int = 72  #: what no package names goes after this; so does an upload that rests


class HubSettings(Section, frozen=True):
    """The AMQP API."""

    management: str = ""  #: URL of RabbitMQ's management API; empty: port 15672 of the broker
    prefix: str = ""  #: before users and virtual hosts, where installations share a broker
    inline_bytes: int = 1024 * 1024  #: the largest package inside a message
    piece_bytes: int = 1024 * 1024  #: a larger delivery is given out in pieces of so much
    prefetch: int = 16  #: messages of one system that are worked on at once
    window: int = 500  #: deliveries that stand in a system's own queue at once, at most
    held_s: float = 1200.0  #: a package waits so long while the axis takes none; then: later
    receipt_s: float = 5.0  #: how long an acceptance waits for its receipt
    refresh_s: float = 5.0  #: how often the list of systems is looked at


class VxpSettings(Section, frozen=True):
    """The API for VXP clients."""

    wait_s: float = 20.0  #: how long sendEdoc waits for the verdict; then it answers accepted
    short_ids: bool = False  #: give docIds of 24 hex digits instead of UUIDs; both are understood
    sent_days: int = 30  #: getSentEdocList without dates goes back so far


class CourierSettings(Section, frozen=True):
    """Pushes to systems' own endpoints."""

    key: str = "courier.key"  #: path of the key (PEM, Ed25519) that notices are signed with
    timeout_s: float = 10.0  #: an endpoint must have answered within so long
    batch: int = 50  #: deliveries in one notice, at most
    look_s: float = 1.0  #: how often the records are asked for what is due
    lease_s: float = 60.0  #: what a courier that died was pushing is due again after so long
    retry_first_s: float = 5.0  #: the first wait after an endpoint took nothing; it doubles
    retry_most_s: float = 3600.0  #: the longest such wait
    breaker_after: int = 5  #: failures in a row after which only one delivery is tried at a time
    allow: tuple[str, ...] = ()  #: networks that are pushed to beside the public ones
    ca: str = ""  #: PEM file of authorities that endpoints' certificates may end in, too


class RetentionSettings(Section, frozen=True):
    """How long package bytes are kept after all deliveries have ended; 0 keeps them for ever."""

    documents_days: int = 0  #: accepted documents; the law names no time for the axis
    statuses_days: int = 0  #: accepted statuses
    refused_days: int = 90  #: what was refused
    readings_days: int = 1826  #: records of who looked at documents, whole days


class ClockSettings(Section, frozen=True):
    """The scheduler (clock process): repeated notifications, expiry and reminders."""

    interval_s: float = 5.0  #: how often it looks for what is due
    batch: int = 500  #: deliveries of one system that are told again at once
    untold_after_s: float = 60.0  #: a queue that was not told of a delivery is told after this
    unanswered_after_s: float = 21600.0  #: an empty queue is told again of what is not confirmed
    retry_first_s: float = 30.0  #: the first wait after a queue took nothing; it doubles
    retry_most_s: float = 3600.0  #: the longest such wait
    breaker_after: int = 5  #: failures in a row after which only one delivery is tried at a time
    tries: int = 20  #: failures after which a delivery is parked
    expire_express_days: int = 15  #: time to live in the express lane
    expire_normal_days: int = 60  #: time to live in the normal lane
    late_express_minutes: int = 60  #: an urgent delivery that is not confirmed then is late
    escalate_hours: int = 24  #: a late delivery is escalated after this long
    contact: str = ""  #: who is told of what is late where the office names nobody
    check_every_s: float = 900.0  #: how often systems get a connection check; 0: never


class PeerSettings(Section, frozen=True):
    """The links to other axes."""

    patience_s: float = 10.0  #: one call is carried again for so long; then the link is down
    retry_most_s: float = 60.0  #: the longest wait between two tries of a link that is down


class LimitSettings(Section, frozen=True):
    """The limits of a package."""

    package_bytes: int = 64 * 1024 * 1024  #: the largest package, attachments included


class Settings(Section, frozen=True):
    """All settings of an installation."""

    home: str = "var"  #: folder that relative paths stand under
    database: DatabaseSettings = DatabaseSettings()
    amqp: AmqpSettings = AmqpSettings()
    bodies: BodiesSettings = BodiesSettings()
    relay: RelaySettings = RelaySettings()
    trust: TrustSettings = TrustSettings()
    directory: DirectorySettings = DirectorySettings()
    notary: NotarySettings = NotarySettings()
    witness: WitnessSettings = WitnessSettings()
    evidence: EvidenceSettings = EvidenceSettings()
    audit: AuditSettings = AuditSettings()
    intake: IntakeSettings = IntakeSettings()
    access: AccessSettings = AccessSettings()
    gateway: GatewaySettings = GatewaySettings()
    console: ConsoleSettings = ConsoleSettings()
    parts: PartSettings = PartSettings()
    attachments: AttachmentSettings = AttachmentSettings()
    hub: HubSettings = HubSettings()
    vxp: VxpSettings = VxpSettings()
    courier: CourierSettings = CourierSettings()
    peer: PeerSettings = PeerSettings()
    clock: ClockSettings = ClockSettings()
    retention: RetentionSettings = RetentionSettings()
    doctor: DoctorSettings = DoctorSettings()
    alerts: AlertSettings = AlertSettings()
    metrics: MetricSettings = MetricSettings()
    workdays: WorkdaySettings = WorkdaySettings()
    reports: ReportSettings = ReportSettings()
    logs: LogSettings = LogSettings()
    telemetry: TelemetrySettings = TelemetrySettings()
    limits: LimitSettings = LimitSettings()
    policy: PolicySettings = PolicySettings()
    people: PeopleSettings = PeopleSettings()

    def path(self, name: str) -> Path:
        """Return a configured path as an absolute path; relative ones are relative to ``home``."""
        return Path(self.home).absolute() / name

    @property
    def database_url(self) -> str:
        """Return the SQLAlchemy URL, with a relative SQLite file placed under ``home``."""
        return self._database_url(self.database.url)

    @property
    def audit_database_url(self) -> str:
        """Return the SQLAlchemy URL for exports and reports."""
        return self._database_url(self.audit.database_url or self.database.url)

    def _database_url(self, url: str) -> str:
        prefix = "sqlite:///"
        if url.startswith(prefix):
            return f"{prefix}{self.path(url.removeprefix(prefix))}"
        return url.replace("postgresql://", "postgresql+psycopg://", 1)


def parse_settings(
    text: str | bytes, variables: Mapping[str, str], *, source: str, running: str = ""
) -> Settings:
    """Parse settings from a file's content and environment variables.

    Args:
        text: the content of the file, in TOML.
        variables: environment variables, which override the file.
        source: the name of the file, for error messages.
        running: TOML text with defaults for keys that neither of them sets.

    Raises:
        AxisError: ``settings.invalid``: a key is unknown, or a value has the wrong type.
    """
    overrides: dict[str, Any] = {}
    for name, value in sorted(variables.items()):
        _override(overrides, name, value)
    return read_form(
        Settings,
        text,
        code="settings.invalid",
        source=source,
        defaults=msgspec.toml.decode(running),
        overrides=overrides,
        prefix="AXIS_",
    )


#: Environment variables that control commands and are not settings.
_OF_THE_CALL = frozenset({"AXIS_CONFIG", "AXIS_LANG"})


def load_settings(path: Path | None = None, *, anew: bool = False) -> Settings:
    """Read the settings: from ``path``, else ``$AXIS_CONFIG``, else ``axis.toml`` if present.

    ``axis.toml`` is searched for in the current folder, then in ``home``. With ``anew``, the
    settings of a running ``axis serve`` are ignored, because a new one is starting.

    Raises:
        AxisError: ``settings.invalid``: the file cannot be read, or contains an unknown key.
    """
    chosen = path or (Path(os.environ["AXIS_CONFIG"]) if "AXIS_CONFIG" in os.environ else None)
    variables = {
        k: v for k, v in os.environ.items() if k.startswith("AXIS_") and k not in _OF_THE_CALL
    }
    home = os.environ.get("AXIS_HOME", Settings().home)
    try:
        if chosen is None:
            places = map(as_saved, (Path("axis.toml"), Path(home, "axis.toml")))
            chosen = next((place for place in places if place.is_file()), None)
        text = read_bytes(chosen) if chosen else b""
        beside = chosen.with_name(RUNNING) if chosen and not anew else None
        running = beside.read_text(encoding="utf-8") if beside and beside.exists() else ""
    except OSError as error:
        raise AxisError(
            "settings.invalid", source=str(chosen or home), reason=error.strerror or "unreadable"
        ) from error
    source = str(chosen or "the environment")
    return parse_settings(text, variables, source=source, running=running)


def _override(values: dict[str, Any], name: str, value: str) -> None:
    if name == "AXIS_HOME":
        values["home"] = value
        return
    for section in msgspec.structs.fields(Settings):
        prefix = f"AXIS_{section.name.upper()}_"
        if section.name != "home" and name.startswith(prefix):
            # A list is written as in the file: ["one", "two"].
            if value.startswith("["):
                text = f"value = {value}"
                form = read_form(_List, text, code="settings.invalid", source=name)
                given: object = form.value
            else:
                given = value
            values.setdefault(section.name, {})[name.removeprefix(prefix).lower()] = given
            return
    reason = f"unknown variable {name}"
    raise AxisError("settings.invalid", problem="settings.variable", source=name, reason=reason)


class _List(msgspec.Struct):
    """The value of a variable that is a list."""

    value: list[str]
