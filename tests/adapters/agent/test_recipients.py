"""A clerk finds offices and groups offline, and a document to a group reaches its members."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from datetime import UTC, datetime

import msgspec
import pytest

from adapters.agent.offices import OfficeDirectoryCache, RecipientChoice
from adapters.client import flows
from adapters.client.exchange import ClientResponse
from axis.delivery.admission.policy import list_addressable_groups, parse_policy
from axis.directory.groups import expand_all_groups, list_office_groups
from axis.store.directory import load_directory
from axis.store.directory_groups import load_office_groups, save_office_group
from axis.store.engine import transaction
from tests.support.agent import FORM, Office, states
from tests.support.documents import G22, H14, H41
from tests.support.running_axis import Running

#: code, name, level, parent, state, former codes
OFFICES = [
    ("G12", "Bộ Tài chính", "central", None, "active", []),
    ("H14", "UBND tỉnh Cao Bằng", "provincial", None, "active", []),
    ("H14.1", "Sở Tài chính", "provincial", "H14", "active", []),
    ("H14.2", "UBND xã An Hòa", "commune", "H14", "active", ["16681"]),
    ("H41", "Ủy ban nhân dân tỉnh Nghệ An", "provincial", None, "active", []),
    ("H41.1", "Sở Tài chính", "provincial", "H41", "active", []),
    ("H41.2", "Ủy ban nhân dân xã Hòa An", "commune", "H41", "suspended", ["000.02.00.H41"]),
    ("H41.2.1", "Phòng Kinh tế", "commune", "H41.2", "active", []),
    ("H41.3", "UBND huyện Đô Lương", "district", "H41", "closed", ["16681"]),
    ("H41.4", "Sở Đô thị", "provincial", "H41", "planned", []),
    ("W00", "Trục liên thông", "central", None, "active", []),
]


@pytest.fixture(scope="module")
def cache(tmp_path_factory) -> OfficeDirectoryCache:
    """A cache file as written by the release that had no search index."""
    path = tmp_path_factory.mktemp("offices") / "offices.db"
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.executescript(
            "create table office (id text primary key, code text not null, parent text, "
            "version integer not null, value blob not null) strict;"
            "create table kept (name text primary key, value text not null) strict;"
            "insert into kept values ('version', '1');"
        )
        for code, name, level, parent, state, former in OFFICES:
            entry = {"office_id": code, "version": 1, "state": state, "code": code, "name": name}
            entry |= {"level": level, "parent": parent, "codes": [code, *former]}
            row = (code, code, parent, msgspec.json.encode(entry))
            connection.execute("insert into office values (?, ?, ?, 1, ?)", row)
    return OfficeDirectoryCache(path, fresh_s=60)


@pytest.mark.parametrize(
    ("text", "near", "expected"),
    [
        ("Sở Tài chính", "H41.2", ["H41.1", "H14.1"]),
        ("chinh tai so", "H14.2", ["H14.1", "H41.1"]),
        ("tai ch", "H41.2.1", ["G12", "H41.1", "H14.1"]),
        ("phon kin", "", ["H41.2.1"]),
        ("tai chinh nghe an", "H14", ["H41.1"]),
        ("kinh te nghe an", "unknown", ["H41.2.1"]),
        ("UBND xã Hoà An", "H14", ["H41.2", "H14.2", "H41.2.1"]),
        ("uy ban nhan dan xa cao bang", "", ["H14.2"]),
        (" h41.2 ", "", ["H41.2", "H41.2.1"]),
        ("000.02.00.H41", "", ["H41.2"]),
        ("000.00.00.G12", "", ["G12"]),
        ('"kinh" (te*', "", ["H41.2.1"]),
        *((text, "H41", []) for text in ("do luong", "H41.3", "do thi", "truc", "", "§\0\ud800")),
    ],
)
def test_search_ranks_addressable_offices(cache, text, near, expected):
    assert [choice.code for choice in cache.search_recipients(text, near=near)] == expected


def test_search_stops_at_the_limit(cache):
    assert [choice.code for choice in cache.search_recipients("ubnd", limit=1, near="H41")] == [
        "H41"
    ]


def test_current_former_and_closed_codes_are_found(cache):
    found = cache.find_recipients(["H41.1", "16681", "H41.3", "H41.4", "nothing"])
    assert {code: choice.code for code, choice in found.items()} == {
        "H41.1": "H41.1",
        "16681": "H14.2",
        "H41.3": "H41.3",
    }
    assert found["H41.1"].parent_name == "Ủy ban nhân dân tỉnh Nghệ An"


def test_an_axis_without_the_list_of_groups_has_no_groups():
    flow = flows.list_groups()
    assert 404 in next(flow).expected
    with pytest.raises(StopIteration) as stopped:
        flow.send(ClientResponse(status=404, headers={}, content=b"", call="GET /v1/groups"))
    assert stopped.value.value == []


def set_group(world: Running, group_id: str, *, rule: str = "", **members: list[str]) -> None:
    now = datetime.now(UTC)
    save_office_group(
        world.axis.engine,
        group_id,
        start=now,
        by="test",
        at=now,
        name="Các tỉnh",
        rule=rule,
        **members,
    )


@pytest.mark.system
def test_a_document_to_a_found_group_reaches_a_member_without_settings(
    world: Running, sender: Office, receiver: Office
):
    cache = OfficeDirectoryCache(sender.home / ".agent/offices.db", fresh_s=-1)
    assert cache.is_empty
    assert (cache.search_recipients("tinh"), cache.find_recipients([H41])) == ([], {})
    set_group(world, "cac-tinh", rule="level=provincial")
    set_group(world, "no-members")
    with world.client("vpcp") as client:
        cache.refresh(client)
    (group,) = cache.search_recipients("cac tinh")
    assert group == RecipientChoice("cac-tinh", "Các tỉnh", is_group=True, member_count=2)
    assert not cache.is_empty
    assert list(cache.find_recipients([H41, group.code])) == [H41, group.code]

    sender.drop("a.toml", FORM.replace(H41, group.code))
    sender.drop("a.txt", "Nội dung")
    sender.send(until=lambda: bool(sender.names("sent")))
    set_group(world, "cac-tinh", members=[H14])  # the delivery outlasts the membership
    receiver.take(until=lambda: states(receiver) == ["done"])
    assert (len(receiver.names("inbox")), receiver.names("suspect")) == (1, [])
    with world.client("vpcp") as client:
        cache.refresh(client)
    assert cache.find_recipients([group.code])[group.code].member_count == 1


@pytest.mark.system
def test_groups_depend_on_the_policy_and_on_membership(world: Running):
    set_group(world, "all", rule="level=provincial", members=[G22])
    set_group(world, "others", rule="level=provincial", left_out=[H41])
    set_group(world, "sub-units", rule=f"below={H41}")
    with transaction(world.axis.engine) as connection:
        directory, groups = load_directory(connection), load_office_groups(connection)
    now = datetime.now(UTC)

    def list_allowed(*rules: str) -> list[str]:
        expanded = expand_all_groups(directory, groups, now)
        found = list_addressable_groups(
            parse_policy(rules), expanded, "vpcp", directory=directory, at=now
        )
        return [group.group_id for group in found]

    assert list_allowed(f"deny new from any to office={G22}") == ["all", "others", "sub-units"]
    assert list_allowed(f"deny new from level=central to office={H41}") == ["others", "sub-units"]
    assert list_allowed("deny any from any to any") == []
    office_id = directory.require_office(H41, now).office_id
    assert list_office_groups(directory, groups, office_id, now) == ["all"]
