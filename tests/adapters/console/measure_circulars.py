"""Measure pages with 20 circulars against 20 letters: ``pytest -s`` with this file's path."""

import statistics
from datetime import UTC, date, datetime

import pytest
import sqlalchemy as sa
from msgspec import structs

from adapters.tools.bench.pages import measure_pages
from adapters.tools.bench.percentiles import time_calls_ms
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import BusinessType
from axis.services.search.indexing import SearchIndexer
from tests.adapters.console import test_circulars
from tests.adapters.console.test_circulars import open_province
from tests.support.batch_axis import change_of
from tests.support.documents import document

CODES = [f"H41.{number}" for number in range(1000, 3560)]


@pytest.mark.parametrize("state", ["open", "recalled"])
def test_print_the_cost_of_pages(tmp_path, postgresql_engine, monkeypatch, state):
    monkeypatch.setattr(test_circulars, "CODES", CODES)
    world, _ = open_province(tmp_path, postgresql_engine)
    due, pages = format_edxml_date(date(world.now.year + 1, 1, 1)), {}
    for kind, first, to in (("letters", 100, CODES[-1:]), ("circulars", 200, CODES[60:])):
        start = world.now
        for number in range(first, first + 20):
            paper = structs.replace(document(number, to=tuple(to)), due_date=due)
            key = world.send(paper)
            if state == "recalled":
                world.send(change_of(paper, BusinessType.RECALL, to=to, number=number + 50))
        period = f"from={start:%FT%T.%fZ}&until={world.now:%FT%T}.999999Z"
        pages |= {f"search, {kind}": f"/search?{period}", f"document, {kind}": f"/document/{key}"}
    SearchIndexer(world.engine).run_round(datetime.now(UTC))
    with world.engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
        connection.execute(sa.text("vacuum analyze"))
    paths = {
        f"{n} {name}": lambda _, path=path: path for n in range(5) for name, path in pages.items()
    }
    times = measure_pages(
        world.engine,
        tmp_path,
        paths,
        province_paths={},
        asked=21,
        measure=time_calls_ms,
        say=lambda *_, **__: None,
    )
    assert "wrong" not in times
    for name in pages:
        medians = [times[f"page, {n} {name}"]["p50_ms"] for n in range(5)]
        print(f"\n{state}, {name}: {statistics.median(medians):.0f} ms")
