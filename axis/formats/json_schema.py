"""Build JSON Schemas from msgspec types, with the same text on every Python version.

msgspec copies docstrings into descriptions. Python removes their indentation only since version
3.13, and Markdown would show an indented paragraph as code.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterable
from typing import Any

import msgspec


def build_schemas(
    types: Iterable[Any], ref_template: str = "#/$defs/{name}"
) -> tuple[tuple[dict[str, Any], ...], dict[str, Any]]:
    """Return a schema for each type, and the named definitions that these schemas refer to."""
    schemas, definitions = msgspec.json.schema_components(types, ref_template=ref_template)
    for definition in definitions.values():
        if "description" in definition:
            definition["description"] = inspect.cleandoc(definition["description"])
    return schemas, definitions
