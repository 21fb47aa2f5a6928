"""Compute exclusive C14N directly from bytes, independently of libxml2.

A package that passed the prescan and the parser is well-formed UTF-8 without document type,
comments and processing instructions. Its canonical form can be computed token by token: tags are
rewritten, texts stay as they are. The canonical tag depends on the namespaces in scope and on those
already written by ancestors. A :class:`NamespaceScope` holds both and caches its results, so that a
repeated tag costs one look-up. Anything unexpected raises an error, and the package is refused: a
bug here can refuse a valid package, but never admit an invalid one.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

XML_NAMESPACE: Final = b"http://www.w3.org/XML/1998/namespace"

_PROLOG: Final = re.compile(rb"(?:\xef\xbb\xbf)?(?:<\?xml[^<>?]*\?>)?[ \t\r\n]*")
_NON_BRACKET_BYTES: Final = bytes(byte for byte in range(256) if byte not in b"<>")
_CDATA: Final = re.compile(rb"<!\[CDATA\[(.*?)\]\]>", re.DOTALL)
_NAME: Final = rb"[A-Za-z_\x80-\xff][\w.\x80-\xff-]*"
_TAG: Final = re.compile(
    rb"(?:(" + _NAME + rb"):)?(" + _NAME + rb")"
    rb"((?:[ \t\r\n]+[^ \t\r\n=<>\"'/]+[ \t\r\n]*=[ \t\r\n]*"
    rb"(?:\"[^\"<]*\"|'[^'<]*'))*)[ \t\r\n]*(/?)"
)
_ATTRIBUTE: Final = re.compile(
    rb"([^ \t\r\n=<>\"'/]+)[ \t\r\n]*=[ \t\r\n]*(?:\"([^\"<]*)\"|'([^'<]*)')"
)
_REFERENCE: Final = re.compile(rb"&(?:#([0-9]+)|#x([0-9A-Fa-f]+)|(amp|lt|gt|quot|apos));|&")
_NAMED_ENTITIES: Final = {b"amp": b"&", b"lt": b"<", b"gt": b">", b"quot": b'"', b"apos": b"'"}
_MAX_CACHED_TAGS: Final = 20_000  #: maximum number of cached tags in all scopes
_MAX_CACHED_TAG_BYTES: Final = 512  #: bytes above which a tag is not cached


class LexicalError(ValueError):
    """The text is not in the supported subset of XML."""


@dataclass(frozen=True, slots=True)
class StartTag:
    """A parsed XML start tag and its canonical form."""

    uri: bytes
    local: bytes
    start: bytes  #: canonical
    end: bytes  #: canonical
    close: bytes  #: content of the end tag: ``/`` and the prefixed name
    is_empty: bool
    inner: NamespaceScope  #: the scope of the element's content


class NamespaceScope:
    """The XML namespace context of an element during canonicalisation.

    It tracks the namespaces that are in scope and those that ancestor elements have already output.
    """

    __slots__ = ("_apex", "_known", "declared", "written")

    def __init__(self, declared: dict[bytes, bytes], written: dict[bytes, bytes]) -> None:
        self.declared = declared
        self.written = written
        self._known: dict[bytes, StartTag] = {}
        self._apex: NamespaceScope | None = None

    def apex(self) -> NamespaceScope:
        """Return the scope to use for the root element of a canonicalised subtree.

        In that scope, no namespace declarations have been output yet.
        """
        if not self.written:
            return self
        if self._apex is None:
            self._apex = NamespaceScope(self.declared, {})
        return self._apex

    def tag(self, text: bytes) -> StartTag:
        """Return the parsed start tag for the text between ``<`` and ``>``."""
        known = self._known.get(text)
        if known is None:
            known = self._parse_tag(text)
            if len(text) <= _MAX_CACHED_TAG_BYTES:
                _cache_limiter.count()
                self._known[text] = known
        return known

    def _parse_tag(self, text: bytes) -> StartTag:
        match = _TAG.fullmatch(text)
        if match is None:
            raise LexicalError("malformed tag")
        prefix, local, rest, empty = match.groups()
        declared = dict(self.declared)
        plain: list[tuple[bytes, bytes]] = []
        for name, double, single in _ATTRIBUTE.findall(rest):
            value = _normalize_attribute(double or single)
            if name == b"xmlns":
                declared[b""] = value
            elif name.startswith(b"xmlns:"):
                declared[name[6:]] = value
            else:
                plain.append((name, value))
        used = {prefix or b""}
        attributes = []
        for name, value in plain:
            before, colon, after = name.rpartition(b":")
            if colon and before != b"xml":
                used.add(before)
            uri = (
                XML_NAMESPACE
                if before == b"xml"
                else _resolve_prefix(declared, before)
                if colon
                else b""
            )
            attributes.append((uri, after, name, value))
        used.discard(b"xml")
        written = dict(self.written)
        namespaces = []
        for scope_prefix in sorted(used):
            uri = (
                declared.get(scope_prefix, b"")
                if not scope_prefix
                else _resolve_prefix(declared, scope_prefix)
            )
            if written.get(scope_prefix, b"" if not scope_prefix else None) != uri:
                written[scope_prefix] = uri
                namespaces.append((b"xmlns:" + scope_prefix if scope_prefix else b"xmlns", uri))
        written_as = b"".join(
            b' %b="%b"' % (name, _escape_attribute(value))
            for name, value in [*namespaces, *((n, v) for _, _, n, v in sorted(attributes))]
        )
        name = prefix + b":" + local if prefix else local
        return StartTag(
            uri=XML_NAMESPACE if prefix == b"xml" else declared.get(prefix or b"", b""),
            local=local,
            start=b"<" + name + written_as + b">",
            end=b"</" + name + b">",
            close=b"/" + name,
            is_empty=bool(empty),
            inner=NamespaceScope(declared, written),
        )


class _TagCacheLimiter:
    """A counter that clears all XML tag caches when their total size exceeds a limit."""

    def __init__(self) -> None:
        self.root = NamespaceScope({}, {})
        self._count = 0

    def count(self) -> None:
        self._count += 1
        if self._count > _MAX_CACHED_TAGS:
            self._count = 0
            self.root = NamespaceScope({}, {})  # concurrent readers keep the old root scope


_cache_limiter: Final = _TagCacheLimiter()


def get_root_scope() -> NamespaceScope:
    """Return the namespace scope outside the root element."""
    return _cache_limiter.root


@dataclass(frozen=True, slots=True)
class XmlTokens:
    """A package's XML, split into tags and the raw text that follows each tag.

    The tags do not include their angle brackets.
    """

    tags: list[bytes]
    texts: list[bytes]
    is_plain: bool  #: whether every text equals its canonical form


def tokenize_xml(body: bytes) -> XmlTokens:
    """Split a package into XML tags and text.

    Raises:
        LexicalError: there is text before the root element, or a tag is not closed.
    """
    if b"<![CDATA[" in body:
        body = _CDATA.sub(lambda m: _escape_cdata(m.group(1)), body)
    prolog = _PROLOG.match(body)
    rest = body[prolog.end() :] if prolog else body
    brackets = rest.translate(None, _NON_BRACKET_BYTES)
    if brackets == b"<>" * (len(brackets) // 2):  # tags and texts alternate
        first, *pieces = rest.replace(b">", b"<").split(b"<")
        if first or not pieces:
            raise LexicalError("text before the root element")
        return XmlTokens(pieces[0::2], pieces[1::2], b"&" not in body and b"\r" not in body)
    # An unclosed tag, or a ``>`` in a text or in an attribute value.
    parts = rest.split(b"<")
    if parts[0] or len(parts) < 2:
        raise LexicalError("text before the root element")
    whole = [_rejoin_tag(*part.partition(b">")) for part in parts[1:]]
    return XmlTokens([tag for tag, _, _ in whole], [text for _, _, text in whole], False)


def canonicalize_text(text: bytes) -> bytes:
    """Return the canonical form of XML character data (C14N §2.3)."""
    if b"\r" in text:
        text = text.replace(b"\r\n", b"\n").replace(b"\r", b"\n")
    if b"&" in text:
        text = _REFERENCE.sub(_expand_reference, text)
        text = text.replace(b"&", b"&amp;").replace(b"<", b"&lt;").replace(b"\r", b"&#xD;")
    return text.replace(b">", b"&gt;") if b">" in text else text


def decode_xml_text(text: bytes) -> str:
    """Decode XML text or a canonical attribute value, expanding character references."""
    if b"\r" in text:
        text = text.replace(b"\r\n", b"\n").replace(b"\r", b"\n")
    return (_REFERENCE.sub(_expand_reference, text) if b"&" in text else text).decode()


def _rejoin_tag(tag: bytes, closed: bytes, text: bytes) -> tuple[bytes, bytes, bytes]:
    """Rejoin a tag that was split at a ``>`` within an attribute value."""
    while closed and b"=" in tag and _TAG.fullmatch(tag) is None:
        more, closed, text = text.partition(b">")
        tag += b">" + more
    if not closed:
        raise LexicalError("unterminated tag")
    return tag, closed, text


def _normalize_attribute(value: bytes) -> bytes:
    """Normalise an XML attribute value (XML 1.0 §3.3.3)."""
    for white_space in (b"\r\n", b"\r", b"\n", b"\t"):
        value = value.replace(white_space, b" ")
    return _REFERENCE.sub(_expand_reference, value) if b"&" in value else value


def _escape_attribute(value: bytes) -> bytes:
    for old, new in _ATTRIBUTE_ESCAPES:
        if old in value:
            value = value.replace(old, new)
    return value


_ATTRIBUTE_ESCAPES: Final = (
    (b"&", b"&amp;"),
    (b"<", b"&lt;"),
    (b'"', b"&quot;"),
    (b"\t", b"&#x9;"),
    (b"\n", b"&#xA;"),
    (b"\r", b"&#xD;"),
)


def _escape_cdata(text: bytes) -> bytes:
    return text.replace(b"&", b"&amp;").replace(b"<", b"&lt;").replace(b">", b"&gt;")


def _expand_reference(match: re.Match[bytes]) -> bytes:
    decimal, hexadecimal, named = match.groups()
    if named:
        return _NAMED_ENTITIES[named]
    digits = decimal or hexadecimal
    if not digits or len(digits) > 8:
        raise LexicalError("malformed character or entity reference")
    try:
        return chr(int(digits, 10 if decimal else 16)).encode()
    except (ValueError, UnicodeEncodeError) as error:
        raise LexicalError("reference to an invalid character") from error


def _resolve_prefix(declared: dict[bytes, bytes], prefix: bytes) -> bytes:
    uri = declared.get(prefix)
    if not uri:
        raise LexicalError("undeclared namespace prefix")
    return uri
