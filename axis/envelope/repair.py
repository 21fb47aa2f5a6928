"""Repair a refused package where the fix is unambiguous and changes no content.

Each repair is listed with its text before and after. The DocumentId and attachments are not
changed, so that the axis recognises the repaired package as the same document. The repaired package
must be signed again.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from lxml import etree

from axis.envelope.dates import parse_date, parse_time
from axis.envelope.elements import EDXML_PREFIX
from axis.envelope.errors import EnvelopeError
from axis.envelope.limits import DEFAULT_LIMITS, PackageLimits
from axis.envelope.prescan import prescan_package
from axis.envelope.quoting import quote_untrusted
from axis.envelope.rules import UNSAFE_NAME_CHARACTERS
from axis.envelope.tree import EDXML_NAMESPACE, get_element_position, get_local_name, parse_tree
from axis.errors import ErrorLocation
from axis.formats.decoding import decode_text
from axis.formats.unicode import normalize_unicode

#: Returns an office's current code, given a code and whether it is the sender's.
OfficeCodeResolver = Callable[[str, bool], str]

_CDATA: Final = rb"(<!\[CDATA\[.*?\]\]>)"
#: Patterns for forbidden markup that carries no content, by error code.
_REMOVABLE_MARKUP: Final = {
    "envelope.comment": re.compile(_CDATA + rb"|<!--.*?-->", re.DOTALL),
    "envelope.processing-instruction": re.compile(
        _CDATA + rb"|\A\s+(?=<\?xml\s)|<\?(?!xml\s).*?\?>", re.DOTALL
    ),
}
_ENCODING_ATTRIBUTE: Final = re.compile(r"""\A(\s*<\?xml[^>]*?)\s+encoding=["'][^"']*["']""")
_DECLARED_ENCODING: Final = re.compile(rb"""\s*<\?xml[^>]*?\sencoding=["']([\w.\-]+)["']""")
_XSI: Final = "{http://www.w3.org/2001/XMLSchema-instance}"
_DATE_TAGS: Final = frozenset({EDXML_PREFIX + "PromulgationDate", EDXML_PREFIX + "DueDate"})
_TIME_TAGS: Final = frozenset({EDXML_PREFIX + "Timestamp"})
#: These identify the document or hold its attachments.
_PROTECTED_TAGS: Final = frozenset(
    {
        EDXML_PREFIX + "DocumentId",
        EDXML_PREFIX + "ContentId",
        EDXML_PREFIX + "ContentTransferEncoded",
    }
)
#: A date with the year at the end, optionally followed by a time.
_YEAR_LAST_DATE: Final = re.compile(
    r"(\d{1,2})[/.\-](\d{1,2})[/.\-](\d{4})"
    r"(?:[ T]+(\d{1,2}):(\d{2})(?::(\d{2}))?\s*(AM|PM|SA|CH)?)?",
    re.ASCII | re.IGNORECASE,
)
_YEAR_FIRST_DATE: Final = re.compile(r"(\d{4})\.?(\d{2})\.?(\d{2})", re.ASCII)


#: Prefixes of the error codes that a repair may fix.
_REPAIRABLE_CODE_PREFIXES: Final = frozenset(
    {"schema", "envelope", "attachment", "sender", "recipient"}
)


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageRepair:
    """A single correction to a package, with the text before and after."""

    place: ErrorLocation | None
    before: str
    after: str


@dataclass(frozen=True, slots=True, kw_only=True)
class RepairedPackage:
    """A repaired package and the list of repairs that were made.

    The package still contains its old signature.
    """

    body: bytes
    repairs: tuple[PackageRepair, ...]


def is_repairable(code: str) -> bool:
    """Return whether :func:`repair_package` may be able to fix a refusal with this error code."""
    return code.partition(".")[0] in _REPAIRABLE_CODE_PREFIXES


def repair_package(
    body: bytes,
    *,
    current_code: OfficeCodeResolver = lambda code, is_sender: code,
    reason: str | None = None,
    limits: PackageLimits = DEFAULT_LIMITS,
) -> RepairedPackage:
    """Apply all safe automatic repairs to a package.

    Errors that need a human decision are left unchanged.

    Args:
        body: the refused package.
        current_code: returns the current code of an office.
        reason: why a document is recalled, updated or replaced, if the package gives no reason.
        limits: the limits of a package.

    Raises:
        EnvelopeError: the package cannot be parsed, and no safe repair would change that.
    """
    # 1. Remove the markup that prevents parsing.
    repairs: list[PackageRepair] = []
    tried: set[str] = set()
    while True:
        try:
            prescan_package(body, limits)
            tree = parse_tree(body)
            break
        except EnvelopeError as error:
            repaired = None if error.code in tried else _repair_markup(body, error)
            if repaired is None or repaired == body:
                raise
            tried.add(error.code)
            got = str(error.facts.get("got"))
            repairs.append(
                PackageRepair(place=error.place, before=got, after=_get_replacement_text(error))
            )
            body = repaired
    # 2. Repair the values.
    repairs += _remove_xsi_attributes(tree)
    day_first = _is_day_first(tree)
    for element in list(tree.iter(EDXML_PREFIX + "*")):
        if len(element) or element.tag in _PROTECTED_TAGS or not element.text:
            continue
        text = _repair_text(element, element.text, day_first, current_code)
        if text != element.text:
            repairs.append(_replace_text(element, text))
    repairs += _add_reason(tree, reason)
    if not repairs:
        return RepairedPackage(body=body, repairs=())
    body = etree.tostring(tree.getroottree(), xml_declaration=True, encoding="UTF-8")
    return RepairedPackage(body=body, repairs=tuple(repairs))


def _repair_markup(body: bytes, error: EnvelopeError) -> bytes | None:
    if pattern := _REMOVABLE_MARKUP.get(error.code):
        return pattern.sub(lambda found: found[1] or b"", body)
    if error.code == "envelope.encoding":
        text = _decode(body)
        return None if text is None else _ENCODING_ATTRIBUTE.sub(r"\1", text).encode()
    prefix = str(error.facts.get("got"))
    if error.code == "envelope.undeclared-prefix" and prefix.lower() == "edxml":
        declared = rf'\g<0> xmlns:{prefix}="{EDXML_NAMESPACE}"'.encode()
        return re.sub(rb"<(?:\w+:)?edXML(?=[\s>])", declared, body, count=1)
    return None


def _decode(body: bytes) -> str | None:
    """Decode a package using its declared or detected character encoding.

    Return None if the encoding is uncertain.
    """
    declared = _DECLARED_ENCODING.match(body)
    try:
        if declared and declared[1].upper() not in {b"UTF-8", b"UTF-16"}:
            return normalize_unicode("NFC", body.decode(declared[1].decode()))
        decoded = decode_text(body)
    except (LookupError, ValueError):
        return None
    return decoded.text if decoded.encoding.startswith("UTF-") else None


def _get_replacement_text(error: EnvelopeError) -> str:
    """Return the text that a repair substituted for invalid markup."""
    kept = error.code in {"envelope.encoding", "envelope.undeclared-prefix"}
    return str(error.facts.get("expected")) if kept else ""


def _remove_xsi_attributes(tree: etree._Element) -> Iterator[PackageRepair]:
    """Remove ``xsi`` attributes, such as schema location hints."""
    for element in tree.iter("*"):
        for name in [name for name in element.attrib if str(name).startswith(_XSI)]:
            value = element.attrib.pop(name)
            before = f'xsi:{str(name).removeprefix(_XSI)}="{quote_untrusted(str(value))}"'
            yield PackageRepair(place=get_element_position(element), before=before, after="")


def _repair_text(
    element: etree._Element, text: str, day_first: bool | None, current_code: OfficeCodeResolver
) -> str:
    """Return the repaired text of an element."""
    if element.tag in _DATE_TAGS or element.tag in _TIME_TAGS:
        return repair_date(text.strip(), day_first, with_time=element.tag in _TIME_TAGS) or text
    if element.tag == EDXML_PREFIX + "OrganId":
        parent = element.getparent()
        name = "" if parent is None else get_local_name(parent)
        return current_code(text, name == "From") if name in {"From", "To"} else text
    if element.tag == EDXML_PREFIX + "StatusCode" and re.fullmatch(r"\s*[1-6]\s*", text, re.ASCII):
        return f"0{text.strip()}"
    composed = normalize_unicode("NFC", text)
    return (
        UNSAFE_NAME_CHARACTERS.sub("", composed)
        if element.tag == EDXML_PREFIX + "AttachmentName"
        else composed
    )


def repair_date(text: str, day_first: bool | None, *, with_time: bool) -> str | None:
    """Convert a date or time to the edXML format.

    Return None if the text is already valid or is ambiguous.
    """
    if (parse_time(text) if with_time else parse_date(text)) is not None:
        return None
    if found := _YEAR_FIRST_DATE.fullmatch(text):
        year, month, day, hour, minute, second = *map(int, found.groups()), 0, 0, 0
    elif (found := _YEAR_LAST_DATE.fullmatch(text)) and day_first is not None:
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
    """Return whether a package's dates put the day before the month, or None if unclear.

    The order is derived from a date with a day after the 12th, or from the DocumentId, which
    repeats the date of issue.
    """
    orders = set()
    document_id = tree.findtext(f".//{EDXML_PREFIX}MessageHeader/{EDXML_PREFIX}DocumentId") or ""
    for element in tree.iter(*_DATE_TAGS, *_TIME_TAGS):
        found = _YEAR_LAST_DATE.fullmatch((element.text or "").strip())
        if found is None:
            continue
        first, other, year = int(found[1]), int(found[2]), int(found[3])
        if first > 12 or other > 12 or first == other:
            orders |= {first > 12} if first != other else set()
        elif element.tag == EDXML_PREFIX + "PromulgationDate":
            orders |= {
                is_first
                for is_first, month, day in ((True, other, first), (False, first, other))
                if f",{year}/{month:02d}/{day:02d}," in document_id
            }
    return orders.pop() if len(orders) == 1 else None


def _add_reason(tree: etree._Element, reason: str | None) -> Iterator[PackageRepair]:
    """Add the given reason to a recall, update or replacement that has none."""
    business = next(tree.iter(EDXML_PREFIX + "Bussiness"), None)
    if (
        reason is None
        or business is None
        or business.findtext(EDXML_PREFIX + "BussinessDocType") == "0"
    ):
        return
    element = business.find(EDXML_PREFIX + "BussinessDocReason")
    if element is None:
        element = etree.SubElement(business, EDXML_PREFIX + "BussinessDocReason")
    if not (element.text or "").strip():
        yield _replace_text(element, reason)


def _replace_text(element: etree._Element, text: str) -> PackageRepair:
    before = element.text or ""
    element.text = text
    return PackageRepair(place=get_element_position(element), before=before, after=text)
