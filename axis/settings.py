"""Read the settings from one TOML file and ``AXIS_…`` environment variables.

``AXIS_DATABASE_URL`` overrides ``url`` in ``[database]``, and so on for every key of every section.
Unknown keys are refused, and secrets are configured only as paths of files. Relative paths are
relative to ``home``. The axis never writes to this file. If ``axis serve`` runs its own private
servers, it writes their settings to a second file next to it, which supplies the keys that the
first file does not set.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from datetime import date
from ipaddress import ip_network
from pathlib import Path
from typing import Annotated, Any, Final
from urllib.parse import parse_qs, quote, urlsplit

import msgspec
from msgspec import Meta
from msgspec.structs import replace

from axis.drill import BROKER_NAME, MARKER_FILE, ORIGIN_PREFIX, DrillMarker
from axis.errors import AxisError
from axis.formats.forms import read_form, read_form_bytes, resolve_saved_path
from axis.privileges import act_as_owner
from axis.proxy import ISOLATION, is_loopback_host, parse_proxy_setting
from axis.sections import (
    PUNCTUATION,
    URL_SEPARATOR,
    AccessSettings,
    AlertSettings,
    ApprovalSettings,
    AttachmentSettings,
    BackupSettings,
    BodiesSettings,
    DoctorSettings,
    LogSettings,
    MetricSettings,
    PolicySettings,
    ProxySettings,
    ReportSettings,
    SettingsSection,
    TelemetrySettings,
    WitnessSettings,
    WorkdaySettings,
)

#: The second file, next to ``axis.toml``: settings of the last ``axis serve --private-broker``.
RUNNING_SETTINGS_FILE: Final = "running.toml"


class DatabaseSettings(SettingsSection, frozen=True):
    """Settings for the database connection."""

    url: str = "sqlite:///axis.db"  #: ``sqlite:///FILE`` (under home) or ``postgresql://…``


class AmqpSettings(SettingsSection, frozen=True):
    """Settings for the connection to RabbitMQ."""

    url: str = "amqp://guest:guest@127.0.0.1:5672/"  #: with account and vhost; cluster: HOST:PORT,…
    publish_timeout_s: float = 30.0  #: a publish that hangs longer counts as failed
    publish_window: int = 500  #: maximum number of outstanding publisher confirms


class RelaySettings(SettingsSection, frozen=True):
    """Settings for the parallelism and batch sizes of the relay."""

    workers: int = 1  #: processes that share the work
    examiners: int = 1  #: inspection processes per worker, plus one for urgent packages; 0: none
    batch: int = 250  #: maximum number of packages per transaction
    gather_ms: int = 0  #: how long an incomplete batch waits while packages keep arriving
    prefetch: int = 750  #: packages that RabbitMQ hands to a worker before they are acknowledged


class TrustSettings(SettingsSection, frozen=True):
    """Settings for trust anchors and revocation data."""

    anchors: str = "certs/anchors"  #: folder of trust anchor certificates
    intermediates: str = "certs/intermediates"  #: folder of intermediate CA certificates
    crls: str = "certs/crls"  #: folder of manually installed CRLs and OCSP responses
    crl_urls: tuple[str, ...] = ()  #: the only CRLs that the scheduler and ``axis cert fetch`` get
    ocsp_urls: tuple[str, ...] = ()  #: OCSP responders to query; no others are contacted
    fetch_every_s: float = 3600.0  #: interval between CRL downloads; maximum OCSP retry delay
    authority: str = ""  #: private CA (``axis cert init-ca``) that renews agents' certificates
    second_opinion: bool = True  #: verify each signature with two independent implementations
    require_signxml: bool = True  #: verify with signxml before acceptance; false: skip signxml
    signxml_every_s: float = 30.0  #: has no effect; accepted for existing settings files

    def __post_init__(self) -> None:
        self.split_entries("crl_urls", "ocsp_urls", separator=URL_SEPARATOR)


class DirectorySettings(SettingsSection, frozen=True):
    """Settings for the office directory's grace period and snapshot validity."""

    grace_days: int = 90  #: how long an office may still sign after it has ended
    snapshot_days: int = 30  #: validity period of a signed snapshot of the directory


class NotarySettings(SettingsSection, frozen=True):
    """Settings for the notary's ledger, witnesses and timestamps."""

    origin: str = "axis.example/ledger"  #: the ledger's name in checkpoints; never changes
    key: str = "notary.key"  #: path of the signing key (PEM, Ed25519), or a ``pkcs11:`` URI
    previous_key: str = ""  #: the key before a key change; empty: ``key`` with ``.previous``
    tiles: str = "ledger"  #: folder of the logs as tiles, one folder for each year
    salt_key: str = "salt.key"  #: path of the 32-byte key that salts are derived from
    interval_ms: int = 200  #: how often tiles are published, and entries that nobody awaits signed
    checkpoints_per_s: Annotated[int, Meta(ge=1)] = 50  #: maximum rate while requests are waiting
    batch: int = 2500  #: maximum number of entries appended at once
    witnesses: tuple[str, ...] = ()  #: ``URL VERIFIER-KEY`` of each witness that is asked to cosign
    witness_quorum: int = 0  #: number of witnesses that must cosign
    witness_within_s: float = 60.0  #: an alarm is raised if the quorum is not reached in this time
    witness_strict: bool = False  #: also stop intake until an overdue quorum is reached
    stop_after_s: float = 0.0  #: stop intake if the notary has not signed for this long; 0: never
    tsa_url: str = ""  #: URL of the timestamp authority (RFC 3161); empty: none
    tsa_roots: str = ""  #: PEM file of the trust anchors for the authority's tokens
    tsa_crl_urls: tuple[str, ...] = ()  #: the CRLs of the authority's chain, for evidence records
    tsa_every_s: float = 60.0  #: how often a checkpoint is timestamped

    def __post_init__(self) -> None:
        self.split_entries("tsa_crl_urls", separator=URL_SEPARATOR)


class EvidenceSettings(SettingsSection, frozen=True):
    """Settings for the key and certificate that seal evidence packages."""

    key: str = ""  #: path of the seal's private key (PEM); empty: a one-time key for each file
    certificate: str = ""  #: path of the seal's certificate (PEM)


class AuditSettings(SettingsSection, frozen=True):
    """Access control and signing keys for audit exports and reports."""

    people: tuple[str, ...] = ()  #: permitted system or console accounts; empty: no restriction
    database_url: str = ""  #: database URL with a separate user; empty: as in ``[database]``
    role: str = ""  #: PostgreSQL role that this user must have, such as ``axis_auditor``
    key: str = ""  #: path of the key (PEM, Ed25519) that signs manifests; empty: the notary's key
    salt_key: str = ""  #: path of the key for the record of an export; empty: the notary's

    def __post_init__(self) -> None:
        self.split_entries("people", separator=PUNCTUATION)


class IntakeSettings(SettingsSection, frozen=True):
    """Capacity limits beyond which new packages are temporarily refused."""

    waiting: int = 100_000  #: maximum number of packages in the intake queue
    free_bytes: int = 1024 * 1024 * 1024  #: minimum free space on the disk that stores bodies
    retry_after_s: int = 30  #: retry delay that is returned to senders
    inline_bytes: int = 48 * 1024  #: largest package that travels through RabbitMQ; 0: none


class GatewaySettings(SettingsSection, frozen=True):
    """Settings for the HTTP API."""

    host: str = "127.0.0.1"  #: address to listen on
    port: int = 8040  #: port to listen on
    url: str = ""  #: public URL for links in responses; empty: taken from the request
    tls_certificate: str = ""  #: PEM file of the server's certificate chain; empty: plain HTTP
    tls_key: str = ""  #: PEM file of its private key
    client_ca: str = ""  #: PEM file of the CAs of client certificates; empty: none are requested
    proxies: tuple[str, ...] = ()  #: addresses or networks of trusted reverse proxies
    proxy_certificate_header: str = ""  #: header in which proxies pass the client's certificate
    wait_s: float = 20.0  #: maximum time that a submission waits for its verdict
    poll_s: float = 60.0  #: maximum duration of a long poll on a mailbox
    look_ms: int = 250  #: how often the database is polled for all waiting requests
    again_s: float = 300.0  #: time after which a mailbox cursor restarts at unconfirmed deliveries
    head_bytes: int = 32768  #: maximum size of the request line and headers
    head_s: float = 10.0  #: timeout for receiving the request line and headers
    body_s: float = 30.0  #: a request is aborted if its body stalls for this long
    idle_s: float = 75.0  #: a connection without a request is closed after this long
    connections: int = 16384  #: connection limit, above which clients are asked to retry later
    working: int = 32  #: requests of one kind that are served at once; eight times as many wait
    downloads: int = 256  #: maximum number of concurrent downloads of more than 256 KiB
    submitting: int = 256  #: maximum number of packages that are read concurrently
    rate: str = "12000/minute"  #: rate limit for the requests of one system
    anonymous_rate: str = "120/minute"  #: rate limit for failed authentications per address
    quota: str = "100000/day"  #: quota of packages for one system
    quota_bytes: int = 200 * 1024 * 1024 * 1024  #: bytes that one system may submit in a day
    limits_store: str = "memory://"  #: rate limit counters; ``redis://…`` needs the redis extra
    publish_ledger: bool = False  #: let anyone read the public logs at ``/ledger/NUMBER``

    def __post_init__(self) -> None:
        self.split_entries("proxies")

    @property
    def prefix(self) -> str:
        """The path prefix under which a reverse proxy exposes the API, such as ``/truc``.

        It is empty if there is no prefix.
        """
        return quote(urlsplit(self.url).path.rstrip("/"), safe="/%")


class ConsoleSettings(SettingsSection, frozen=True):
    """Settings for the web console that administrators and auditors use."""

    name: str = "Trục liên thông văn bản"  #: name shown in page titles and authenticator apps
    operator: str = ""  #: body that operates the axis, shown in the console and in reports
    province: str = ""  #: code of the province whose own axis this is, such as H41
    notice: str = ""  #: text of a banner on every page, for example to mark a trial installation
    idle_minutes: int = 30  #: a session ends after this long without a request
    session_hours: int = 10  #: maximum duration of a session
    signin_rate: str = "10/minute"  #: sign-in attempts per address; ten times as many per account
    password_min_length: Annotated[int, Meta(ge=12, le=128)] = 12  #: applies to new passwords
    password_expiry_days: Annotated[int, Meta(ge=0, le=3650)] = 0  #: maximum age; 0: no expiry
    lockout_failures: Annotated[int, Meta(ge=0, le=1000)] = 0  #: failures until a lockout; 0: off
    lockout_minutes: Annotated[int, Meta(ge=1, le=1440)] = 15  #: duration of a lockout
    networks: tuple[str, ...] = ()  #: addresses or networks that may use the console; empty: all
    openid_issuer: str = ""  #: OpenID provider that users may sign in with; empty: none
    openid_client: str = ""  #: client id of this console at the provider
    openid_secret: str = ""  #: path of the file with the client's secret; empty: a public client
    openid_claim: str = "preferred_username"  #: claim that holds the name of the account
    openid_scopes: tuple[str, ...] = ()  #: additional scopes to request, for a custom claim
    installer_folder: str = "/usr/share/axis/windows"  #: its newest .exe is offered to offices

    def __post_init__(self) -> None:
        self.split_entries("networks", "openid_scopes")
        for network in self.networks:
            try:
                ip_network(network)
            except ValueError as error:
                source, reason = "[console] networks", f"{error}; use a value such as 10.1.0.0/16"
                raise AxisError("settings.invalid", source=source, reason=reason) from None


class DetachedAttachmentSettings(SettingsSection, frozen=True):
    """Settings for detached attachments, which are uploaded before their envelope."""

    part_bytes: int = 4 * 1024 * 1024 * 1024  #: maximum size of a detached attachment
    waiting_bytes: int = 32 * 1024 * 1024 * 1024  #: limit per system for uploads without envelope
    uploads: int = 64  #: maximum number of concurrent uploads per system
    keep_hours: int = 72  #: lifetime of unreferenced attachments and of idle uploads


class HubSettings(SettingsSection, frozen=True):
    """Settings for the AMQP API."""

    management: str = ""  #: URL of RabbitMQ's management API; empty: port 15672 of the broker
    prefix: str = ""  #: prefix of users and virtual hosts, if installations share a broker
    inline_bytes: int = 1024 * 1024  #: maximum size of a package inside a message
    piece_bytes: int = 1024 * 1024  #: larger deliveries are sent in chunks of this size
    prefetch: int = 16  #: maximum number of messages of one system processed concurrently
    window: int = 500  #: maximum number of deliveries in a system's own queue
    held_s: float = 1200.0  #: how long a package waits while intake is paused; then: retry later
    receipt_s: float = 5.0  #: how long an acceptance waits for its receipt
    refresh_s: float = 5.0  #: how often the list of systems is reloaded


class VxpApiSettings(SettingsSection, frozen=True):
    """Settings for the VXP-compatible API."""

    wait_s: float = 20.0  #: how long sendEdoc waits for the verdict before it reports acceptance
    short_ids: bool = False  #: issue docIds of 24 hex digits instead of UUIDs; both are accepted
    sent_days: int = 30  #: period that getSentEdocList covers if no dates are given


class PortalSettings(SettingsSection, frozen=True):
    """Settings for the synchronization of dossiers with the National Public Service Portal."""

    session_minutes: int = 60  #: lifetime of a session; some clients use one for 10 minutes
    bind_sessions: bool = True  #: accept a session only from the address that logged in
    default_dstcode: str = ""  #: destination of calls without a dstcode; empty: they are refused
    routes: tuple[str, ...] = ()  #: entries DSTCODE=OFFICE that send calls to another office
    destinations: tuple[str, ...] = ()  #: accepted values of dstcode, besides those above
    services: tuple[str, ...] = ()  #: entries "PATH SERVICE SYSTEM…" to pass through; * is any
    early_clients: tuple[str, ...] = ()  #: systems that expect "00" instead of "0" for a success
    forward_url: str = ""  #: the Portal's URL, up to /mapi; empty: calls stay in the mailbox
    forward_system: str = ""  #: the system from whose mailbox calls are forwarded
    forward_user: str = ""  #: the user name with which the axis logs in to the Portal
    forward_password_file: str = ""  #: path of the file with that user's password
    forward_ca: str = ""  #: PEM file of additional CAs trusted for the Portal's certificate
    forward_proxy: str = ""  #: outgoing proxy's URL, or ``none``; empty: as in ``[proxy]``
    forward_timeout_s: float = 30.0  #: timeout for the Portal's response
    retry_first_s: float = 2.0  #: initial retry delay after a failed attempt; doubles each time
    retry_most_s: float = 60.0  #: maximum retry delay

    def __post_init__(self) -> None:
        parse_proxy_setting(self.forward_proxy, source="[portal] forward_proxy")
        self.split_entries("destinations", "early_clients")
        self.split_entries("routes", separator=PUNCTUATION)
        for entry in self.services:
            if not re.fullmatch(r"[\w-]+(/[\w-]+)* +\w+( +\S+)+", entry, re.ASCII):
                raise ValueError(f'the service {entry!r} is not of the form "mapi/g LayThuTuc *"')


class WebhookSenderSettings(SettingsSection, frozen=True):
    """Settings for the webhook sender, which pushes deliveries to systems' endpoints."""

    key: str = "courier.key"  #: path of the key (PEM, Ed25519) that signs webhook requests
    timeout_s: float = 10.0  #: timeout for an endpoint's response
    batch: int = 50  #: maximum number of deliveries in one webhook request
    look_s: float = 1.0  #: how often the database is polled for due deliveries
    lease_s: float = 60.0  #: time after which the deliveries of a crashed sender are due again
    retry_first_s: float = 5.0  #: initial retry delay after a failed push; doubles each time
    retry_most_s: float = 3600.0  #: maximum retry delay
    breaker_after: int = 5  #: consecutive failures after which only one delivery is tried at a time
    allow: tuple[str, ...] = ()  #: networks that webhooks may target in addition to public ones
    ca: str = ""  #: PEM file of additional CAs trusted for the endpoints' certificates

    def __post_init__(self) -> None:
        self.split_entries("allow")


class RetentionSettings(SettingsSection, frozen=True):
    """Retention periods for package bodies and the access log.

    A body's period starts when all its deliveries have ended. 0 means no limit.
    """

    documents_days: int = 0  #: accepted documents; the law sets no period for the axis
    statuses_days: int = 0  #: accepted statuses
    refused_days: int = 90  #: refused packages
    readings_days: int = 1826  #: access log entries, in whole days


class SchedulerSettings(SettingsSection, frozen=True):
    """Settings for the scheduler, which handles repeated notifications, expiry and reminders."""

    interval_s: float = 5.0  #: how often the scheduler looks for due deliveries
    batch: int = 500  #: maximum number of one system's deliveries that are notified again at once
    untold_after_s: float = 60.0  #: delay before a missing delivery notification is sent
    unanswered_after_s: float = 21600.0  #: delay before unconfirmed items refill an empty queue
    retry_first_s: float = 30.0  #: initial retry delay after a failed notification; doubles
    retry_most_s: float = 3600.0  #: maximum retry delay
    breaker_after: int = 5  #: consecutive failures after which only one delivery is tried at a time
    tries: int = 20  #: failures after which a delivery is parked
    expire_express_days: int = 15  #: time to live in the express lane
    expire_normal_days: int = 60  #: time to live in the normal lane
    late_express_minutes: int = 60  #: an urgent delivery is late if unconfirmed after this long
    escalate_hours: int = 24  #: a late delivery is escalated after this long
    contact: str = ""  #: contact for late deliveries if the office has no contact of its own
    check_every_s: float = 900.0  #: how often systems get a connection check; 0: never


class PeerSettings(SettingsSection, frozen=True):
    """Settings for connections to peer installations."""

    patience_s: float = 10.0  #: how long a request is retried before the link counts as down
    retry_most_s: float = 60.0  #: maximum retry delay for a link that is down
    poll_s: float = 10.0  #: how often a VXP link asks for incoming packages
    offices_every_h: float = 24.0  #: how often a VXP link synchronises the office list
    moved_on: str = ""  #: deprecated; statuses about unknown documents up to this date are relayed
    proxy: str = ""  #: outgoing proxy's URL, or ``none``; empty: as in ``[proxy]``

    def __post_init__(self) -> None:
        _ = self.move_date
        parse_proxy_setting(self.proxy, source="[peer] proxy")

    @property
    def move_date(self) -> date | None:
        """The last day on which offices used another axis."""
        return date.fromisoformat(self.moved_on) if self.moved_on else None


class LimitSettings(SettingsSection, frozen=True):
    """Settings for the package size limit."""

    package_bytes: int = 64 * 1024 * 1024  #: maximum package size, attachments included


class Settings(SettingsSection, frozen=True):
    """All settings of an installation."""

    home: str = "var"  #: base folder of relative paths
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
    parts: DetachedAttachmentSettings = DetachedAttachmentSettings()
    attachments: AttachmentSettings = AttachmentSettings()
    hub: HubSettings = HubSettings()
    vxp: VxpApiSettings = VxpApiSettings()
    portal: PortalSettings = PortalSettings()
    courier: WebhookSenderSettings = WebhookSenderSettings()
    peer: PeerSettings = PeerSettings()
    proxy: ProxySettings = ProxySettings()
    clock: SchedulerSettings = SchedulerSettings()
    retention: RetentionSettings = RetentionSettings()
    backup: BackupSettings = BackupSettings()
    doctor: DoctorSettings = DoctorSettings()
    alerts: AlertSettings = AlertSettings()
    metrics: MetricSettings = MetricSettings()
    workdays: WorkdaySettings = WorkdaySettings()
    reports: ReportSettings = ReportSettings()
    logs: LogSettings = LogSettings()
    telemetry: TelemetrySettings = TelemetrySettings()
    limits: LimitSettings = LimitSettings()
    policy: PolicySettings = PolicySettings()
    people: ApprovalSettings = ApprovalSettings()

    def path(self, name: str) -> Path:
        """Convert a configured path to an absolute path.

        A relative path is resolved against ``home``.
        """
        return Path(self.home).absolute() / name

    @property
    def is_drill(self) -> bool:
        """Whether the installation is the isolated copy of ``axis restore --drill``."""
        return self.notary.origin.startswith(ORIGIN_PREFIX)

    @property
    def database_url(self) -> str:
        """The SQLAlchemy database URL.

        A relative SQLite path is resolved against ``home``.
        """
        return self._resolve_database_url(self.database.url)

    @property
    def audit_database_url(self) -> str:
        """The SQLAlchemy URL for audit exports and reports."""
        return self._resolve_database_url(self.audit.database_url or self.database.url)

    def _resolve_database_url(self, url: str) -> str:
        prefix = "sqlite:///"
        if url.startswith(prefix):
            return f"{prefix}{self.path(url.removeprefix(prefix))}"
        if not _DATABASE_URL_PATTERN.match(url):
            raise AxisError("settings.database-url")
        if re.match(r"[^/]*//[^:/]*:[^@]*@[^=]*@", url):  # the rest would be quoted as the host
            raise AxisError("settings.database-password")
        return url.replace("postgresql://", "postgresql+psycopg://", 1)


def parse_settings(
    text: str | bytes, variables: Mapping[str, str], *, source: str, running: str = ""
) -> Settings:
    """Parse settings from a file's content and environment variables. A drill overrides both.

    Args:
        text: the content of the file, in TOML.
        variables: environment variables, which override the file. Those that Kubernetes adds for
            a Service are ignored.
        source: the name of the file, for error messages.
        running: TOML text with defaults for keys that neither the file nor the variables set.

    Raises:
        AxisError: ``settings.invalid``: a key is unknown, or a value has the wrong type.
    """
    overrides: dict[str, Any] = {}
    for name, value in sorted(variables.items()):
        if not _SERVICE_VARIABLE_PATTERN.fullmatch(f"{name}={value}"):
            _apply_env_override(overrides, name, value)
    settings = read_form(
        Settings,
        text,
        code="settings.invalid",
        source=source,
        defaults=msgspec.toml.decode(running),
        overrides=overrides,
        prefix="AXIS_",
    )
    return isolate_if_drill(settings)


#: Variables that Kubernetes adds to every pod for a Service named ``axis`` or ``axis-…``. Only its
#: value distinguishes ``AXIS_GATEWAY_PORT=tcp://…`` from the setting of the same name.
_SERVICE_VARIABLE_PATTERN: Final = re.compile(
    r"""AXIS(_\w+)?_(
        SERVICE_(HOST|PORT(_\w+)?)=.*
      | PORT=(tcp|udp|sctp)://.*
      | PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=.*
    )""",
    re.VERBOSE,
)

_DATABASE_URL_PATTERN: Final = re.compile(r"(sqlite(\+pysqlite)?|postgresql(\+psycopg)?)://")

#: Environment variables that control commands and are not settings.
_COMMAND_VARIABLES = frozenset({"AXIS_CONFIG", "AXIS_LANG", "AXIS_PKCS11_MODULE"})


def find_settings_file() -> Path | None:
    """Return ``$AXIS_CONFIG``, or else the ``axis.toml`` of the current folder or the home."""
    if "AXIS_CONFIG" in os.environ:
        return Path(os.environ["AXIS_CONFIG"])
    home = os.environ.get("AXIS_HOME", Settings().home)
    candidates = map(resolve_saved_path, (Path("axis.toml"), Path(home, "axis.toml")))
    return next((place for place in candidates if place.is_file()), None)


def list_settings_variables() -> dict[str, str]:
    """Return the environment variables that override the settings file."""
    names = {name for name in os.environ if name.startswith("AXIS_")} - _COMMAND_VARIABLES
    return {name: os.environ[name] for name in names}


def load_settings(path: Path | None = None, *, anew: bool = False) -> Settings:
    """Load the settings from ``path``, ``$AXIS_CONFIG`` or ``axis.toml``, in this order.

    ``axis.toml`` is searched for in the current folder, then in ``home``. With ``anew``, the
    settings of a running ``axis serve`` are ignored, because a new one is starting.

    Raises:
        AxisError: ``settings.invalid``: the file cannot be read, or contains an unknown key.
    """
    chosen, variables = path, list_settings_variables()
    home = os.environ.get("AXIS_HOME", Settings().home)
    try:
        chosen = path or find_settings_file()
        running_path = chosen.with_name(RUNNING_SETTINGS_FILE) if chosen and not anew else None
        with act_as_owner(chosen, running_path):
            text = read_form_bytes(chosen) if chosen else b""
            running = (
                running_path.read_text(encoding="utf-8")
                if running_path and running_path.exists()
                else ""
            )
            source = str(chosen or "the environment")
            return parse_settings(text, variables, source=source, running=running)
    except OSError as error:
        raise AxisError(
            "settings.invalid", source=str(chosen or home), reason=error.strerror or "unreadable"
        ) from error


def _apply_env_override(values: dict[str, Any], name: str, value: str) -> None:
    if name == "AXIS_HOME":
        values["home"] = value
        return
    for section in msgspec.structs.fields(Settings):
        prefix = f"AXIS_{section.name.upper()}_"
        if section.name != "home" and name.startswith(prefix):
            # A list is written as in the file: ["one", "two"].
            if value.startswith("["):
                text = f"value = {value}"
                form = read_form(_ListVariable, text, code="settings.invalid", source=name)
                given: object = list(form.value)
            else:
                given = value
            values.setdefault(section.name, {})[name.removeprefix(prefix).lower()] = given
            return
    reason = f"unknown variable {name}"
    raise AxisError("settings.invalid", problem="settings.variable", source=name, reason=reason)


class _ListVariable(msgspec.Struct):
    """A wrapper for parsing a list value from an environment variable."""

    value: tuple[str, ...]


_DRILL_NOTICE: Final = (
    "BẢN DIỄN TẬP KHÔI PHỤC, không phải Trục chính thức. RESTORE DRILL, not production."
)


def isolate_if_drill(settings: Settings) -> Settings:
    """Return the settings that apply to a home, and isolate this process if it is a drill."""
    if not os.path.lexists(path := settings.path(MARKER_FILE)):
        ISOLATION.clear()
        return settings
    ISOLATION.set()
    try:
        with act_as_owner(path):
            marker = msgspec.json.decode(path.read_bytes())
        return build_drill_settings(settings, DrillMarker(**marker))
    except (OSError, TypeError, ValueError) as error:
        raise AxisError("settings.invalid", source=str(path), reason=str(error)) from error


def build_drill_settings(settings: Settings, marker: DrillMarker) -> Settings:
    """Replace production's signing keys, its servers, and the folders that it may share."""
    broker, management = settings.amqp.url, settings.hub.management
    if broker == marker.production_broker or not _is_local(broker):
        password = quote(marker.broker_password, safe="")
        broker = f"amqp://{BROKER_NAME}:{password}@127.0.0.1:5672/{BROKER_NAME}"
        management = ""
    clamd, schedule = settings.attachments.clamd, settings.reports.schedule
    changes: dict[str, dict[str, Any]] = {
        "database": {"url": _localize_database(settings.database.url)},
        "amqp": {"url": broker},
        "hub": {"management": management if _is_local(management) else "", "prefix": "drill-"},
        "bodies": {"path": "bodies", "url": "", "credentials": ""},
        "backup": {"path": ""},
        "notary": {
            "origin": ORIGIN_PREFIX + settings.notary.origin.removeprefix(ORIGIN_PREFIX),
            "key": "drill.key",
            "previous_key": "",
            "tiles": "ledger",
            "witnesses": (),
            "witness_quorum": 0,
            "tsa_url": "",
        },
        "courier": {"key": "drill-courier.key"},
        "witness": {"key": "drill-witness.key", "records": "witness.db"},
        "evidence": {"key": "", "certificate": ""},
        "audit": {"key": "", "database_url": "", "role": ""},
        "trust": {"authority": "", "crl_urls": (), "ocsp_urls": ()},
        "attachments": {"clamd": clamd if _is_local(f"//{clamd}") else ""},
        "gateway": {"limits_store": "memory://"},
        "alerts": {"webhooks": (), "heartbeat": ""},
        "telemetry": {"endpoint": ""},
        "metrics": {"folder": "metrics"},
        "reports": {"schedule": tuple(replace(r, folder="reports", mail_to=()) for r in schedule)},
        "console": {"notice": _DRILL_NOTICE, "openid_issuer": ""},
    }
    sections = {name: replace(getattr(settings, name), **new) for name, new in changes.items()}
    return replace(settings, **sections)


def _is_local(url: str) -> bool:
    """Return whether a URL names only this machine, by a loopback address or a socket."""
    parts = urlsplit(url)
    query = parse_qs(parts.query)
    named = [parts.netloc.rpartition("@")[2], *query.get("host", ()), *query.get("hostaddr", ())]
    hosts = (urlsplit(f"//{host}").hostname for host in ",".join(named).split(","))
    return "service" not in query and all(not host or is_loopback_host(host) for host in hosts)


def _localize_database(url: str) -> str:
    if url.startswith("sqlite"):
        return "sqlite:///axis.db"
    parts = urlsplit(url)
    account = "".join(parts.netloc.rpartition("@")[:2])
    return url if _is_local(url) else f"postgresql://{account}127.0.0.1:5432{parts.path}"
