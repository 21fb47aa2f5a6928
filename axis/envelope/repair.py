"""Mend what a package was refused for, where only one repair is possible and changes no content.

Each repair is listed with its text before and after. DocumentId and attachments stay as they are,
so that the axis knows the mended package as the same document. It must be signed again.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from lxml import etree

from axis.envelope.dates import parse_date, parse_time
from axis.envelope.elements import Q
from axis.envelope.errors import EnvelopeError
from axis.envelope.limits import DEFAULT, Limits
from axis.envelope.prescan import prescan
from axis.envelope.quoting import shown
from axis.envelope.rules import UNSAFE_IN_NAMES
from axis.envelope.tree import EDXML, local_name, parse_tree, place_of
from axis.errors import Place
from axis.formats.decoding import decode

#: Returns the code that an office has now, for a code and whether it is the sender's.
CurrentCode = Callable[[str, bool], str]

_CDATA: Final = rb"(<!\[CDATA\[.*?\]\]>)"
#: What is refused and says nothing, by the code of the refusal.
_MARKUP: Final = {
    "envelope.comment": re.compile(_CDATA + rb"|<!--.*?-->", re.DOTALL),
    "envelope.processing-instruction": re.compile(
        _CDATA + rb"|\A\s+(?=<\?xml\s)|<\?(?!xml\s).*?\?>", re.DOTALL
    ),
}
_DECLARED: Final = re.compile(r"""\A(\s*<\?xml[^>]*?)\s+encoding=["'][^"']*["']""")
_ENCODING: Final = re.compile(rb"""\s*<\?xml[^>]*?\sencoding=["']([\w.\-]+)["']""")
_XSI: Final = "{http://www.w3.org/2001/XMLSchema-instance}"
_DATES: Final = frozenset({Q + "PromulgationDate", Q + "DueDate"})
_TIMES: Final = frozenset({Q + "Timestamp"})
#: These identify the document or hold its attachments.
_KEPT: Final = frozenset({Q + "DocumentId", Q + "ContentId", Q + "ContentTransferEncoded"})
#: A date with the year at the end, and the time that programs write behind it.
_SHORT_DATE: Final = re.compile(
    r"(\d{1,2})[/.\-](\d{1,2})[/.\-](\d{4})"
    r"(?:[ T]+(\d{1,2}):(\d{2})(?::(\d{2}))?\s*(AM|PM|SA|CH)?)?",
    re.ASCII | re.IGNORECASE,
)
_LONG_DATE: Final = re.compile(r"(\d{4})\.?(\d{2})\.?(\d{2})", re.ASCII)


#: How the codes of refusals begin that a repair may concern.
_REPAIRABLE: Final = frozenset({"schema", "envelope", "attachment", "sender", "recipient"})


@dataclass(frozen=True, slots=True, kw_only=True)
class Repair:
    """One change of a package."""

    place: Place | None
    before: str
    after: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Mended:
    """A package after its repairs, with its old signature."""

    body: bytes
    repairs: tuple[Repair, ...]


def is_repairable(code: str) -> bool:
    """Return whether a refusal with this code may be about something that :func:`mend` repairs."""
    return code.partition(".")[0] in _REPAIRABLE


def mend(
    body: bytes,
    *,
    current_code: CurrentCode = lambda code, is_sender: code,
    reason: str | None = None,
    limits: Limits = DEFAULT,
) -> Mended:
    """Return a package with every safe repair; faults that need a decision remain.

    Args:
        body: the refused package.
        current_code: finds the code that an office has now.
        reason: why a document is recalled, updated or replaced, if the package does not say it.
        limits: the limits of a package.

    Raises:
        EnvelopeError: it cannot be read, and no safe repair would change that.
    """
    # 1. Remove what keeps it from being read.
    repairs: list[Repair] = []
    tried: set[str] = set()
    while True:
        try:
            prescan(body, limits)
            tree = parse_tree(body)
            break
        except EnvelopeError as error:
            mended = None if error.code in tried else _mend_markup(body, error)
            if mended is None or mended == body:
                raise
            tried.add(error.code)
            got = str(error.facts.get("got"))
            repairs.append(Repair(place=error.place, before=got, after=_instead(error)))
            body = mended
    # 2. Repair the values.
    repairs += _mend_attributes(tree)
    day_first = _is_day_first(tree)
    for element in list(tree.iter(Q + "*")):
        if len(element) or element.tag in _KEPT or not element.text:
            continue
        text = _mend_text(element, element.text, day_first, current_code)
        if text != element.text:
            repairs.append(_replace(element, text))
    repairs += _add_reason(tree, reason)
    if not repairs:
        return Mended(body=body, repairs=())
    body = etree.tostring(tree.getroottree(), xml_declaration=True, encoding="UTF-8")
    return Mended(body=body, repairs=tuple(repairs))


def _mend_markup(body: bytes, error: EnvelopeError) -> bytes | None:
    if pattern := _MARKUP.get(error.code):
        return pattern.sub(lambda found: found[1] or b"", body)
    if error.code == "envelope.encoding":
        text = _decode(body)
        return None if text is None else _DECLARED.sub(r"\1", text).encode()
    prefix = str(error.facts.get("got"))
    if error.code == "envelope.undeclared-prefix" and prefix.lower() == "edxml":
        declared = rf'\g<0> xmlns:{prefix}="{EDXML}"'.encode()
        return re.sub(rb"<(?:\w+:)?edXML(?=[\s>])", declared, body, count=1)
    return None


def _decode(body: bytes) -> str | None:
    """Return the text of a package in the encoding that it declares or shows; never a guess."""
    declared = _ENCODING.match(body)
    try:
        if declared and declared[1].upper() not in {b"UTF-8", b"UTF-16"}:
            return unicodedata.normalize("NFC", body.decode(declared[1].decode()))
        decoded = decode(body)
    except (LookupError, ValueError):
        return None
    return decoded.text if decoded.encoding.startswith("UTF-") else None


def _instead(error: EnvelopeError) -> str:
    """Return what stands in the place of the markup that was refused."""
    kept = error.code in {"envelope.encoding", "envelope.undeclared-prefix"}
    return str(error.facts.get("expected")) if kept else ""


def _mend_attributes(tree: etree._Element) -> Iterator[Repair]:
    """Remove the attributes that tell a program where a schema is."""
    for element in tree.iter("*"):
        for name in [name for name in element.attrib if str(name).startswith(_XSI)]:
            value = element.attrib.pop(name)
            before = f'xsi:{str(name).removeprefix(_XSI)}="{shown(str(value))}"'
            yield Repair(place=place_of(element), before=before, after="")


def _mend_text(
    element: etree._Element, text: str, day_first: bool | None, current_code: CurrentCode
) -> str:
    """Return the text that an element should have."""
    if element.tag in _DATES or element.tag in _TIMES:
        return _mend_date(text.strip(), day_first, with_time=element.tag in _TIMES) or text
    if element.tag == Q + "OrganId":
        parent = element.getparent()
        name = "" if parent is None else local_name(parent)
        return current_code(text, name == "From") if name in {"From", "To"} else text
    if element.tag == Q + "StatusCode" and re.fullmatch(r"\s*[1-6]\s*", text, re.ASCII):
        return f"0{text.strip()}"
    composed = unicodedata.normalize("NFC", text)
    return UNSAFE_IN_NAMES.sub("", composed) if element.tag == Q + "AttachmentName" else composed


def _mend_date(text: str, day_first: bool | None, *, with_time: bool) -> str | None:
    """Return a date or time in the standard's format; None if it is valid or unclear."""
    if (parse_time(text) if with_time else parse_date(text)) is not None:
        return None
    if found := _LONG_DATE.fullmatch(text):
        year, month, day, hour, minute, second = *map(int, found.groups()), 0, 0, 0
    elif (found := _SHORT_DATE.fullmatch(text)) and day_first is not None:
        first, other, year = int(found[1]), int(found[2]), int(found[3])
        day, month = (first, other) if day_first else (other, first)
        hour, minute, second = int(found[4] or 0), int(found[5] or 0), int(found[6] or 0)
        if found[7]:
            hour = hour % 12 + (12 if found[7].upper() in {"PM", "CH"} else 0)
    else:
        return None
    try:
        at = datetime(year, month, day, hour, minute, second)  # noqa: DTZ001  as written
    except ValueError:
        return None
    return f"{at:%Y/%m/%d %H:%M:%S}" if with_time else f"{at:%Y/%m/%d}"


def _is_day_first(tree: etree._Element) -> bool | None:
    """Return whether the program that made a package writes the day first; None if unclear.

    One date with a day after the 12th tells it, or the DocumentId, which repeats the date of issue.
    """
    orders = set()
    document_id = tree.findtext(f".//{Q}MessageHeader/{Q}DocumentId") or ""
    for element in tree.iter(*_DATES, *_TIMES):
        found = _SHORT_DATE.fullmatch((element.text or "").strip())
        if found is None:
            continue
        first, other, year = int(found[1]), int(found[2]), int(found[3])
        if first > 12 or other > 12 or first == other:
            orders |= {first > 12} if first != other else set()
        elif element.tag == Q + "PromulgationDate":
            orders |= {
                is_first
                for is_first, month, day in ((True, other, first), (False, first, other))
                if f",{year}/{month:02d}/{day:02d}," in document_id
            }
    return orders.pop() if len(orders) == 1 else None


def _add_reason(tree: etree._Element, reason: str | None) -> Iterator[Repair]:
    """Write the reason of a recall, an update or a replacement, if it has none."""
    business = next(tree.iter(Q + "Bussiness"), None)
    if reason is None or business is None or business.findtext(Q + "BussinessDocType") == "0":
        return
    element = business.find(Q + "BussinessDocReason")
    if element is None:
        element = etree.SubElement(business, Q + "BussinessDocReason")
    if not (element.text or "").strip():
        yield _replace(element, reason)


def _replace(element: etree._Element, text: str) -> Repair:
    before = element.text or ""
    element.text = text
    return Repair(place=place_of(element), before=before, after=text)
