"""Requests are validated without a server, and refusals never read as successes."""

import json

import pytest

from adapters.portal.dossiers import parse_destination
from adapters.portal.requests import (
    MAX_DEPTH,
    MAX_ITEMS,
    parse_request,
    read_sync_request,
    replace_fields,
)
from adapters.portal.responses import make_refusal_response
from axis.errors import AxisError, FaultCategory, Refusal, load_error_catalogue
from axis.settings import PortalSettings
from tests.support.portal import CITIZEN, DSTCODE, dossier, is_duplicate, step


def encode(*items, **fields) -> bytes:
    call = {"session": "s", "madonvi": "H41", "service": "DongBoHoSoMC", "isUpdating": "False"}
    return json.dumps(call | {"data": items} | fields).encode()


def without(item: dict, name: str) -> dict:
    return {key: value for key, value in item.items() if key != name}


def nest(levels: int) -> list:
    return json.loads("[" * levels + "]" * levels)


GOOD = dossier("A-1")
STEPS = "CapNhatTienDoHoSoMC"
REFUSED = [
    (b"", "portal.json-invalid", None),
    (encode(GOOD)[:-9], "portal.json-invalid", None),
    (json.dumps([GOOD]).encode(), "portal.json-invalid", None),
    (encode(GOOD).decode().encode("utf-16"), "portal.json-invalid", None),
    (b'{"a":' * 100_000, "portal.too-deep", None),
    (encode(GOOD, extra=nest(MAX_DEPTH)), "portal.too-deep", None),
    (encode(GOOD, extra=float("nan")), "portal.field-invalid", "NaN"),
    (encode(*[GOOD] * (MAX_ITEMS + 1)), "portal.too-many-items", None),
    (encode(), "portal.field-missing", "data"),
    (encode(data=GOOD), "portal.field-invalid", "data"),
    (encode(CITIZEN), "portal.field-invalid", "data[0]"),
    (encode(GOOD, madonvi=None), "portal.field-missing", "madonvi"),
    (encode(GOOD, isUpdating="có"), "portal.field-invalid", "isUpdating"),
    (encode(GOOD, without(GOOD, "TenTTHC")), "portal.field-missing", "data[1].TenTTHC"),
    (encode(GOOD | {"MaTTHC": " "}), "portal.field-missing", "data[0].MaTTHC"),
    (encode(dossier("A-1", "11")), "portal.field-invalid", "data[0].TrangThaiHoSo"),
    (encode(dossier("A-1", [CITIZEN])), "portal.field-invalid", "data[0].TrangThaiHoSo"),
    (encode(dossier("A\x00")), "portal.code-invalid", "data[0].MaHoSo"),
    (encode(dossier("A\ud800")), "portal.code-invalid", "data[0].MaHoSo"),
    (encode(dossier("A" * 101)), "portal.code-invalid", "data[0].MaHoSo"),
    (encode(GOOD | {"mahoso": "B-1"}), "portal.field-repeated", "mahoso"),
    (encode(GOOD, Data=[GOOD]), "portal.field-repeated", "Data"),
    (encode(GOOD).replace(b"MaTTHC", b"MaHoSo"), "portal.field-repeated", "MaHoSo"),
    (
        encode(step("A-1", ThoiDiemXuLy="20260230080000"), service=STEPS),
        "portal.field-invalid",
        "data[0].ThoiDiemXuLy",
    ),
]


@pytest.mark.parametrize(("body", "code", "field"), REFUSED, ids=range(len(REFUSED)))
def test_a_bad_request_is_refused_with_its_cause_and_without_its_values(body, code, field):
    with pytest.raises(AxisError) as refused:
        read_sync_request(parse_request(body))
    assert (refused.value.code, refused.value.facts.get("field")) == (code, field)
    assert CITIZEN not in str(refused.value)


def test_the_variations_of_real_clients_are_accepted():
    item = dossier("A-1", 10, TenTTHC="", MaLinhVuc=None, LoaiDoiTuong=1, Moi={"a": [1.5]})
    body = b"\xef\xbb\xbf" + encode(item, isUpdating=True, extra=nest(MAX_DEPTH - 1))
    request = read_sync_request(parse_request(body))
    assert (request.step, request.states) == ("update", {"A-1": "10"})


def test_the_content_hash_ignores_only_the_session_and_the_formatting():
    def compute(body: bytes) -> str:
        return read_sync_request(parse_request(body)).content_hash

    indented = json.dumps(json.loads(encode(GOOD, session="other")), indent=2, sort_keys=True)
    assert compute(encode(GOOD)) == compute(indented.encode())
    assert compute(encode(GOOD)) != compute(encode(GOOD | {"Moi": "1"}))


def test_replacing_a_field_keeps_every_other_byte():
    template = '{ "a\\"": 1.10, "data":[{"session":"ở \\ud800"}],\n"session" :\t%s , "z":1e400}'
    replaced = replace_fields((template % '"old"').encode(), {"session": "new"})
    assert replaced == (template % '"new"').encode()


def test_no_refusal_contains_the_words_that_clients_take_for_a_success_or_a_duplicate():
    facts = dict.fromkeys(("got", "field", "dossier"), "KHÔNG THÀNH CÔNG, đã tồn tại")
    for code in load_error_catalogue():
        response = make_refusal_response(Refusal(code=code, fault=FaultCategory.INPUT, facts=facts))
        answer = json.loads(response.body)
        assert response.status == 200
        assert answer["error_code"] not in ("0", "00")
        assert "thành công" not in answer["message"].lower()
        assert is_duplicate(answer) == (code == "portal.dossier-exists")


def test_the_destination_comes_from_dstcode_unless_a_route_replaces_it():
    routed = PortalSettings(default_dstcode=DSTCODE, routes=(f"{DSTCODE}=G22.99",))
    assert parse_destination(DSTCODE, PortalSettings()).office_code == "000.00.00.G22"
    assert parse_destination(None, routed).office_code == "G22.99"
    for settings in (routed, PortalSettings(forward_url="https://portal.invalid/mapi")):
        with pytest.raises(AxisError) as refused:
            parse_destination(DSTCODE + "x", settings)
        assert refused.value.code == "portal.destination-unknown"
    for dstcode, code in ((None, "portal.field-missing"), ("G22", "portal.field-invalid")):
        with pytest.raises(AxisError) as refused:
            parse_destination(dstcode, PortalSettings())
        assert refused.value.code == code
