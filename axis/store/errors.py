"""Errors of the database layer."""

from __future__ import annotations

from axis.errors import AxisError


class DatabaseUnavailableError(AxisError):
    """The database is unreachable.

    The current operation may or may not have taken effect.
    """

    code = "store.unavailable"


class SchemaOutdatedError(AxisError):
    """The database schema does not match this version of the software."""

    code = "store.schema-outdated"
