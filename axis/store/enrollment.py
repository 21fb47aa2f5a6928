"""Store the enrollments of office systems, with one row for each issued enrollment code."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import Any

import sqlalchemy as sa

from axis.store.tables.access import ACCESS_TOKEN, CREDENTIAL_USE
from axis.store.tables.webhooks import ENROLLMENT


@dataclass(frozen=True, slots=True, kw_only=True)
class EnrollmentRecord:
    """The stored enrollment of an office and its system."""

    id: str
    digest: bytes  #: SHA-256 of the secret part of the code
    office_code: str
    system_id: str
    state: str  #: offered, requested, approved, rejected or collected
    created_at: datetime
    created_by: str
    expires_at: datetime
    spki: bytes | None = None
    request_pem: str | None = None
    certificate_der: bytes | None = None
    requested_at: datetime | None = None
    decided_at: datetime | None = None
    decided_by: str | None = None
    why: str | None = None
    token_id: str | None = None  #: the token in use
    former_token_id: str | None = None  #: the replaced token, which the agent may still use
    office_id: str | None = None  #: None if created by a version that stored only the code


def insert_enrollment(connection: sa.Connection, enrollment: EnrollmentRecord) -> None:
    """Insert a new enrollment."""
    connection.execute(sa.insert(ENROLLMENT).values(**_to_column_values(enrollment)))


def save_enrollment(connection: sa.Connection, enrollment: EnrollmentRecord) -> None:
    """Update an enrollment."""
    connection.execute(
        sa.update(ENROLLMENT)
        .where(ENROLLMENT.c.id == enrollment.id)
        .values(**_to_column_values(enrollment))
    )


def lock_enrollment(connection: sa.Connection, enrollment_id: str) -> EnrollmentRecord | None:
    """Lock and return an enrollment by its ID, or return None."""
    query = sa.select(ENROLLMENT).where(ENROLLMENT.c.id == enrollment_id).with_for_update()
    row = connection.execute(query).first()
    return None if row is None else _row_to_enrollment(row)


def lock_enrollment_by_token(connection: sa.Connection, token_id: str) -> EnrollmentRecord | None:
    """Lock and return the enrollment that a current or replaced token belongs to."""
    c = ENROLLMENT.c
    matches = sa.or_(c.token_id == token_id, c.former_token_id == token_id)
    row = connection.execute(sa.select(ENROLLMENT).where(matches).with_for_update()).first()
    return None if row is None else _row_to_enrollment(row)


def select_enrollments(connection: sa.Connection) -> list[EnrollmentRecord]:
    """Return all enrollments, newest first."""
    query = sa.select(ENROLLMENT).order_by(ENROLLMENT.c.created_at.desc(), ENROLLMENT.c.id)
    return [_row_to_enrollment(row) for row in connection.execute(query)]


def select_agent_systems(connection: sa.Connection, now: datetime) -> dict[str, set[str]]:
    """Return the systems of agents, each with the id and code of its office if it has enrolled.

    Any other agent is recognised by the version that it has reported with a token in force.
    """
    c, token = ENROLLMENT.c, ACCESS_TOKEN.c
    reporting = sa.select(token.system_id).where(
        token.id == CREDENTIAL_USE.c.credential,
        CREDENTIAL_USE.c.agent_version != "",
        *(end.is_(None) | (end > now) for end in (token.expires_at, token.revoked_at)),
    )
    agents = {system_id: set[str]() for system_id in connection.scalars(reporting)}
    enrolled = sa.select(c.system_id, c.office_id, c.office_code)
    for row in connection.execute(enrolled.where(c.state.in_(("approved", "collected")))):
        agents.setdefault(row.system_id, set()).update(filter(None, row[1:]))
    return agents


def _row_to_enrollment(row: sa.Row[Any]) -> EnrollmentRecord:
    return EnrollmentRecord(**{name: getattr(row, name) for name in EnrollmentRecord.__slots__})


def _to_column_values(enrollment: EnrollmentRecord) -> dict[str, Any]:
    return {name: getattr(enrollment, name) for name in EnrollmentRecord.__slots__}
