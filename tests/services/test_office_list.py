"""The national office list updates outside offices in one run, and never changes a local one."""

import random
from datetime import UTC, datetime
from functools import partial

import pytest

from axis.directory.groups import NO_GROUPS, plan_group_change
from axis.directory.importing import plan_office_import
from axis.directory.national_list import ListedOffice, clean_office_list
from axis.directory.systems import NewSystem, plan_new_system, plan_office_assignment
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
LOCAL = ("H41", "000.01.02.H41")
CODES = [
    *LOCAL,
    "H41.3",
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
        system_id="own", name="", receives_by=ReceiveMethod.POLL, connected=True, codes=LOCAL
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


def describe(engine, code):
    directory, now = load(engine), datetime.now(UTC)
    office = directory.find(code, now)
    parent = office.parent_id and directory.get_office(office.parent_id, now).code
    return office.name, parent, office.level


def list_unapplied(state):
    return {group.reason: group.codes for group in state.unapplied}


def test_a_commune_moves_below_the_province_when_its_district_is_abolished(engine):
    province = ListedOffice("H81", "UBND tỉnh Mẫu")
    district = ListedOffice("H81.21", "UBND huyện Mẫu", "H81")
    synchronise(engine, [province, district, ListedOffice("H81.21.5", "UBND thị trấn A", "H81.21")])
    before = datetime.now(UTC)
    commune = ListedOffice("H81.5", "UBND xã Năm", "H81", "H81.21.5")
    state = synchronise(engine, [commune, province], accept_short=True)
    assert (state.added, state.changed) == (0, 1)
    assert list_unapplied(state) == {"not-listed": ("H81.21",)}
    assert describe(engine, "H81.5") == describe(engine, "H81.21.5")
    assert describe(engine, "H81.5") == ("UBND xã Năm", "H81", "commune")
    directory = load(engine)
    assert (
        directory.find("H81.21.5", before).parent_id == directory.find("H81.21", before).office_id
    )


def test_differences_that_need_an_operator_are_reported(engine):
    offices = """\
code,name,level,parent_code,other_codes
H14,Tỉnh,provincial,,
H14.1,Xã Một,commune,H14,qd20:H14.9
H14.2,Xã Hai,commune,H14,
H14.3,Xã Ba,commune,H14,
H14.3.1,Trạm,commune,H14.3,
G22.1,Cục,central,G22,
"""
    now = datetime.now(UTC)
    for plan in (
        partial(plan_office_import, data=offices.encode(), now=now, source="test"),
        partial(plan_office_assignment, system_id="own", codes=["G22.1"], start=None, now=now),
    ):
        update_directory(engine, plan, kind="import", by="test", at=now)
    rows = [
        ListedOffice("H14.1", "Đảng ủy xã Một", "H14"),
        ListedOffice("H14.9", "Tên khác", "H14"),
        ListedOffice("H14.2", "Xã Hai", "", "H41.3"),
        ListedOffice("H14.3", "Xã Ba", "H14.3.1"),
        ListedOffice("G22", "Văn phòng Chính phủ", "H14"),
    ]
    assert list_unapplied(synchronise(engine, rows)) == {
        "above-local": ("G22",),
        "code-in-use": ("H41.3",),
        "duplicate": ("H14.9",),
        "no-parent": ("H14.2",),
        "parent-cycle": ("H14.3",),
    }
    assert describe(engine, "H14.9") == ("Đảng ủy xã Một", "H14", "commune")
    assert describe(engine, "G22")[1] is None


@pytest.mark.parametrize("seed", range(6))
def test_one_run_gives_every_office_the_values_of_its_short_code(engine, seed, monkeypatch):
    monkeypatch.setattr(office_list, "OFFICES_PER_CHANGE", 3)
    chance = random.Random(seed)
    long_codes = {f"H81.{n}": f"000.00.0{n}.H81" for n in range(1, 7)} | {"H81": "000.00.00.H81"}
    for _ in range(4):
        codes, rows, expected = chance.sample(sorted(long_codes), 7), [], {}
        for place, code in enumerate(codes):
            parent = chance.choice(codes[:place] or ["G22"])
            kind, level = chance.choice([("Sở", "provincial"), ("UBND phường", "commune")])
            name, long_code = f"{kind} {chance.randrange(3)}", long_codes[code]
            expected[code] = expected[long_code] = name, parent, level
            written = chance.choice([parent, long_codes.get(parent, parent)])
            rows.append(ListedOffice(code, name, written, "" if code == "H81" else long_code))
            if chance.random() < 0.5:
                rows.append(ListedOffice(long_code, "A (mã cũ)", chance.choice(["", code, "G22"])))
        chance.shuffle(rows)
        assert synchronise(engine, rows).unapplied == ()
        assert {code: describe(engine, code) for code in expected} == expected


@pytest.mark.parametrize("seed", range(12))
def test_a_second_run_changes_nothing_in_any_order(engine, seed, monkeypatch):
    monkeypatch.setattr(office_list, "OFFICES_PER_CHANGE", 4)
    chance = random.Random(seed)
    codes = [
        *CODES,
        "000.00.00.G22",
        "000.00.01.H14",
        "000.00.02.H14",
        "H14.2",
        "1",
        "01",
        "x",
        "X",
    ]
    pick, names = partial(chance.choice, codes), ["Sở A", "sở a", "UBND xã B", "Cục C"]
    for _ in range(5):
        rows = [
            ListedOffice(pick(), chance.choice(names), pick(), chance.choice(["", pick()]))
            for _ in range(chance.randint(6, 20))
        ]
        shuffled = chance.sample(rows, len(rows))
        assert clean_office_list(shuffled) == clean_office_list(rows)
        first = synchronise(engine, rows, accept_short=True)
        directory, now = load(engine), datetime.now(UTC)
        second = synchronise(engine, shuffled)
        assert (second.added, second.changed, load(engine).version) == (0, 0, directory.version)
        assert second.unapplied == first.unapplied
        for record in directory.iter_records():
            lineage = [record.office_id]
            while parent := directory.get_office(lineage[-1], now).parent_id:
                assert parent not in lineage
                lineage.append(parent)


@pytest.mark.parametrize("name", ["UBND xã Ba Chẽ", "Xã Ba Chẽ", "Phường Hạ Long"])
def test_a_commune_is_recognised_with_or_without_its_committee(engine, name):
    synchronise(engine, [ListedOffice("H49.11", name)])
    assert describe(engine, "H49.11")[2] == "commune"


@pytest.mark.parametrize(
    ("group_id", "code"),
    [
        *(("cac-xa", "CAC-XA"), ("Cac-Xa", "cac-xa"), ("h77", "H77"), ("123", "00123")),
        *(("h77", "000.00.00.H77"), ("000.00.00.H77", "h77")),
    ],
)
def test_a_row_never_takes_the_address_of_a_group(engine, group_id, code):
    now = datetime.now(UTC)
    group = {"group_id": group_id, "name": "Nhóm", "rule": "", "members": ["H41.3"], "start": 0}
    plan = partial(plan_group_change, groups=NO_GROUPS, at=now, **group)
    update_directory(engine, plan, kind="group", by="test", at=now)
    for row in (ListedOffice(code, "Ngoài"), ListedOffice("G30", "Ngoài", "", code)):
        state = synchronise(engine, [row])
        assert (state.added, list(list_unapplied(state))) == (0, ["code-in-use"])
        assert not load(engine).get_code_holders(group_id)
