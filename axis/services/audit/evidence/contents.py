"""Read the reason and the attachments of an accepted package, without holding them in memory.

The creator and the verifier of an evidence file both use this module, so that the verifier can
repeat each step from the signed package to the unpacked file.
"""

from __future__ import annotations

import hashlib
import io
import tempfile
from base64 import b64decode
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import IO, Final
from xml.parsers import expat

from lxml import etree

from axis.envelope.elements import EDXML_PREFIX, require_child
from axis.envelope.errors import EnvelopeError
from axis.envelope.executables import FILE_HEAD_BYTES
from axis.envelope.reader import read_attachments, read_envelope, read_manifest
from axis.envelope.unzip import unwrap_zip
from axis.envelope.values import DocumentEnvelope, StatusEnvelope

_CHUNK_BYTES: Final = 256 * 1024
_CONTENT_PATH: Final = [
    EDXML_PREFIX + name for name in ("AttachmentEncoded", "Attachment", "ContentTransferEncoded")
]


@dataclass(frozen=True, slots=True, kw_only=True)
class FileContent:
    """The bytes of a file, which can be read repeatedly."""

    sha256: bytes
    size_bytes: int
    stream: Callable[[], Iterator[bytes]]

    def read_head(self) -> bytes:
        """Return the first bytes, which identify the file's format."""
        return next(self.stream(), b"")[:FILE_HEAD_BYTES]


class ScratchFile:
    """A temporary file that holds several contents, one after the other."""

    def __init__(self, file: IO[bytes]) -> None:
        """Use an empty, seekable file."""
        self._file = file
        self._start, self._digest = 0, hashlib.sha256()

    def write(self, chunk: bytes) -> None:
        """Add to the current content."""
        self._file.seek(0, io.SEEK_END)
        self._file.write(chunk)
        self._digest.update(chunk)

    def finish(self) -> FileContent:
        """Return the current content, and begin the next one."""
        start, end, digest = self._start, self._file.seek(0, io.SEEK_END), self._digest.digest()
        self._start, self._digest = end, hashlib.sha256()
        stream = partial(self._read, start, end)
        return FileContent(sha256=digest, size_bytes=end - start, stream=stream)

    def _read(self, start: int, end: int) -> Iterator[bytes]:
        for at in range(start, end, _CHUNK_BYTES):
            self._file.seek(at)
            yield self._file.read(min(_CHUNK_BYTES, end - at))


class PackageContents:
    """The envelope and the decoded inline attachments of a package."""

    def __init__(self, chunks: Iterable[bytes], scratch: IO[bytes]) -> None:
        """Parse a package, and decode its attachments into the empty file ``scratch``.

        Raises:
            EnvelopeError: the package cannot be read.
        """
        self._scratch = ScratchFile(scratch)
        self._builder = etree.TreeBuilder()
        self._path: list[str] = []
        self._undecoded = ""
        self.inline: list[FileContent] = []  #: in the order of the package
        parser = expat.ParserCreate(namespace_separator="}")
        parser.buffer_text, parser.buffer_size = True, _CHUNK_BYTES
        parser.StartElementHandler, parser.EndElementHandler = self._start, self._end
        parser.CharacterDataHandler = self._add_text
        parser.StartDoctypeDeclHandler = _refuse_doctype
        try:
            for chunk in chunks:
                parser.Parse(chunk)
            parser.Parse(b"", True)
        except (expat.ExpatError, ValueError) as error:
            raise EnvelopeError(
                "envelope.not-well-formed", expected="XML 1.0", got=str(error)
            ) from error
        self._tree = self._builder.close()
        self.names = self._list_names()  #: for each of ``inline``

    def read_reason(self) -> str | None:
        """Return the reason that the sender of an edXML package gave for a change."""
        envelope = read_envelope(self._tree)
        if isinstance(envelope, StatusEnvelope):
            return envelope.description
        return envelope.business.reason if isinstance(envelope, DocumentEnvelope) else None

    def _list_names(self) -> list[str | None]:
        manifest = read_manifest(require_child(self._tree, "edXMLEnvelope"))
        listed = {reference.content_id: reference.attachment_name for reference in manifest}
        return [
            listed.get(attachment.content_id) or attachment.attachment_name
            for attachment in read_attachments(self._tree, None)
        ]

    def _start(self, name: str, attributes: dict[str, str]) -> None:
        self._path.append(_qualify(name))
        self._builder.start(self._path[-1], {_qualify(k): v for k, v in attributes.items()})

    def _add_text(self, text: str) -> None:
        if self._path[1:] != _CONTENT_PATH:
            self._builder.data(text)
            return
        text = self._undecoded + "".join(text.split())
        whole = len(text) // 4 * 4
        self._scratch.write(b64decode(text[:whole], validate=True))
        self._undecoded = text[whole:]

    def _end(self, _name: str) -> None:
        if self._path[1:] == _CONTENT_PATH[:-1]:  # an empty file may have no content element
            self.inline.append(self._scratch.finish())
        self._builder.end(self._path.pop())


def open_scratch(stack: ExitStack) -> IO[bytes]:
    """Return a temporary file that is deleted when ``stack`` closes."""
    return stack.enter_context(tempfile.SpooledTemporaryFile(_CHUNK_BYTES))


def unwrap_content(wrapper: FileContent, stack: ExitStack) -> FileContent | None:
    """Return the only file in a ZIP wrapper, or None if there is none within the limits."""
    scratch = ScratchFile(open_scratch(stack))
    with ExitStack() as own:
        file = open_scratch(own)
        for chunk in wrapper.stream():
            file.write(chunk)
        try:
            for chunk in unwrap_zip(file)[1]:
                scratch.write(chunk)
        except EnvelopeError:
            return None
    return scratch.finish()


def _qualify(name: str) -> str:
    return f"{{{name}" if "}" in name else name


def _refuse_doctype(*_: object) -> None:
    raise ValueError("DOCTYPE")
