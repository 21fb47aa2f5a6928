"""Generated JSON Schemas do not depend on how Python stores docstrings."""

import msgspec
import pytest

from axis.formats.json_schema import build_schemas


@pytest.mark.parametrize("docstring", ["First.\n\n    Second.\n    ", "First.\n\nSecond.\n"])
def test_description_has_no_indentation(docstring):
    notice = msgspec.defstruct("Notice", [("text", str)], namespace={"__doc__": docstring})
    (schema,), definitions = build_schemas([notice])
    assert schema == {"$ref": "#/$defs/Notice"}
    assert definitions["Notice"]["description"] == "First.\n\nSecond."
