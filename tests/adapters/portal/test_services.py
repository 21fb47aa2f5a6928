"""The Portal's other services are passed through to the configured Portal, and only to it."""

import pytest

from adapters.portal import app, services
from tests.support.portal import DSTCODE, PATH, code_of, configure, dump_database

IDENTITY = "099123456789"


@pytest.fixture
def axis(forwarding_axis):
    permitted = "LayThuTuc *", "TraCuuTechID nghean", "DongBoDanhGia nghean"
    configure(forwarding_axis, services=tuple(f"mapi/g {entry}" for entry in permitted))
    return forwarding_axis


async def test_a_catalogue_is_cached_and_outlasts_an_outage(axis, portal, connect, monkeypatch):
    async with connect(axis) as (_, province, _):
        answer = await province.call("LayThuTuc", maTTHC="1")
        assert answer["result"]
        assert await province.call("LayThuTuc", maTTHC="1") == answer
        assert len(portal.other_calls) == 1
        portal.is_down = True
        monkeypatch.setattr(services, "CACHE_FRESH_S", 0)
        assert await province.call("LayThuTuc", maTTHC="1") == answer
        unknown = await province.call("LayThuTuc", maTTHC="2")
        assert unknown["code"] == "portal.endpoint-unavailable"


async def test_only_calls_that_are_passed_through_may_be_large(axis, portal, connect):
    answers = ["x" * 2000] * 1000
    async with connect(axis) as (_, province, _):
        for _ in range(app.MAX_LARGE_CALLS + 1):  # each call gives its place back
            await province.call("DongBoDanhGia", data=answers)
        refused = [
            await province.call("DongBoHoSoMC", data=answers),
            await province.call("DongBoDanhGia", data="x" * app.MAX_LARGE_CALL_BYTES),
        ]
    assert len(portal.other_calls) == app.MAX_LARGE_CALLS + 1
    assert [answer["code"] for answer in refused] == ["portal.too-large"] * 2


async def test_a_large_call_needs_a_free_place(axis, portal, connect, monkeypatch):
    monkeypatch.setattr(app, "MAX_LARGE_CALLS", 0)
    async with connect(axis) as (_, province, _):
        refused = await province.call("DongBoDanhGia", data="x" * 2_000_000)
        await province.call("DongBoDanhGia", data="x")
    assert (refused["code"], len(portal.other_calls)) == ("http.too-many", 1)


async def test_a_refused_call_causes_no_request(axis, portal, connect):
    async with connect(axis) as (_, province, other):
        body, headers = province.encode("LayThuTuc"), {"dstcode": DSTCODE}
        in_query = await province.http.post(
            f"{PATH}/g", content=body, headers=headers, params={"providerurl": portal.url}
        )
        answers = [
            await province.call("LayDVC"),
            await other.call("TraCuuTechID"),
            await province.post("g/x", body),
            await province.call("LayThuTuc", ProviderUrl=portal.url),
            in_query.json(),
            await province.call("LayThuTuc", madonvi="000.00.00.H14"),
            await province.call("DongBoDanhGia", data=[{"MaHoSo": code_of(1, "khac")}]),
            await province.call("DongBoDanhGia", MaHoSo="000.00.00.G17-261102-0001"),
        ]
    assert [answer["code"] for answer in answers] == [
        *["portal.not-supported"] * 3,
        *["portal.target-given"] * 2,
        *("portal.foreign-office", "portal.foreign-dossier", "portal.foreign-dossier"),
    ]
    assert (portal.logins, portal.other_calls) == (0, [])


async def test_a_foreign_code_is_refused_wherever_it_stands(axis, portal, connect):
    cases = [
        (code, key, value)
        for code, value, keys in (
            ("office", "000.00.00.H14", ("MaDonVi", "ma_don_vi", "MãĐơnVị", "madonv\u0131")),
            ("dossier", code_of(1, "khac"), ("MaHoSo[0]", "dsMaHoSo", "MAHOSO ", "mahosodonvi")),
        )
        for key in keys
    ]
    async with connect(axis) as (_, province, _):
        body, headers = province.encode("DongBoDanhGia"), {"dstcode": DSTCODE}
        for code, key, value in cases:
            for data in (
                {key: value},
                [{key: ["", None, [value]]}],
                {"a": [[{"b": {key: value}}]]},
            ):
                answer = await province.call("DongBoDanhGia", data=data)
                assert answer["code"] == f"portal.foreign-{code}", data
            query = [(key, ""), (key, value)]
            sent = await province.http.post(
                f"{PATH}/g", content=body, headers=headers, params=query
            )
            assert sent.json()["code"] == f"portal.foreign-{code}"
            answer = await province.call("DongBoDanhGia", data={key: {value: 1}})
            assert answer["code"] == "portal.field-invalid"
        assert portal.other_calls == []
        own = {"MaHoSo": [code_of(1)], "MaDonVi": ["000.00.00.H41"], "ma_ho_so": " "}
        await province.call("DongBoDanhGia", data=[own])
        assert len(portal.other_calls) == 1


async def test_a_call_that_takes_too_long_is_answered(axis, portal, connect, monkeypatch):
    async with connect(axis) as (_, province, _):
        assert (await province.call("LayThuTuc", maTTHC="1"))["result"]
        monkeypatch.setattr(app, "RESPONSE_LIMIT_S", 0)
        assert (await province.call("LayThuTuc", maTTHC="2"))["code"] == "portal.pending"


async def test_a_write_whose_answer_is_lost_is_sent_once(axis, portal, connect):
    portal.loses_answer = lambda call: "service" in call
    async with connect(axis) as (_, province, _):
        assert (await province.call("DongBoDanhGia"))["code"] == "portal.outcome-unknown"
    assert len(portal.other_calls) == 1


async def test_a_lookup_is_recorded_without_the_citizens_data(axis, portal, connect, caplog):
    caplog.set_level("INFO")
    async with connect(axis) as (_, province, _):
        for _ in range(2):
            assert (await province.call("TraCuuTechID", id=IDENTITY))["result"]
            portal.sessions.clear()  # a read is repeated with a new session
    assert [call["id"] for call in portal.other_calls] == [IDENTITY] * 2
    stored = dump_database(axis) + caplog.text
    assert "TraCuuTechID" in stored
    assert IDENTITY not in stored
