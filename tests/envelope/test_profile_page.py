"""docs/reference/edxml.md describes every element in the schemas."""

from __future__ import annotations

import pytest

from axis.envelope.vocabulary import PackageKind, load_vocabulary
from tests.support.paths import CHECKOUT

PAGE = (CHECKOUT / "docs" / "reference" / "edxml.md").read_text(encoding="utf-8")


@pytest.mark.parametrize("kind", PackageKind)
def test_every_element_of_the_schemas_is_in_the_profile(kind: PackageKind):
    types = load_vocabulary(kind).types.values()
    names = {member.name for element_type in types for member in element_type.members.values()}
    assert len(names) > 15
    assert sorted(name for name in names if name not in PAGE) == []


def test_every_schema_is_in_the_readme():
    readme = (CHECKOUT / "xsd" / "README.md").read_text(encoding="utf-8")
    files = {path.name for path in (CHECKOUT / "xsd" / "edxml" / "1.0").glob("*.xsd")}
    assert sorted(name for name in files if name not in readme) == []
