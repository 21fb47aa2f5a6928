"""Hourly counts of deliveries, written in the background so that reading them is fast."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final

import sqlalchemy as sa

from axis.delivery.transport.states import FINAL_STATES, DeliveryState
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.tables.base import UtcTimestamp
from axis.store.tables.console import BACKLOG, TRAFFIC, TRAFFIC_HOUR
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.directory import OFFICE_STANDING
from axis.store.types import select_type_roles

HOUR: Final = timedelta(hours=1)
#: The office id for the sum of all offices.
ALL_OFFICES: Final = "*"


@dataclass(frozen=True, slots=True, kw_only=True)
class TrafficCount:
    """The number of deliveries in one hour for one traffic category.

    A category is a combination of sender level, receiver level, priority lane and duration bucket.
    """

    hour: datetime
    sender_level: str
    receiver_level: str
    lane: str
    bucket: int
    deliveries: int


@dataclass(frozen=True, slots=True, kw_only=True)
class BacklogSample:
    """Number of unfinished deliveries at the start of an hour."""

    hour: datetime
    office_id: str  #: an office ID, or ``*`` for the total
    waiting: int


def save_hourly_traffic(connection: sa.Connection, hour: datetime, *, now: datetime) -> None:
    """Compute and store the traffic counts of one hour, replacing any earlier counts."""
    connection.execute(sa.delete(TRAFFIC).where(TRAFFIC.c.hour == hour))
    connection.execute(sa.delete(TRAFFIC_HOUR).where(TRAFFIC_HOUR.c.hour == hour))
    in_hour = sa.and_(_is_document_since(connection, hour), PACKAGE.c.decided_at < hour + HOUR)
    # The current level of an office is used, even if its level was different in that hour.
    levels = (
        sa.select(OFFICE_STANDING.c.office_id, sa.func.min(OFFICE_STANDING.c.level).label("level"))
        .where(OFFICE_STANDING.c.until_version.is_(None))
        .group_by(OFFICE_STANDING.c.office_id)
    )
    senders, receivers = levels.cte("senders"), levels.cte("receivers")
    at = sa.literal(hour, TRAFFIC.c.hour.type)
    bucket = _build_bucket_expression(connection).label("bucket")
    counted = (
        sa.select(
            sa.func.coalesce(senders.c.level, "").label("sender_level"),
            sa.func.coalesce(receivers.c.level, "").label("receiver_level"),
            DELIVERY.c.lane,
            bucket,
        )
        .select_from(PACKAGE)
        .join(DELIVERY, DELIVERY.c.package_id == PACKAGE.c.id)
        .outerjoin(senders, senders.c.office_id == PACKAGE.c.sender_office)
        .outerjoin(receivers, receivers.c.office_id == DELIVERY.c.office_id)
        .where(in_hour, DELIVERY.c.state != DeliveryState.REDIRECTED.value)
        .subquery()
    )
    columns = ["hour", "sender_level", "receiver_level", "lane", "bucket", "deliveries"]
    by = (counted.c.sender_level, counted.c.receiver_level, counted.c.lane, counted.c.bucket)
    connection.execute(
        sa.insert(TRAFFIC).from_select(columns, sa.select(at, *by, sa.func.count()).group_by(*by))
    )
    lane = sa.case((PACKAGE.c.priority >= 1, "express"), else_="normal")
    documents = (
        sa.select(sa.func.coalesce(senders.c.level, "").label("sender_level"), lane.label("lane"))
        .select_from(PACKAGE)
        .outerjoin(senders, senders.c.office_id == PACKAGE.c.sender_office)
        .where(in_hour)
        .subquery()
    )
    connection.execute(
        sa.insert(TRAFFIC).from_select(
            columns,
            sa.select(
                at,
                documents.c.sender_level,
                sa.literal(""),
                documents.c.lane,
                sa.literal(DOCUMENTS_BUCKET),
                sa.func.count(),
            ).group_by(documents.c.sender_level, documents.c.lane),
        )
    )
    connection.execute(sa.insert(TRAFFIC_HOUR).values(hour=hour, counted_at=now))


def count_current_buckets(connection: sa.Connection, *, since: datetime) -> list[tuple[int, int]]:
    """Return each bucket with its count since a time, from the records and not the stored hours."""
    is_selected = _is_document_since(connection, since)
    deliveries = (
        sa.select(_build_bucket_expression(connection).label("bucket"))
        .join_from(PACKAGE, DELIVERY, DELIVERY.c.package_id == PACKAGE.c.id)
        .where(is_selected, DELIVERY.c.state != DeliveryState.REDIRECTED.value)
        .subquery()
    )
    query = sa.union_all(
        sa.select(deliveries.c.bucket, sa.func.count()).group_by(deliveries.c.bucket),
        sa.select(sa.literal(DOCUMENTS_BUCKET), sa.func.count()).where(is_selected),
    )
    return [(bucket, count) for bucket, count in connection.execute(query)]


def _is_document_since(connection: sa.Connection, since: datetime) -> sa.ColumnElement[bool]:
    letters = select_type_roles(connection).letters
    return sa.and_(PACKAGE.c.decided_at >= since, PACKAGE.c.kind.in_(letters), PACKAGE.c.accepted)


def list_counted_hours(connection: sa.Connection, *, since: datetime) -> dict[datetime, datetime]:
    """Return when the traffic counts for each hour were computed."""
    query = sa.select(TRAFFIC_HOUR).where(TRAFFIC_HOUR.c.hour >= since)
    return {row.hour: row.counted_at for row in connection.execute(query)}


def find_last_counted_hour(
    connection: sa.Connection, until: datetime | None = None
) -> datetime | None:
    """Return the last hour for which traffic counts were computed."""
    query = sa.select(TRAFFIC_HOUR.c.hour).order_by(TRAFFIC_HOUR.c.hour.desc()).limit(1)
    if until is not None:  # a wrong clock may have left hours in the future
        query = query.where(TRAFFIC_HOUR.c.hour <= until)
    found: datetime | None = connection.scalar(query)
    return found


def find_first_verdict_since(
    connection: sa.Connection, *, since: datetime | None
) -> datetime | None:
    """Return the time of the first verdict, optionally since a given time."""
    query = sa.select(PACKAGE.c.decided_at).order_by(PACKAGE.c.decided_at).limit(1)
    if since is not None:
        query = query.where(PACKAGE.c.decided_at >= since)
    found: datetime | None = connection.scalar(query)
    return found


def list_hourly_traffic(
    connection: sa.Connection, *, since: datetime, until: datetime
) -> list[TrafficCount]:
    """Return the hourly traffic counts of a period, sorted by hour."""
    query = (
        sa.select(TRAFFIC)
        .where(TRAFFIC.c.hour >= since, TRAFFIC.c.hour < until)
        .order_by(TRAFFIC.c.hour)
    )
    return [TrafficCount(**row._asdict()) for row in connection.execute(query)]


def list_daily_traffic(
    connection: sa.Connection, *, since: datetime, until: datetime
) -> list[TrafficCount]:
    """Return the daily traffic counts for a period, using Vietnam time.

    ``hour`` is the first hour of each day.
    """
    day = _truncate_to_day(connection, TRAFFIC.c.hour).label("hour")
    by = (TRAFFIC.c.sender_level, TRAFFIC.c.receiver_level, TRAFFIC.c.lane, TRAFFIC.c.bucket)
    query = (
        sa.select(day, *by, sa.func.sum(TRAFFIC.c.deliveries).label("deliveries"))
        .where(TRAFFIC.c.hour >= since, TRAFFIC.c.hour < until)
        .group_by(day, *by)
        .order_by(day)
    )
    return [
        TrafficCount(**dict[str, Any](row._asdict(), deliveries=int(row.deliveries)))
        for row in connection.execute(query)
    ]


def list_hourly_buckets(
    connection: sa.Connection, *, since: datetime, until: datetime
) -> list[tuple[datetime, int, int]]:
    """Return the hour, bucket and count of the traffic in a period, for all levels and lanes."""
    query = (
        sa.select(TRAFFIC.c.hour, TRAFFIC.c.bucket, sa.func.sum(TRAFFIC.c.deliveries))
        .where(TRAFFIC.c.hour >= since, TRAFFIC.c.hour < until)
        .group_by(TRAFFIC.c.hour, TRAFFIC.c.bucket)
    )
    return [(hour, bucket, int(count)) for hour, bucket, count in connection.execute(query)]


def count_refusals_by_code(connection: sa.Connection, *, since: datetime) -> list[tuple[str, int]]:
    """Count refused packages by error code, most frequent code first.

    Only packages refused since ``since`` are counted.
    """
    code = PACKAGE.c.refusal["code"].as_string()
    count = sa.func.count()
    query = (
        sa.select(code, count)
        .where(~PACKAGE.c.accepted, PACKAGE.c.decided_at >= since)
        .group_by(code)
        .order_by(count.desc(), code)
    )
    return [(found or "", int(number)) for found, number in connection.execute(query)]


def count_current_backlog(connection: sa.Connection, *, limit: int) -> tuple[int, Sequence[Any]]:
    """Count all unfinished deliveries and list the offices with the largest backlogs."""
    unfinished = DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES)
    count = sa.func.count().label("waiting")
    rows = connection.execute(
        sa.select(DELIVERY.c.office_id, count)
        .where(unfinished)
        .group_by(DELIVERY.c.office_id)
        .order_by(count.desc(), DELIVERY.c.office_id)
    ).all()
    return sum(row.waiting for row in rows), rows[:limit]


def save_backlog(
    connection: sa.Connection, hour: datetime, total: int, offices: Sequence[Any]
) -> None:
    """Record the number of unfinished deliveries at the start of an hour."""
    connection.execute(sa.delete(BACKLOG).where(BACKLOG.c.hour == hour))
    rows = [{"hour": hour, "office_id": ALL_OFFICES, "waiting": total}]
    rows += [
        {"hour": hour, "office_id": office.office_id, "waiting": office.waiting}
        for office in offices
    ]
    connection.execute(sa.insert(BACKLOG), rows)


def has_backlog_sample(connection: sa.Connection, hour: datetime) -> bool:
    """Return whether a backlog sample has been recorded for a given hour."""
    query = sa.select(BACKLOG.c.waiting).where(
        BACKLOG.c.hour == hour, BACKLOG.c.office_id == ALL_OFFICES
    )
    return connection.scalar(query) is not None


def delete_old_backlog(connection: sa.Connection, *, before: datetime) -> None:
    """Delete the backlog samples recorded before a given time."""
    connection.execute(sa.delete(BACKLOG).where(BACKLOG.c.hour < before))


def list_backlog_samples(
    connection: sa.Connection, *, since: datetime, until: datetime, total: bool = False
) -> list[BacklogSample]:
    """Return the backlog samples for a period.

    If ``total`` is true, the samples are totals over all offices. Otherwise they are per office.
    """
    is_total = BACKLOG.c.office_id == sa.literal_column(
        f"'{ALL_OFFICES}'"
    )  # as in the index of the sums
    query = (
        sa.select(BACKLOG)
        .where(BACKLOG.c.hour >= since, BACKLOG.c.hour < until, is_total if total else ~is_total)
        .order_by(BACKLOG.c.hour)
    )
    return [BacklogSample(**row._asdict()) for row in connection.execute(query)]


def find_peak_backlog(
    connection: sa.Connection,
    *,
    since: datetime,
    until: datetime,
    limit: int,
    within: Collection[str] | None = None,
) -> dict[str, dict[int, int]]:
    """Return each office's peak backlog for each hour of the day, in Vietnamese time.

    Only the offices with the highest backlog in the period are included, highest first.
    ``within`` limits the result to the given offices.
    """
    c = BACKLOG.c
    recorded = sa.and_(c.hour >= since, c.hour < until, c.office_id != ALL_OFFICES)
    peak = sa.func.max(c.waiting)
    ranked = connection.scalars(
        sa.select(c.office_id)
        .where(recorded)
        .group_by(c.office_id)
        .order_by(peak.desc(), c.office_id)
    ).all()
    offices = [office_id for office_id in ranked if within is None or office_id in within][:limit]
    hours: dict[str, dict[int, int]] = {office_id: {} for office_id in offices}
    hour = _extract_local_hour(connection, c.hour)
    query = (
        sa.select(c.office_id, hour, peak)
        .where(recorded, c.office_id.in_(offices))
        .group_by(c.office_id, hour)
    )
    for office_id, at, waiting in connection.execute(query):
        hours[office_id][int(at)] = waiting
    return hours


def _build_bucket_expression(connection: sa.Connection) -> sa.ColumnElement[int]:
    """Build an SQL expression that maps a confirmation time to its histogram bucket.

    The time is measured from the verdict. Ended and unfinished deliveries have their own buckets.
    """
    took: sa.ColumnElement[Any]
    if connection.dialect.name == "sqlite":
        took = (
            sa.type_coerce(DELIVERY.c.confirmed_at, sa.BigInteger)
            - sa.type_coerce(PACKAGE.c.decided_at, sa.BigInteger)
        ) / 1e6
    else:
        took = sa.func.extract("epoch", DELIVERY.c.confirmed_at - PACKAGE.c.decided_at)
    ended_states = [state.value for state in FINAL_STATES if state is not DeliveryState.CONFIRMED]
    steps = [(took <= edge, number) for number, edge in enumerate(BUCKET_BOUNDS_S)]
    return sa.case(
        (DELIVERY.c.state.in_(ended_states), ENDED_BUCKET),
        (DELIVERY.c.confirmed_at.is_(None), IN_PROGRESS_BUCKET),
        *steps,
        else_=SLOWEST_BUCKET,
    )


#: Upper bounds in seconds. The last bucket is unbounded.
BUCKET_BOUNDS_S: Final = (
    0.5, 1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 14400, 28800, 86400, 259200, 604800,
)  # fmt: skip

DOCUMENTS_BUCKET: Final = -3  #: counts packages, not deliveries
ENDED_BUCKET: Final = -2  #: ended without confirmation
IN_PROGRESS_BUCKET: Final = -1
SLOWEST_BUCKET: Final = len(BUCKET_BOUNDS_S)


#: 100 * (1 - 0.99) is a little less than 1.
_ROUNDING_TOLERANCE: Final = 1e-9


def estimate_percentile(buckets: Mapping[int, int], share: float) -> float | None:
    """Estimate a delivery time percentile, in seconds.

    The result is None if there is too little data. The median needs at least 2 confirmed
    deliveries, and the 99th percentile at least 100.

    Args:
        buckets: bucket → number of deliveries; unconfirmed ones are ignored.
        share: the percentile as a fraction, such as 0.5.
    """
    total = sum(count for bucket, count in buckets.items() if bucket >= 0)
    if total * (1 - share) < 1 - _ROUNDING_TOLERANCE:
        return None
    wanted, seen = share * total, 0
    for bucket in range(SLOWEST_BUCKET + 1):
        count = buckets.get(bucket, 0)
        if count and seen + count >= wanted:
            low = BUCKET_BOUNDS_S[bucket - 1] if bucket else 0.0
            high = BUCKET_BOUNDS_S[bucket] if bucket < SLOWEST_BUCKET else BUCKET_BOUNDS_S[-1] * 2
            return low + (high - low) * (wanted - seen) / count
        seen += count
    return None


#: The longest period of the statistics feed, and of a result for every office that is held in
#: memory.
MAX_PERIOD: Final = timedelta(days=31)
MAX_PERIOD_ALL_OFFICES: Final = timedelta(days=2)

#: A period in which no office changed its level.
TimeSpan = tuple[datetime, datetime]


@dataclass(slots=True, kw_only=True)
class HourlyCount:
    """The package and delivery counts for one hour and message type.

    The counts cover either one office or all offices of one administrative level.
    """

    hour: datetime
    office_id: str  #: empty in the counts of a level
    type: str
    level: str | None = None  #: None in the counts of an office
    sent: int = 0  #: packages of the office that the axis accepted in the hour
    refused: int = 0  #: packages in the office's name that the axis refused in the hour
    came: int = 0  #: deliveries to the office that were created in the hour
    express: int = 0  #: of these, urgent
    confirmed: int = 0  #: of these, confirmed by the office's system until now
    ended: int = 0  #: of these, refused, recalled, redirected or expired
    waiting: int = 0  #: of these, not yet confirmed


def count_hourly_by_office(
    connection: sa.Connection,
    *,
    since: datetime,
    until: datetime,
    kind: str | None = None,
    office_id: str | None = None,
    code: str | None = None,
) -> list[HourlyCount]:
    """Count packages and deliveries, grouped by hour, office and type.

    Args:
        connection: the transaction.
        since: start of the first hour.
        until: end of the last hour.
        kind: only this message type.
        office_id: only this office.
        code: the code of that office, by which its refused packages are found.
    """
    found: dict[tuple[datetime, str, str], HourlyCount] = {}
    # Rows are unpacked by position, because access by name takes longer than the query.
    deliveries = _count_incoming_deliveries(connection, since, until, kind, office_id)
    for hour, office, message_type, came, express, confirmed, waiting in deliveries:
        found[hour, office, message_type] = HourlyCount(
            hour=hour,
            office_id=office,
            type=message_type,
            came=came,
            express=express,
            confirmed=confirmed,
            ended=came - confirmed - waiting,
            waiting=waiting,
        )
    packages = _count_sent_packages(connection, since, until, kind, office_id, code)
    for hour, office, message_type, sent, refused in packages:
        key = (hour, office, message_type)
        if key not in found:
            found[key] = HourlyCount(hour=hour, office_id=office, type=message_type)
        found[key].sent, found[key].refused = sent, refused
    return list(found.values())


def count_hourly_by_level(
    connection: sa.Connection, *, spans: Sequence[TimeSpan], kind: str | None = None
) -> list[HourlyCount]:
    """Count packages and deliveries, grouped and sorted by hour, office level and type.

    Refused packages have no verified sender; they are counted by the sender code that they name.

    Args:
        connection: the transaction.
        spans: the hours, divided into periods in which no office changed its level.
        kind: only this message type.
    """
    found: dict[tuple[datetime, str, str], HourlyCount] = {}
    refused: list[HourlyCount] = []

    def of(row: sa.Row[*tuple[Any, ...]]) -> HourlyCount:
        key = (row.hour, row.office_id, row.type)
        new = HourlyCount(hour=row.hour, office_id="", level=row.office_id, type=row.type)
        return found.setdefault(key, new)

    for since, until in spans:
        levels = _select_office_levels(until)
        for row in _count_sent_packages(connection, since, until, kind, None, None, levels=levels):
            of(row).sent = int(row.sent)
        for row in _count_incoming_deliveries(connection, since, until, kind, None, levels=levels):
            count = of(row)
            count.came, count.express = int(row.came), int(row.express)
            count.confirmed, count.waiting = int(row.confirmed), int(row.waiting)
            count.ended = count.came - count.confirmed - count.waiting
        refused += [
            HourlyCount(
                hour=row.hour, office_id=row.office_id, type=row.type, refused=int(row.refused)
            )
            for row in _count_sent_packages(
                connection, since, until, kind, None, None, only_refused=True
            )
        ]
    return [*(found[key] for key in sorted(found)), *refused]


def _select_office_levels(at: datetime) -> sa.Subquery:
    """Build a subquery for each office's administrative level just before a given time."""
    c = OFFICE_STANDING.c
    before = sa.literal(at, c.valid_from.type)
    return (
        sa.select(c.office_id, sa.func.min(c.level).label("level"))
        .where(c.until_version.is_(None))
        .where(sa.or_(c.valid_from.is_(None), c.valid_from < before))
        .where(sa.or_(c.valid_to.is_(None), c.valid_to >= before))
        .group_by(c.office_id)
        .subquery("levels")
    )


def _count_sent_packages(
    connection: sa.Connection,
    since: datetime,
    until: datetime,
    kind: str | None,
    office_id: str | None,
    code: str | None,
    *,
    levels: sa.Subquery | None = None,
    only_refused: bool = False,
) -> Sequence[sa.Row[*tuple[Any, ...]]]:
    at = PACKAGE.c.decided_at
    hour = _truncate_to_hour(connection, at).label("hour")
    # The sender of a refused package may be unknown; then only its code as written is available.
    office = sa.func.coalesce(PACKAGE.c.sender_office, PACKAGE.c.sender, "").label("office_id")
    if levels is not None:
        office = sa.func.coalesce(levels.c.level, "").label("office_id")
    message_type = sa.func.coalesce(PACKAGE.c.kind, "").label("type")
    query = (
        sa.select(
            hour,
            office,
            message_type,
            _count_where(PACKAGE.c.accepted).label("sent"),
            _count_where(~PACKAGE.c.accepted).label("refused"),
        )
        .where(at >= sa.literal(since, at.type), at < sa.literal(until, at.type))
        .group_by(hour, office, message_type)
    )
    if levels is not None:
        query = query.outerjoin(levels, levels.c.office_id == PACKAGE.c.sender_office)
        query = query.where(PACKAGE.c.accepted)
    if only_refused:
        query = query.where(PACKAGE.c.accepted.is_(False))
    if kind is not None:
        query = query.where(PACKAGE.c.kind == kind)
    if office_id is not None:
        refused = sa.and_(PACKAGE.c.sender_office.is_(None), PACKAGE.c.sender == code)
        query = query.where(sa.or_(PACKAGE.c.sender_office == office_id, refused))
    return connection.execute(query).all()


def _count_incoming_deliveries(
    connection: sa.Connection,
    since: datetime,
    until: datetime,
    kind: str | None,
    office_id: str | None,
    *,
    levels: sa.Subquery | None = None,
) -> Sequence[sa.Row[*tuple[Any, ...]]]:
    at = DELIVERY.c.routed_at
    hour = _truncate_to_hour(connection, at).label("hour")
    office: sa.ColumnElement[str] = DELIVERY.c.office_id
    if levels is not None:
        office = sa.func.coalesce(levels.c.level, "")
    query = (
        sa.select(
            hour,
            office.label("office_id"),
            PACKAGE.c.kind.label("type"),
            sa.func.count().label("came"),
            _count_where(DELIVERY.c.lane == "express").label("express"),
            _count_where(DELIVERY.c.state == DeliveryState.CONFIRMED.value).label("confirmed"),
            _count_where(DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES)).label("waiting"),
        )
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(at >= sa.literal(since, at.type), at < sa.literal(until, at.type))
        .group_by(hour, office, PACKAGE.c.kind)
    )
    if levels is not None:
        query = query.outerjoin(levels, levels.c.office_id == DELIVERY.c.office_id)
    if kind is not None:
        query = query.where(PACKAGE.c.kind == kind)
    if office_id is not None:
        query = query.where(DELIVERY.c.office_id == office_id)
    return connection.execute(query).all()


def _truncate_to_hour(
    connection: sa.Connection, at: sa.Column[datetime]
) -> sa.ColumnElement[datetime]:
    """Build an SQL expression that truncates a timestamp to the hour.

    SQLite stores timestamps as microseconds.
    """
    if connection.dialect.name == "sqlite":
        number = sa.type_coerce(at, sa.BigInteger)
        return sa.type_coerce(number - number % 3_600_000_000, UtcTimestamp)
    return sa.type_coerce(sa.func.date_trunc("hour", at, "UTC"), UtcTimestamp)


def _truncate_to_day(
    connection: sa.Connection, at: sa.Column[datetime]
) -> sa.ColumnElement[datetime]:
    """Build an SQL expression that truncates a timestamp to midnight in Vietnam (UTC+7)."""
    if connection.dialect.name == "sqlite":
        number = sa.type_coerce(at, sa.BigInteger)
        since_midnight = (number + 7 * 3_600_000_000) % 86_400_000_000
        return sa.type_coerce(number - since_midnight, UtcTimestamp)
    return sa.type_coerce(sa.func.date_trunc("day", at, "Asia/Ho_Chi_Minh"), UtcTimestamp)


def _extract_local_hour(
    connection: sa.Connection, at: sa.Column[datetime]
) -> sa.ColumnElement[int]:
    """Build an SQL expression for the hour of a timestamp (0 to 23) in Vietnamese time."""
    if connection.dialect.name == "sqlite":
        return (sa.type_coerce(at, sa.BigInteger) // 3_600_000_000 + 7) % 24
    return sa.func.extract("hour", sa.func.timezone("Asia/Ho_Chi_Minh", at))


def _count_where(condition: sa.ColumnElement[bool]) -> sa.ColumnElement[int]:
    return sa.func.coalesce(sa.func.sum(sa.case((condition, 1), else_=0)), 0)
