"""Parse a package and validate it, without verifying its signature."""

from __future__ import annotations

from collections.abc import Generator
from typing import TypeVar

from lxml import etree

from axis.envelope import schema
from axis.envelope.errors import TypeUnknownError
from axis.envelope.limits import DEFAULT_LIMITS, PackageLimits
from axis.envelope.parsing import MessageTypeReader as MessageTypeReader  # noqa: PLC0414  public
from axis.envelope.parsing import ParsedPackage as ParsedPackage  # noqa: PLC0414  public
from axis.envelope.parsing import ParsingOptions, parse_xml
from axis.envelope.prescan import PrescanResult
from axis.envelope.skeleton import PackageSkeleton
from axis.envelope.values import CustomMessage

T = TypeVar("T")
StepGenerator = Generator[None, None, T]


class EdxmlOnlyTypeReader:
    """A message type reader that supports only the built-in edXML types."""

    digest = b""

    def read(
        self,
        tree: etree._Element,
        skeleton: PackageSkeleton | None,
        scan: PrescanResult,
        limits: PackageLimits,
    ) -> CustomMessage:
        """Reject every custom payload as an unknown message type.

        Raises:
            TypeUnknownError: always.
        """
        payload = schema.find_payload(tree)
        got = f"{payload.get('type')}/{payload.get('version')}" if payload is not None else "–"
        raise TypeUnknownError(expected="–", got=got)


EDXML_ONLY_READER: MessageTypeReader = EdxmlOnlyTypeReader()


def parse_package(
    body: bytes,
    limits: PackageLimits = DEFAULT_LIMITS,
    *,
    attachments_apart: bool | None = None,
    lean: bool = False,
    types: MessageTypeReader = EDXML_ONLY_READER,
) -> ParsedPackage:
    """Parse and validate a package.

    This runs all the checks in :mod:`axis.envelope`.

    Args:
        body: the exact bytes.
        limits: the limits of a package.
        attachments_apart: whether attachments of the manifest may be absent; by default only if the
            signature has the manifest shape.
        lean: build the tree without the texts of large attachments, which are decoded and hashed
            directly from the bytes; the outcome is the same.
        types: reads packages that have a payload of another type in place of the MessageHeader.

    Raises:
        AxisError: the first violation, with its position.
    """
    options = ParsingOptions(
        limits=limits, types=types, lean=lean, attachments_apart=attachments_apart
    )
    return schema.validate_envelope(parse_xml(body, options), options)


def run_steps(steps: StepGenerator[T]) -> T:
    """Run a generator to completion, for programs of earlier releases."""
    while True:
        try:
            next(steps)
        except StopIteration as end:
            result: T = end.value
            return result


def parse_package_in_steps(
    body: bytes,
    limits: PackageLimits,
    *,
    attachments_apart: bool | None = None,
    lean: bool = False,
    types: MessageTypeReader = EDXML_ONLY_READER,
) -> StepGenerator[ParsedPackage]:
    """Run :func:`parse_package` as a generator, for programs of earlier releases."""
    yield
    return parse_package(body, limits, attachments_apart=attachments_apart, lean=lean, types=types)
