"""Validate payloads against the XSD of their type, compiled once per thread on first use.

Nothing outside the type's folder is ever opened: a schema can include only files of this folder.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Mapping
from typing import Any, Final

from lxml import etree

from axis.envelope.errors import EnvelopeError
from axis.envelope.quoting import quote_untrusted
from axis.envelope.translation import find_error_node
from axis.envelope.tree import get_element_path, get_element_position, get_local_name
from axis.errors import ErrorLocation

_BASE_URL: Final = "type:///"
_EXPECTED_NAMES_PATTERN: Final = re.compile(
    r"\( (.*) \)"
)  # the expected element names in libxml2's message
_NAMESPACE_PATTERN: Final = re.compile(r"\{[^{}]*\}")
_QUOTED_PATTERN: Final = re.compile(r"'((?:[^'\\]|\\.)*)'")
_VALUE_SET_PATTERN: Final = re.compile(r"set \{(.*)\}")

_ERROR_CODES: Final[Mapping[str, str]] = {
    "SCHEMAV_ELEMENT_CONTENT": "schema.unexpected-element",
    "SCHEMAV_CVC_PATTERN_VALID": "schema.invalid-value",
    "SCHEMAV_CVC_ENUMERATION_VALID": "schema.invalid-value",
    "SCHEMAV_CVC_DATATYPE_VALID_1_2_1": "schema.invalid-value",
    "SCHEMAV_CVC_MININCLUSIVE_VALID": "schema.invalid-value",
    "SCHEMAV_CVC_MAXINCLUSIVE_VALID": "schema.invalid-value",
    "SCHEMAV_CVC_MAXLENGTH_VALID": "schema.too-long",
    "SCHEMAV_CVC_MINLENGTH_VALID": "schema.empty-value",
    "SCHEMAV_CVC_COMPLEX_TYPE_2_3": "schema.unexpected-text",
    "SCHEMAV_CVC_COMPLEX_TYPE_2_1": "schema.unexpected-text",
    "SCHEMAV_CVC_COMPLEX_TYPE_3_2_1": "schema.unexpected-attribute",
    "SCHEMAV_CVC_COMPLEX_TYPE_3_2_2": "schema.unexpected-attribute",
    "SCHEMAV_CVC_TYPE_3_1_1": "schema.unexpected-attribute",
    "SCHEMAV_CVC_TYPE_3_1_2": "schema.unexpected-element",
}


class PayloadValidator:
    """An XML schema validator for the payloads of one message type version."""

    def __init__(self, files: Mapping[str, bytes], schema: str, *, rule: str) -> None:
        self._files = files
        self._schema = schema
        self._rule = rule
        self._compiled = threading.local()

    def compile(self) -> etree.XMLSchema:
        """Return the compiled XML schema, which is cached per thread.

        Raises:
            lxml.etree.LxmlError: the schema does not compile.
        """
        schema: etree.XMLSchema | None = getattr(self._compiled, "schema", None)
        if schema is None:
            parser = etree.XMLParser(no_network=True, load_dtd=False, resolve_entities=False)
            parser.resolvers.add(_FolderResolver(self._files))
            tree = etree.fromstring(
                self._files[self._schema], parser, base_url=_BASE_URL + self._schema
            )
            schema = self._compiled.schema = etree.XMLSchema(tree)
        return schema

    def validate(self, payload: etree._Element) -> None:
        """Validate the root element of a payload against the schema.

        Raises:
            EnvelopeError: the first error, with its position in the package.
        """
        schema = self.compile()
        if not schema.validate(payload):
            log: Any = schema.error_log
            for entry in log:
                raise self._build_error(payload, entry)
            raise EnvelopeError(
                "schema.violation",
                place=get_element_position(payload),
                rule=self._rule,
                expected="–",
                got="libxml2",
            )

    def _build_error(self, payload: etree._Element, entry: Any) -> EnvelopeError:
        node = find_error_node(payload, entry.path)
        message = str(entry.message)
        name = str(entry.type_name)
        code = _ERROR_CODES.get(name, "schema.violation")
        quoted = list(_QUOTED_PATTERN.findall(message))
        listed = _EXPECTED_NAMES_PATTERN.search(message)
        expected = _strip_namespaces(listed[1]).replace(" | ", ", ") if listed else "–"
        got = get_local_name(node)
        if name == "SCHEMAV_ELEMENT_CONTENT" and "Missing child" in message:
            code = "schema.missing-element"
            got = ", ".join(dict.fromkeys(get_local_name(child) for child in node)) or "–"
        elif code == "schema.unexpected-attribute":
            got = _strip_namespaces(quoted[1]) if len(quoted) > 1 else "–"
        elif not listed and code in {
            "schema.invalid-value",
            "schema.too-long",
            "schema.empty-value",
        }:
            among = _VALUE_SET_PATTERN.search(message)
            pattern = quoted[-1] if len(quoted) > 1 else "–"
            expected = (
                among[1].replace("'", "").replace(", ", " | ")
                if among
                else _strip_namespaces(pattern)
            )
            text = (node.text or "").strip()
            got = str(len(text)) if code == "schema.too-long" else quote_untrusted(text) or "–"
        elif code == "schema.violation":
            got = name
        return EnvelopeError(
            code,
            place=ErrorLocation(
                xpath=get_element_position(node).xpath, line=int(entry.line) or None
            ),
            rule=f"{self._rule} {'/'.join(get_element_path(node)[4:])}",
            expected=expected,
            got=got,
        )


class _FolderResolver(etree.Resolver):
    """A resolver that allows schema includes only from the message type's folder."""

    def __init__(self, files: Mapping[str, bytes]) -> None:
        super().__init__()
        self._files = files

    def resolve(  # type: ignore[override]  # the stubs lack the context
        self, system_url: str | None, public_id: str | None, context: Any
    ) -> Any:
        """Resolve a URL to a file in the message type's folder, or raise ``OSError``."""
        url = system_url or ""
        name = url.removeprefix(_BASE_URL)
        data = self._files.get(name) if url.startswith(_BASE_URL) else None
        if data is None:
            raise OSError(f"{url} is not in the message type's folder")
        return self.resolve_string(data, context, base_url=url)


def _strip_namespaces(text: str) -> str:
    return _NAMESPACE_PATTERN.sub("", text)
