"""Replace large attachment texts with short placeholders before a package is parsed.

Text that consists of Base64 characters, spaces and line feeds is its own canonical form and cannot
contain markup. It is therefore decoded and hashed directly from the bytes, and a short placeholder
(a "mark") replaces it when the package is parsed, validated, read and canonicalized. This way, 50
MB never become a tree. The signature's digest is computed over the pieces between the placeholders
and the original bytes. Line feeds are kept, so that errors give the right line.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import msgspec

from axis.envelope.base64 import decode_raw_base64
from axis.envelope.errors import NotBase64Error
from axis.envelope.executables import FILE_HEAD_BYTES

MIN_REPLACED_TEXT_BYTES: Final = 4 * 1024  #: shorter texts stay in the package


class DecodedContentInfo(msgspec.Struct, frozen=True, gc=False):
    """The digest, size and first bytes of a decoded attachment."""

    sha256: bytes
    size_bytes: int
    head: bytes  #: the first ``FILE_HEAD_BYTES`` bytes


class PackageSkeleton:
    """A package in which large attachments are replaced by short placeholders."""

    __slots__ = ("_body", "_contents", "_numbers", "_ranges", "mark", "marks", "skeleton")

    def __init__(self, body: bytes, texts: Sequence[tuple[int, int]]) -> None:
        """Replace the large Base64 attachments in a package with placeholders.

        Only the byte ranges in ``texts`` that contain plain Base64 are replaced.
        """
        self._body = body
        self._ranges: list[tuple[int, int]] = []
        self._contents: list[DecodedContentInfo] = []
        kept = []
        at = 0
        for start, end in texts:
            if (
                end - start < MIN_REPLACED_TEXT_BYTES
                or body[start - 1 : start] != b">"
                or body[end : end + 1] != b"<"
            ):
                continue
            content = _summarize_content(memoryview(body)[start:end])
            if content is None:
                continue
            self._ranges.append((start, end))
            self._contents.append(content)
            kept.append(body[at:start])
            at = end
        if not kept:
            self.mark, self.skeleton = b"", body
            self.marks: list[bytes] = []
        else:
            kept.append(body[at:])
            #: The placeholder prefix is a digest of the remaining package, so it cannot occur in
            #: it.
            self.mark = hashlib.sha256(b"\x00".join(kept)).hexdigest().encode()
            self.marks = [
                b"%b%08x%b" % (self.mark, number, b"\n" * _count_lines(body, start, end))
                for number, (start, end) in enumerate(self._ranges)
            ]
            pieces = [kept[0]]
            for mark, piece in zip(self.marks, kept[1:], strict=True):
                pieces += (mark, piece)
            self.skeleton = b"".join(pieces)
        self._numbers = {mark: number for number, mark in enumerate(self.marks)}

    def __len__(self) -> int:
        """Return the number of attachments that were replaced by placeholders."""
        return len(self._ranges)

    def number(self, text: str | bytes | None) -> int | None:
        """Return the index of the attachment that a placeholder stands for.

        Return None if the text is not a placeholder.
        """
        if not self._numbers or text is None or len(text) < len(self.mark):
            return None
        key = text if isinstance(text, bytes) else text.encode("utf-8", "surrogatepass")
        return self._numbers.get(key)

    def content(self, number: int) -> DecodedContentInfo:
        """Return the digest and size of the replaced attachment with the given index."""
        return self._contents[number]

    def holds(self, digests: Iterable[bytes]) -> bool:
        """Return whether the replaced attachments have exactly the given digests, in order."""
        return list(digests) == [content.sha256 for content in self._contents]

    def text(self, number: int) -> memoryview:
        """Return the original Base64 text of a replaced attachment."""
        start, end = self._ranges[number]
        return memoryview(self._body)[start:end]

    def decoded(self, number: int) -> Iterator[bytes]:
        """Decode a replaced attachment and yield its bytes in chunks."""
        return decode_raw_base64(self.text(number))

    def restore(self, canonical: bytes) -> Iterator[bytes | memoryview]:
        """Yield canonical XML with each placeholder replaced by the original attachment.

        If a placeholder is missing, its text and all later ones are omitted. The digest then does
        not match.
        """
        view = memoryview(canonical)
        at = 0
        for number, mark in enumerate(self.marks):
            position = canonical.find(mark, at)
            if position < 0:
                break
            yield view[at:position]
            yield self.text(number)
            at = position + len(mark)
        else:
            yield view[at:]


def _count_lines(body: bytes, start: int, end: int) -> int:
    first = body.find(b"\n", start, end)  # many times faster than counting, and often finds none
    return 0 if first < 0 else body.count(b"\n", first, end)


def _summarize_content(text: memoryview) -> DecodedContentInfo | None:
    """Decode Base64 text, and return the digest and size of the result.

    Return None if the text is not plain Base64.
    """
    hasher = hashlib.sha256()
    size, head = 0, b""
    try:
        for piece in decode_raw_base64(text):
            hasher.update(piece)
            size += len(piece)
            if len(head) < FILE_HEAD_BYTES:
                head += piece[: FILE_HEAD_BYTES - len(head)]
    except NotBase64Error:
        return None
    return DecodedContentInfo(hasher.digest(), size, head)
