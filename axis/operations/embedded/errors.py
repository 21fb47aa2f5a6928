"""Errors of the private servers."""

from __future__ import annotations

from axis.errors import AxisError


class NoRabbitMQError(AxisError):
    """Raised when RabbitMQ is not installed on this machine."""

    code = "sandbox.no-rabbitmq"


class NoPostgreSQLError(AxisError):
    """Raised when PostgreSQL is not installed on this machine."""

    code = "sandbox.no-postgresql"


class NoSwiftError(AxisError):
    """Raised when the Swift object store is not installed on this machine."""

    code = "sandbox.no-swift"


class ServerCommandError(AxisError):
    """Raised when an administration command fails on an embedded server."""

    code = "sandbox.command-failed"
