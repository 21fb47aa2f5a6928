"""No route of the console shows a province account anything of another province."""

from __future__ import annotations

import html
import re
from collections.abc import Iterator
from itertools import product
from typing import Any
from urllib.parse import quote, unquote

import pytest
import sqlalchemy as sa

from adapters.console import app
from adapters.console.pages import PAGE_ROUTES, PageRoute
from axis.services.documents.history import load_document_history
from axis.store.engine import transaction
from axis.store.tables.delivery import PACKAGE
from tests.adapters.console import troubles as data
from tests.adapters.console.troubles import Troubles
from tests.support.admin_console import Client, Page
from tests.support.documents import H14, H41

#: The routes without a GET method that province accounts may use. Each has its own test.
TESTED_ACTIONS = {
    "/document/{package_id}/evidence",
    "/signout",
    "/stuck/act",
    "/admin/approvals/{request_id}",
}
#: The query fields without which a page cannot be opened.
REQUIRED_FIELDS = {"/stuck/preview": {"act": "redirect", "state": "held"}}
PROTECTED_ROUTES = [route for route in PAGE_ROUTES if not route.is_public]


def list_identifiers(troubles: Troubles, document: str, code: str) -> list[str]:
    """Return the ids of a document that an office sent, of that office and of its system."""
    package = troubles.world.package(troubles.packages[document])
    history = load_document_history(troubles.world.engine, str(package.id))
    with transaction(troubles.world.engine) as connection:
        query = sa.select(PACKAGE.c.certificate).where(PACKAGE.c.id == package.id)
        certificate = connection.scalar(query).hex()
    values = (code, package.id, package.system_id, history.entries[0].entry_id, certificate)
    values += (troubles.enrollments[code],)
    return [*map(str, (*values, package.sender_office, package.sign, history.deliveries[0].id))]


@pytest.fixture(scope="module")
def foreign(troubles: Troubles) -> list[str]:
    """The names, codes and ids that belong only to the other province."""
    return [
        *list_identifiers(troubles, "foreign", H14),
        *("UBND tỉnh Cao Bằng", data.FOREIGN_COMMUNE, data.FOREIGN_COMMUNE_NAME),
        *(data.FOREIGN_SYSTEM_NAME, data.FOREIGN_SUBJECT, data.FOREIGN_ACCOUNT, data.FOREIGN_PHONE),
        str(troubles.delivery("circular", H14).id),
    ]


@pytest.fixture
def read_fields(monkeypatch: pytest.MonkeyPatch) -> set[str]:
    """The names of the query fields that the pages have read."""
    names, parse = set(), app.parse_form_fields

    class RecordingFields(dict):
        def get(self, name: str, default: Any = None) -> Any:
            names.add(name)
            return super().get(name, default)

    monkeypatch.setattr(app, "parse_form_fields", lambda raw: RecordingFields(parse(raw)))
    return names


def fill_path(route: PageRoute, values: list[str]) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield the route's path with each combination of values in its parameters."""
    template, count = re.subn(r"\{\w+\}", "{}", route.path)
    for chosen in product(values, repeat=count):
        yield template.format(*(quote(value, safe="") for value in chosen)), chosen


def find_leaks(page: Page, foreign: list[str], *sent: str) -> list[str]:
    """Return the foreign values on a page, except for those that the request itself contained."""
    text = unquote(html.unescape(page.text))
    return [value for value in foreign if value in text and value not in sent]


def list_users(troubles: Troubles, route: PageRoute) -> list[Client]:
    kinds = ("registrar", "operator", "auditor")
    return [troubles.users[kind] for kind in kinds if not route.kinds or kind in route.kinds]


def test_every_route_is_public_refused_or_tested(troubles: Troubles) -> None:
    public = {route.path for route in PAGE_ROUTES if route.is_public}
    assert public <= {"/signin", "/signin/link", "/openid", "/openid/callback"}
    for route in PROTECTED_ROUTES:
        if route.is_scoped:
            assert "GET" in route.methods or route.path in TESTED_ACTIONS, route.path
            continue
        (path, _), user = next(fill_path(route, [H41])), list_users(troubles, route)[0]
        token = user.get("/account").find("//input[@name='form']/@value")[0]
        for method in route.methods - {"HEAD"}:
            page = user.request(method, path, data={"form": token} if method == "POST" else None)
            assert (page.status, page.codes) == (403, ["signin.other-province"]), route.path


def test_a_national_account_sees_the_values_that_must_not_leak(
    troubles: Troubles, foreign: list[str]
) -> None:
    paths = (f"/document/{troubles.packages['foreign']}", "/stuck?by=office", "/admin/accounts")
    pages = [troubles.users["national"].get(path) for path in paths]
    seen = {value for page in pages for value in find_leaks(page, foreign)}
    assert seen >= {H14, data.FOREIGN_SUBJECT, data.FOREIGN_PHONE, data.FOREIGN_ACCOUNT}


@pytest.mark.system
@pytest.mark.parametrize("is_exhaustive", [False, pytest.param(True, marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    "route",
    [route for route in PROTECTED_ROUTES if route.is_scoped and "GET" in route.methods],
    ids=lambda route: route.path,
)
def test_a_page_shows_nothing_of_another_province(
    troubles: Troubles,
    foreign: list[str],
    read_fields: set[str],
    route: PageRoute,
    is_exhaustive: bool,
) -> None:
    users, required = list_users(troubles, route), REQUIRED_FIELDS.get(route.path, {})
    own = [*list_identifiers(troubles, "outgoing", H41), str(troubles.packages["circular"])]

    def request(user: Client, path: str, /, *sent: str, **query: str) -> Page:
        page = user.request("GET", path, params=required | query)
        assert page.status < 500, (path, query)
        assert find_leaks(page, foreign, *sent, *query.values()) == [], (path, query)
        return page

    opened = [
        (user, path)
        for user in users
        for path, _ in fill_path(route, own)
        if request(user, path).status == 200
    ]
    assert opened, "add the values with which this page opens to this test"
    for path, sent in fill_path(route, foreign):
        assert request(users[0], path, *sent).status != 200 or not sent, path
    user, path = opened[0]
    for by in ("system", "office", "province") if "by" in read_fields else ():
        request(user, path, by=by)
    for name in sorted(read_fields):
        # A field that accepts neither a code nor an id is a date, a number or a choice.
        statuses = {request(user, path, **{name: value}).status for value in foreign[:2]}
        if is_exhaustive and statuses != {400}:
            for value in foreign[2:]:
                request(user, path, **{name: value})
