"""Build the model's two linked axis instances with offices, systems and certificates."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

import sqlalchemy as sa

from adapters.tools.chaos.model.bodies import FaultyBodyStore
from adapters.tools.chaos.model.database import UndoableDatabase
from adapters.tools.chaos.model.fault_injection import FaultInjector
from adapters.tools.country import ConnectedSystem, bind_certificates, populate_directory
from axis.directory.values import ReceiveMethod
from axis.envelope.types.folder import get_bundled_type_folder, read_type_files
from axis.envelope.types.registry import SYSTEM_SCOPE, TypeVersionState
from axis.ledger.entry import EntrySealer
from axis.services.message_types.registry import add_message_type, change_type_state
from axis.services.message_types.subscribers import set_subscription_as_operator
from axis.services.offices.queries import load_current_directory
from axis.services.peers.links import PeerRecord, add_peer
from axis.services.systems.webhooks.endpoints import set_webhook
from axis.settings import SchedulerSettings, Settings
from axis.trust.certificates import Certificate
from axis.trust.material import TrustFolder
from axis.trust.pki import KeyKind, init_authority, issue_certificate, write_crls
from axis.trust.sign import Signer, create_signer

START_TIME: Final = datetime(2026, 3, 2, 2, 0, tzinfo=UTC)  #: a Monday morning in Vietnam
#: When offices and certificates were registered: before any time that a wrong clock shows.
_REGISTRATION_TIME: Final = START_TIME - timedelta(days=2)

MINISTRY_CODE: Final = "000.00.00.G22"  #: sends most documents
CITY_CODE: Final = "000.00.00.H41"
TOWN_CODE: Final = "000.00.00.H14"
WARD_CODE: Final = "000.09.09.H41"  #: has no system yet
REMOTE_OFFICE: Final = "000.00.00.H57"  #: is connected to the other axis
REMOTE_BRANCH: Final = "000.01.01.H57"  #: shares the system of the remote office
NEW_OFFICE: Final = "000.00.00.G99"  #: a new office that the other axis does not know yet

NATIONAL_AXIS: Final = "truc-quoc-gia"
PROVINCIAL_AXIS: Final = "truc-tinh"

_URL: Final = "https://model.invalid"

_OFFICE_NAMES: Final = {
    MINISTRY_CODE: "Văn phòng Chính phủ",
    CITY_CODE: "UBND tỉnh Nghệ An",
    TOWN_CODE: "UBND tỉnh Cao Bằng",
    WARD_CODE: "UBND xã chưa kết nối",
    REMOTE_OFFICE: "UBND tỉnh An Giang",
    REMOTE_BRANCH: "UBND xã thuộc tỉnh An Giang",
    NEW_OFFICE: "Cơ quan mới thành lập",
}
#: Names of the offices in reports.
OFFICE_LABELS: Final = {
    MINISTRY_CODE: "the ministry",
    CITY_CODE: "the city",
    TOWN_CODE: "the town",
    WARD_CODE: "the ward",
    REMOTE_OFFICE: "the far office",
    REMOTE_BRANCH: "the far branch",
    NEW_OFFICE: "the new office",
}
SIGNING_OFFICES: Final = (MINISTRY_CODE, CITY_CODE, TOWN_CODE, REMOTE_OFFICE)

#: Axis → system → (how it receives, offices that it acts for).
SYSTEMS_BY_AXIS: Final[Mapping[str, Mapping[str, tuple[ReceiveMethod, tuple[str, ...]]]]] = {
    NATIONAL_AXIS: {
        "bo": (ReceiveMethod.POLL, (MINISTRY_CODE, NEW_OFFICE)),
        "thanh-pho": (ReceiveMethod.AMQP, (CITY_CODE,)),
        "thi-xa": (ReceiveMethod.WEBHOOK, (TOWN_CODE,)),
        PROVINCIAL_AXIS: (ReceiveMethod.PEER, (REMOTE_OFFICE, REMOTE_BRANCH)),
    },
    PROVINCIAL_AXIS: {
        "tinh": (ReceiveMethod.POLL, (REMOTE_OFFICE, REMOTE_BRANCH)),
        NATIONAL_AXIS: (ReceiveMethod.PEER, (MINISTRY_CODE, CITY_CODE, TOWN_CODE)),
    },
}
#: Office → (axis, system) by which it sends.
SYSTEM_BY_OFFICE: Final = {
    code: (axis, system)
    for axis, systems in SYSTEMS_BY_AXIS.items()
    for system, (way, codes) in systems.items()
    if way is not ReceiveMethod.PEER
    for code in codes
}


@dataclass(frozen=True, slots=True, kw_only=True)
class SimulatedAxis:
    """One of the model checker's two simulated installations."""

    name: str
    database: UndoableDatabase
    bodies: FaultyBodyStore
    sealer: EntrySealer
    settings: Settings
    trust: TrustFolder
    offices: Mapping[str, str]  #: office id → code, at the start

    @property
    def engine(self) -> sa.Engine:
        """The database engine that the code under test uses."""
        return self.database.engine


@dataclass(frozen=True, slots=True, kw_only=True)
class SimulatedCountry:
    """The two simulated installations and their offices' signers."""

    axes: Mapping[str, SimulatedAxis]
    signers: Mapping[str, Signer]


def build_simulated_country(home: Path, injector: FaultInjector) -> SimulatedCountry:
    """Create both simulated installations.

    Bodies and certificates are written to ``home``, which the caller removes.
    """
    authority = home / "certs"
    init_authority(authority, now=_REGISTRATION_TIME, name="Model")
    write_crls(authority, now=_REGISTRATION_TIME, days=3650)
    issued = {
        code: issue_certificate(
            authority, name=code, code=code, now=_REGISTRATION_TIME, kind=KeyKind.P256, days=3650
        )
        for code in SIGNING_OFFICES
    }
    certificates = {code: certificate for code, (_, certificate) in issued.items()}
    return SimulatedCountry(
        axes={
            name: _build_axis(name, home, authority, certificates, injector)
            for name in SYSTEMS_BY_AXIS
        },
        signers={
            code: create_signer(key, certificate) for code, (key, certificate) in issued.items()
        },
    )


def _build_axis(
    name: str,
    home: Path,
    authority: Path,
    certificates: Mapping[str, Certificate],
    injector: FaultInjector,
) -> SimulatedAxis:
    database = UndoableDatabase(injector)
    engine = database.engine
    known = [code for code in _OFFICE_NAMES if not (name == PROVINCIAL_AXIS and code == NEW_OFFICE)]
    lines = [f"{code},{_OFFICE_NAMES[code]},{_get_office_level(code)}" for code in known]
    systems = [
        ConnectedSystem(system_id=system, offices=codes, receives_by=way)
        for system, (way, codes) in SYSTEMS_BY_AXIS[name].items()
    ]
    populate_directory(
        engine, "\n".join(["code,name,level", *lines]), systems, now=_REGISTRATION_TIME
    )
    bind_certificates(
        engine, [(certificates[code], [code]) for code in SIGNING_OFFICES], now=_REGISTRATION_TIME
    )
    for system, (way, _) in SYSTEMS_BY_AXIS[name].items():
        if way is ReceiveMethod.WEBHOOK:
            set_webhook(engine, system, _URL, by="model", now=_REGISTRATION_TIME)
        elif way is ReceiveMethod.PEER:
            peer = PeerRecord(
                system_id=system,
                url=_URL,
                token_file="-",  # noqa: S106
                ca_file=None,
                added_at=_REGISTRATION_TIME,
            )
            add_peer(engine, peer, name=system, by="model")
    directory = load_current_directory(engine)
    settings = Settings(home=str(home / name), clock=SchedulerSettings(tries=2))
    if name == NATIONAL_AXIS:
        _add_dossier_type(engine, settings)
    return SimulatedAxis(
        name=name,
        database=database,
        bodies=FaultyBodyStore(settings.path(settings.bodies.path), injector),
        sealer=EntrySealer(b"k" * 32),
        settings=settings,
        trust=TrustFolder(*(authority / kind for kind in ("anchors", "intermediates", "crls"))),
        offices={
            office.office_id: code for code in known if (office := directory.find(code, START_TIME))
        },
    )


def _add_dossier_type(engine: sa.Engine, settings: Settings) -> None:
    """Activate the bundled dossier type, and subscribe the ministry's system to it."""
    files, now = read_type_files(get_bundled_type_folder("dossier", "1")), _REGISTRATION_TIME
    add_message_type(engine, settings, files, name="dossier", version="1", now=now)
    type_id = change_type_state(engine, "dossier/1", TypeVersionState.ACTIVE, now=now).id
    _, system = SYSTEM_BY_OFFICE[MINISTRY_CODE]
    set_subscription_as_operator(engine, type_id, SYSTEM_SCOPE, system, takes=True, now=now)


def _get_office_level(code: str) -> str:
    return (
        "central"
        if ".G" in code
        else "commune"
        if code in {WARD_CODE, REMOTE_BRANCH}
        else "provincial"
    )
