"""Build the model's two linked axis instances with offices, systems and certificates."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

import sqlalchemy as sa

from adapters.tools.chaos.model.bodies import Store
from adapters.tools.chaos.model.database import Database
from adapters.tools.chaos.model.fault_injection import FaultInjector
from adapters.tools.country import ConnectedSystem, bind_certificates, build_country
from axis.directory.values import ReceivesBy
from axis.ledger.entry import Sealer
from axis.services.offices.queries import current_directory
from axis.services.peers.links import Peer, add_peer
from axis.services.systems.webhooks.endpoints import set_webhook
from axis.settings import ClockSettings, Settings
from axis.trust.certificates import Certificate
from axis.trust.material import TrustFolder
from axis.trust.pki import KeyKind, init_authority, issue, write_crls
from axis.trust.sign import Signer, signer_of

BEGIN: Final = datetime(2026, 3, 2, 2, 0, tzinfo=UTC)  #: a Monday morning in Vietnam
#: When offices and certificates were registered: before any time that a wrong clock shows.
_FOUNDED: Final = BEGIN - timedelta(days=2)

MINISTRY: Final = "000.00.00.G22"  #: sends everything
CITY: Final = "000.00.00.H41"
TOWN: Final = "000.00.00.H14"
WARD: Final = "000.09.09.H41"  #: has no system yet
FAR: Final = "000.00.00.H57"  #: is connected to the other axis
YOUNG: Final = "000.00.00.G99"  #: a new office that the other axis does not know yet

NATION: Final = "truc-quoc-gia"
PROVINCE: Final = "truc-tinh"

_URL: Final = "https://model.invalid"

_NAMES: Final = {
    MINISTRY: "Văn phòng Chính phủ",
    CITY: "UBND tỉnh Nghệ An",
    TOWN: "UBND tỉnh Cao Bằng",
    WARD: "UBND xã chưa kết nối",
    FAR: "UBND tỉnh An Giang",
    YOUNG: "Cơ quan mới thành lập",
}
SIGNING: Final = (MINISTRY, CITY, TOWN, FAR)

#: Axis → system → (how it receives, offices that it acts for).
SYSTEMS: Final[Mapping[str, Mapping[str, tuple[ReceivesBy, tuple[str, ...]]]]] = {
    NATION: {
        "bo": (ReceivesBy.POLL, (MINISTRY, YOUNG)),
        "thanh-pho": (ReceivesBy.AMQP, (CITY,)),
        "thi-xa": (ReceivesBy.WEBHOOK, (TOWN,)),
        PROVINCE: (ReceivesBy.PEER, (FAR,)),
    },
    PROVINCE: {
        "tinh": (ReceivesBy.POLL, (FAR,)),
        NATION: (ReceivesBy.PEER, (MINISTRY, CITY, TOWN)),
    },
}
#: Office → (axis, system) by which it sends.
HOME: Final = {
    code: (axis, system)
    for axis, systems in SYSTEMS.items()
    for system, (way, codes) in systems.items()
    if way is not ReceivesBy.PEER
    for code in codes
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Axis:
    """One of the two simulated axis instances in the model."""

    name: str
    database: Database
    bodies: Store
    sealer: Sealer
    settings: Settings
    trust: TrustFolder
    offices: Mapping[str, str]  #: office id → code, at the start

    @property
    def engine(self) -> sa.Engine:
        """The engine for the product's transactions."""
        return self.database.engine


@dataclass(frozen=True, slots=True, kw_only=True)
class Country:
    """The two simulated axis instances and the signers of their offices."""

    axes: Mapping[str, Axis]
    signers: Mapping[str, Signer]


def build_axes(home: Path, injector: FaultInjector) -> Country:
    """Create both simulated axis instances.

    Bodies and certificates are written to ``home``, which the caller removes.
    """
    authority = home / "certs"
    init_authority(authority, now=_FOUNDED, name="Model")
    write_crls(authority, now=_FOUNDED, days=3650)
    issued = {
        code: issue(authority, name=code, code=code, now=_FOUNDED, kind=KeyKind.P256, days=3650)
        for code in SIGNING
    }
    certificates = {code: certificate for code, (_, certificate) in issued.items()}
    return Country(
        axes={name: _axis(name, home, authority, certificates, injector) for name in SYSTEMS},
        signers={code: signer_of(key, certificate) for code, (key, certificate) in issued.items()},
    )


def _axis(
    name: str,
    home: Path,
    authority: Path,
    certificates: Mapping[str, Certificate],
    injector: FaultInjector,
) -> Axis:
    database = Database(injector)
    engine = database.engine
    known = [code for code in _NAMES if not (name == PROVINCE and code == YOUNG)]
    lines = [f"{code},{_NAMES[code]},{_level(code)}" for code in known]
    systems = [
        ConnectedSystem(system_id=system, offices=codes, receives_by=way)
        for system, (way, codes) in SYSTEMS[name].items()
    ]
    build_country(engine, "\n".join(["code,name,level", *lines]), systems, now=_FOUNDED)
    bind_certificates(engine, [(certificates[code], [code]) for code in SIGNING], now=_FOUNDED)
    for system, (way, _) in SYSTEMS[name].items():
        if way is ReceivesBy.WEBHOOK:
            set_webhook(engine, system, _URL, by="model", now=_FOUNDED)
        elif way is ReceivesBy.PEER:
            peer = Peer(system_id=system, url=_URL, token_file="-", ca_file=None, added_at=_FOUNDED)  # noqa: S106
            add_peer(engine, peer, name=system, by="model")
    directory = current_directory(engine)
    settings = Settings(home=str(home / name), clock=ClockSettings(tries=2))
    return Axis(
        name=name,
        database=database,
        bodies=Store(settings.path(settings.bodies.path), injector),
        sealer=Sealer(b"k" * 32),
        settings=settings,
        trust=TrustFolder(*(authority / kind for kind in ("anchors", "intermediates", "crls"))),
        offices={
            office.office_id: code for code in known if (office := directory.find(code, BEGIN))
        },
    )


def _level(code: str) -> str:
    return "central" if ".G" in code else "commune" if code == WARD else "provincial"
