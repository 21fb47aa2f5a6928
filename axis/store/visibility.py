"""Build the SQL conditions that limit a query to the offices of a restricted account."""

from __future__ import annotations

import json
from collections.abc import Collection
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.sql.compiler import SQLCompiler
from sqlalchemy.sql.functions import FunctionElement

from axis.delivery.visibility import DocumentScope
from axis.store.tables.delivery import DELIVERY, PACKAGE

#: A longer list is sent as one JSON parameter, because a province can have thousands of offices.
MAX_LISTED_VALUES: Final = 100


class _JsonMembership(FunctionElement[bool]):
    """A test of whether the first argument is in the JSON array that is the second argument."""

    inherit_cache = True


class _IdMembership(FunctionElement[bool]):
    """The same test for a column of UUIDs, which the planner may look up one by one."""

    inherit_cache = True


@compiles(_IdMembership, "postgresql")
def _compile_id_test(element: _IdMembership, compiler: SQLCompiler, **options: Any) -> str:
    value, array = (compiler.process(clause, **options) for clause in element.clauses)
    return f"({value} = ANY(CAST(translate({array}, '[]', '{{}}') AS uuid[])))"


@compiles(_IdMembership, "sqlite")
@compiles(_JsonMembership, "sqlite")
def _compile_for_sqlite(element: Any, compiler: SQLCompiler, **options: Any) -> str:
    value, array = (compiler.process(clause, **options) for clause in element.clauses)
    return f"({value} IN (SELECT value FROM json_each({array})))"  # noqa: S608  compiled SQL


@compiles(_JsonMembership, "postgresql")
def _compile_for_postgresql(element: _JsonMembership, compiler: SQLCompiler, **options: Any) -> str:
    value, array = (compiler.process(clause, **options) for clause in element.clauses)
    # IS TRUE makes the planner hash the array once, instead of joining it with a guessed size.
    return f"(({value} IN (SELECT json_array_elements_text(CAST({array} AS json)))) IS TRUE)"


def build_membership_filter(
    column: sa.ColumnElement[Any], values: Collection[str]
) -> sa.ColumnElement[bool]:
    """Build an SQL condition that a column has one of any number of values."""
    if len(values) <= MAX_LISTED_VALUES:
        return column.in_(sorted(values))
    return _JsonMembership(column, sa.literal(json.dumps(list(values)), sa.Text))


def build_id_filter(column: sa.ColumnElement[Any], ids: Collection[UUID]) -> sa.ColumnElement[bool]:
    """Build an SQL condition that an indexed column has one of any number of ids."""
    if len(ids) <= MAX_LISTED_VALUES:
        return column.in_(sorted(ids))
    return _IdMembership(column, sa.literal(json.dumps([key.hex for key in ids]), sa.Text))


def build_refused_filter(scope: DocumentScope) -> sa.ColumnElement[bool]:
    """Build an SQL condition for the refused packages of a scope's systems."""
    submitted = build_membership_filter(PACKAGE.c.system_id, scope.system_ids)
    return sa.and_(PACKAGE.c.accepted.is_(False), submitted)


def build_visible_package_filter(scope: DocumentScope) -> sa.ColumnElement[bool]:
    """Build an SQL condition for the packages that a scope's offices sent or receive."""
    received = (
        sa.exists()
        .where(DELIVERY.c.package_id == PACKAGE.c.id)
        .where(build_membership_filter(DELIVERY.c.office_id, scope.office_ids))
        .correlate(PACKAGE)
    )
    sent = build_membership_filter(PACKAGE.c.sender_office, scope.office_ids)
    return sa.or_(sent, build_refused_filter(scope), received)


def build_visible_delivery_filter(scope: DocumentScope) -> sa.ColumnElement[bool]:
    """Build an SQL condition for the deliveries from or to a scope's offices."""
    sender = (
        sa.select(PACKAGE.c.sender_office)
        .where(PACKAGE.c.id == DELIVERY.c.package_id)
        .correlate(DELIVERY)
        .scalar_subquery()
    )
    return sa.or_(
        build_membership_filter(DELIVERY.c.office_id, scope.office_ids),
        build_membership_filter(sender, scope.office_ids),
    )
