"""A province account sees only its part of each document, and acts only on its own deliveries."""

from __future__ import annotations

from uuid import uuid4

import pytest

from axis.services.documents.history import load_document_history
from tests.adapters.console.troubles import DIVIDED, FOREIGN_COMMUNE, SUCCESSOR, Troubles
from tests.support.admin_console import Client, Page
from tests.support.batch_axis import BUILDING, UNCONNECTED
from tests.support.documents import H14, H41

REFUSED = (403, ["signin.other-province"])


def post(user: Client, path: str, **fields: object) -> Page:
    token = user.get("/account").find("//input[@name='form']/@value")[0]
    return user.request("POST", path, data={"form": token, "why": "theo công văn", **fields})


def list_documents(troubles: Troubles, page: Page) -> set[str]:
    return {name for name, key in troubles.packages.items() if f"/document/{key}" in page.text}


def test_search_lists_the_documents_that_the_province_sent_or_receives(troubles: Troubles) -> None:
    user = troubles.users["registrar"]
    own = troubles.packages.keys() - {"foreign", "foreign unsigned"}
    assert list_documents(troubles, user.get("/search")) == own
    assert list_documents(troubles, user.get("/search", q="v")) == own
    assert list_documents(troubles, user.get("/search", state="refused")) == {
        "unsigned",
        "refused by the system",
    }
    # The circular is held for another province, which must not show in its state or in a filter.
    assert "circular" in list_documents(troubles, user.get("/search", state="delivered"))
    assert "circular" not in list_documents(troubles, user.get("/search", state="stuck"))
    assert list_documents(troubles, user.get("/search", office=H14)) == set()
    assert list_documents(troubles, user.get("/search", office=BUILDING)) == {"outgoing"}


def test_a_document_shows_other_recipients_only_to_its_senders_province(troubles: Troubles) -> None:
    def recipients(name: str) -> list[str]:
        page = troubles.users["operator"].get(f"/document/{troubles.packages[name]}")
        return page.find("//tbody//th//small[@class='code']/text()") or page.codes

    assert recipients("circular") == [H41]
    assert recipients("outgoing") == [BUILDING]
    assert recipients("foreign") == recipients("foreign unsigned") == ["document.unknown"]
    outgoing = troubles.users["operator"].get(f"/document/{troubles.packages['outgoing']}")
    assert "/stuck?package=" not in outgoing.text


def test_proofs_are_limited_to_the_visible_history(troubles: Troubles) -> None:
    own = troubles.delivery("circular", H41).id
    visible = {"circular": {None, own}, "foreign": set(), "unsigned": {None}}
    visible["outgoing"] = {None, troubles.delivery("outgoing", BUILDING).id}
    for name, deliveries in visible.items():
        history = load_document_history(troubles.world.engine, str(troubles.packages[name]))
        for entry in history.entries:
            path = f"/proof/{entry.entry_id}"
            assert troubles.users["national"].get(path).status == 200
            expected = 200 if entry.delivery_id in deliveries else 404
            assert troubles.users["auditor"].get(path).status == expected


def test_stuck_pages_count_only_the_deliveries_to_the_province(troubles: Troubles) -> None:
    user = troubles.users["operator"]
    page = user.get("/stuck")
    assert page.find("//dl[@class='delivery-summary']//dd//text()") == ["6", "2", "1", "3", "2"]
    assert list_documents(troubles, page) == {
        *("overdue", "urgent", "held", "divided", "parked", "expired", "refused by the system")
    }
    rows = user.get("/stuck/contacts").text.splitlines()[1:]
    assert {row.split(",")[1] for row in rows} == {H41, DIVIDED, UNCONNECTED}
    for field in ("office", "receiver", "province"):
        refused = user.get("/stuck", **{field: H14})
        assert (refused.status, refused.codes) == REFUSED
    foreign = str(troubles.packages["foreign"])
    assert user.get("/stuck", document=foreign).codes == ["document.unknown"]
    assert user.get("/stuck", system="vpcp").codes == ["system.unknown"]


@pytest.mark.parametrize("path", ["/stuck/preview", "/stuck/act"])
def test_an_action_on_another_provinces_delivery_changes_nothing(
    troubles: Troubles, path: str
) -> None:
    user, own = troubles.users["operator"], troubles.delivery("divided", DIVIDED)
    others = [troubles.delivery("circular", H14), troubles.delivery("outgoing", BUILDING)]
    for other_id in (*(other.id for other in others), uuid4()):
        page = post(user, path, act="give-up", id=[str(own.id), str(other_id)])
        assert (page.status, page.codes) == REFUSED
    page = post(user, path, act="redirect", id=str(own.id), to=H14)
    assert (page.status, page.codes) == REFUSED
    assert troubles.delivery("divided", DIVIDED) == own
    assert troubles.delivery("circular", H14) == others[0]


def test_only_successors_in_the_province_are_suggested(troubles: Troubles) -> None:
    def suggest(role: str) -> set[str]:
        page = troubles.users[role].get("/stuck/preview", act="redirect", cause="divided")
        return set(page.find("//*[@id='successors']/button/@value"))

    assert suggest("national") == {SUCCESSOR, FOREIGN_COMMUNE}
    assert suggest("operator") == {SUCCESSOR}


@pytest.mark.parametrize("role", ["registrar", "auditor"])
def test_registrars_and_auditors_cannot_act(troubles: Troubles, role: str) -> None:
    user, parked = troubles.users[role], troubles.delivery("parked", H41)
    for path in ("/stuck", f"/document/{parked.package_id}"):
        page = user.get(path)
        assert page.status == 200
        assert not page.find("//*[@name='act' or @name='id'] | //a[contains(@href, 'preview')]")
    for path in ("/stuck/preview", "/stuck/act"):
        assert post(user, path, act="release", id=str(parked.id)).codes == ["signin.forbidden"]
    assert troubles.delivery("parked", H41) == parked


def test_a_redirection_names_its_target_before_it_can_be_confirmed(own_troubles: Troubles) -> None:
    user, fields = own_troubles.users["national"], {"act": "redirect", "cause": "divided"}
    assert not user.get("/stuck/preview", **fields).find("//*[@name='seen']")
    for to, paragraphs in ((H14, 2), (SUCCESSOR, 1)):
        page = user.get("/stuck/preview", to=to, **fields)
        assert len(page.find("//*[@id='effect']/p")) == paragraphs
        assert page.find("//*[@id='effect']//bdi/text()") not in ([], [to])
    outdated = post(user, "/stuck/act", to=SUCCESSOR, seen="0", **fields)
    assert own_troubles.delivery("divided", DIVIDED).state == "held"
    post(
        user,
        "/stuck/act",
        to=SUCCESSOR,
        seen=outdated.find("//*[@name='seen']/@value")[0],
        **fields,
    )
    assert own_troubles.delivery("divided", SUCCESSOR).state == "routed"


def test_actions_stay_within_the_province(own_troubles: Troubles) -> None:
    troubles, user = own_troubles, own_troubles.users["operator"]
    divided = troubles.delivery("divided", DIVIDED)
    assert post(user, "/stuck/act", act="give-up", cause="no-system").status == 200
    assert troubles.delivery("held", UNCONNECTED).state == "undeliverable"
    assert troubles.delivery("circular", FOREIGN_COMMUNE).state == "held"
    post(user, "/stuck/act", act="redirect", id=str(divided.id), to=SUCCESSOR)
    assert troubles.delivery("divided", SUCCESSOR).state == "routed"

    # The code of the province's own commune now leads to another province.
    troubles.run("office", "merge", UNCONNECTED, "--into", H14, "--on", "2026-01-15", "--basis=NQ")
    parked = troubles.delivery("parked", H41)
    post(user, "/stuck/act", act="redirect", id=str(parked.id), to=UNCONNECTED)
    assert troubles.world.deliveries(parked.package_id) == {H41: parked}


def test_suggested_documents_are_logged_and_limited_to_the_account(own_troubles: Troubles) -> None:
    axis, user = own_troubles.world.axis, own_troubles.users["auditor"]
    foreign = own_troubles.world.package(own_troubles.packages["foreign"]).sign
    before = axis.count("reading")
    page = user.get("/stuck", document=foreign.replace("/", "/X"))
    suggested = page.find("//ul[@class='suggestions']/li/a/bdi/text()")
    assert (page.codes, axis.count("reading")) == (["document.unknown"], before + 1)
    assert foreign not in suggested
    national = own_troubles.users["national"].get("/stuck", document=foreign.replace("/", "/X"))
    assert foreign in national.find("//ul[@class='suggestions']/li/a/bdi/text()")
