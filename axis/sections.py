"""Define the settings sections for package storage, monitoring, reports and permissions."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import date
from typing import Annotated, Final, Literal

import msgspec
from msgspec import UNSET, Meta, UnsetType
from msgspec.structs import force_setattr

from axis.errors import AxisError
from axis.proxy import DIRECT, is_listed, normalize_exception, parse_proxy_setting

#: For values that can contain spaces.
PUNCTUATION: Final = r"[,;\n]"
URL_PATTERN: Final = re.compile(r"(?i)https?://[^\s/?#]+([/?#]\S*)?")
#: A URL can contain a comma or a semicolon.
URL_SEPARATOR: Final = r"(?i)[\s,;]+(?=https?://)|[\s,;]+$"


class SettingsSection(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """The base class for settings sections.

    Unknown keys are rejected. :mod:`axis.operations.list_settings` validates the entries of lists.
    """

    def split_entries(
        self, *names: str, separator: str = r"[\s,;]+", tidy: Callable[[str], str] = str.strip
    ) -> None:
        """Split the entries of some lists that consist of several values."""
        for name in names:
            entries = []
            for entry in getattr(self, name):
                parts = [tidy(part) for part in re.split(separator, entry) if part.strip()]
                entries += parts or [entry]  # an allow-list must not become empty
            force_setattr(self, name, tuple(entries))


class BodiesSettings(SettingsSection, frozen=True):
    """Settings for storing the content of packages and attachments."""

    path: str = "bodies"  #: folder on a disk that honours fsync; with S3, holds incoming data
    url: str = ""  #: ``s3://BUCKET/PREFIX`` if there are several machines; empty: use ``path``
    endpoint: str = ""  #: URL of the S3 service; empty: the AWS endpoint in ``region``
    region: str = "us-east-1"  #: region that requests are signed for
    credentials: str = ""  #: path of an AWS credentials file; empty: the ``AWS_…`` variables
    ca: str = ""  #: PEM file of additional CAs trusted for the S3 service's certificate
    encryption: Literal["", "AES256", "aws:kms", "aws:kms:dsse"] = ""  #: empty: the bucket's own
    kms_key_id: str = ""  #: the key for ``aws:kms``; empty: the service's default key
    timeout_s: float = 30.0  #: a request fails if the service sends nothing for this long


class AttachmentSettings(SettingsSection, frozen=True):
    """Settings for PDF signature checks and malware protection."""

    executables: Literal["auto", "quarantine", "warn"] = "auto"  #: ``auto`` warns after an upgrade
    clamd: str = ""  #: socket path or ``HOST:PORT`` of ClamAV's daemon; empty: no virus scan
    clamd_timeout_s: float = 8.0  #: maximum wait for a sign of life from the daemon
    check_revocation: bool = True  #: check whether the signers' certificates were revoked
    reject: tuple[Literal["invalid", "unsigned", "indeterminate"], ...] = ()  #: refused statuses
    reject_systems: tuple[str, ...] = ()  #: sending systems that ``reject`` applies to; empty: all
    every_s: float = 1.0  #: how often the scheduler looks for PDF files to check

    def __post_init__(self) -> None:
        self.split_entries("reject_systems")

    def quarantines_executables(self, *, is_upgraded: bool) -> bool:
        """Return whether executable attachments are quarantined.

        Otherwise they are delivered with a warning.
        """
        return not is_upgraded if self.executables == "auto" else self.executables == "quarantine"


class BackupSettings(SettingsSection, frozen=True):
    """Settings for ``axis backup``, and for the alerts about it."""

    path: str = ""  #: folder of the backup, on a server at another site
    synchronous: bool | UnsetType = UNSET  #: commits wait for the backup; ``axis setup`` applies it
    generations: Annotated[int, Meta(ge=1)] = 7  #: database backups kept besides the last verified
    files_minutes: float = 15.0  #: maximum age of the copy of the files
    database_hours: float = 30.0  #: maximum age of the newest database backup
    verification_days: float = 8.0  #: maximum time since the last successful verification
    wal_bytes: int = 256 * 1024 * 1024  #: maximum WAL that a replication slot may hold back
    recipient: str = ""  #: public half of the recovery key; ``axis backup key`` sets it

    def __post_init__(self) -> None:
        # The value is not quoted, because it may be the secret half.
        if self.recipient and not (self.recipient.startswith("age1") and len(self.recipient) == 62):
            raise AxisError("settings.invalid", problem="backup.recipient")


class DoctorSettings(SettingsSection, frozen=True):
    """Thresholds for the health checks of ``axis doctor``."""

    answer_s: float = 4.0  #: timeout of a check, after which its result is unknown
    certificate_days: tuple[int, ...] = (60, 30, 7)  #: warn this many days before expiry
    list_hours: float = 12.0  #: minimum remaining validity of a revocation list
    clock_s: float = 2.0  #: maximum difference between clocks
    notary_s: float = 60.0  #: maximum time that a ledger entry may stay unsigned
    express_s: float = 600.0  #: maximum wait of an urgent document for intake or notification
    normal_s: float = 3600.0  #: the same limit for all other documents
    disk_days: float = 30.0  #: days that free disk space must last at the past week's growth rate
    database_folders: tuple[str, ...] = ()  #: PostgreSQL's data and WAL folders; default: detected
    quiet_factor: float = 3.0  #: a system is quiet after this multiple of its usual silence
    quiet_least_h: float = 8.0  #: minimum silence of a quiet system, in hours of working days

    def __post_init__(self) -> None:
        self.split_entries("database_folders", separator=r"[,;\s]\s*(?=/)")


class ProxySettings(SettingsSection, frozen=True):
    """Settings for the proxy of outgoing HTTP connections."""

    url: str = ""  #: outgoing proxy's URL, or ``none``; empty: as in ``HTTPS_PROXY``
    direct: tuple[str, ...] = ()  #: domains, addresses and networks to reach without the proxy

    def __post_init__(self) -> None:
        parse_proxy_setting(self.url, source="[proxy] url")
        self.split_entries("direct", tidy=normalize_exception)

    def select(self, url: str) -> str:
        """Return the proxy setting that applies to requests to a URL."""
        return DIRECT if is_listed(url, self.direct) else self.url


class AlertSettings(SettingsSection, frozen=True):
    """Settings for the recipients, timing and delivery of alerts."""

    every_s: float = 60.0  #: how often the scheduler runs the checks and looks for alerts to send
    settle_s: float = 120.0  #: no alert is sent for an alarm that is resolved within this time
    mail_to: tuple[str, ...] = ()  #: addresses that receive all alerts
    escalate_to: tuple[str, ...] = ()  #: addresses that receive alerts nobody acknowledged
    escalate_after_s: float = 3600.0  #: time after which an unacknowledged alert is escalated
    again_s: float = 86400.0  #: interval for repeating the alert of an open, unacknowledged alarm
    webhooks: tuple[str, ...] = ()  #: https URLs that receive alerts, signed with ``[courier] key``
    lang: Literal["vi", "en"] = "vi"  #: language of the messages
    name: str = ""  #: name of this installation in mail subjects; empty: the host name
    mail_from: str = ""  #: sender's address; empty: ``axis@`` and the host name
    smtp_host: str = ""  #: the mail server; empty: no mail is sent
    smtp_port: int = 587  #: port of the mail server
    smtp_security: str = "starttls"  #: ``starttls``, ``tls`` or, on one machine, ``none``
    smtp_user: str = ""  #: account on the mail server; empty: no authentication
    smtp_password: str = ""  #: path of the file with the account's password
    smtp_ca: str = ""  #: PEM file of additional CAs trusted for the mail server's certificate
    smtp_timeout_s: float = 20.0  #: maximum time for the mail server to accept a message
    retry_first_s: float = 30.0  #: initial retry delay after a failed message; doubles each time
    retry_most_s: float = 3600.0  #: maximum retry delay
    heartbeat: str = ""  #: URL of an outside monitor, requested after each round; empty: none

    def __post_init__(self) -> None:
        self.split_entries("webhooks", separator=URL_SEPARATOR)


class MetricSettings(SettingsSection, frozen=True):
    """Settings for the Prometheus metrics endpoint."""

    host: str = "127.0.0.1"  #: address that ``axis metrics`` listens on
    port: int = 8049  #: port to listen on; 0: ``axis serve`` neither serves nor records metrics
    folder: str = "metrics"  #: folder in which this machine's processes store their metrics
    records: bool = True  #: also report metrics from the database; one machine of several is enough
    records_s: float = 15.0  #: minimum interval between reads of these metrics


class WorkdaySettings(SettingsSection, frozen=True):
    """Exceptions to the built-in calendar of working days."""

    off: tuple[date, ...] = ()  #: additional days off, such as ``["2026-01-02"]``
    worked: tuple[date, ...] = ()  #: additional working days, such as a make-up Saturday


class ScheduledReport(SettingsSection, frozen=True):
    """The settings of one scheduled report, from a ``[[reports.schedule]]`` table."""

    name: str  #: prefix of the file names; lower-case letters, digits and hyphens
    report: str  #: ``daily``, ``weekly`` or ``monthly``
    office: str = ""  #: code of one office
    province: str = ""  #: code of a province, including all offices below it
    level: str = ""  #: ``central``, ``provincial`` or ``commune``
    by: str = "office"  #: grouping of the rows: ``office``, ``level`` or ``province``
    formats: tuple[str, ...] = ("pdf",)  #: ``pdf``, ``xlsx``, ``html``, ``csv``, ``json``
    folder: str = "reports"  #: folder for the report files
    at: str = ""  #: earliest time of day, such as ``13:30``; empty: when the period is closed
    lang: str = "vi"  #: ``vi`` or ``en``
    mail_to: tuple[str, ...] = ()  #: addresses that get the files

    def __post_init__(self) -> None:
        self.split_entries("formats")


class ReportSettings(SettingsSection, frozen=True):
    """Settings for reports and their schedule."""

    schedule: tuple[ScheduledReport, ...] = ()  #: see ``docs/operate/reports.md``
    every_s: float = 20.0  #: how often the scheduler closes periods and writes due reports
    place: str = ""  #: place of issue in the heading of reports, such as ``Hà Nội``


class LogSettings(SettingsSection, frozen=True):
    """Settings for logging to stderr."""

    format: str = "text"  #: ``text``, or ``json`` for one JSON object per line and event
    level: str = "warning"  #: ``debug``, ``info`` (a line for each package), ``warning``, ``error``


class TelemetrySettings(SettingsSection, frozen=True):
    """Settings for OpenTelemetry tracing.

    Tracing requires the ``telemetry`` extra.
    """

    endpoint: str = ""  #: OTLP over HTTP, such as ``http://127.0.0.1:4318/v1/traces``; empty: none


class WitnessSettings(SettingsSection, frozen=True):
    """Settings for the witness that cosigns the logs of other installations."""

    name: str = "witness.example"  #: name of its key, a URL without scheme
    key: str = "witness.key"  #: path of its key (PEM, Ed25519), which is used for nothing else
    records: str = "witness.db"  #: file that remembers the last checkpoint of each log
    logs: tuple[str, ...] = ()  #: verifier keys of the logs that it follows
    host: str = "127.0.0.1"  #: address to listen on
    port: int = 8047  #: port to listen on


class ApprovalSettings(SettingsSection, frozen=True):
    """Settings for the commands that require approval by a second administrator."""

    two_persons: tuple[str, ...] = ()  #: commands or command groups that need a second approver

    def __post_init__(self) -> None:
        def tidy(entry: str) -> str:
            return " ".join(entry.lower().split()).removeprefix("axis ")

        self.split_entries("two_persons", separator=PUNCTUATION, tidy=tidy)


class PolicySettings(SettingsSection, frozen=True):
    """Settings that restrict which offices may send documents to each other."""

    rules: tuple[str, ...] = ()  #: ``deny new from level=commune to level=central``; first match

    def __post_init__(self) -> None:
        self.split_entries("rules", separator=r"[,;\s]\s*(?=(?:allow|deny) +\S+ +from )")


class AccessSettings(SettingsSection, frozen=True):
    """Settings for the API credentials of registered systems."""

    key: str = "access.key"  #: path of the 32-byte key that shared secrets are encrypted with
    token_days: int = 365  #: default validity period of a token
    overlap_days: int = 14  #: how long the previous credentials stay valid after ``--rotate``
