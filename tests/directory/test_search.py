"""The name index gives the same results however it was built, also for very common words."""

import sqlite3
from datetime import UTC, datetime

import pytest

from adapters.agent.recipients import rebuild_index, search_index
from axis.directory.change import DirectoryChange, DirectoryFacts
from axis.directory.importing import plan_office_import
from axis.directory.listing import Entry
from axis.directory.reorganisations import OfficeReorganisation
from axis.directory.search import OfficeNameIndex
from axis.directory.snapshot import Directory
from axis.directory.succession import plan_reorganisation
from axis.directory.values import SuccessionKind, to_micros

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def plan_import(directory, rows):
    text = "\n".join(["code,name,level,parent_code", *rows])
    return plan_office_import(directory, text.encode(), NOW, source="test").change


@pytest.fixture(scope="module")
def directory():
    empty = Directory.build(0, DirectoryFacts())
    communes = (f"H41.{n},Xã {n * 7 % 4500},commune,H41" for n in range(4500))
    return empty.advance(plan_import(empty, ["H41,Tỉnh,provincial,", *communes]), 1)


def test_updated_index_equals_a_new_one_and_leaves_the_old_one_unchanged(directory):
    first = OfficeNameIndex(directory)
    original = first.search("xa", NOW)
    province = directory.require_office("H41", NOW).office_id
    children = list(directory.iter_children(province, NOW))
    renaming = OfficeReorganisation(
        kind=SuccessionKind.RENAME,
        old=("H41.0",),
        name="Xã có tên rất dài",
        at=to_micros(NOW) - 1,
        legal_basis="NQ 1",
    )
    addition = plan_import(directory, ["H41.A,Xã A,commune,H41"])
    index, current = first, directory
    for change in (
        addition,
        plan_reorganisation(directory, [renaming], source="test").change,
        DirectoryChange(retired=addition.added),
    ):
        current = current.advance(change, current.version + 1)
        index = index.advance(current, change.list_office_ids())
        for text in ("xa", "a", "dai"):
            complete = OfficeNameIndex(current).search(text, NOW, limit=5000)
            assert index.search(text, NOW) == complete[:20]
        assert len(list(current.iter_children(province, NOW))) == len(current) - 1
    assert first.search("xa", NOW) == original
    assert list(directory.iter_children(province, NOW)) == children


@pytest.mark.parametrize(
    ("name", "texts"),
    [
        ("Sở Giáo dục và Đào tạo", ["Sở GD&ĐT", "so gd-dt", "sở GD & ĐT", "sgddt"]),
        ("Phòng GD&ĐT Vinh", ["phong gddt", "giao duc vinh"]),
        ("Sở Nội vụ", ["snv"]),
        ("UBND xã Ea H'leo", ["ea hleo", "Ea H’Leo", "eahleo", "uy ban nhan dan ea h leo"]),
        ("UBND phường Pleiku", ["plei ku", "plei-ku"]),
    ],
)
def test_punctuation_and_spacing_do_not_hide_an_office(directory, name, texts):
    added = directory.advance(plan_import(directory, [f"H41.A,{name},commune,H41"]), 9)
    index, connection = OfficeNameIndex(added), sqlite3.connect(":memory:")
    rebuild_index(
        connection, [Entry(office_id="a", version=1, state="active", code="A", name=name)], []
    )
    for text in texts:
        assert [each.name for each in index.search(text, NOW)] == [name], text
        assert [each.name for each in search_index(connection, text, limit=5, near="")] == [name]
