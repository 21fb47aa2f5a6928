"""Query the data for reports, and store the closed reports and files of past periods."""

from __future__ import annotations

import zlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from typing import Any, Final

import sqlalchemy as sa

from axis.delivery.transport.causes import EXPIRED_PARKED_CAUSE, UNREACHED_LINK_CAUSES
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import OPEN_STATES, DeliveryState
from axis.store.bulk import build_upsert
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.statistics import BUCKET_BOUNDS_S, SLOWEST_BUCKET
from axis.store.tables.base import UtcTimestamp
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.directory import DIRECTORY_CHANGE
from axis.store.tables.reports import CLOSED_REPORT, REPORT_FILE
from axis.store.types import select_type_roles

#: Deliveries routed more than this long before a period are left out of its past backlog.
_MAX_BACKLOG_LOOKBACK: Final = timedelta(days=75)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportDeliveryRow:
    """A delivery with the fields that reports need."""

    office_id: str
    address: str
    type: str
    sender_office: str
    sender: str
    document_id: str | None
    sign: str | None
    lane: PriorityLane
    state: DeliveryState
    cause: str | None
    received_at: datetime
    routed_at: datetime
    confirmed_at: datetime | None
    issued_on: date | None = None
    has_arrived: bool = True  #: whether it has reached the office's mailbox


def list_report_deliveries(
    connection: sa.Connection,
    *,
    since: datetime,
    until: datetime,
    kinds: Collection[str],
    with_backlog: bool = False,
    as_of: datetime | None = None,
) -> Iterator[ReportDeliveryRow]:
    """Yield the deliveries of the given message types that were routed in a period.

    Args:
        connection: the transaction.
        since: start of the period.
        until: end of the period, excluded.
        kinds: the message types.
        with_backlog: include unfinished deliveries that were routed before the period.
        as_of: return the states as of this time, so a delivery that ended later is returned as
            pending. The cause is the current cause, because earlier causes are not stored.
    """
    c = DELIVERY.c
    period = sa.and_(c.routed_at >= since, c.routed_at < until)
    if with_backlog:
        period = sa.or_(period, sa.and_(c.state.in_(UNFINISHED_STATE_VALUES), c.routed_at < until))
        if as_of is not None:
            ended = sa.func.coalesce(c.confirmed_at, c.ended_at)
            long_ago = since - _MAX_BACKLOG_LOOKBACK
            period = sa.or_(
                period, sa.and_(ended > as_of, c.routed_at < until, c.routed_at >= long_ago)
            )
    query = (
        sa.select(
            DELIVERY.c.office_id,
            DELIVERY.c.address,
            PACKAGE.c.kind.label("type"),
            PACKAGE.c.sender_office,
            PACKAGE.c.sender,
            PACKAGE.c.document_id,
            PACKAGE.c.sign,
            DELIVERY.c.lane,
            DELIVERY.c.state,
            DELIVERY.c.held_reason.label("cause"),
            PACKAGE.c.received_at,
            DELIVERY.c.routed_at,
            DELIVERY.c.confirmed_at,
            DELIVERY.c.ended_at,
            PACKAGE.c.issued_on,
            build_arrival_filter().label("has_arrived"),
        )
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(period, PACKAGE.c.kind.in_(kinds))
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
        .execution_options(yield_per=2000)
    )
    for row in connection.execute(query):
        values = row._asdict()
        values["lane"], values["state"] = PriorityLane(row.lane), DeliveryState(row.state)
        ended = row.confirmed_at or values.pop("ended_at")
        values.pop("ended_at", None)
        if as_of is not None and ended is not None and ended > as_of:
            values |= {"state": DeliveryState.ROUTED, "cause": None, "confirmed_at": None}
        yield ReportDeliveryRow(**values)


#: Outcomes of deliveries, in addition to the names of final states.
OUTCOME_ON_TIME: Final = "in_time"
OUTCOME_LATE: Final = "late"
OUTCOME_OVERDUE: Final = "not_taken"
OUTCOME_IN_PROGRESS: Final = "under_way"

_TIMESTAMP_TYPE = PACKAGE.c.decided_at.type


@dataclass(frozen=True, slots=True, kw_only=True)
class SentDocumentCount:
    """The number of documents in one category that an office has sent."""

    office_id: str
    weak: str | None
    changes: bool  #: recalls, updates and replacements
    late: bool | None  #: None if the day of signing is not among ``mornings``
    signed: str  #: if ``late`` is None, the date of issue in the format of DocumentId
    documents: int


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryOutcomeCount:
    """An office's delivery count for one priority lane, outcome and duration range."""

    office_id: str
    lane: str
    outcome: str
    bucket: int | None  #: the bucket of the time until confirmation; None if unconfirmed
    deliveries: int


def count_sent_documents(
    connection: sa.Connection,
    *,
    begin: datetime,
    end: datetime,
    as_of: datetime,
    mornings: Mapping[str, datetime],
) -> list[SentDocumentCount]:
    """Count the documents accepted in a period, grouped by sending office.

    Args:
        connection: the transaction.
        begin: start of the period.
        end: end of the period, excluded.
        as_of: ignore everything after this time.
        mornings: date of issue, in the format of DocumentId → the latest time at which a document
            signed on that day is sent in time.
    """
    c = PACKAGE.c
    before_end = c.decided_at < min(end, as_of)
    # Early releases stored the date of issue only within the DocumentId.
    if connection.dialect.name == "sqlite":
        issued: sa.ColumnElement[Any] = sa.func.replace(c.issued_on, "-", "/")
        comma = sa.func.instr(c.document_id, ",")
        signed: sa.ColumnElement[Any] = sa.func.substr(c.document_id, comma + 1, 10)
    else:
        issued = sa.func.to_char(c.issued_on, "YYYY/MM/DD")
        signed = sa.func.left(sa.func.split_part(c.document_id, ",", 2), 10)
    known = sa.func.coalesce(issued, signed, "")
    late = sa.case(
        *(
            (known == day, c.received_at > sa.literal(morning, _TIMESTAMP_TYPE))
            for day, morning in mornings.items()
        ),
        else_=sa.null(),
    )
    columns = [
        c.sender_office.label("office_id"),
        c.weak,
        (sa.func.coalesce(c.business_type, 0) > 0).label("changes"),
        late.label("late"),
        sa.case((known.in_(list(mornings)), ""), else_=known).label("signed"),
    ]
    inner = (
        sa.select(*columns)
        .where(c.decided_at >= begin, before_end, c.accepted, _build_document_filter(connection))
        .subquery()
    )
    query = sa.select(*inner.c, sa.func.count().label("documents")).group_by(*inner.c)
    return [
        SentDocumentCount(
            office_id=row.office_id,
            weak=row.weak,
            changes=bool(row.changes),
            late=None if row.late is None else bool(row.late),
            signed=row.signed,
            documents=row.documents,
        )
        for row in connection.execute(query)
    ]


def count_sent_deliveries(
    connection: sa.Connection, *, begin: datetime, end: datetime, as_of: datetime
) -> dict[str, int]:
    """Count deliveries by sending office, excluding redirects."""
    query = (
        sa.select(PACKAGE.c.sender_office, sa.func.count())
        .join(DELIVERY, DELIVERY.c.package_id == PACKAGE.c.id)
        .where(build_incoming_filter(connection, begin, end, as_of))
        .group_by(PACKAGE.c.sender_office)
    )
    return {row[0]: row[1] for row in connection.execute(query)}


def count_delivery_outcomes(
    connection: sa.Connection,
    *,
    begin: datetime,
    end: datetime,
    as_of: datetime,
    express: timedelta,
    due: Sequence[tuple[datetime, datetime]],
) -> list[DeliveryOutcomeCount]:
    """Count the deliveries routed in a period, grouped by office, lane and outcome.

    Args:
        begin: start of the period.
        end: end of the period, excluded.
        as_of: the time at which the outcomes are determined.
        express: time within which an express delivery must be confirmed.
        due: for each day of the period, in order: the end of the day, and the time until which a
            normal delivery routed on that day must be confirmed.
    """
    c = DELIVERY.c
    took = build_seconds_between(connection, c.confirmed_at, c.routed_at)
    waited = build_seconds_between(connection, as_of, c.routed_at)
    until = sa.case(
        *((c.routed_at < ends, sa.literal(due_at, _TIMESTAMP_TYPE)) for ends, due_at in due),
        else_=sa.literal(due[-1][1], _TIMESTAMP_TYPE),
    )
    urgent = c.lane == PriorityLane.EXPRESS.value
    confirmed, ended = c.confirmed_at <= as_of, c.ended_at <= as_of
    express_limit_s = express.total_seconds()
    in_time = sa.or_(
        sa.and_(urgent, took <= express_limit_s), sa.and_(sa.not_(urgent), c.confirmed_at <= until)
    )
    overdue = sa.or_(
        sa.and_(urgent, waited >= express_limit_s),
        sa.and_(sa.not_(urgent), until <= sa.literal(as_of, _TIMESTAMP_TYPE)),
    )
    outcome = sa.case(
        (sa.and_(confirmed, in_time), OUTCOME_ON_TIME),
        (confirmed, OUTCOME_LATE),
        (ended, c.state),
        (sa.and_(overdue, build_arrival_filter()), OUTCOME_OVERDUE),
        else_=OUTCOME_IN_PROGRESS,
    )
    bucket = sa.case(
        (sa.not_(sa.func.coalesce(confirmed, sa.false())), sa.null()),
        *((took <= edge, number) for number, edge in enumerate(BUCKET_BOUNDS_S)),
        else_=SLOWEST_BUCKET,
    )
    inner = (
        sa.select(c.office_id, c.lane, outcome.label("outcome"), bucket.label("bucket"))
        .join(PACKAGE, PACKAGE.c.id == c.package_id)
        .where(build_routed_filter(connection, begin, end, as_of))
        .subquery()
    )
    query = sa.select(*inner.c, sa.func.count().label("deliveries")).group_by(*inner.c)
    return [DeliveryOutcomeCount(**row._asdict()) for row in connection.execute(query)]


def find_directory_version_at(connection: sa.Connection, at: datetime) -> int:
    """Return the version of the directory at a given time."""
    c = DIRECTORY_CHANGE.c
    return connection.scalar(sa.select(sa.func.max(c.version)).where(c.recorded_at <= at)) or 0


def find_first_verdict_time(connection: sa.Connection) -> datetime | None:
    """Return when the first package was validated, or None if there is none."""
    query = sa.select(PACKAGE.c.decided_at).order_by(PACKAGE.c.decided_at).limit(1)
    found: datetime | None = connection.scalar(query)
    return found


def build_routed_filter(
    connection: sa.Connection, begin: datetime, end: datetime, as_of: datetime
) -> sa.ColumnElement[bool]:
    """Build an SQL condition for the deliveries of documents that were routed in a period."""
    c = DELIVERY.c
    return sa.and_(
        c.routed_at >= begin, c.routed_at < min(end, as_of), _build_document_filter(connection)
    )


def build_incoming_filter(
    connection: sa.Connection, begin: datetime, end: datetime, as_of: datetime
) -> sa.ColumnElement[bool]:
    """Build an SQL condition for the deliveries that reports call incoming or outgoing."""
    routed = build_routed_filter(connection, begin, end, as_of)
    return sa.and_(routed, sa.not_(_build_redirected_filter(as_of)))


def build_arrival_filter() -> sa.ColumnElement[bool]:
    """Build the SQL form of :func:`axis.delivery.document_state.has_arrived`."""
    c = DELIVERY.c
    in_mailbox = (*OPEN_STATES, DeliveryState.CONFIRMED, DeliveryState.REFUSED)
    is_offered = sa.or_(
        c.state.in_(sorted(state.value for state in in_mailbox)),
        c.fetched_at.is_not(None),
        sa.and_(
            c.state == DeliveryState.EXPIRED.value,
            c.system_id.is_not(None),
            c.held_reason.is_distinct_from(EXPIRED_PARKED_CAUSE),
        ),
    )
    is_unreached = sa.func.coalesce(c.held_reason, "").in_(sorted(map(str, UNREACHED_LINK_CAUSES)))
    return c.status_code.is_not(None) | (is_offered & ~is_unreached)


def _build_document_filter(connection: sa.Connection) -> sa.ColumnElement[bool]:
    return PACKAGE.c.kind.in_(select_type_roles(connection).letters)


def _build_redirected_filter(as_of: datetime) -> sa.ColumnElement[bool]:
    c = DELIVERY.c
    gone = sa.and_(c.state == DeliveryState.REDIRECTED.value, c.ended_at <= as_of)
    return sa.func.coalesce(gone, sa.false())


def build_seconds_between(
    connection: sa.Connection,
    later: sa.ColumnElement[Any] | datetime,
    earlier: sa.ColumnElement[Any] | datetime,
) -> sa.ColumnElement[Any]:
    """Build an SQL expression for the seconds between two timestamps."""
    if connection.dialect.name == "sqlite":
        return (_to_microseconds(connection, later) - _to_microseconds(connection, earlier)) / 1e6

    def instant(at: sa.ColumnElement[Any] | datetime) -> sa.ColumnElement[Any]:
        return sa.literal(at, _TIMESTAMP_TYPE) if isinstance(at, datetime) else at

    return sa.cast(sa.func.extract("epoch", instant(later) - instant(earlier)), sa.Double)


def _to_microseconds(
    connection: sa.Connection, at: sa.ColumnElement[Any] | datetime
) -> sa.ColumnElement[Any]:
    """Build an SQLite expression that gives a timestamp in microseconds."""
    if isinstance(at, datetime):
        micros = UtcTimestamp().process_bind_param(at, connection.dialect)
        return sa.literal(micros, sa.BigInteger)
    return sa.type_coerce(at, sa.BigInteger)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClosedReport:
    """One revision of the final report for a closed reporting period."""

    period: str
    revision: int
    made_at: datetime
    content: bytes  #: JSON
    who: str | None = None
    why: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportFile:
    """A report file that was written on a schedule."""

    name: str  #: the name of the schedule entry
    period: str
    form: str
    path: str
    digest: bytes
    written_at: datetime
    mailed_at: datetime | None = None  #: set when no recipient is pending
    mailed_to: tuple[str, ...] = ()  #: the addresses accepted by attempts that refused others


def select_closed_report(connection: sa.Connection, period: str) -> ClosedReport | None:
    """Return the latest revision of a period's report, or None if the period is open."""
    c = CLOSED_REPORT.c
    query = sa.select(CLOSED_REPORT).where(c.period == period).order_by(c.revision.desc()).limit(1)
    row = connection.execute(query).first()
    if row is None:
        return None
    return ClosedReport(**{**row._asdict(), "content": zlib.decompress(row.content)})


def find_last_closed_period(connection: sa.Connection, *, like: str) -> str | None:
    """Return the last closed reporting period that matches a pattern, or None.

    Args:
        connection: the transaction.
        like: SQL pattern of the periods, such as those of all months.
    """
    c = CLOSED_REPORT.c
    found: str | None = connection.scalar(
        sa.select(sa.func.max(c.period)).where(c.period.like(like))
    )
    return found


def insert_closed_report(connection: sa.Connection, report: ClosedReport) -> bool:
    """Insert a revision of a closed report, and return whether it is new."""
    values = {
        "period": report.period,
        "revision": report.revision,
        "made_at": report.made_at,
        "content": zlib.compress(report.content, 6),
        "who": report.who,
        "why": report.why,
    }
    kept = _build_insert_or_ignore(connection, CLOSED_REPORT, values).returning(
        CLOSED_REPORT.c.period
    )
    return connection.scalar(kept) is not None


def find_last_written_period(
    connection: sa.Connection, name: str, form: str, *, like: str
) -> str | None:
    """Return the latest period for which a scheduled report was written, or None.

    Args:
        name: the entry in the schedule.
        form: the file format.
        like: SQL pattern of the periods, such as those of all months.
    """
    c = REPORT_FILE.c
    query = sa.select(sa.func.max(c.period)).where(
        c.name == name, c.form == form, c.period.like(like)
    )
    found: str | None = connection.scalar(query)
    return found


def insert_report_file(connection: sa.Connection, file: ReportFile) -> None:
    """Record that a report file was written, unless it is already recorded."""
    values = {name: getattr(file, name) for name in ReportFile.__slots__}
    values["mailed_to"] = "\n".join(file.mailed_to)
    connection.execute(_build_insert_or_ignore(connection, REPORT_FILE, values))


def list_unmailed_report_files(
    connection: sa.Connection, names: Collection[str], *, since: datetime
) -> list[ReportFile]:
    """Return the report files that have not been emailed to all recipients, oldest first.

    Only files that were written for the given schedule entries at or after ``since`` are
    considered.
    """
    c = REPORT_FILE.c
    query = (
        sa.select(REPORT_FILE)
        .where(c.name.in_(names), c.written_at >= since, c.mailed_at.is_(None))
        .order_by(c.written_at, c.name, c.period, c.form)
    )
    return [
        ReportFile(**{**row._asdict(), "mailed_to": tuple((row.mailed_to or "").splitlines())})
        for row in connection.execute(query)
    ]


def save_report_recipients(
    connection: sa.Connection, file: ReportFile, addresses: Collection[str]
) -> None:
    """Record the addresses that already have a report file, so that a retry omits them."""
    c = REPORT_FILE.c
    connection.execute(
        sa.update(REPORT_FILE)
        .where(c.name == file.name, c.period == file.period, c.form == file.form)
        .values(mailed_to="\n".join(sorted(addresses)))
    )


def mark_report_mailed(connection: sa.Connection, file: ReportFile, *, at: datetime) -> None:
    """Record that a report file was emailed."""
    c = REPORT_FILE.c
    connection.execute(
        sa.update(REPORT_FILE)
        .where(c.name == file.name, c.period == file.period, c.form == file.form)
        .values(mailed_at=at)
    )


def _build_insert_or_ignore(
    connection: sa.Connection, table: sa.Table, values: dict[str, object]
) -> sa.Insert:
    new: sa.Insert = build_upsert(connection, table).values(values).on_conflict_do_nothing()
    return new
