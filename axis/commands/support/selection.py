"""Parse arguments that name ids, files, durations, levels, systems and message types."""

from __future__ import annotations

import hashlib
import os
import re
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID

import click
from click.core import ParameterSource

from axis.commands.support.language import translate
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession


FILTERABLE_STATES: Final = ("held", "routed", "offered", "fetched", "parked")


class DurationParamType(click.ParamType[timedelta]):
    """A click parameter type for a duration, such as 30m, 2h or 3d."""

    name = "age"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> timedelta:
        """Parse a duration argument."""
        from axis.formats.periods import parse_duration

        try:
            return value if isinstance(value, timedelta) else parse_duration(str(value))
        except ValueError:
            message = translate(
                "'{text}' is not a valid duration; use a value such as 30m, 2h or 3d"
            )
            self.fail(message.format(text=value), param, ctx)


class OfficeLevelParamType(click.ParamType[str]):
    """A click parameter type for an administrative level named in English or Vietnamese.

    Examples are ``commune``, ``xã`` and ``Cấp xã``.
    """

    name = "level"

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """Return the canonical name of an administrative level."""
        from axis.directory.column_names import find_enum_value, format_allowed_values
        from axis.directory.values import OfficeLevel

        level = find_enum_value(OfficeLevel, value)
        if level is None:
            self.fail(f"{value}: {format_allowed_values(OfficeLevel)}", param, ctx)
        return level.value


class UuidParamType(click.ParamType[UUID]):
    """A click parameter type for a UUID.

    A malformed value is reported as not found.
    """

    name = "id"

    def __init__(self, code: str, fact: str) -> None:
        """Configure the error that is raised for a malformed id.

        ``code`` is the error code, and ``fact`` is the error field that receives the input.
        """
        self._code = code
        self._fact = fact

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> UUID:
        """Parse an argument as a UUID.

        Raises:
            AxisError: the value is not a UUID.
        """
        if isinstance(value, UUID):
            return value
        try:
            return UUID(value.strip())
        except ValueError as error:
            raise AxisError(self._code, **{self._fact: value}) from error


class CredentialIdParamType(click.ParamType[str]):
    """A click parameter type for the id of a token, secret or enrollment.

    If a whole token or code is given, only its id is kept. Any other value may be a secret, and is
    rejected before the call is recorded.
    """

    name = "id"

    def __init__(self, code: str, kind: str) -> None:
        """Configure the error code and credential kind that are reported for a malformed id."""
        self._code = code
        self._kind = kind

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """Extract the credential id from an argument.

        Raises:
            AxisError: the value contains no credential id.
        """
        found = _CREDENTIAL_PATTERN.fullmatch(value.strip())
        if found is None:
            raise AxisError(self._code, kind=self._kind, credential=f"{value[:4]}…")
        return found[1]


_CREDENTIAL_PATTERN = re.compile(r"(?:ax[a-z]_)?([0-9a-f]{12}|[0-9a-f]{16})(?:_[\w-]+)?", re.ASCII)

OFFICE_LEVEL_TYPE = OfficeLevelParamType()
DELIVERY_ID_TYPE = UuidParamType("delivery.no-id", "given")
TOKEN_ID_TYPE = CredentialIdParamType("access.unknown", "token")
SECRET_ID_TYPE = CredentialIdParamType("access.unknown", "secret")
ENROLLMENT_ID_TYPE = CredentialIdParamType("enrollment.unknown", "enrollment")
APPROVAL_REQUEST_ID_TYPE = UuidParamType("admin.request-unknown", "request")
SILENCE_ID_TYPE = UuidParamType("alert.silence-unknown", "id")


def validate_system_option(context: click.Context, parameter: click.Parameter, value: Any) -> Any:
    """Check that an option names a registered system, and return the system id.

    This function is a click callback.

    Spaces are ignored. Without this check, a listing for a misspelt system would be empty, as if
    there were nothing to do.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
    """
    session: CommandSession | None = context.obj  #: None if the arguments are only parsed
    if value and session is not None and not context.resilient_parsing:
        from axis.services.systems.registry import resolve_system_id

        return resolve_system_id(session.engine, value)
    return value


def validate_message_type_option(
    context: click.Context, parameter: click.Parameter, value: Any
) -> Any:
    """Check that an option names a known message type.

    This function is a click callback. It does not check the option's default value.

    Raises:
        TypeUnknownError: there is no such message type.
    """
    session: CommandSession | None = context.obj
    source = context.get_parameter_source(str(parameter.name))
    given = value and source is not ParameterSource.DEFAULT
    if given and session is not None and not context.resilient_parsing:
        from axis.services.message_types.registry import describe_message_type

        describe_message_type(session.engine, value)
    return value


def parse_entry_reference(name: str) -> int | UUID:
    """Parse a command-line argument as the index or the id of a ledger entry.

    Raises:
        AxisError: ``ledger.unknown``: the argument is neither an index nor an id.
    """
    try:
        return int(name) if name.isdecimal() and len(name) < 19 else UUID(name)
    except ValueError as error:
        raise AxisError("ledger.unknown", name=name) from error


def replace_file_by_digest(name: str) -> str:
    """Return the digest of the file that a name stands for, or else the name."""
    if not os.path.isfile(name) or name.isdecimal():  # noqa: PTH113  Path raises for a long name
        return name
    with open(name, "rb") as file:  # noqa: PTH123
        return hashlib.file_digest(file, "sha256").hexdigest()
