"""Errors of the private servers."""

from __future__ import annotations

from axis.errors import AxisError


class NoRabbitMQError(AxisError):
    """No RabbitMQ server is installed on this machine."""

    code = "sandbox.no-rabbitmq"


class NoPostgreSQLError(AxisError):
    """No PostgreSQL server is installed on this machine."""

    code = "sandbox.no-postgresql"


class NoSwiftError(AxisError):
    """No object store is installed on this machine."""

    code = "sandbox.no-swift"


class ServerCommandError(AxisError):
    """A private server refused one of its own administration commands."""

    code = "sandbox.command-failed"
