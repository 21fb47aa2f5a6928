"""Parse and validate the JSON requests of one-stop systems.

Errors name a field, but never quote its value, because values may be personal data.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Container, Mapping
from dataclasses import dataclass
from datetime import datetime
from itertools import count
from typing import Any, Final

from axis.delivery.dossiers import DossierStep
from axis.errors import AxisError

JsonObject = Mapping[str, Any]

DOSSIER_SERVICE: Final = "DongBoHoSoMC"
PROGRESS_SERVICE: Final = "CapNhatTienDoHoSoMC"
LOOKUP_SERVICE: Final = "TraCuuHoSo"
DOSSIER_SERVICES: Final = (DOSSIER_SERVICE, PROGRESS_SERVICE, LOOKUP_SERVICE)

MAX_REQUEST_BYTES: Final = 1024 * 1024
MAX_DEPTH: Final = 16
MAX_ITEMS: Final = 500
MAX_CODE_LENGTH: Final = 100

_DECODER: Final = json.JSONDecoder(parse_int=str, parse_float=str)
_CODE_FIELD: Final = "MaHoSo"
_STATES: Final = frozenset(str(number) for number in range(1, 11))
_TIME_PATTERN: Final = re.compile(r"[0-9]{14}")


@dataclass(frozen=True, slots=True, kw_only=True)
class _ItemFields:
    """The fields that every item of a service must have. All other fields are passed on."""

    time: str
    state: str
    filled: tuple[str, ...]
    #: These may be empty. A client leaves the names of the procedure and its sector empty if the
    #: server does not offer the service that looks them up.
    present: tuple[str, ...]
    may_lack_time: bool = False


_ITEM_FIELDS: Final = {
    DOSSIER_SERVICE: _ItemFields(
        time="NgayTiepNhan",
        state="TrangThaiHoSo",
        filled=("MaTTHC", "LoaiDoiTuong", "HinhThuc", "DonViXuLy"),
        present=("TenTTHC", "MaLinhVuc", "TenLinhVuc"),
        may_lack_time=True,  # a dossier that was filed online has not been received yet
    ),
    PROGRESS_SERVICE: _ItemFields(
        time="ThoiDiemXuLy", state="TrangThai", filled=(), present=("NguoiXuLy", "NoiDungXuLy")
    ),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class SyncRequest:
    """A valid call that adds or updates dossiers, or reports their steps."""

    service: str
    step: DossierStep
    sender: str  #: the office code in ``madonvi``
    states: Mapping[str, str]  #: the last state of each dossier, by code, in the call's order
    content_hash: str  #: covers everything except the session and the formatting


def parse_request(body: bytes) -> JsonObject:
    """Parse a request body as a JSON object.

    Raises:
        AxisError: ``portal.json-invalid``, ``portal.too-deep`` or ``portal.field-repeated``.
    """
    try:
        # Numbers stay text, because clients differ in whether they quote a code.
        request = json.loads(
            body.decode("utf-8-sig"),
            object_pairs_hook=_build_object,
            parse_int=str,
            parse_float=str,
            parse_constant=_refuse_constant,
        )
    except UnicodeDecodeError as error:
        raise AxisError("portal.json-invalid", position=error.start + 1) from None
    except json.JSONDecodeError as error:
        raise AxisError("portal.json-invalid", position=error.pos + 1) from None
    except RecursionError:
        raise AxisError("portal.too-deep", limit=MAX_DEPTH) from None
    if not isinstance(request, dict):
        raise AxisError("portal.json-invalid", position=1)
    _check_depth(request)
    return request


def read_sync_request(request: JsonObject) -> SyncRequest:
    """Validate a call of one of the two synchronization services.

    Raises:
        AxisError: ``portal.field-missing``, ``portal.field-invalid`` or ``portal.too-many-items``.
    """
    service, sender = read_text(request, "service"), read_code(request, "madonvi")
    step = DossierStep.PROGRESS if service == PROGRESS_SERVICE else _read_dossier_step(request)
    items = request.get("data")
    if not items:
        raise AxisError("portal.field-missing", field="data")
    if not isinstance(items, list):
        raise AxisError("portal.field-invalid", field="data", expected="[{…}]")
    if len(items) > MAX_ITEMS:
        raise AxisError("portal.too-many-items", limit=MAX_ITEMS, got=len(items))
    states = dict(
        _read_item(item, _ITEM_FIELDS[service], f"data[{index}]")
        for index, item in enumerate(items)
    )
    content = json.dumps({**request, "session": ""}, sort_keys=True).encode()
    return SyncRequest(
        service=service,
        step=step,
        sender=sender,
        states=states,
        content_hash=hashlib.sha256(content).hexdigest()[:32],
    )


def read_text(fields: JsonObject, name: str, *, path: str = "") -> str:
    """Return the text of a required field, without surrounding white space.

    Raises:
        AxisError: ``portal.field-missing``: it is absent, null or empty.
        AxisError: ``portal.field-invalid``: it is not a text or a number.
    """
    value = fields.get(name)
    if value is not None and not isinstance(value, str):
        raise AxisError("portal.field-invalid", field=path + name, expected='"…"')
    if not value or value.isspace():
        raise AxisError("portal.field-missing", field=path + name)
    return value.strip()


def read_code(fields: JsonObject, name: str, *, path: str = "") -> str:
    """Return a required code, which is short and printable. See :func:`read_text` for errors."""
    code = read_text(fields, name, path=path)
    if len(code) > MAX_CODE_LENGTH or not code.isprintable():
        raise AxisError("portal.code-invalid", field=path + name, limit=MAX_CODE_LENGTH)
    return code


def replace_fields(body: bytes, values: Mapping[str, str]) -> bytes:
    """Replace the values of top-level fields in a valid request, and keep all other text."""
    return _replace_raw(body, lambda name, old: json.dumps(values[name]) if name in values else old)


def select_dossiers(body: bytes, codes: Container[str]) -> bytes:
    """Return a valid call with only the items about some of its dossiers."""

    def select_items(name: str, text: str) -> str:
        if name != "data":
            return text
        items, position = [], 0
        while (start := text.find("{", position)) >= 0:
            item, position = _DECODER.raw_decode(text, start)
            items += [text[start:position]] if read_code(item, _CODE_FIELD) in codes else []
        return f"[{','.join(items)}]"

    return _replace_raw(body, select_items)


def _replace_raw(body: bytes, change: Callable[[str, str], str]) -> bytes:
    text, parts, copied, position = body.decode("utf-8-sig"), [], 0, 0
    while (start := text.find('"', position)) >= 0:
        name, position = _DECODER.raw_decode(text, start)
        start = next(at for at in count(position) if text[at] not in ": \t\r\n")
        _, position = _DECODER.raw_decode(text, start)
        parts += [text[copied:start], change(name, text[start:position])]
        copied = position
    return "".join([*parts, text[copied:]]).encode()


def _read_dossier_step(request: JsonObject) -> DossierStep:
    value = request.get("isUpdating")
    text = str(value) if isinstance(value, bool) else read_text(request, "isUpdating")
    if text.lower() not in ("true", "false"):
        raise AxisError("portal.field-invalid", field="isUpdating", expected='"True" | "False"')
    return DossierStep.UPDATE if text.lower() == "true" else DossierStep.INSERT


def _read_item(item: object, fields: _ItemFields, place: str) -> tuple[str, str]:
    """Validate a dossier or a step, and return its dossier code and its state."""
    if not isinstance(item, dict):
        raise AxisError("portal.field-invalid", field=place, expected="{…}")
    path = f"{place}."
    code = read_code(item, _CODE_FIELD, path=path)
    for name in fields.filled:
        read_text(item, name, path=path)
    for name in fields.present:
        if name not in item:
            raise AxisError("portal.field-missing", field=path + name)

    def read_checked(name: str, is_valid: Callable[[str], bool], expected: str) -> str:
        text = read_text(item, name, path=path)
        if not is_valid(text):
            raise AxisError("portal.field-invalid", field=path + name, expected=expected)
        return text

    if item.get(fields.time) or not fields.may_lack_time:
        read_checked(fields.time, _is_time, "yyyyMMddHHmmss")
    return code, read_checked(fields.state, _STATES.__contains__, "1 … 10")


def _is_time(text: str) -> bool:
    if not _TIME_PATTERN.fullmatch(text):
        return False
    try:
        datetime.fromisoformat(f"{text[:8]}T{text[8:]}")
    except ValueError:
        return False
    return True


def _build_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Build a JSON object. Parsers disagree on a repeated name, and some ignore its case."""
    seen: set[str] = set()
    for name, _ in pairs:
        if (folded := name.upper().casefold().replace("\u0307", "")) in seen:
            raise AxisError("portal.field-repeated", field=name[:MAX_CODE_LENGTH])
        seen.add(folded)
    return dict(pairs)


def _refuse_constant(name: str) -> None:
    raise AxisError("portal.field-invalid", field=name, expected="JSON (RFC 8259)")


def _check_depth(request: JsonObject) -> None:
    level: list[Any] = [request]
    for _ in range(MAX_DEPTH):
        level = [
            child
            for parent in level
            for child in (parent.values() if isinstance(parent, dict) else parent)
            if isinstance(child, dict | list)
        ]
        if not level:
            return
    raise AxisError("portal.too-deep", limit=MAX_DEPTH)
