"""The national office list never changes a local office."""

import random
from datetime import UTC, datetime
from functools import partial

import pytest

from axis.directory.importing import plan_office_import
from axis.directory.national_list import ListedOffice
from axis.directory.systems import NewSystem, plan_new_system
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError
from axis.services.peers import office_list
from axis.services.peers.links import PeerRecord, add_peer
from axis.store.directory import load_directory
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction

OFFICES = """\
code,name,level,parent_code,other_codes
H41,UBND tỉnh Nghệ An,provincial,,
000.01.02.H41,Sở Nội vụ,provincial,H41,
H41.3,UBND xã chưa kết nối,commune,H41,
G22,Văn phòng Chính phủ,central,,
"""
LOCAL = ("H41", "000.01.02.H41", "H41.3")
CODES = [
    *LOCAL,
    "000.00.00.H41",
    "h41",
    "H41.2",
    "G22",
    "G22.1",
    "G17",
    "H14",
    "H14.1",
    "0.W00",
    "a b",
    "",
]


@pytest.fixture
def engine(sqlite_engine):
    now = datetime.now(UTC)
    system = NewSystem(
        system_id="own", name="", receives_by=ReceiveMethod.POLL, connected=True, codes=LOCAL[:2]
    )
    for plan in (
        partial(plan_office_import, data=OFFICES.encode(), now=now, source="test"),
        partial(plan_new_system, new=system, now=now),
    ):
        update_directory(sqlite_engine, plan, kind="import", by="test", at=now)
    peer = PeerRecord(
        system_id="vdxp", url="", token_file="", ca_file=None, added_at=now, vxp_system_id="a"
    )
    add_peer(sqlite_engine, peer, name="", by="test")
    return sqlite_engine


def load(engine):
    with transaction(engine) as connection:
        return load_directory(connection)


def synchronise(engine, rows, **options):
    clock = partial(datetime.now, UTC)
    return office_list.apply_office_list(engine, "vdxp", rows, by="test", clock=clock, **options)


@pytest.mark.parametrize("seed", range(8))
def test_no_list_changes_a_local_office_or_gives_a_code_to_two(engine, seed, monkeypatch):
    monkeypatch.setattr(office_list, "OFFICES_PER_CHANGE", 3)
    chance, before, now = random.Random(seed), load(engine), datetime.now(UTC)
    for _ in range(4):
        pick = partial(chance.choice, CODES)
        rows = [ListedOffice(pick(), f"Tên {chance.random()}", pick(), pick()) for _ in range(12)]
        synchronise(engine, rows, accept_short=True)
        after = load(engine)
        for code in LOCAL:
            office_id = before.find(code, now).office_id
            assert after.get_record(office_id) == before.get_record(office_id)
        for code in CODES:
            assert len(after.get_code_holders(code)) <= 1
        assert after.find("000.00.00.H41", now) == before.find("H41", now)


def test_offices_are_added_and_renamed_unless_the_list_is_short(engine):
    rows = [ListedOffice(f"G17.{n}", f"Cục {n}", "G17") for n in range(1, 20)]
    rows += [ListedOffice("G17", "Bộ Xây dựng"), ListedOffice("G22", "Tên mới")]
    state = synchronise(engine, [*rows, ListedOffice("H41.2", "Sở", "", LOCAL[1])])
    assert (state.added, state.changed, state.unknown) == (20, 1, ("H41",))
    directory, now = load(engine), datetime.now(UTC)
    assert directory.find("G17.5", now).parent_id == directory.find("G17", now).office_id
    assert directory.find("G22", now).name == "Tên mới"
    assert len(directory.list_system_offices("vdxp", now)) == 21
    assert synchronise(engine, rows).added == 0
    with pytest.raises(AxisError) as raised:
        synchronise(engine, [ListedOffice("G18", "Bộ Mới")])
    assert raised.value.code == "peer.office-list-short"
    assert load(engine).version == directory.version
