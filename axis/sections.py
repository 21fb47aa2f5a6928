"""Sections of the settings: package storage, monitoring, reports, and permissions."""

from __future__ import annotations

from datetime import date
from typing import Literal

import msgspec


class Section(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """A section of the file; unknown keys are refused."""


class BodiesSettings(Section, frozen=True):
    """The storage of package bytes."""

    path: str = "bodies"  #: folder, on a disk that keeps what was synced; with S3: for what comes
    url: str = ""  #: ``s3://BUCKET/PREFIX`` where there are several machines; empty: the folder
    endpoint: str = ""  #: URL of the S3 service; empty: that of AWS in ``region``
    region: str = "us-east-1"  #: region that requests are signed for
    credentials: str = ""  #: path of an AWS credentials file; empty: the ``AWS_…`` variables
    ca: str = ""  #: PEM file of authorities that the service's certificate may end in, too
    timeout_s: float = 30.0  #: a request failed when the service sends nothing for so long


class AttachmentSettings(Section, frozen=True):
    """The signature check of attached PDF files, and the protection against malware."""

    executables: Literal["auto", "quarantine", "warn"] = "auto"  #: ``auto`` warns after an upgrade
    clamd: str = ""  #: socket path or ``HOST:PORT`` of ClamAV's daemon; empty: no virus scan
    clamd_timeout_s: float = 8.0  #: maximum wait for the daemon's answer about one file
    check_revocation: bool = True  #: check whether the signers' certificates were revoked
    reject: tuple[Literal["invalid", "unsigned", "indeterminate"], ...] = ()  #: refused statuses
    reject_systems: tuple[str, ...] = ()  #: sending systems that ``reject`` applies to; empty: all
    every_s: float = 1.0  #: how often the scheduler looks for PDF files to check

    def quarantines_executables(self, *, is_upgraded: bool) -> bool:
        """Return whether executables are quarantined, as opposed to delivered with a warning."""
        return not is_upgraded if self.executables == "auto" else self.executables == "quarantine"


class DoctorSettings(Section, frozen=True):
    """Thresholds of the checks of ``axis doctor``."""

    answer_s: float = 4.0  #: a check that has not ended after so long cannot tell
    certificate_days: tuple[int, ...] = (60, 30, 7)  #: days before its end that one is told of
    list_hours: float = 12.0  #: a revocation list must be good for so much longer
    clock_s: float = 2.0  #: clocks may differ by so much
    notary_s: float = 60.0  #: entries may wait so long for their signature
    express_s: float = 600.0  #: an urgent document may wait so long in the intake or untold
    normal_s: float = 3600.0  #: any other document
    disk_days: float = 30.0  #: disks must have room for so many days more, at the pace of the week
    quiet_factor: float = 3.0  #: a system is quiet after so often its usual silence
    quiet_least_h: float = 8.0  #: … but never before so many hours of working days


class AlertSettings(Section, frozen=True):
    """Recipients and timing of alerts."""

    every_s: float = 60.0  #: how often the clock runs the checks and looks for what is to be told
    settle_s: float = 120.0  #: what is over again within so long is told to nobody
    mail_to: tuple[str, ...] = ()  #: addresses that are told of everything
    escalate_to: tuple[str, ...] = ()  #: addresses that are told of what nobody saw to
    escalate_after_s: float = 3600.0  #: … within so long
    again_s: float = 86400.0  #: what goes on and was not seen to is told again after so long
    webhooks: tuple[str, ...] = ()  #: https addresses that get signed notices, by ``[courier] key``
    lang: Literal["vi", "en"] = "vi"  #: language of the messages
    name: str = ""  #: of this installation, in subjects; empty: the name of the machine
    mail_from: str = ""  #: sender's address; empty: ``axis@`` and the name of the machine
    smtp_host: str = ""  #: the mail server; empty: no mail goes out
    smtp_port: int = 587  #: its port
    smtp_security: str = "starttls"  #: ``starttls``, ``tls`` or, on one machine, ``none``
    smtp_user: str = ""  #: account there; empty: none is needed
    smtp_password: str = ""  #: path of the file with its password
    smtp_ca: str = ""  #: PEM file of authorities that the server's certificate may end in, too
    smtp_timeout_s: float = 20.0  #: the server must have taken a message within so long
    retry_first_s: float = 30.0  #: the first wait after a message was not taken; it doubles
    retry_most_s: float = 3600.0  #: the longest such wait


class MetricSettings(Section, frozen=True):
    """Metrics for Prometheus."""

    host: str = "127.0.0.1"  #: address that ``axis metrics`` listens on
    port: int = 8049  #: its port; 0: ``axis serve`` starts no metrics, and nothing is counted
    folder: str = "metrics"  #: where the processes of this machine keep their counts
    records: bool = True  #: also read the records; one machine of several is enough
    records_s: float = 15.0  #: the records are read at most so often


class WorkdaySettings(Section, frozen=True):
    """Exceptions to the built-in calendar of working days."""

    off: tuple[date, ...] = ()  #: days off besides, such as ``["2026-01-02"]``
    worked: tuple[date, ...] = ()  #: days worked all the same, such as a Saturday for a day off


class ScheduledReport(Section, frozen=True):
    """A report that is written regularly: a ``[[reports.schedule]]``."""

    name: str  #: begins the names of its files; small letters, digits and hyphens
    report: str  #: ``daily``, ``weekly`` or ``monthly``
    office: str = ""  #: code of one office
    province: str = ""  #: code of a province: it and all below it
    level: str = ""  #: ``central``, ``provincial`` or ``commune``
    by: str = "office"  #: what is counted together: ``office``, ``level`` or ``province``
    formats: tuple[str, ...] = ("pdf",)  #: ``pdf``, ``xlsx``, ``html``, ``csv``, ``json``
    folder: str = "reports"  #: where its files go
    at: str = ""  #: not before this time of the day, such as ``13:30``; empty: when it is closed
    lang: str = "vi"  #: ``vi`` or ``en``
    mail_to: tuple[str, ...] = ()  #: addresses that get the files


class ReportSettings(Section, frozen=True):
    """Scheduled reports."""

    schedule: tuple[ScheduledReport, ...] = ()  #: see ``docs/operate/reports.md``
    every_s: float = 20.0  #: how often the clock looks for figures to close and files to write


class LogSettings(Section, frozen=True):
    """Logging on stderr."""

    format: str = "text"  #: ``text``, or ``json``: an object on a line for each event
    level: str = "warning"  #: ``debug``, ``info`` (a line for each package), ``warning``, ``error``


class TelemetrySettings(Section, frozen=True):
    """Traces of packages by OpenTelemetry; needs the extra ``axis[telemetry]``."""

    endpoint: str = ""  #: OTLP over HTTP, such as ``http://127.0.0.1:4318/v1/traces``; empty: none


class WitnessSettings(Section, frozen=True):
    """A witness for the logs of other installations."""

    name: str = "witness.example"  #: name of its key, a URL without scheme
    key: str = "witness.key"  #: path of its key (PEM, Ed25519), which is used for nothing else
    records: str = "witness.db"  #: file that remembers the last checkpoint of each log
    logs: tuple[str, ...] = ()  #: verifier keys of the logs that it follows
    host: str = "127.0.0.1"  #: address to listen on
    port: int = 8047  #: port to listen on


class PeopleSettings(Section, frozen=True):
    """Commands that need the approval of a second person."""

    two_persons: tuple[str, ...] = ()  #: commands, or nouns, that a second person must approve


class PolicySettings(Section, frozen=True):
    """The sending policy."""

    rules: tuple[str, ...] = ()  #: ``deny new from level=commune to level=central``, first fit wins


class AccessSettings(Section, frozen=True):
    """Credentials of systems."""

    key: str = "access.key"  #: path of the 32-byte key that shared secrets are encrypted with
    token_days: int = 365  #: a token counts for so long where nothing else is said
    overlap_days: int = 14  #: with ``--rotate`` the credentials before count for so long
