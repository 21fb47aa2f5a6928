"""Look up the cardinality and data type that an XML schema defines for a field path.

The schema is read by xmlschema here, besides libxml2, so that two implementations accept it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from axis.errors import AxisError


@dataclass(frozen=True, slots=True)
class SchemaPathInfo:
    """The cardinality, data type and allowed values that a schema defines for a path."""

    required: bool  #: present in every payload
    repeats: bool  #: may occur more than once
    form: str  #: the primitive XSD type, such as ``date``; empty if it contains elements
    listed: tuple[str, ...]  #: the allowed values, if the schema enumerates them


class SchemaInspector:
    """A helper that queries an XML schema and explains validation errors.

    It uses the xmlschema library.

    Raises:
        xmlschema.XMLSchemaException: the schema is invalid.
    """

    def __init__(self, files: Mapping[str, bytes], schema: str, *, newest: bool = False) -> None:
        import xmlschema  # takes 13 MB, and most processes never need it

        make = xmlschema.XMLSchema11 if newest else xmlschema.XMLSchema10
        with TemporaryDirectory(prefix="axis-type-") as folder:
            for name, data in files.items():
                path = Path(folder, name)
                if path.resolve().is_relative_to(Path(folder).resolve()):
                    path.parent.mkdir(parents=True, exist_ok=True)
                    path.write_bytes(data)
            self._schema: Any = make(str(Path(folder, schema)), allow="sandbox", defuse="always")

    def root(self, namespace: str, name: str) -> bool:
        """Return whether the schema allows an element as the root of a payload."""
        return f"{{{namespace}}}{name}" in self._schema.maps.elements

    def faults(self, payload: Any) -> list[str]:
        """Return xmlschema's validation error messages for a payload."""
        import xmlschema

        resource: Any = xmlschema.XMLResource(payload, allow="none")
        return [str(error.reason or error.message) for error in self._schema.iter_errors(resource)]

    def spot(self, namespace: str, root: str, key: str, path: str) -> SchemaPathInfo:
        """Return the cardinality and data type that the schema defines for a field path.

        Raises:
            AxisError: ``type.path-nowhere``: the path does not exist; the error names the last
                element found and its children.
        """
        element: Any = self._schema.maps.elements[f"{{{namespace}}}{root}"]
        required, repeats = True, False
        above = root
        for step in path.split("/"):
            if step.startswith("@"):
                return self._describe_attribute(
                    element, key, path, step[1:], above, required, repeats
                )
            members = {
                child.local_name: (child, must, many)
                for child, must, many in _iter_members(element.type.content)
                if child.target_namespace == namespace or child.qualified
            }
            if step not in members:
                raise AxisError(
                    "type.path-nowhere",
                    key=key,
                    path=path,
                    parent=above,
                    expected=", ".join(members) or "–",
                )
            element, must, many = members[step]
            required, repeats = required and must, repeats or many
            above = f"{above}/{step}"
        simple = element.type.simple_type if element.type.has_simple_content() else None
        if element.type.is_simple():
            simple = element.type
        return SchemaPathInfo(
            required, repeats, _get_primitive_type(simple), _get_enumeration(simple)
        )

    def _describe_attribute(
        self,
        element: Any,
        key: str,
        path: str,
        name: str,
        above: str,
        required: bool,
        repeats: bool,
    ) -> SchemaPathInfo:
        attribute = element.attributes.get(name)
        if attribute is None:
            names = ", ".join(
                f"@{attribute_name}" for attribute_name in element.attributes if attribute_name
            )
            raise AxisError(
                "type.path-nowhere", key=key, path=path, parent=above, expected=names or "–"
            )
        return SchemaPathInfo(
            required and attribute.use == "required",
            repeats,
            _get_primitive_type(attribute.type),
            _get_enumeration(attribute.type),
        )


def _iter_members(
    group: Any, *, must: bool = True, many: bool = False
) -> Iterator[tuple[Any, bool, bool]]:
    """Yield each element in an XSD content model, and whether it is required or may repeat."""
    if not hasattr(group, "model"):
        return  # a simple type
    must = must and group.min_occurs > 0 and (group.model != "choice" or len(group) == 1)
    many = many or group.max_occurs is None or group.max_occurs > 1
    for child in group:
        if hasattr(child, "model"):
            yield from _iter_members(child, must=must, many=many)
        elif hasattr(child, "local_name") and child.local_name:
            repeats = child.max_occurs is None or child.max_occurs > 1
            yield child, must and child.min_occurs > 0, many or repeats


def _get_primitive_type(simple: Any) -> str:
    primitive = getattr(simple, "primitive_type", None)
    return "" if primitive is None else str(primitive.local_name)


def _get_enumeration(simple: Any) -> tuple[str, ...]:
    return tuple(map(str, getattr(simple, "enumeration", None) or ()))
