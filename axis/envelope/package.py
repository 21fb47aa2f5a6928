"""Parse a package by running the prescan, XML parser, schema, reader and rule checks."""

from __future__ import annotations

from collections.abc import Generator
from typing import Protocol, TypeVar

import msgspec
from lxml import etree

from axis.envelope import rules, schema
from axis.envelope.elements import EDXML_PREFIX
from axis.envelope.errors import EnvelopeError, TypeUnknownError
from axis.envelope.limits import DEFAULT_LIMITS, PackageLimits
from axis.envelope.prescan import PrescanResult, prescan_package
from axis.envelope.reader import read_envelope
from axis.envelope.skeleton import PackageSkeleton
from axis.envelope.tree import parse_tree
from axis.envelope.values import CustomMessage, Envelope
from axis.envelope.vocabulary import PackageKind

T = TypeVar("T")
#: A generator that yields between steps, so that a caller can interleave many packages.
StepGenerator = Generator[None, None, T]


class ParsedPackage(msgspec.Struct, frozen=True):
    """A parsed and valid package whose signature has not been verified.

    :mod:`axis.trust` checks whether it can be trusted.
    """

    tree: etree._Element  #: the package's XML tree, or its skeleton's if parsed ``lean``
    envelope: Envelope
    scan: PrescanResult
    #: if parsed ``lean``, the attachment texts that the placeholders in the tree refer to
    skeleton: PackageSkeleton | None = None


class MessageTypeReader(Protocol):
    """The interface for reading messages whose type is not defined by edXML."""

    @property
    def digest(self) -> bytes:
        """A digest of all message type definitions.

        Readers with equal digests produce equal parsing results.
        """

    def read(
        self,
        tree: etree._Element,
        skeleton: PackageSkeleton | None,
        scan: PrescanResult,
        limits: PackageLimits,
    ) -> CustomMessage:
        """Validate a payload against its type's schema and limits, and return the message.

        Raises:
            AxisError: the type is unknown, or the payload violates it.
        """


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
    return run_steps(
        parse_package_in_steps(
            body, limits, attachments_apart=attachments_apart, lean=lean, types=types
        )
    )


def run_steps(steps: StepGenerator[T]) -> T:
    """Run a generator to completion and return its result."""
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
    """Parse and validate a package, yielding after each step.

    This is the generator version of :func:`parse_package`.
    """
    # 1. Enforce the limits before any tree is built.
    scan = prescan_package(body, limits)
    yield
    # 2. Build the tree.
    skeleton = PackageSkeleton(body, scan.attachment_texts) if lean else None
    tree = parse_tree(body) if skeleton is None else parse_tree(skeleton.skeleton, whole=body)
    yield
    try:
        # 3. Validate it against the schema of its kind.
        kind = schema.validate_schema(tree)
        yield
        # 4. Read it; attachments are decoded and hashed here, once.
        envelope: Envelope
        if kind is PackageKind.MESSAGE:
            envelope = types.read(tree, skeleton, scan, limits)
        else:
            envelope = read_envelope(tree, skeleton)
        yield
        # 5. Check the rules that a schema cannot express.
        detached = (
            rules.is_manifest_signed(tree) if attachments_apart is None else attachments_apart
        )
        rules.check_package_rules(tree, envelope, limits, attachments_apart=detached)
    except EnvelopeError as error:
        written = tree.findtext(
            f"{EDXML_PREFIX}edXMLEnvelope/{EDXML_PREFIX}edXMLHeader/{EDXML_PREFIX}MessageHeader/{EDXML_PREFIX}DocumentId"
        )
        error.document_id = (written or "").strip()[:255] or None
        raise
    return ParsedPackage(tree, envelope, scan, skeleton)
