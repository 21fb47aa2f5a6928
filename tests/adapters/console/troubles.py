"""An installation with two provinces and one document in each kind of trouble, without a broker."""

from __future__ import annotations

import json
import secrets
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any
from uuid import UUID

import sqlalchemy as sa
from msgspec import structs

from adapters.console.app import ConsoleApp
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.tools.signed_pdfs import create_pdf, sign_pdf
from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import OperatorAction
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import BusinessInfo, SignerInfo, StaffInfo
from axis.services.deliveries.mailbox import refuse_delivery
from axis.services.installation.key_files import create_notary_key, write_key_file
from axis.services.search.indexing import SearchIndexer
from axis.store.engine import transaction
from axis.store.tables.administrators import CONSOLE_SESSION
from axis.store.tables.delivery import DELIVERY
from axis.trust.pki import KeyKind, issue_certificate
from axis.workers.notary.process import sequence_pending_entries
from tests.support.admin_console import AdminConsole, Client
from tests.support.attachments import check_all
from tests.support.batch_axis import BUILDING, UNCONNECTED, World, build_country
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document, package
from tests.support.installation import SYSTEM_OF
from tests.support.system_admin import request_enrollment

#: Communes of H41. The divided one has a successor in each province.
DIVIDED, SUCCESSOR = "000.01.01.H41", "000.02.02.H41"
FOREIGN_COMMUNE, FOREIGN_COMMUNE_NAME = "000.03.03.H14", "UBND xã Trùng Khánh"
FOREIGN_SYSTEM, FOREIGN_SYSTEM_NAME = "vanban-cb", "Điều hành Pác Bó"
FOREIGN_PHONE, FOREIGN_SUBJECT, FOREIGN_ACCOUNT = "0206 3 852 139", "V/v cột mốc", "nongthi"
LONG_AGO = format_edxml_date(date(2015, 10, 30))
SIGNER, OFFICIAL = "Lò Thị Ký", "Vi Văn Thư"


@dataclass
class Troubles:
    """The installation, its documents by name, and its signed-in users by role."""

    world: World
    packages: dict[str, UUID] = field(default_factory=dict)
    enrollments: dict[str, str] = field(default_factory=dict)  #: ids by office code
    users: dict[str, Client] = field(default_factory=dict)

    def delivery(self, name: str, address: str) -> Delivery:
        return self.world.deliveries(self.packages[name])[address]

    def run(self, *words: str, exit_codes: tuple[int, ...] = (0,)) -> list[dict[str, Any]]:
        """Run a command and return its JSON output."""
        result = call(self.world.axis, *words, "--json")
        assert result.exit_code in exit_codes, (result.output, result.exception)
        return [json.loads(line) for line in result.stdout.splitlines()]

    def send(
        self, name: str, *to: str, sender: str = G22, priority: int = 0, **fields: Any
    ) -> None:
        envelope = document(9100 + len(self.packages), sender=sender, to=to, priority=priority)
        system = FOREIGN_SYSTEM if sender == H14 else SYSTEM_OF[sender]
        self.packages[name] = self.world.send(structs.replace(envelope, **fields), system=system)
        assert self.world.answer(self.packages[name]) == "accepted"

    def age(self, name: str, by: timedelta) -> None:
        """Move the routing time of a document's deliveries into the past."""
        update = sa.update(DELIVERY).where(DELIVERY.c.package_id == self.packages[name])
        with transaction(self.world.engine) as connection:
            connection.execute(update.values(routed_at=self.world.now - by))


def build_troubles(home: Path) -> Troubles:
    (home / "country").mkdir()
    troubles = Troubles(World(build_country(home / "country"), home / "axis"))
    world, axis = troubles.world, troubles.world.axis
    gateway = structs.replace(axis.settings.gateway, rate="1000000/minute")
    settings = axis.settings = structs.replace(axis.settings, gateway=gateway)
    write_key_file(settings.path(settings.access.key), secrets.token_bytes(32))
    create_notary_key(settings.path(settings.notary.key))
    _add_offices(troubles)
    _send_documents(troubles)
    _send_foreign_documents(troubles)
    for code in (H41, H14):
        troubles.enrollments[code] = request_enrollment(world.engine, code, f"agent-{code[-3:]}")
    check_all(axis, world.now)
    sequence_pending_entries(world.engine, settings)
    SearchIndexer(world.engine).run_round(world.now)
    console = open_console(world)
    troubles.users["national"] = console.sign_in("quocgia", "operator")
    troubles.users["foreign"] = console.sign_in(FOREIGN_ACCOUNT, "operator", province=H14)
    for kind in ("operator", "registrar", "auditor"):
        troubles.users[kind] = console.sign_in(f"{kind}41", kind, province=H41)
    world.engine.dispose()  # the database file is now complete, and can be copied
    return troubles


def copy_troubles(template: Troubles, home: Path) -> Troubles:
    """Copy an installation that has not been used since it was built."""
    world = World(template.world.axis, home / "axis")
    world.now = max(world.now, template.world.now)
    with transaction(world.engine) as connection:  # the sessions may have expired since then
        connection.execute(
            sa.update(CONSOLE_SESSION).values(created_at=world.now, seen_at=world.now)
        )
    app = open_console(world).app
    users = {role: Client(app, user.session) for role, user in template.users.items()}
    return Troubles(world, dict(template.packages), dict(template.enrollments), users)


def open_console(world: World) -> AdminConsole:
    folder = world.axis.settings.path("windows")
    folder.mkdir(exist_ok=True)
    (folder / "axis-agent.exe").write_bytes(b"MZ")
    console = structs.replace(world.axis.settings.console, installer_folder=str(folder))
    gateway = structs.replace(world.axis.settings.gateway, rate="1000000/minute")
    settings = structs.replace(world.axis.settings, console=console, gateway=gateway)
    services = GatewayServices(settings, world.engine)
    limits = GatewayRateLimiter(settings.gateway)
    return AdminConsole(world.axis, services, ConsoleApp(services, limits))


def _add_offices(troubles: Troubles) -> None:
    offices = Path(troubles.world.axis.settings.home) / "communes.csv"
    offices.write_text(
        "code,name,level,parent_code\n"
        f"{DIVIDED},UBND xã Cũ,commune,{H41}\n{SUCCESSOR},UBND xã Mới,commune,{H41}\n"
        f"{FOREIGN_COMMUNE},{FOREIGN_COMMUNE_NAME},commune,{H14}\n",
        encoding="utf-8",
    )
    troubles.run("office", "import", str(offices))
    troubles.run("office", "contact", H14, "--phone", FOREIGN_PHONE)
    troubles.run("system", "add", FOREIGN_SYSTEM, "--name", FOREIGN_SYSTEM_NAME)
    world = troubles.world
    # Each step advances the clock, and the changes must already be in effect for the console.
    world.now = datetime.now(UTC) - timedelta(seconds=10)
    world.assign(FOREIGN_SYSTEM, H14)
    world.assign("nghean", SUCCESSOR)
    world.reorganise(
        "split", DIVIDED, SUCCESSOR, FOREIGN_COMMUNE, document_types={"tờ trình": SUCCESSOR}
    )
    world.now = datetime.now(UTC)


def _send_documents(troubles: Troubles) -> None:
    world, axis = troubles.world, troubles.world.axis
    troubles.send("expired", H41)
    troubles.age("expired", timedelta(days=70))
    assert world.scheduler().expire_deliveries() == 1
    troubles.send("in transit", H41, business=BusinessInfo(staff_info=StaffInfo(staff=OFFICIAL)))
    troubles.send("overdue", H41)
    troubles.age("overdue", timedelta(days=14))
    troubles.send("urgent", H41, priority=3)
    troubles.age("urgent", timedelta(hours=2))
    troubles.send("held", UNCONNECTED, priority=3)
    troubles.age("held", timedelta(hours=2))
    troubles.send("divided", DIVIDED)
    troubles.send("parked", H41)
    world.order(OperatorAction.PARK, troubles.delivery("parked", H41))
    troubles.send("redirected", UNCONNECTED)
    world.order(OperatorAction.REDIRECT, troubles.delivery("redirected", UNCONNECTED), to=H41)
    world.take(troubles.delivery("redirected", H41))
    troubles.send("refused by the system", H41)
    refused = troubles.delivery("refused by the system", H41).id
    refuse_delivery(
        world.engine, axis.sealer, delivery_id=refused, system_id="nghean", why="lỗi", now=world.now
    )
    troubles.send("circular", H41, H14, FOREIGN_COMMUNE, due_date=LONG_AGO)
    world.take(troubles.delivery("circular", H41))
    unsigned = package(document(9001, sender=H41, to=(G22,)))
    (troubles.packages["unsigned"],) = world.relay(unsigned, system="nghean")
    authority = axis.settings.path("certs")
    key = issue_certificate(authority, name=SIGNER, now=world.now, kind=KeyKind.P256)
    outgoing = document(9002, sender=H41, to=(BUILDING,))
    outgoing = structs.replace(outgoing, signer_info=SignerInfo(full_name=SIGNER))
    signed = world.sign(outgoing, sign_pdf(create_pdf("Quyết định"), *key))
    (troubles.packages["outgoing"],) = world.relay(signed, system="nghean")


def _send_foreign_documents(troubles: Troubles) -> None:
    troubles.send(
        "foreign", FOREIGN_COMMUNE, G22, sender=H14, subject=FOREIGN_SUBJECT, due_date=LONG_AGO
    )
    unsigned = structs.replace(document(9003, sender=H14, to=(G22,)), subject=FOREIGN_SUBJECT)
    (troubles.packages["foreign unsigned"],) = troubles.world.relay(
        package(unsigned), system=FOREIGN_SYSTEM
    )
