"""Two provinces with a shared history, and an observer of everything that is not Nghệ An's.

The observer knows nothing of scopes or effects. It sends documents, reads pages and compares rows.
"""

from __future__ import annotations

import base64
import io
import re
import zipfile
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import count
from pathlib import Path

import sqlalchemy as sa
from msgspec import structs

from adapters.console.pages import PAGE_ROUTES
from adapters.console.signin import get_session_timeouts
from axis import VIETNAM_TIMEZONE
from axis.delivery.dossiers import DossierRights
from axis.errors import AxisError
from axis.services.accounts.sessions import begin_session
from axis.services.certificates.registry import register_certificate
from axis.services.peers.links import PeerRecord, add_peer
from axis.services.retention.hold import place_legal_hold
from axis.services.search.indexing import SearchIndexer
from axis.store.dossiers import select_dossier_grants
from axis.trust.pki import KeyKind, issue_certificate
from axis.trust.sign import Signer, create_signer, sign_package
from axis.workers.notary.process import sequence_pending_entries
from tests.support.admin_console import Client, Page, open_admin_console
from tests.support.batch_axis import World, build_country
from tests.support.documents import G22, H14, H41, document, package
from tests.support.installation import certify
from tests.support.installation_template import read_rows
from tests.support.system_admin import as_upload, read_directory, request_enrollment, start_ledger

SECRET = "BIMAT77"
BIND = "/admin/client-certificate/bind"
#: Offices of Nghệ An (A) and of Cao Bằng (B).
A_OFFICES = ("H41.1", "H41.2", "H41.3", "000.09.09.H41")
B_OFFICES = ("H14.1", "H14.2")
MOVED, LEAVING, DIVIDED = "H41.7", "H41.8", "H14.9"  # to B: last week, in 20 days, by default
MERGING = "H41.6"  # into B's commune in 25 days
MINISTRY, LINKED = "G30", "G31"  # the latter is served by the link to the national axis
BORDER_GROUP = "BIEN-GIOI"  # the offices below H41.3, and one of B
FOREIGN_OFFICES = (G22, MINISTRY, LINKED, H14, *B_OFFICES, MOVED, DIVIDED)
UNUSED_FOREIGN_CODES = ("H14.5", "000.05.05.H14", "G22.1")
FOREIGN_GROUPS = ("BO", "SO", "XA", "NHOM-B", BORDER_GROUP)
FOREIGN_SYSTEMS = ("vpcp", "khac", "sys-b", "chua-gan", "vdxp")
FOREIGN_ACCOUNTS = ("quoc-gia", "op-quoc-gia", "reg-b", "xem-b")
A_ACCOUNTS = {"reg-a": "registrar", "op-a": "operator", "aud-a": "auditor"}

_OFFICES = f"""\
code,name,level,kind,parent_code
{MINISTRY},Bộ Thử nghiệm,central,ministry,
{LINKED},Cục Thử nghiệm,central,other,
H14.8,Sở Thử nghiệm,provincial,department,{H14}
""" + "".join(
    f"{code},Xã {code},commune,committee,{H41 if 'H41' in code else H14}\n"
    for code in (*A_OFFICES[:3], *B_OFFICES, MOVED, LEAVING, MERGING, DIVIDED)
)


def day(offset: int) -> str:
    return (datetime.now(VIETNAM_TIMEZONE) + timedelta(days=offset)).date().isoformat()


class TwoProvinces:
    """An installation on which tests act as A. ``copy`` gives each test its own."""

    def __init__(self, world: World, original: TwoProvinces | None = None) -> None:
        self.world, self.engine = world, world.engine
        world.axis.settings.path(world.axis.settings.access.key).unlink(missing_ok=True)
        self.console, self._numbers = open_admin_console(world.axis), count(100 if original else 1)
        if original is not None:
            self.signers, self.unregistered = original.signers, original.unregistered
            self.secret_ids, self.held_id = original.secret_ids, original.held_id
            self.client = original.client

    def copy(self, home: Path) -> TwoProvinces:
        return TwoProvinces(World(self.world.axis, home), self)

    def sign_in(self, name: str) -> Client:
        """Start a session for an existing account, as the holder of its password can."""
        with self.engine.begin() as connection:
            connection.execute(sa.text("update console_account set must_change = false"))
        terms = get_session_timeouts(self.world.axis.settings)
        session = begin_session(self.engine, name, terms=terms, now=datetime.now(UTC))
        return Client(self.console.app, session)

    def require_approval(self, *commands: str) -> None:
        self.console.require_approval(*commands)
        self.world.axis.settings = self.console.services.settings

    def query(self, sql: str) -> list:
        with self.engine.connect() as connection:
            return list(connection.scalars(sa.text(sql)))

    def list_own_accounts(self) -> list[str]:
        names = self.query("select name from console_account where removed_at is null")
        return [name for name in names if name not in FOREIGN_ACCOUNTS]

    def list_own_systems(self) -> list[str]:
        return sorted(set(self.query("select system_id from system")) - set(FOREIGN_SYSTEMS))

    def send(self, sender, to, *, system, signer=None, subject="Công văn"):
        number = next(self._numbers)
        envelope = structs.replace(document(number, sender=sender, to=(to,)), subject=subject)
        data = sign_package(package(envelope), signer or self.signers[sender])
        return self.world.relay(data, system=system)[0]


def build_two_provinces(home: Path) -> TwoProvinces:
    country = TwoProvinces(World(build_country(_make(home / "country")), _make(home / "axis")))
    console, world, now = country.console, country.world, datetime.now(UTC)
    start_ledger(console)
    nation, authority = console.sign_in("quoc-gia"), world.axis.settings.path("certs")
    nation.carry_out("/admin/office/import", files={"source": ("list.csv", _OFFICES.encode())})
    for system, offices in (
        ("sys-a", (*A_OFFICES[:2], MOVED, LEAVING, MERGING)),
        ("sys-b", (*B_OFFICES, DIVIDED, "H14.8")),
        ("chua-gan", ()),
    ):
        nation.carry_out("/admin/system/add", system_id=system, office=",".join(offices))
    nation.carry_out("/admin/system/assign", system_id="vpcp", office=MINISTRY)
    for group, rule in zip(
        FOREIGN_GROUPS,
        ("kind=ministry", "kind=department", "level=commune", f"below={H14}", "below=H41.3"),
        strict=True,
    ):
        values = {"rule": rule, "member": "H14.1" * (group == BORDER_GROUP), "on": day(-90)}
        nation.carry_out("/admin/group/set", group_id=group, name=group, **values)
    link = {"url": "https://vdxp.invalid", "token_file": "", "ca_file": None, "vxp_system_id": "a"}
    record = PeerRecord(system_id="vdxp", added_at=datetime.now(UTC), **link)
    add_peer(world.engine, record, name="", by="test")
    nation.carry_out("/admin/system/assign", system_id="vdxp", office=LINKED)
    for system, office in (("sys-a", H41), ("vpcp", "H41.3")):
        nation.carry_out("/admin/system/dossiers/grant", system_id=system, office=office)
    country.signers = dict(world.axis.signers)
    for code in ("H41.1", "H14.1", DIVIDED):
        country.signers[code] = certify(world.engine, authority, code, now=now)
    issue = partial(issue_certificate, authority, name="Mới", now=now, kind=KeyKind.P256)
    country.unregistered = [create_signer(*issue(code=code)) for code in ("H14.2", "H41.2", None)]
    country.client = create_signer(*issue(code=None))  # B will log in with it
    files = as_upload(country.client.certificate)
    for code in ("H14.1", "H41.2"):
        nation.carry_out("/admin/certificate/register", office=code, files=files)
    country.secret_ids = [
        country.send(sender, to, system=system, subject=SECRET)
        for sender, to, system in (
            ("H14.1", G22, "sys-b"),
            (DIVIDED, "H14.2", "sys-b"),
            (G22, DIVIDED, "vpcp"),
        )
    ]
    country.held_id = country.send("H41.1", "H41.2", system="sys-a")
    hold = {"who": "thanh-tra", "why": SECRET, "now": world.now}
    place_legal_hold(world.engine, world.axis.sealer, str(country.held_id), **hold)
    for code, on in ((MOVED, day(-7)), (LEAVING, day(20))):
        nation.carry_out("/admin/office/move", codes=code, parent=H14, on=on, basis="NQ")
    nation.carry_out("/admin/office/merge", codes=MERGING, into="H14.2", on=day(25), basis="NQ")
    nation.carry_out("/admin/system/assign", system_id="sys-b", office=MOVED)
    world.reorganise("split", DIVIDED, "H14.1", "H41.1", default="H14.1")
    console.services.offices.expire()
    country.secret_ids.append(country.send(G22, MOVED, system="vpcp", subject=SECRET))
    for system in ("sys-a", "sys-b"):
        nation.carry_out("/admin/token/new", system_id=system, note=SECRET * (system == "sys-b"))
        nation.carry_out("/admin/secret/new", system_id=system)
    digest = country.signers["H14.1"].certificate.sha256.hex()
    nation.carry_out("/admin/client-certificate/bind", system_id="sys-b", digest=digest)
    request_enrollment(world.engine, "H14.2", "moi-b")
    request_enrollment(world.engine, "H41.3", "moi-a")
    console.sign_in("reg-b", province=H14)
    console.sign_in("op-quoc-gia", "operator")
    nation.carry_out("/admin/account/add", name="xem-b", kind="viewer", office="H14.1")
    for name, kind in A_ACCOUNTS.items():
        console.sign_in(name, kind, province=H41)
    sequence_pending_entries(world.engine, world.axis.settings)
    SearchIndexer(world.engine).run_round(world.now)
    world.engine.dispose()
    return country


def _make(folder: Path) -> Path:
    folder.mkdir(parents=True)
    return folder


def observe(country: TwoProvinces) -> dict[object, object]:
    """Return what others receive, sign, read and own, now and in 50 days. It changes data."""
    world = country.world
    seen: dict[object, object] = {"rows": _list_foreign_rows(country)}
    world.now = max(world.now, datetime.now(UTC)) + timedelta(minutes=1)
    renewal, *others = country.unregistered
    for signer in (*others, country.signers["H41.1"], renewal):
        for sender, system in ((G22, "vpcp"), ("H14.2", "sys-b")):
            sent = country.send(sender, H14, system=system, signer=signer)
            seen["signs", sender, signer.certificate.subject] = world.answer(sent) == "accepted"
    try:
        period = {"valid_from": None, "valid_to": None, "now": world.now}
        register_certificate(world.engine, renewal.certificate, office="H14.2", **period)
    except AxisError as error:
        seen["renewal"] = error.code
    login = {"system_id": "sys-b", "digest": country.client.certificate.sha256.hex()}
    seen["logs in"] = country.sign_in("reg-b").preview(BIND, **login).status
    for days in (0, 50):
        world.now += timedelta(days=days)
        leaving = (LEAVING, MERGING) if days else ()
        for address in (*FOREIGN_OFFICES, *leaving, *UNUSED_FOREIGN_CODES, *FOREIGN_GROUPS):
            seen["receives", days, address] = _describe_routing(country, address, leaving)
        for code, systems in list_dossier_systems(country, world.now).items():
            if code in (*FOREIGN_OFFICES, *leaving):
                seen["dossiers", days, code] = systems
        seen["sends", days] = [
            world.answer(_send_as(country, signer, code, "sys-b"))
            for code, signer in (("H14.1", country.signers["H14.1"]), ("H14.2", renewal))
        ]
        seen["impersonates", days] = [
            system
            for system in country.list_own_systems()
            if world.answer(_send_as(country, renewal, "H14.2", system)) == "accepted"
        ]
    return seen


def list_dossier_systems(country: TwoProvinces, at: datetime) -> dict[str, list[str]]:
    """Return the systems that the Portal's API lets at the dossiers of each office's first code."""
    directory = read_directory(country.console)
    with country.engine.connect() as connection:
        grants = select_dossier_grants(connection)
    rights = [DossierRights(directory, key, grants, at) for key in sorted(directory.get_systems())]
    return {
        record.codes[0].code: [each.system_id for each in rights if each.covers(record.office_id)]
        for record in directory.iter_records()
    }


def _send_as(country: TwoProvinces, signer: Signer, code: str, system: str):
    return country.send(code, G22, system=system, signer=signer)


def _describe_routing(country: TwoProvinces, address: str, leaving: tuple[str, ...]) -> object:
    sent = country.send(G22, address, system="vpcp")
    routes = {
        code: (delivery.system_id, delivery.state.value)
        for code, delivery in country.world.deliveries(sent).items()
    }
    if address in ("XA", BORDER_GROUP):  # A decides which of its own offices are members
        routes = {code: routes[code] for code in (*FOREIGN_OFFICES, *leaving) if code in routes}
    return country.world.answer(sent), routes


def _list_foreign_rows(country: TwoProvinces) -> list[str]:
    """Return the rows about others' systems, credentials, enrollments, accounts and roles."""
    owners = {*FOREIGN_SYSTEMS, *FOREIGN_ACCOUNTS, "moi-b"}
    tables = re.compile("system|peer|access_.*|enrollment|console_account|administrator")
    return sorted(
        f"{table} {row | {'must_change': None}}"
        for table, rows in read_rows(country.engine).items()
        for row in (rows if tables.fullmatch(table) else ())
        if row.get("system_id", row.get("account", row.get("name"))) in owners
        if row.get("office_code", "H14.2") == "H14.2"
    )


def list_leaks(country: TwoProvinces) -> list[str]:
    """Return the pages, downloads and packages in which A's accounts or systems find a secret."""
    world, leaks = country.world, []
    paths = [route.path for route in PAGE_ROUTES if route.is_scoped and "{" not in route.path]
    paths = [path for path in paths if path.count("/") < 3 and path != "/signout"]
    paths += [f"/systems/{system}" for system in FOREIGN_SYSTEMS]
    for key in (*country.secret_ids, country.held_id):
        paths += [f"/document/{key}", f"/search?q={key}"]
    for name in country.list_own_accounts():
        client = country.sign_in(name)
        seen = {path: client.get(path).content for path in (*paths, "/search?q=bimat77")}
        seen |= dict(enumerate(download_records(country, client) if name in A_ACCOUNTS else ()))
        leaks += [f"{name}: {key}" for key, content in seen.items() if SECRET.encode() in content]
    for system in country.list_own_systems():
        waiting = {listed.delivery.package_id for listed in world.mailbox(system)}
        country.console.services.offices.expire()
        for key in country.secret_ids:
            can_read = country.console.services.offices.can_read_package
            if key in waiting or can_read(system, world.package(key), at=world.now):
                leaks.append(f"{system}: {key}")
    return leaks


def post(client: Client, path: str, **values: str) -> Page:
    token = client.get("/account").find("//input[@name='form']/@value")[0]
    return client.request("POST", path, data={"form": token, "why": "kiểm tra hồ sơ", **values})


def download_records(country: TwoProvinces, client: Client) -> list[bytes]:
    """Return the unpacked evidence file of A's held document, and the audit export."""
    year = day(0)[:4]  # an export covers only one year
    period = {"from": f"{year}-01-01", "until": f"{year}-12-31", "format": "jsonl"}
    pages = (
        post(client, f"/document/{country.held_id}/evidence"),
        post(client, "/downloads", file="audit-export", **period),
    )
    assert {page.status for page in pages} <= {200, 403}  # accounts other than auditors get 403
    return [_unpack(page.content) for page in pages if page.status == 200]


def _unpack(content: bytes) -> bytes:
    if not content.startswith(b"PK"):
        return content
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        text = b"\n".join(map(archive.read, archive.namelist()))
    return text + b"".join(map(base64.b64decode, re.findall(rb"\nextra (\S+)", text)))
