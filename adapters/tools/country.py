"""Set up the offices, systems, certificates and tokens of a test installation."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import sqlalchemy as sa

from axis.directory.importing import plan_office_import
from axis.directory.values import ReceiveMethod
from axis.envelope.types.folder import get_bundled_type_folder, read_type_files
from axis.envelope.types.registry import SYSTEM_SCOPE, TypeVersionState
from axis.services.message_types.registry import add_message_type, change_type_state
from axis.services.message_types.subscribers import set_subscription_as_operator
from axis.services.systems.credentials import issue_token
from axis.settings import Settings
from axis.store.directory import load_directory
from axis.store.directory_changes import insert_connected_system, update_directory
from axis.store.engine import transaction
from axis.store.trust import insert_certificate, insert_certificate_binding
from axis.trust.access.values import DEFAULT_SCOPES
from axis.trust.certificates import Certificate, parse_leaf_certificate
from axis.trust.keys import load_key
from axis.trust.pki import KeyKind, init_authority, issue_certificate_files
from axis.trust.sign import Signer, create_signer

_ACTOR: Final = "test"


@dataclass(frozen=True, slots=True, kw_only=True)
class ConnectedSystem:
    """An eOffice system and the offices that it serves."""

    system_id: str
    offices: Sequence[str]  #: codes
    receives_by: ReceiveMethod = ReceiveMethod.POLL
    name: str = ""


def populate_directory(
    engine: sa.Engine, offices: str, systems: Iterable[ConnectedSystem], *, now: datetime
) -> None:
    """Import offices from CSV text and register their systems."""
    update_directory(
        engine,
        lambda directory: plan_office_import(directory, offices.encode(), now, source=_ACTOR),
        kind="import",
        by=_ACTOR,
        at=now,
    )
    connect_systems(engine, systems, now=now)


def connect_systems(
    engine: sa.Engine, systems: Iterable[ConnectedSystem], *, now: datetime
) -> None:
    """Register systems and assign their offices to them."""
    for system in systems:
        insert_connected_system(
            engine,
            system.system_id,
            system.offices,
            name=system.name or system.system_id,
            receives_by=system.receives_by,
            by=_ACTOR,
            at=now,
        )


def issue_certificates(
    engine: sa.Engine,
    authority: Path,
    signing: Mapping[str, Iterable[str]],
    *,
    name: str,
    now: datetime,
    kind: KeyKind = KeyKind.RSA2048,
) -> dict[str, tuple[Path, Path]]:
    """Create a certificate authority and issue signing certificates for offices.

    ``signing`` maps the name in each certificate to the codes of its offices. The result contains
    the PEM files of each certificate and its key.
    """
    init_authority(authority, now=now, name=name)
    files = {
        holder: issue_certificate_files(authority, name=holder, now=now, kind=kind)
        for holder in signing
    }
    certificates = {holder: read_signer(*files[holder]).certificate for holder in signing}
    bind_certificates(
        engine, [(certificates[holder], codes) for holder, codes in signing.items()], now=now
    )
    return files


def bind_certificates(
    engine: sa.Engine, certificates: Iterable[tuple[Certificate, Iterable[str]]], *, now: datetime
) -> None:
    """Register certificates and authorise each to sign for the given offices."""
    with transaction(engine) as connection:
        directory = load_directory(connection)
        for certificate, codes in certificates:
            insert_certificate(connection, certificate, at=now)
            for code in codes:
                office = directory.find(code, now)
                assert office is not None, code  # noqa: S101
                insert_certificate_binding(
                    connection, certificate.sha256, office.office_id, valid_from=now
                )


def read_signer(certificate: Path, key: Path) -> Signer:
    """Create a signer from a PEM certificate file and its key file."""
    return create_signer(
        load_key(key), parse_leaf_certificate(certificate.read_bytes(), source=str(certificate))
    )


def issue_tokens(engine: sa.Engine, settings: Settings, systems: Iterable[str]) -> dict[str, str]:
    """Issue an API token with all scopes for each system."""
    now = datetime.now(UTC)
    return {
        system_id: issue_token(
            engine,
            settings,
            system_id,
            scopes=DEFAULT_SCOPES,
            days=None,
            rotate=False,
            note="",
            by=_ACTOR,
            now=now,
        )[1]
        for system_id in systems
    }


def enable_bundled_type(
    engine: sa.Engine, settings: Settings, name: str, systems: Iterable[str], *, now: datetime
) -> None:
    """Add and activate version 1 of a bundled message type, and let the systems accept it."""
    files, type_id = read_type_files(get_bundled_type_folder(name, "1")), f"{name}/1"
    if add_message_type(engine, settings, files, name=name, version="1", now=now):
        change_type_state(engine, type_id, TypeVersionState.ACTIVE, now=now)
    for system_id in systems:
        set_subscription_as_operator(engine, type_id, SYSTEM_SCOPE, system_id, takes=True, now=now)
