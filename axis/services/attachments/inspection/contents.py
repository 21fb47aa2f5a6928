"""Read the attachments of a package, whether they are inline or detached."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from functools import cached_property

from lxml import etree

from axis.envelope.reader import iter_attachment_bytes
from axis.envelope.tree import parse_tree
from axis.store.bodies import BodyStore


class AttachmentContents:
    """A reader for the attachments of one validated package.

    The package is parsed when an inline attachment is first needed.

    Args:
        bodies: the store of detached attachments.
        read_package: returns the bytes of the package.
        detached: the content ids of the detached attachments.
    """

    def __init__(
        self, bodies: BodyStore, read_package: Callable[[], bytes], detached: Collection[str]
    ) -> None:
        self._bodies = bodies
        self._read_package = read_package
        self._detached = detached

    def stream(self, content_id: str, sha256: bytes) -> Iterator[bytes]:
        """Yield the bytes of an attachment.

        Raises:
            BodyMissingError, BodyCorruptError: the content is no longer stored, or is damaged.
            BodyStoreFullError: the store is unavailable.
        """
        if content_id in self._detached:
            return self._bodies.stream(sha256)
        return iter_attachment_bytes(self._tree, content_id)

    @cached_property
    def _tree(self) -> etree._Element:
        return parse_tree(self._read_package())
