"""Register the showcase's offices, systems, certificates and console accounts."""

from __future__ import annotations

import shutil
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Final

import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding

from adapters.tools.country import bind_certificates
from adapters.tools.demo.showcase.country import (
    HOME_PROVINCE,
    OFFICES,
    SYSTEM_OFFICES,
    UNCONNECTED_OFFICE,
    build_commune,
    format_office_list,
    name_system,
)
from adapters.tools.demo.showcase.documents import SIGNER_NAME, DocumentWriter, SigningKey
from axis.bilingual import BilingualText, localize
from axis.directory.values import ReceiveMethod
from axis.services.accounts.console_accounts import ConsoleAccountKind, add_account
from axis.services.offices.changes import import_offices
from axis.services.systems.registry import add_system, assign_offices
from axis.settings import Settings
from axis.trust.pki import KeyKind, init_authority, issue_certificate, write_crls

#: The folder of the test CA.
AUTHORITY_FOLDER: Final = "ca"
#: The office whose certificate expires a few days after the showcase starts.
EXPIRING_OFFICE: Final = "H41.104"
_EXPIRING_DAYS: Final = 6
_CRL_DAYS: Final = 365

#: The commune of the sample certificate. It is neither registered nor in the sample list.
SAMPLE_COMMUNE: Final = build_commune("H41.120", "xã Hưng Nguyên")
_SAMPLE_LIST: Final = (
    build_commune("H41.121", "xã Nghi Lộc"),
    build_commune("H41.122", "xã Yên Thành"),
    build_commune("H41.123", "xã Tân Kỳ"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ShowcaseAccount:
    """A console account that has no password, so that only a sign-in link gives access."""

    name: str
    kind: ConsoleAccountKind
    province: str | None = None
    title: BilingualText


OPERATOR: Final = ShowcaseAccount(
    name="operator",
    kind=ConsoleAccountKind.OPERATOR,
    title=localize("national operator"),
)
REGISTRAR: Final = ShowcaseAccount(
    name="registrar",
    kind=ConsoleAccountKind.REGISTRAR,
    title=localize("national registrar"),
)
PROVINCIAL_REGISTRAR: Final = ShowcaseAccount(
    name="registrar-nghe-an",
    kind=ConsoleAccountKind.REGISTRAR,
    province=HOME_PROVINCE,
    title=localize("registrar of Nghệ An province"),
)
AUDITOR: Final = ShowcaseAccount(
    name="auditor", kind=ConsoleAccountKind.AUDITOR, title=localize("auditor")
)
ACCOUNTS: Final = {
    account.name: account for account in (OPERATOR, REGISTRAR, PROVINCIAL_REGISTRAR, AUDITOR)
}
#: Like an account that ``axis setup`` creates, it is a registrar with all roles.
ADMINISTRATOR: Final = ShowcaseAccount(
    name="administrator",
    kind=ConsoleAccountKind.REGISTRAR,
    title=localize("administrator of Hà Tĩnh’s axis"),
)
#: The accounts of the province's own installation.
PROVINCE_ACCOUNTS: Final = {ADMINISTRATOR.name: ADMINISTRATOR}


def get_sample_certificate(home: Path) -> Path:
    """Return the path of the certificate of :data:`SAMPLE_COMMUNE`."""
    return home / "samples" / f"{SAMPLE_COMMUNE.code}.pem"


def get_sample_list(home: Path) -> Path:
    """Return the path of a list of communes that are not registered yet."""
    return home / "samples" / "offices.csv"


def register_country(
    engine: sa.Engine, settings: Settings, *, at: datetime, history_days: int
) -> DocumentWriter:
    """Register everything as of the start of the history, and write the sample files.

    The result holds the private keys of the offices, which are not stored anywhere else.
    """
    by = REGISTRAR.name
    offices = format_office_list(OFFICES.values()).encode()
    import_offices(engine, offices, source="showcase", by=by, now=at)
    for system_id, codes in SYSTEM_OFFICES.items():
        register_system(engine, system_id, name_system(codes[0]), by=by, at=at)
        assign_offices(engine, system_id, codes, start=None, by=by, now=at)
    add_accounts(engine, ACCOUNTS.values(), by=by, at=at)
    authority = settings.path(AUTHORITY_FOLDER)
    init_authority(authority, now=at, name="CA mô phỏng")
    write_crls(authority, now=at, days=_CRL_DAYS)
    trust_authority(settings, authority)
    seals = _issue_seals(authority, at, history_days)
    bind_certificates(engine, [(seal.certificate, [code]) for code, seal in seals.items()], now=at)
    _write_samples(settings, at)
    official = issue_certificate(authority, name=SIGNER_NAME, now=at, kind=KeyKind.P256)
    return DocumentWriter(seals, SigningKey(*official))


def register_system(engine: sa.Engine, system_id: str, name: str, *, by: str, at: datetime) -> None:
    """Register a connected system that polls its mailbox."""
    method = ReceiveMethod.POLL
    add_system(engine, system_id, name=name, receives_by=method, connected=True, by=by, now=at)


def add_accounts(
    engine: sa.Engine, accounts: Iterable[ShowcaseAccount], *, by: str, at: datetime
) -> None:
    """Create console accounts without passwords."""
    for each in accounts:
        name, province = each.name, each.province
        add_account(
            engine, name, each.kind, office=None, province=province, key=None, by=by, now=at
        )


def trust_authority(settings: Settings, authority: Path) -> None:
    """Make an installation trust the test CA in a folder."""
    for folder in (settings.trust.anchors, settings.trust.intermediates, settings.trust.crls):
        target = settings.path(folder)
        shutil.copytree(authority / target.name, target, dirs_exist_ok=True)


def _issue_seals(authority: Path, at: datetime, history_days: int) -> dict[str, SigningKey]:
    """Issue a certificate for each office, with expiry dates that are spread over two years."""
    seals = {}
    for number, (code, office) in enumerate(OFFICES.items()):
        days = history_days + (
            _EXPIRING_DAYS if code == EXPIRING_OFFICE else 90 + number * 97 % 640
        )
        if code != UNCONNECTED_OFFICE:
            issued = issue_certificate(
                authority, name=office.name, code=code, now=at, kind=KeyKind.P256, days=days
            )
            seals[code] = SigningKey(*issued)
    return seals


def _write_samples(settings: Settings, at: datetime) -> None:
    home, office = settings.path(""), SAMPLE_COMMUNE
    _, certificate = issue_certificate(
        home / AUTHORITY_FOLDER, name=office.name, code=office.code, now=at, kind=KeyKind.P256
    )
    get_sample_list(home).parent.mkdir()
    get_sample_certificate(home).write_bytes(certificate.x509.public_bytes(Encoding.PEM))
    # Excel needs the byte order mark to recognise UTF-8.
    get_sample_list(home).write_bytes(format_office_list(_SAMPLE_LIST).encode("utf-8-sig"))
