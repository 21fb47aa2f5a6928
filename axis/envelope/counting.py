"""Count the elements and attributes of a package exactly with expat, and locate errors.

No tree is built, and the text of attachments is skipped. This runs only if the estimate of the
prescan exceeds a limit, and on refused packages to find the position of the error.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from pyexpat import ExpatError, ParserCreate, errors
from typing import Final, NoReturn

from axis.envelope.basics import EDXML_NAMESPACE
from axis.envelope.errors import EnvelopeError
from axis.envelope.limits import PackageLimits
from axis.envelope.quoting import quote_untrusted
from axis.errors import ErrorLocation

ByteRanges = tuple[tuple[int, int], ...]

_CHUNK_BYTES: Final = 1024 * 1024
_TAG_NAME_PATTERN: Final = re.compile(r"</?([^\s/>=]{1,80})")
_PREFIX_PATTERN: Final = re.compile(r"[\w.-]+(?=:)")

#: Our error code and expected text for each expat error. All others mean "not well-formed".
_ERRORS_BY_EXPAT_MESSAGE: Final[dict[str, tuple[str, str]]] = {
    errors.XML_ERROR_NO_ELEMENTS: ("envelope.truncated", "</edXML>"),
    errors.XML_ERROR_UNCLOSED_TOKEN: ("envelope.truncated", ">"),
    errors.XML_ERROR_PARTIAL_CHAR: ("envelope.truncated", "UTF-8"),
    errors.XML_ERROR_UNCLOSED_CDATA_SECTION: ("envelope.truncated", "]]>"),
    errors.XML_ERROR_SYNTAX: ("envelope.not-xml", "<"),
    errors.XML_ERROR_INVALID_TOKEN: ("envelope.invalid-character", "XML 1.0"),
    errors.XML_ERROR_BAD_CHAR_REF: ("envelope.invalid-character", "XML 1.0"),
    errors.XML_ERROR_TAG_MISMATCH: ("envelope.tag-mismatch", ""),
    errors.XML_ERROR_DUPLICATE_ATTRIBUTE: ("envelope.duplicate-attribute", "1"),
    errors.XML_ERROR_JUNK_AFTER_DOC_ELEMENT: ("envelope.trailing-content", "–"),
    errors.XML_ERROR_UNDEFINED_ENTITY: (
        "envelope.undefined-entity",
        "&amp; &lt; &gt; &quot; &apos;",
    ),
    errors.XML_ERROR_MISPLACED_XML_PI: ("envelope.processing-instruction", "–"),
    errors.XML_ERROR_UNKNOWN_ENCODING: ("envelope.encoding", "UTF-8"),
    errors.XML_ERROR_INCORRECT_ENCODING: ("envelope.encoding", "UTF-8"),
    errors.XML_ERROR_UNBOUND_PREFIX: ("envelope.undeclared-prefix", ""),
}


@dataclass(slots=True)
class XmlNodeCounts:
    """Running totals of the XML elements, attributes and nesting depth of a package."""

    elements: int = 0
    depth: int = 0
    attributes: int = 0
    namespace_declarations: int = 0
    id_attributes: int = 0
    path: list[tuple[str, dict[str, int]]] = field(default_factory=list)  #: open elements


def count_xml_nodes(body: bytes, texts: ByteRanges, limits: PackageLimits) -> XmlNodeCounts:
    """Count a package's XML nodes, and reject exceeded limits and disallowed XML features.

    The counts are exact. ``texts`` are the ranges of attachment text; they are not read.

    Raises:
        EnvelopeError: the first violation, with its position.
    """
    return _XmlNodeCounter(body, texts, limits).run()


def locate_offset(body: bytes, texts: Sequence[tuple[int, int]], index: int) -> ErrorLocation:
    """Convert a byte offset in a package to an XPath, line and column.

    The offset must lie between two tags.

    Raises:
        EnvelopeError: the package is not well-formed before that offset.
    """
    counting = _XmlNodeCounter(body, tuple(texts), None)
    counting.run_to(index)
    return counting.get_position(index, offset=index)


def check_xml_declaration(declaration: bytes) -> None:
    """Refuse an XML declaration unless it states XML 1.0 in UTF-8.

    Raises:
        EnvelopeError: version, encoding or form are not allowed.
    """
    _XmlNodeCounter(declaration + b"<r/>", (), None).run()


def find_well_formedness_error(body: bytes) -> EnvelopeError | None:
    """Return the XML syntax error that expat finds in a package, or None."""
    try:
        _XmlNodeCounter(body, (), None).run()
    except EnvelopeError as refusal:
        return refusal
    return None


class _XmlNodeCounter:
    """An expat-based parser that counts a package's XML nodes and enforces limits."""

    def __init__(self, body: bytes, texts: ByteRanges, limits: PackageLimits | None) -> None:
        self.body = body
        self.texts = texts
        self.limits = limits
        self.counts = XmlNodeCounts()
        self.siblings: dict[str, int] = {}
        self.parser = parser = ParserCreate(None, " ", {})
        parser.ordered_attributes = True
        parser.buffer_text = False
        parser.StartElementHandler = self.start
        parser.EndElementHandler = self.end
        parser.StartNamespaceDeclHandler = self.declare
        parser.XmlDeclHandler = self.declaration
        parser.StartDoctypeDeclHandler = self.doctype
        parser.CommentHandler = self.comment
        parser.ProcessingInstructionHandler = self.instruction

    def run(self) -> XmlNodeCounts:
        self.run_to(len(self.body), final=True)
        return self.counts

    def run_to(self, index: int, *, final: bool = False) -> None:
        """Parse the package up to a byte offset, skipping the attachment content."""
        view = memoryview(self.body)
        at = 0
        try:
            for start, end in self.texts:
                if end > index:
                    break
                self.parser.Parse(view[at:start], False)
                at = end
            self.parser.Parse(view[at:index], final)
        except ExpatError as error:
            self.refuse(error)

    # --- expat's callbacks -----------------------------------------------------------------------

    def start(self, name: str, attributes: list[str]) -> None:
        counts = self.counts
        local = name.rpartition(" ")[2]
        number = self.siblings[local] = self.siblings.get(local, 0) + 1
        children = self.siblings[""] = self.siblings.get("", 0) + 1
        counts.path.append((f"{local}[{number}]" if number > 1 else local, self.siblings))
        self.siblings = {}
        counts.elements += 1
        counts.depth = max(counts.depth, len(counts.path))
        if attributes:
            counts.attributes += len(attributes) // 2
            for written in attributes[::2]:
                counts.id_attributes += written.rpartition(" ")[2].lower() == "id"
        if self.limits is not None:
            self.check_limit("envelope.too-many-elements", counts.elements, self.limits.elements)
            self.check_limit(
                "envelope.too-many-elements",
                children,
                self.limits.children,
                rule="limits: children",
            )
            self.check_limit("envelope.too-deep", len(counts.path), self.limits.depth)
            self.check_limit(
                "envelope.too-many-attributes", counts.attributes, self.limits.attributes
            )

    def end(self, name: str) -> None:
        _, self.siblings = self.counts.path.pop()

    def declare(self, prefix: str | None, uri: str) -> None:
        # The Java SDK repeats this declaration for each attachment. It adds no name to any scope.
        if uri == EDXML_NAMESPACE and prefix in {None, "edXML"}:
            return
        self.counts.namespace_declarations += 1
        if self.limits is not None:
            declared = self.counts.namespace_declarations
            self.check_limit(
                "envelope.namespace-declarations", declared, self.limits.namespace_declarations
            )

    def declaration(self, version: str, encoding: str | None, standalone: int) -> None:
        if version != "1.0":
            raise EnvelopeError(
                "envelope.xml-version",
                place=ErrorLocation(line=1),
                expected="1.0",
                got=quote_untrusted(version, 24),
            )
        if encoding is not None and encoding.upper() != "UTF-8":
            raise EnvelopeError(
                "envelope.encoding",
                place=ErrorLocation(line=1),
                expected="UTF-8",
                got=quote_untrusted(encoding, 24),
            )

    def doctype(self, name: str, *identifiers: object) -> None:
        raise EnvelopeError(
            "envelope.doctype",
            place=self.get_position(),
            expected="–",
            got=f"<!DOCTYPE {quote_untrusted(name, 24)}",
        )

    def comment(self, text: str) -> None:
        raise EnvelopeError(
            "envelope.comment",
            place=self.get_position(),
            expected="–",
            got=f"<!--{quote_untrusted(text[:24])}",
        )

    def instruction(self, target: str, text: str) -> None:
        raise EnvelopeError(
            "envelope.processing-instruction",
            place=self.get_position(),
            expected="–",
            got=f"<?{quote_untrusted(target, 24)}",
        )

    # --- positions and errors --------------------------------------------------------------------

    def get_offset(self, index: int | None = None) -> int:
        """Convert an expat byte offset to an offset in the original package.

        Expat's offsets do not include the skipped attachment content.
        """
        at = self.parser.CurrentByteIndex if index is None else index
        for start, end in self.texts:
            if at < start:
                break
            at += end - start
        return at

    def get_position(self, index: int | None = None, *, offset: int | None = None) -> ErrorLocation:
        at = self.get_offset(index) if offset is None else offset
        line = self.body.count(b"\n", 0, at) + 1
        names = [name for name, _ in self.counts.path]
        return ErrorLocation(
            xpath="/" + "/".join(names) if names else None,
            line=line,
            column=at - self.body.rfind(b"\n", 0, at),
        )

    def check_limit(self, code: str, got: int, limit: int, **facts: str) -> None:
        if got > limit:
            raise EnvelopeError(
                code, place=self.get_position(), expected=f"≤ {limit}", got=got, **facts
            )

    def refuse(self, error: ExpatError) -> NoReturn:
        """Raise the :class:`EnvelopeError` that corresponds to an expat error."""
        message = errors.messages.get(error.code, "")
        code, expected = _ERRORS_BY_EXPAT_MESSAGE.get(
            message, ("envelope.not-well-formed", "XML 1.0")
        )
        index = max(self.parser.ErrorByteIndex, 0)
        at = self.get_offset(index)
        place = self.get_position(index)
        got: str | int = quote_untrusted(
            self.body[at : at + 24].decode("utf-8", "backslashreplace")
        )
        if code == "envelope.truncated":
            got = len(self.body)
        elif code in {"envelope.invalid-character", "envelope.not-xml", "envelope.not-well-formed"}:
            self.refuse_encoding(place)
        elif code == "envelope.tag-mismatch":
            expected = f"</{self.counts.path[-1][0].partition('[')[0]}>"
            got = _find_first_match(_TAG_NAME_PATTERN, self.body[at - 2 : at + 80])
        elif code == "envelope.undeclared-prefix":
            got = _find_first_match(_PREFIX_PATTERN, self.body[at : at + 400])
            expected = f"xmlns:{got}"
        raise EnvelopeError(code, place=place, expected=expected, got=got) from error

    def refuse_encoding(self, place: ErrorLocation) -> None:
        """Raise an encoding error if the package is not valid UTF-8.

        This distinguishes invalid UTF-8 from characters that XML does not allow.
        """
        decoder = codecs.getincrementaldecoder("utf-8")()
        size = len(self.body)
        for at in range(0, size, _CHUNK_BYTES):
            kept = len(decoder.getstate()[0])
            try:
                decoder.decode(self.body[at : at + _CHUNK_BYTES], final=at + _CHUNK_BYTES >= size)
            except UnicodeDecodeError as error:
                start = at - kept + error.start
                wrong = self.body[start : start + 4].hex(" ")
                line = self.body.count(b"\n", 0, start) + 1
                where = ErrorLocation(xpath=place.xpath, line=line)
                raise EnvelopeError(
                    "envelope.encoding", place=where, expected="UTF-8", got=wrong
                ) from error


def _find_first_match(pattern: re.Pattern[str], text: bytes) -> str:
    match = pattern.search(text.decode("utf-8", "replace"))
    return quote_untrusted(match[match.lastindex or 0]) if match else "–"
