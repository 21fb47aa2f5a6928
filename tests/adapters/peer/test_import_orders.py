"""Import, synchronisation and assignment give the same offices in any order."""

from __future__ import annotations

import json
from datetime import UTC, datetime

import pytest

from axis.directory.national_list import ListedOffice
from tests.adapters.peer.test_move_command import Site
from tests.support.admin_console import build_admin_console
from tests.support.commands import call

LISTED = [
    ListedOffice("000.00.00.H49", "Uỷ ban nhân dân tỉnh Quảng Ninh"),
    ListedOffice("H49.11", "Xã Ba Chẽ"),
    ListedOffice("H49.12", "UBND xã Hai", "000.00.00.H49"),
    ListedOffice("000.00.13.H49", "UBND xã Ba"),
]
COLUMNS = "code,name,level,parent_code,kind,other_codes,email"
LINES = (
    "H49,UBND tỉnh Quảng Ninh,provincial,,,,",
    "H49.11,Xã Ba Chẽ,commune,H49,committee,,bache@example.org",
    "H49.12,UBND xã Hai,commune,H49,,,",
    "H49.13,UBND xã Ba,commune,H49,,qcvn102:000.00.13.H49,",
)


@pytest.fixture
def site(tmp_path, sqlite_engine):
    site = Site(build_admin_console(tmp_path, sqlite_engine))
    site.add_link()
    return site


@pytest.mark.parametrize("order", ["isa", "ias", "sia", "sai"])
def test_every_order_gives_the_same_offices(site, order):
    steps = {
        "i": lambda: site.import_offices(*LINES, columns=COLUMNS),
        "s": lambda: site.sync(LISTED),
        "a": lambda: site.run("system", "assign", "khac", "H49", "H49.11"),
    }
    for step in order:
        steps[step]()
    site.sync(LISTED)
    version = site.directory.version
    steps["i"]()
    directory, now = site.directory, datetime.now(UTC)
    assert directory.version == version
    communes = [directory.find(code, now) for code in ("H49.11", "H49.12", "H49.13")]
    assert {(o.level, o.parent_id) for o in communes} == {
        ("commune", directory.find("H49", now).office_id)
    }
    assert directory.find("000.00.13.H49", now) == communes[2]
    assert directory.get_record(communes[0].office_id).contacts[0].email == "bache@example.org"
    done = site.move("--communes", "H49", "--to", "khac", "--yes")
    assert (done["moved"], done["unchanged"]) == (["H49.12", "H49.13"], ["H49.11"])


def test_an_import_creates_no_cycle_and_undoes_no_reorganisation(site):
    site.sync(LISTED)
    site.run("office", "rename", "H49.11", "UBND xã Mới", "--on", "2025-07-01", "--basis", "NQ")
    path, version = site.console.axis.settings.path("wrong.csv"), site.directory.version
    for line, code in (
        ("H49,UBND tỉnh,provincial,H49.12", "directory.parent-cycle"),
        ("H49.11,UBND xã Cũ,provincial,", "directory.differs"),
    ):
        path.write_text(f"code,name,level,parent_code\n{line}")
        result = call(site.console.axis, "office", "import", str(path), "--json")
        assert code in result.output, result.output
    assert site.directory.version == version


def test_an_import_says_that_it_has_completed_offices(site):
    site.sync(LISTED)
    path = site.console.axis.settings.path("offices.csv")
    path.write_text("\n".join((COLUMNS, *LINES)))
    result = call(site.console.axis, "office", "import", str(path), "--json")
    assert "directory.completed" in result.stderr
    assert json.loads(result.stdout)["added"] == 0
