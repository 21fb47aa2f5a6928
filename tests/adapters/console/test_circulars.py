"""A page loads a few recipients of a circular, and says the same as if it had loaded all."""

import random
import re
import shlex
from collections import Counter
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa

from adapters.web.response import DownloadJob
from axis.delivery.selection import SelectedState, Selection
from axis.delivery.transport.causes import DELIVERY_CAUSES
from axis.delivery.transport.states import OperatorAction
from axis.envelope.values import BusinessType
from axis.services.search.indexing import SearchIndexer
from axis.store.engine import transaction
from axis.store.search import SearchQuery, find_returns, select_chosen_deliveries
from axis.store.tables.delivery import DELIVERY
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from tests.support.admin_console import AdminConsole, open_admin_console
from tests.support.batch_axis import World, change_of
from tests.support.commands import call
from tests.support.documents import H14, H41, document
from tests.support.installation import build

CODES = [f"H41.{number}" for number in range(100, 340)]


def open_province(home: Path, engine: sa.Engine):
    world = World.open(build(home, engine, "amqp://broker.invalid/", now=datetime.now(UTC)))
    rows = "".join(f"{code},Xã {code[4:]},commune,{H41}\n" for code in CODES)
    (path := home / "communes.csv").write_text(f"code,name,level,parent_code\n{rows}", "utf-8")
    assert call(world.axis, "office", "import", str(path)).exit_code == 0
    world.now = datetime.now(UTC)
    world.connect("communes", *CODES[:55], *CODES[60:])  # the others are held
    return world, open_admin_console(world.axis).sign_in("lan", "operator")


@contextmanager
def count_work(engine):
    work = Counter()

    def count(_connection, cursor, statement, *_):
        if "FROM directory_version" in statement:  # a timer decides when a page checks it
            return
        work.update(statements=1, rows=max(0, cursor.rowcount) if cursor.description else 0)

    sa.event.listen(engine, "after_cursor_execute", count)
    yield work
    sa.event.remove(engine, "after_cursor_execute", count)


@pytest.mark.parametrize("change", [None, BusinessType.RECALL, BusinessType.UPDATE])
def test_the_work_of_a_page_does_not_grow_with_the_recipients(tmp_path, postgresql_engine, change):
    world, client = open_province(tmp_path, postgresql_engine)
    works, console = [], AdminConsole(world.axis, None, client.app)
    clerk = console.sign_in("mai", "viewer", office=CODES[70])
    for number, to in ((1, CODES[:80]), (2, CODES)):
        key = world.send(paper := document(number, to=tuple(to)))
        for delivery in list(world.deliveries(key).values())[:15]:
            world.take(delivery)
        if change is not None:
            world.send(change_of(paper, change, to=to, number=10 + number))
        SearchIndexer(world.engine).run_round(world.now)
        paths = f"/search?document={key}", f"/document/{key}", f"/stuck?package={key}&limit=9"
        for user, path in [
            *((client, each) for each in paths),
            *((clerk, each) for each in paths[:2]),
        ]:
            user.get(path)  # the first view fills the caches
            with count_work(world.engine) as work:
                assert user.get(path).status == 200
            works.append(work)
    assert works[:5] == works[5:]


def make_history(world, chance, number):
    to = chance.sample(CODES, 90)
    key = world.send(paper := document(number, to=tuple(to), priority=chance.choice((0, 3))))

    def pick(count):
        open_ones = [d for d in world.deliveries(key).values() if d.state in ("routed", "offered")]
        return chance.sample(open_ones, min(count, len(open_ones)))

    def update(table, ids, **values):
        column = table.c.id if table is DELIVERY else table.c.delivery_id
        with transaction(world.engine) as connection:
            connection.execute(sa.update(table).where(column.in_(ids)).values(**values))

    taken = pick(chance.choice((0, 20, 60)))
    for delivery in taken:
        world.take(delivery, keep=chance.random() < 0.8)
    ids = [delivery.id for delivery in taken]
    update(DELIVERY, ids[:15], status_code=chance.choice(("02", "03")))
    update(DELIVERY, [d.id for d in pick(20)], routed_at=world.now - timedelta(days=9))
    world.order(chance.choice((OperatorAction.PARK, OperatorAction.GIVE_UP)), *pick(8))
    others = [code for code in CODES[60:] if code not in to]
    for delivery, target in zip(pick(2), others[2:], strict=False):
        world.order(OperatorAction.REDIRECT, delivery, to=target)
    for old in chance.sample(to, 2):
        world.reorganise("merge", old, others[1])
    for serial in range(chance.choice((0, 1, 1, 2))):
        kind = chance.choice((BusinessType.RECALL, BusinessType.UPDATE, BusinessType.REPLACE))
        some = chance.choice((to, to[:60], to[:3]))
        world.send(change_of(paper, kind, to=some, number=100 * number + serial))
        update(CHANGE_REQUEST, ids[10:25], outcome="agreed", answered_at=world.now)
    return key


def read_numbers(text):
    return [int(number.replace(",", "")) for number in re.findall(r"\d[\d,]*", text)]


def summarize_document(page):
    """Return what the page says about all recipients, without the names of examples."""

    def count(element, names, more):
        return len(element.xpath(names)) + sum(read_numbers("".join(element.xpath(more))))

    return {
        "verdict": page.find("normalize-space(//p[@class='verdict'])"),
        "counts": [sorted(p.xpath("span/text()")) for p in page.find("//p[@class='counts']")],
        "lacking": {
            (group.get("data-cause"), group.get("class"), count(group, "ul/li", "p/a/text()"))
            for group in page.find("//section[@data-cause]")
        },
        "outcomes": {
            (text.partition(": ")[2], len(item) + sum(read_numbers(text.partition(": ")[0])))
            for item in page.find("//ul[@class='outcomes']/li")
            if (text := item[-1].tail)
        },
        "manageable": page.find("//a[contains(@href, '/stuck?')]/text()"),
    }


@pytest.mark.parametrize("seed", range(4))
def test_a_sample_gives_the_figures_of_all_recipients(tmp_path, engine, monkeypatch, seed):
    world, client = open_province(tmp_path, engine)
    key = make_history(world, random.Random(seed), 1)
    SearchIndexer(world.engine).run_round(world.now)

    def read_rows(**query):
        page, rows = client.get("/search", **query), []
        for cell in page.find("//tbody//td[4]"):
            missing = "".join(cell.xpath("small/bdi[1]/text()"))
            count = missing.count("Xã") + sum(read_numbers(missing.partition("(+")[2]))
            rows.append((cell.xpath("span/text() | strong/text()"), count))
        return rows

    queries = [{}, {"state": "stuck"}, {"recipient": "H41.150"}, {"province": H41}]
    sampled = [read_rows(**query) for query in queries]
    page, whole = (client.get(f"/document/{key}", **query) for query in ({}, {"all": "1"}))
    assert summarize_document(page) == summarize_document(whole)
    monkeypatch.setattr("axis.store.recipient_samples.MAX_WHOLE_DELIVERIES", 10_000)
    monkeypatch.setattr("axis.services.status.rows.MAX_WHOLE_DELIVERIES", 10_000)
    assert sampled == [read_rows(**query) for query in queries]
    assert sampled[0]


def test_the_search_page_names_each_cause_of_a_circular(tmp_path, sqlite_engine):
    world, client = open_province(tmp_path, sqlite_engine)
    key = world.send(document(1, to=tuple(CODES)))
    with transaction(world.engine) as connection:
        last = sa.update(DELIVERY).where(DELIVERY.c.address == CODES[59])
        connection.execute(last.values(held_reason="divided"))
    (reasons,) = client.get("/search", document=str(key)).find("//tbody//small/bdi[2]/text()")
    assert DELIVERY_CAUSES["divided"].en in reasons


def test_a_recipient_outside_the_sample_is_found_by_the_filter(tmp_path, sqlite_engine):
    world, client = open_province(tmp_path, sqlite_engine)
    key = world.send(document(1, to=tuple(CODES)))
    names = "//table[contains(@class, 'recipients')]//th[@scope='row']"
    assert "Xã 333" not in client.get(f"/document/{key}").text
    (row,) = client.get(f"/document/{key}", to="xa 333").find(names)
    assert "H41.333" in row.text_content()


def test_a_download_with_too_many_rows_is_refused_before_it_reads_them(
    tmp_path, postgresql_engine, monkeypatch
):
    world, client = open_province(tmp_path, postgresql_engine)
    world.send(document(1, to=tuple(CODES)))
    SearchIndexer(world.engine).run_round(world.now)
    monkeypatch.setattr(DownloadJob, "max_rows", len(CODES) - 1)
    monkeypatch.chdir(tmp_path)
    assert client.get("/search/download", format="csv").status == 200
    with count_work(world.engine) as work:
        page = client.get("/search/download", format="csv", by="recipient", q="-v/v", until="today")
    assert page.codes == ["export.too-large"]
    assert work["rows"] < 30
    words = shlex.split(page.find("//code[@class='command']/text()")[0])
    assert call(world.axis, *words[1:]).exit_code == 0
    (file,) = tmp_path.glob("documents-*.csv")
    assert len(file.read_text("utf-8").splitlines()) == 1 + len(CODES)


@pytest.mark.parametrize(
    ("query", "options"),
    [
        ({}, ["--branch=" + H41]),
        ({"province": "H41.100"}, ["--province=H41.100"]),
        ({"province": H14}, None),
    ],
)
def test_the_equivalent_command_selects_no_more_than_the_account_may_read(
    tmp_path, sqlite_engine, monkeypatch, query, options
):
    world, client = open_province(tmp_path, sqlite_engine)
    world.send(document(1, to=(H14, *CODES[:2])))
    monkeypatch.setattr(DownloadJob, "max_rows", -1)
    province = AdminConsole(world.axis, None, client.app).sign_in("an", "operator", province=H41)
    page = province.get("/search/download", **query)
    assert page.codes == ["export.too-large"]
    commands = [shlex.split(text)[2:-2] for text in page.find("//code[@class='command']/text()")]
    assert commands == ([options] if options else [])
    assert not province.get("/search").find("//a[@download]")  # a browser would hide the refusal


def test_the_helpers_of_a_search_take_packages(tmp_path, postgresql_engine):
    world, _ = open_province(tmp_path, postgresql_engine)
    key = world.send(document(1, to=tuple(CODES[:3])))
    deliveries = list(world.deliveries(key).values())
    world.take(deliveries[0])
    delivered = SearchQuery(selection=Selection(states=frozenset({SelectedState.DELIVERED})))
    with transaction(world.engine) as connection:
        assert select_chosen_deliveries(connection, [key], SearchQuery()) == {
            delivery.id for delivery in deliveries
        }
        assert select_chosen_deliveries(connection, [key], delivered) == {deliveries[0].id}
        assert find_returns(connection, [key]) == {}
