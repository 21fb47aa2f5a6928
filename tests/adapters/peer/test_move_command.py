"""One command and one form move offices between the link and a local system."""

from __future__ import annotations

import base64
import csv
import json
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import pytest

from axis.directory.national_list import ListedOffice
from axis.directory.office_moves import OfficeMove, plan_office_move
from axis.errors import AxisError
from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.peers.links import PeerRecord, add_peer
from axis.services.peers.office_list import apply_office_list
from axis.store.directory import load_directory
from axis.store.engine import transaction
from tests.adapters.peer.national import G17, LINK, province
from tests.support.admin_console import AdminConsole, build_admin_console
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document, package
from tests.support.system_admin import COMMUNE

__all__ = ["province"]

FORM = "/admin/peer/move"
#: Communes below the province, below an intermediate office and without a parent, and their units.
LISTED = [
    ListedOffice(H41, "UBND tỉnh Nghệ An"),
    ListedOffice(H14, "UBND tỉnh Cao Bằng"),
    ListedOffice("H41.11", "UBND xã Một", H41),
    ListedOffice("H41.11.1", "=Trường Một", "H41.11"),
    ListedOffice("H41.20", "Khối xã"),
    ListedOffice("H41.20.1", "UBND phường Hai", "H41.20"),
    ListedOffice("000.00.13.H41", "UBND xã Ba"),
    ListedOffice("000.01.13.H41", "Trạm y tế Ba"),
    ListedOffice("H41.30", "Sở Nội vụ", H41),
    ListedOffice("H14.11", "UBND xã Xa"),
]
COMMUNES = ["000.00.13.H41", "000.01.13.H41", COMMUNE, "H41.11", "H41.11.1", "H41.20.1"]


@dataclass
class Site:
    console: AdminConsole

    def run(self, *words: str) -> str:
        result = call(self.console.axis, *words)
        assert result.exit_code == 0, result.stderr
        self.console.services.offices.expire()
        return result.stdout

    def move(self, *words: str) -> dict:
        return json.loads(self.run("peer", "move", LINK, *words, "--json"))

    def add_link(self) -> None:
        values = {"url": "http://vdxp.invalid", "token_file": "secret", "ca_file": None}
        peer = PeerRecord(system_id=LINK, added_at=datetime.now(UTC), vxp_system_id="h41", **values)
        add_peer(self.console.axis.engine, peer, name="VDXP", by="test")

    def sync(self, rows=LISTED) -> None:
        engine = self.console.axis.engine
        apply_office_list(engine, LINK, rows, by="test", clock=lambda: datetime.now(UTC))
        self.console.services.offices.expire()

    def import_offices(self, *lines: str, columns: str = "code,name,level,parent_code") -> None:
        path = self.console.axis.settings.path("offices.csv")
        path.write_text("\n".join((columns, *lines)))
        self.run("office", "import", str(path))

    @property
    def directory(self):
        with transaction(self.console.axis.engine) as connection:
            return load_directory(connection)

    def find_system(self, code: str, ago: timedelta = timedelta()) -> str | None:
        directory, now = self.directory, datetime.now(UTC)
        system = directory.get_office_system(directory.find(code, now).office_id, now - ago)
        return system and system.system_id


@pytest.fixture
def site(tmp_path, sqlite_engine):
    site = Site(build_admin_console(tmp_path, sqlite_engine))
    site.add_link()
    site.sync()
    return site


def test_communes_move_with_their_units_and_back(site):
    order, version = ("--communes", "H41", "--to", "nghean"), site.directory.version
    preview = site.move(*order)
    assert (preview["moved"], preview["changed"]) == (COMMUNES, False)
    assert site.directory.version == version
    assert site.move(*order, "--yes")["version"] == version + 1
    assert {site.find_system(code) for code in COMMUNES} == {"nghean"}
    assert {site.find_system(code) for code in ("H41.20", "H41.30", "H14.11")} == {LINK}
    again = site.move(*order, "--yes")
    assert (again["changed"], again["moved"], again["version"]) == (False, [], version + 1)
    assert again["register"] == preview["register"]
    assert site.move("--communes", H41, "--back", "--yes")["moved"] == COMMUNES
    assert {site.find_system(code) for code in COMMUNES} == {LINK}
    assert site.find_system(H41) == "nghean"
    log = list_admin_actions(
        site.console.axis.engine, who=None, command="peer move", since=None, limit=9
    )
    assert len(log) == 3


def test_an_office_without_a_system_has_used_the_link_until_its_move(site):
    site.import_offices(f"H41.14,UBND xã Bốn,commune,{H41}")
    site.move("h41.14", "--to", "nghean", "--yes")
    assert site.find_system("H41.14") == "nghean"
    assert site.find_system("H41.14", timedelta(hours=1)) == LINK


def test_an_office_of_another_system_is_skipped_with_its_units(site):
    site.run("system", "assign", "khac", "H41.11", "000.01.13.H41")
    done = site.move("--communes", "H41", "--to", "nghean", "--yes")
    assert done["moved"] == ["000.00.13.H41", COMMUNE, "H41.20.1"]
    assert done["skipped"] == ["H41.11"]
    assert "H41.11" in done["warnings"]["skipped"]
    assert [site.find_system(code) for code in ("H41.11", "H41.11.1")] == ["khac", LINK]


def test_the_list_has_the_codes_of_predecessors_and_stays_text(site):
    site.import_offices(f"H41.14,UBND xã Bốn,commune,{H41}")
    merger = ("--into", "H41.11", "--on", "2025-07-01", "--basis", "NQ 1")
    site.run("office", "merge", "H41.14", *merger)
    text = site.run("peer", "move", LINK, "H41.11", "--to", "nghean", "--csv")
    assert list(csv.reader(text.splitlines()))[1:] == [
        ["H41.11", "UBND xã Một"],
        ["H41.14", "UBND xã Bốn"],
        ["H41.11.1", "'=Trường Một"],
    ]
    refused = call(site.console.axis, "peer", "move", LINK, "H41.14", "--back")
    assert refused.exception.code == "peer.move-office"


def test_the_preview_warns_of_what_would_stop_the_traffic(site):
    site.run("system", "add", "moi", "--not-connected")
    site.sync(LISTED[:-1])
    warnings = site.move("H14.11", "--to", "moi")["warnings"]
    assert set(warnings) == {"not_ready", "no_certificate", "not_listed"}
    site.run(
        "policy", "signing", "nghean", "legacy-unsigned", "--until", "2099-01-01", "--why", "x"
    )
    assert site.move("H41.11", "--to", "nghean")["warnings"] == {}


def test_wrong_input_changes_nothing(site):
    site.run("system", "set", "khac", "--state", "closed")
    version = site.directory.version
    for words, code in (
        (f"{LINK} H41.99 --back", "peer.move-office"),
        ("nghean H41.11 --back", "peer.not-vxp"),
        (f"{LINK} H41.11 --to {LINK}", "peer.move-system"),
        (f"{LINK} H41.11 --to khac", "peer.move-system"),
        (f"{LINK} H41.11 --to nobody", "system.unknown"),
        (f"{LINK} --communes H41.30 --back", "peer.move-no-communes"),
        (f"{LINK} --communes {G22} --back", "peer.move-no-communes"),
    ):
        result = call(site.console.axis, "peer", "move", *words.split(), "--yes")
        assert result.exception.code == code, words
    for words in ("H41.11", "H41.11 --to nghean --back", "--back"):
        assert call(site.console.axis, "peer", "move", LINK, *words.split()).exit_code == 2
    with pytest.raises(AxisError) as raised:
        plan_office_move(site.directory, OfficeMove(LINK, back=True), datetime.now(UTC))
    assert raised.value.code == "peer.move-options"
    assert site.directory.version == version


async def test_the_preview_counts_what_is_under_way(province):
    async def count(code: str, *direction: str) -> dict[str, int]:
        (preview,) = await province.read_rows("peer", "move", LINK, code, *direction)
        return {key: number for key, number in preview["under_way"].items() if number}

    await province.send(package(document(1, sender=H41, to=(G17,))))
    province.nation.post(package(document(2, sender=G22, to=(H14,))))
    province.nation.post(package(document(3, sender=G22, to=(G17,))))
    await province.run_link(2)
    for number in (4, 5):
        await province.send(package(document(number, sender=H41, to=(G17, H14))))
    assert await count(G17, "--to", "nghean") == {"waiting": 2, "handed_over": 1}
    assert await count(H14, "--back") == {"unfetched_local": 2, "unfetched_national": 1}
    assert await count(H41, "--back") == {"outgoing": 2}


def test_the_form_is_listed_only_with_a_link(tmp_path, sqlite_engine):
    site = Site(build_admin_console(tmp_path, sqlite_engine))
    registrar = site.console.sign_in("hoa")
    assert FORM not in registrar.get("/admin").text
    site.add_link()
    assert FORM in registrar.get("/admin").text


def test_a_province_moves_its_own_offices_in_and_back(site):
    site.import_offices(f"H41.14,UBND xã Bốn,commune,{H41}")
    registrar = site.console.sign_in("tu", province=H41)
    result = registrar.carry_out(FORM, office="H41.11, H41.14", system_id="nghean")
    assert {site.find_system(code) for code in ("H41.11.1", "H41.14")} == {"nghean"}
    (url,) = result.find("//a[@download]/@href")
    assert "H41.11.1,'=Trường Một" in base64.b64decode(url.partition(",")[2]).decode()
    registrar.carry_out(FORM, office="H41.11", back="1")
    assert site.find_system("H41.11.1") == LINK


def test_a_province_moves_no_other_office_and_uses_no_other_system(site):
    registrar, version = site.console.sign_in("tu", province=H41), site.directory.version
    for values, code in (
        ({"office": H14, "back": "1"}, "signin.other-province"),
        ({"office": "H14.11", "system_id": "nghean"}, "signin.other-province"),
        ({"communes": H14, "system_id": "nghean"}, "signin.other-province"),
        ({"office": "H41.11", "system_id": "khac"}, "system.unknown"),
    ):
        assert registrar.preview(FORM, step="confirm", **values).codes == [code]
    assert site.directory.version == version


def test_a_move_needs_the_approval_that_an_assignment_needs(site):
    site.console.require_approval("system assign")
    preview = site.console.sign_in("hoa").preview(FORM, communes="H41", system_id="nghean")
    assert preview.confirm().status == 202
    assert site.find_system("H41.11") == LINK
    site.console.sign_in("lan").get("/admin/approvals").submit(decision="approve", why="đồng ý")
    assert {site.find_system(code) for code in COMMUNES} == {"nghean"}
