"""Parse the bytes of a package into an XML tree, within the limits of a package."""

from __future__ import annotations

from typing import NamedTuple, Protocol

import msgspec
from lxml import etree

from axis.envelope.limits import PackageLimits
from axis.envelope.prescan import PrescanResult, prescan_package
from axis.envelope.skeleton import PackageSkeleton
from axis.envelope.tree import parse_tree
from axis.envelope.values import CustomMessage, Envelope


def parse_xml(body: bytes, options: ParsingOptions) -> XmlPackage:
    """Parse a package with lxml.

    Raises:
        EnvelopeError: the package exceeds a limit, or is not well-formed XML.
    """
    # The limits are enforced on the bytes, so that no oversized tree is ever built.
    scan = prescan_package(body, options.limits)
    if not options.lean:
        return XmlPackage(body, scan, None, parse_tree(body))
    # A tree would hold several copies of each attachment, so large ones stay outside it.
    skeleton = PackageSkeleton(body, scan.attachment_texts)
    return XmlPackage(body, scan, skeleton, parse_tree(skeleton.skeleton, whole=body))


class ParsingOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The options that :func:`axis.envelope.package.parse_package` describes."""

    limits: PackageLimits
    types: MessageTypeReader
    lean: bool = True
    attachments_apart: bool | None = None


class XmlPackage(NamedTuple):
    """A well-formed package that has not been validated."""

    body: bytes
    scan: PrescanResult
    skeleton: PackageSkeleton | None
    tree: etree._Element


class ParsedPackage(msgspec.Struct, frozen=True):
    """A parsed and valid package whose signature has not been verified.

    :mod:`axis.trust` checks whether it can be trusted.
    """

    tree: etree._Element  #: the package's XML tree, or its skeleton's if parsed ``lean``
    envelope: Envelope
    scan: PrescanResult
    #: if parsed ``lean``, the attachment texts that the placeholders in the tree refer to
    skeleton: PackageSkeleton | None = None
    body: bytes = b""  #: the exact bytes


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
