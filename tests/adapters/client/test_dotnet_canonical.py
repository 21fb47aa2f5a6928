"""The .NET client writes the same exclusive canonical form as libxml2."""

from __future__ import annotations

import random
import shutil
from pathlib import Path

import pytest
from lxml import etree

from tests.support.client_programs import command, run
from tests.support.paths import CHECKOUT

pytestmark = [pytest.mark.system, pytest.mark.slow]

TEXTS = ["", " ", "\t", "\r\n", "\r", "&#13;", "&#10;", "&#9;", "&amp;", "&lt;", ">", "&quot;", "'"]
TEXTS += ["Văn bản", "\U00020000", "\x85", "\u2028"]
NAMESPACES = ("urn:a", "urn:B", "http://example.vn/c")


def generate_element(chance: random.Random, depth: int, declared: str = "") -> str:
    """Return an element with unused, repeated and rebound prefixes, and unsorted attributes."""

    def generate_text() -> str:
        return "".join(chance.choices(TEXTS, k=3))

    name = chance.choice(("e", "p:e", "q:e"))
    attributes = [
        f'{key}="{generate_text()}"'
        for key in chance.sample(("b", "a", "Z", "p:c", "q:a", "xml:lang"), chance.randrange(5))
    ]
    if not declared:
        for key in chance.sample(("xmlns", "xmlns:p", "xmlns:q", "xmlns:r"), chance.randrange(3)):
            uris = (*NAMESPACES, "") if key == "xmlns" else NAMESPACES
            attributes.append(f'{key}="{chance.choice(uris)}"')
    chance.shuffle(attributes)
    content = [generate_text(), chance.choice(("", "<!-- c -->", "<![CDATA[<&>\r\n]]>"))]
    if depth:
        content += [generate_element(chance, depth - 1) for _ in range(chance.randint(1, 2))]
    chance.shuffle(content)
    return f"<{name} {declared} {' '.join(attributes)}>{''.join(content)}</{name}>"


def test_documents_and_their_parts_have_the_canonical_form_of_libxml2(tmp_path: Path) -> None:
    if shutil.which("mcs") is None or shutil.which("mono") is None:
        pytest.skip("Mono and its compiler are not on this machine")
    words = command(CHECKOUT / "clients/dotnet/README.md", "mcs")
    options = [word for word in words if word.startswith(("-r:", "-langversion"))]
    program = Path(__file__).parent / "programs/Canonicalize.cs"
    sources = [*(CHECKOUT / "clients/dotnet").glob("*.cs"), program]
    run(["mcs", *options, "-out:canonicalize.exe", *sources], tmp_path)
    chance, expected = random.Random(1), {}
    for number in range(500):
        xml = generate_element(chance, 3, 'xmlns:q="urn:a" xmlns:p="urn:z"').encode()
        (tmp_path / f"{number}.xml").write_bytes(xml)
        root = etree.fromstring(xml)
        for name, element in ((f"{number}.xml", root), (f"{number}.xml.child", root.find("*"))):
            expected[name] = etree.tostring(
                element, method="c14n", exclusive=True, with_comments=False
            )

    run(["mono", "canonicalize.exe", *tmp_path.glob("*.xml")], tmp_path)

    for name, canonical in expected.items():
        assert (tmp_path / name).read_bytes() == canonical, name
