"""The statistics feed: figures by level equal the sums of their offices."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

import pytest
import sqlalchemy as sa

from axis.errors import AxisError, FaultCategory, Refusal
from axis.services.reports.statistics.feed import Row, StatisticsGrouping, load_hourly_statistics
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.tables.directory import DIRECTORY_VERSION, OFFICE, OFFICE_CODE, OFFICE_STANDING
from tests.support.report_rows import at, delivery, keep, package

NUMBERS = ("sent", "refused", "came", "express", "confirmed", "ended", "waiting")
RAISED = at("20 10:00")  # the commune is a province from then on


def offices(engine: sa.Engine) -> None:
    standings = [
        {"office_id": "g22", "level": "central", "valid_from": None, "valid_to": None},
        {"office_id": "h41", "level": "commune", "valid_from": None, "valid_to": RAISED},
        {"office_id": "h41", "level": "provincial", "valid_from": RAISED, "valid_to": None},
    ]
    believed = {"since_version": 1, "until_version": None}
    with transaction(engine) as connection:
        connection.execute(sa.update(DIRECTORY_VERSION).values(version=1))
        for office_id in ("g22", "h41"):
            known = {"office_id": office_id} | believed
            always = {"valid_from": None, "valid_to": None}
            code = {"code": office_id.upper(), "scheme": "qd20"} | always
            connection.execute(sa.insert(OFFICE).values(kind="committee", **known))
            connection.execute(sa.insert(OFFICE_CODE).values(**known, **code))
        for standing in standings:
            connection.execute(
                sa.insert(OFFICE_STANDING).values(state="active", **standing, **believed)
            )


def summed(rows: list[Row]) -> dict[tuple[str, str, str], Counter[str]]:
    sums: dict[tuple[str, str, str], Counter[str]] = {}
    for row in rows:
        mine = sums.setdefault((row.hour, row.level, row.type), Counter())
        mine.update({name: getattr(row, name) for name in NUMBERS})
    return sums


def test_levels_are_the_sums_of_offices_as_they_stood_in_each_hour(engine: sa.Engine) -> None:
    offices(engine)
    for hour in ("20 08:30", "20 09:10", "20 10:20", "20 11:50"):
        document, dossier = package("h41", at(hour)), package("g22", at(hour), kind="dossier")
        keep(engine, document, dossier)
        keep(engine, delivery(document, "g22", confirmed_at=at(hour)), delivery(dossier, "h41"))
        keep(engine, delivery(dossier, "unknown", 1))
    refusal = Refusal(code="signature.missing", fault=FaultCategory.INPUT, facts={})
    said = replace(package("h41", at("20 09:30")), accepted=False, refusal=refusal)
    keep(engine, replace(said, sender="H41", sender_office=None))
    with transaction(engine) as connection:
        directory = load_directory(connection)
    since, until = at("20 08:00"), at("20 13:00")
    by_office = load_hourly_statistics(
        engine, directory, since=since, until=until, by=StatisticsGrouping.OFFICE
    )
    by_level = load_hourly_statistics(
        engine, directory, since=since, until=until, by=StatisticsGrouping.LEVEL
    )
    with pytest.raises(AxisError, match=r"^statistics\.period:") as caught:
        load_hourly_statistics(
            engine, directory, since=since, until=at("23 08:00"), by=StatisticsGrouping.OFFICE
        )
    assert summed(by_level) == summed(by_office)
    assert {row.office for row in by_level} == {""}
    sent = {(row.hour[11:13], row.level): row.sent for row in by_level if row.type == "document"}
    assert sent[("01", "commune")] == 1
    assert sent[("03", "provincial")] == 1
    assert sum(row.refused for row in by_level) == 1
    assert caught.value.code == "statistics.period"
