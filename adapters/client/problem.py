"""Problem details (RFC 9457) as the axis sends them."""

from __future__ import annotations

import msgspec

from axis.structs import prepare_struct_type


class PackageErrorDetail(msgspec.Struct, frozen=True, kw_only=True):
    """One validation error in a refused package."""

    code: str = ""
    fault: str = "input"
    text: str = ""
    hint: str = ""
    place: dict[str, str | int | None] | None = None


class ProblemDetails(msgspec.Struct, frozen=True, kw_only=True):
    """The RFC 9457 problem details that explain why the server refused a request."""

    status: int = 0
    code: str = ""
    title: str = ""
    fault: str = "input"
    hint: str = ""
    instance: str = ""  #: request id to quote to the operator
    place: dict[str, str | int | None] | None = None
    errors: list[PackageErrorDetail] = []


def refusal_to_problem(refusal: PackageErrorDetail) -> ProblemDetails:
    """Convert a package refusal to RFC 9457 problem details."""
    return ProblemDetails(
        status=422,
        code=refusal.code,
        title=refusal.text,
        fault=refusal.fault,
        hint=refusal.hint,
        place=refusal.place,
        errors=[refusal],
    )


def parse_problem(status: int, content: bytes) -> ProblemDetails:
    """Parse the problem details of an error response.

    A response without problem details, for example from a proxy, yields a generic problem.
    """
    try:
        found = msgspec.json.decode(content, type=prepare_struct_type(ProblemDetails))
    except (msgspec.DecodeError, UnicodeDecodeError):
        found = ProblemDetails(title=f"HTTP {status}", fault="outage" if status >= 500 else "input")
    return msgspec.structs.replace(found, status=status)
