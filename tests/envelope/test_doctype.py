"""Documents with a DOCTYPE: refused before anything is expanded, opened or fetched."""

from __future__ import annotations

import codecs
from pathlib import Path

import pytest
from lxml import etree

from axis.envelope.diagnosis import diagnose_package
from axis.envelope.errors import EnvelopeError
from axis.envelope.package import parse_package
from tests.support.edxml import document_bytes, put, swap

SECRET = "only in a file of this machine"
SUBJECT = "<edXML:Subject>"
DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>'

#: What stands between ``<!DOCTYPE edXML`` and ``>``; each makes ``&a;`` the secret text.
DOCTYPES = {
    "an entity": '[<!ENTITY a "{secret}">]',
    "an entity of entities": '[<!ENTITY b "{secret}"><!ENTITY a "&b;">]',
    "an entity of a character reference": '[<!ENTITY b "{secret}"><!ENTITY a "&#38;b;">]',
    "a file": '[<!ENTITY a SYSTEM "{file}">]',
    "a file with a public name": '[<!ENTITY a PUBLIC "-//A//B//VI" "{file}">]',
    "a DTD in a file": 'SYSTEM "{dtd}"',
    "a DTD with a public name": 'PUBLIC "-//A//B//VI" "{dtd}"',
    "a parameter entity": """[<!ENTITY % p "<!ENTITY a '{secret}'>">%p;]""",
    "a parameter entity in a file": '[<!ENTITY % p SYSTEM "{dtd}">%p;]',
    "a parameter entity that holds a file": 'SYSTEM "{nested}"',
}


@pytest.fixture
def places(tmp_path: Path) -> dict[str, str]:
    """The secret, its file, and two DTDs that lead to it."""
    file, dtd, nested = (tmp_path / name for name in ("secret.txt", "a.dtd", "nested.dtd"))
    file.write_text(SECRET)
    dtd.write_text(f'<!ENTITY a SYSTEM "{file.as_uri()}">')
    nested.write_text(
        f'<!ENTITY % file SYSTEM "{file.as_uri()}">'
        """<!ENTITY % all "<!ENTITY a '%file;'>">%all;"""
    )
    return {
        "secret": SECRET,
        "file": file.as_uri(),
        "dtd": dtd.as_uri(),
        "nested": nested.as_uri(),
    }


def with_doctype(inside: str) -> bytes:
    body = put(document_bytes(), "<edXML ", f"<!DOCTYPE edXML {inside}>\n")
    return swap(body, SUBJECT, f"{SUBJECT}&a;")


def refusal(body: bytes) -> str:
    """Return the error code, after checking that the error does not contain the secret."""
    with pytest.raises(EnvelopeError) as caught:
        parse_package(body)
    refusals = [caught.value.refusal, *diagnose_package(body)]
    shown = " ".join(
        f"{refusal.text('en')} {refusal.text('vi')} {refusal.facts}" for refusal in refusals
    )
    assert SECRET not in shown
    return caught.value.code


@pytest.mark.parametrize("name", DOCTYPES)
def test_a_document_type_is_refused_whatever_it_declares(name: str, places: dict[str, str]):
    body = with_doctype(DOCTYPES[name].format_map(places))
    assert refusal(body) == "envelope.doctype"
    assert refusal(codecs.BOM_UTF8 + body) == "envelope.doctype"
    assert refusal(body.replace(b"<!DOCTYPE edXML ", b"<!DOCTYPE\n\tedXML\n")) == "envelope.doctype"


@pytest.mark.parametrize("name", DOCTYPES)
def test_a_parser_that_allows_everything_would_show_the_secret(name: str, places: dict[str, str]):
    """Negative control: each of these attacks works with an unprotected parser."""
    careless = etree.XMLParser(load_dtd=True, resolve_entities=True)
    root = etree.fromstring(with_doctype(DOCTYPES[name].format_map(places)), careless)
    assert SECRET in "".join(root.itertext())


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("declared", ["UTF-8", "UTF-16"])
def test_no_other_encoding_hides_a_document_type(
    encoding: str, declared: str, places: dict[str, str]
):
    text = with_doctype(DOCTYPES["a file"].format_map(places)).decode()
    body = text.replace(DECLARATION, DECLARATION.replace("UTF-8", declared)).encode(encoding)
    assert refusal(body) == "envelope.encoding"


@pytest.mark.parametrize(
    "inside",
    ['SYSTEM "{url}"', '[<!ENTITY a SYSTEM "{url}">]', '[<!ENTITY % p SYSTEM "{url}">%p;]'],
)
def test_no_server_is_called(inside: str, uncalled_url: str):
    body = with_doctype(inside.format(url=f"{uncalled_url}/a.dtd"))
    assert refusal(body) == "envelope.doctype"


def test_attributes_are_not_added_by_a_document_type():
    doctype = '<!DOCTYPE edXML [<!ATTLIST edXML Id CDATA "envelope">]>\n'
    assert refusal(put(document_bytes(), "<edXML ", doctype)) == "envelope.doctype"
