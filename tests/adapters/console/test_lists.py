"""Lists are sorted as a whole, and search opens with the recent documents."""

from __future__ import annotations

import random

import pytest

from adapters.console import certificates
from adapters.console.paging import collate
from adapters.console.render import MENU_ENTRIES
from tests.adapters.console.troubles import Troubles

LISTS = (
    *("/systems", "/certificates", "/offices", "/offices?q=ubnd", "/tasks", "/tasks?state=overdue"),
    *("/stuck?older=1h", "/admin/accounts", "/admin/enrollments", "/admin/actions"),
)


def test_texts_are_in_the_order_of_a_vietnamese_dictionary() -> None:
    ordered = "2/BC 10/BC an Anh ăn Ân ba bà bả bã bá bạ ban dy Đà e ê ơn Ơng uy ư".split()  # noqa: SIM905
    assert sorted(random.Random(1).sample(ordered, len(ordered)), key=collate) == ordered


@pytest.mark.parametrize("path", LISTS)
def test_every_sortable_column_keeps_the_rows(troubles: Troubles, path: str) -> None:
    user = troubles.users["national"]
    page = user.get(path)
    rows, links = sorted(page.find("//tbody/tr/th//text()")), page.find("//a[@class='sort']/@href")
    assert links
    for link in links:
        page = user.get(link.removeprefix("/console"))
        assert page.find("//th/@aria-sort") == ["ascending"]
        assert sorted(page.find("//tbody/tr/th//text()")) == rows


def test_a_sort_covers_all_pages(troubles: Troubles, monkeypatch: pytest.MonkeyPatch) -> None:
    user, subjects = troubles.users["national"], "//tbody/tr/td[2]/bdi/text()"
    everything = sorted(user.get("/certificates").find(subjects), key=collate, reverse=True)
    monkeypatch.setattr(certificates, "MAX_CERTIFICATES_SHOWN", 2)
    page = user.get("/certificates", sort="-3")
    following = user.get(page.find("//a[@rel='next']/@href")[0].removeprefix("/console"))
    assert page.find(subjects) + following.find(subjects) == everything[:4]


def test_a_shortened_list_is_not_sorted(troubles: Troubles) -> None:
    user = troubles.users["national"]
    page, ids = user.get("/stuck", limit="3", sort="4"), "//input[@name='id']/@value"
    assert not page.find("//a[@class='sort'] | //th/@aria-sort")
    assert page.find(ids) == user.get("/stuck", limit="3").find(ids)


def test_search_opens_with_the_documents_that_the_account_may_see(troubles: Troubles) -> None:
    def list_recent(role: str) -> str:
        return " ".join(troubles.users[role].get("/search").find("//tbody//th/a/@href"))

    assert str(troubles.packages["foreign"]) in list_recent("national")
    assert str(troubles.packages["foreign"]) not in list_recent("operator")
    assert str(troubles.packages["parked"]) in list_recent("operator")


def test_each_tab_opens_a_page_of_its_name(troubles: Troubles) -> None:
    for path, _, name in MENU_ENTRIES:
        page = troubles.users["national"].get(path)
        if page.find(f"//nav//a[@aria-current='page' and @href='/console{path}']"):
            assert page.find("string(//title)").startswith(name), path
