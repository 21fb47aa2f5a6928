"""Administrative actions are selected by account, document and period."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import sqlalchemy as sa

from adapters.console.admin import approvals
from axis.store.engine import transaction
from axis.store.tables.delivery import PACKAGE
from tests.adapters.console.sent import HOA_SON
from tests.commands.questions import open_desk
from tests.support.documents import H14, H41
from tests.support.two_provinces import SECRET, post


def test_a_document_selects_the_actions_that_named_or_changed_it(sqlite_engine, tmp_path):
    desk = open_desk(sqlite_engine, tmp_path)
    first, second = desk.send(1, H41), desk.send(2, H14)
    delivery = desk.rows("stuck --document", str(first))[0]["delivery_id"]
    for line in (
        f"park --office {H41} --why same --by 'anh Nam' --yes",
        f"park --office {H14} --why same --by 'anh Nam' --yes",
        f"park {delivery.upper()} --why unchanged --yes",
        "park --document '01/vpcp-ttdt' --why spelled --yes",
        f"release --office {H14} --why same --by 'anh Nam' --yes",
        f"retry --office {HOA_SON} --why other --yes",
        f"hold {second} --why held",
        f"peer retry vdxp {desk.doc_id} --why link",
    ):
        desk.run(line)

    def list_actions(*words):
        rows = desk.rows("admin acts", *words)[::-1]
        return [(row["command"], row["arguments"].get("address", row["why"])) for row in rows]

    of_first = [("park", H41), ("park", "unchanged"), ("park", "spelled")]
    of_second = [("park", H14), ("release", H14), ("hold", "held")]
    assert list_actions("--document", "1/VPCP-TTĐT") == of_first
    assert list_actions("--document", str(second)) == of_second
    assert list_actions("--document", str(second), "--command", "park") == of_second[:1]
    assert list_actions("--document", str(second), "--limit", "1") == of_second[-1:]
    assert list_actions("--document", str(second), "--until", "1h") == []
    assert list_actions("--document", desk.doc_id) == [("peer retry", "link")]
    both = ("--document", "1/vpcp-ttdt", "--document", str(second))
    assert sorted(list_actions(*both)) == sorted(of_first + of_second)
    readings = desk.rows("audit readings --why test", *both)
    assert {row["package_id"] for row in readings} == {str(first), str(second)}


def test_a_document_selects_only_the_purge_that_deleted_its_content(sqlite_engine, tmp_path):
    desk = open_desk(sqlite_engine, tmp_path)
    assert desk.rows("purge --yes --why early")[0]["recorded"] == 0
    with transaction(sqlite_engine) as connection:
        refused = connection.scalar(sa.select(PACKAGE.c.id).where(~PACKAGE.c.accepted))
        long_ago = datetime.now(UTC) - timedelta(days=100)
        connection.execute(sa.update(PACKAGE).values(decided_at=long_ago))
    assert desk.rows("purge --yes --why due")[0]["recorded"] == 1
    assert desk.rows("purge --yes --why late")[0]["recorded"] == 0

    assert [row["why"] for row in desk.rows("admin acts --document", str(refused))] == ["due"]
    assert desk.rows("admin acts --document 7816/VPCP-TTĐT") == []


def test_a_selection_by_document_points_to_the_trace_for_reroutings(sqlite_engine, tmp_path):
    desk = open_desk(sqlite_engine, tmp_path)
    assert "axis trace" in desk.run("admin acts --document 7816/VPCP-TTĐT --json").stderr
    assert "axis trace" not in desk.run("admin acts").stderr


def test_the_page_filters_actions_within_the_province_and_says_when_it_is_cut(country, monkeypatch):
    nation, own = country.sign_in("quoc-gia"), country.sign_in("op-a")
    shared = str(country.send("H41.1", "H41.2", system="sys-a"))
    for client in (own, country.sign_in("op-quoc-gia")):
        action = "park" if client is own else "release"
        assert post(client, "/stuck/act", act=action, recipient="H41.2", why="same").status == 200

    def list_authors(client, **query):
        page = client.get("/admin/actions", **query)
        assert page.status == 200, page.codes
        return page.find("//tbody/tr/td[1]/bdi/text()")

    assert list_authors(nation, document=shared) == ["op-quoc-gia", "op-a"]
    assert list_authors(own, document=shared) == list_authors(nation, by="OP-A") == ["op-a"]
    assert list_authors(nation, until="1/1/2020") == []
    assert own.get("/admin/actions", document=shared).find("//*[@id='reroutings']")
    assert not own.get("/admin/actions", document="").find("//*[@id='reroutings']")
    foreign = own.get("/admin/actions", document=str(country.secret_ids[0]))
    assert (foreign.codes, SECRET in foreign.text) == (["document.unknown"], False)
    for name in ("op-quoc-gia", "op-quoc-gi"):
        assert own.get("/admin/actions", by=name).codes == ["selection.unknown"]
    assert "op-quoc-gia" not in own.get("/admin/actions", by="op-quoc-gi").text

    monkeypatch.setattr(approvals, "_ACTIONS_SHOWN", 1)
    assert nation.get("/admin/actions", document=shared).find("//*[@id='cut']")
    assert not own.get("/admin/actions", document=shared).find("//*[@id='cut']")
