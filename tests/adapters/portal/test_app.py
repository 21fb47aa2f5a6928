"""One-stop systems synchronize dossiers through the gateway and the common pipeline."""

import hashlib
import json
from datetime import UTC, datetime, timedelta
from uuid import UUID

import aio_pika
import httpx

from adapters.portal import dossiers
from adapters.portal.packages import unwrap_call
from adapters.portal.requests import MAX_REQUEST_BYTES
from axis.broker.topology import INTAKE_QUEUE
from axis.services.documents.history import load_document_history
from axis.services.offices.changes import add_office
from axis.services.packages.pending import PackageResubmitter
from axis.services.search.indexing import SearchIndexer
from axis.services.systems.credentials import list_secrets, revoke_secret
from tests.support.commands import call
from tests.support.gateway import EDXML
from tests.support.mergers import merge
from tests.support.portal import (
    CITIZEN,
    DSTCODE,
    PATH,
    OneStopSystem,
    allow_calls,
    code_of,
    dossier,
    dump_database,
    is_duplicate,
    is_success,
    step,
    wait_until,
)

ONE, TWO = code_of(1), code_of(2)


async def read_mailbox(gateway) -> list[bytes]:
    """Return the packages that wait for the Portal's side, in order."""
    http = gateway.of("vpcp")
    items = (await http.get("/v1/mailbox", params={"wait": 0})).json()["items"]
    return [
        (await http.get(f"/v1/deliveries/{item['delivery_id']}/body")).content for item in items
    ]


async def read_states(gateway) -> list[list[str]]:
    calls = [json.loads(unwrap_call(package).body) for package in await read_mailbox(gateway)]
    return [[item.get("TrangThaiHoSo") or item["TrangThai"] for item in c["data"]] for c in calls]


def add_commune(axis, code: str, parent: str) -> None:
    cells = {"code": code, "name": "UBND xã", "level": "commune", "parent_code": parent}
    add_office(axis.engine, cells, by="test", now=datetime.now(UTC))


async def test_a_call_arrives_unchanged_and_traceable_without_personal_data(axis, connect, caplog):
    allow_calls(axis)
    caplog.set_level("INFO")
    async with axis.running(), connect(axis) as (gateway, province, _):
        answer = await province.insert(dossier(ONE, TruongMoi=[{"x": 1}]), dossier(TWO))
        sent = province.last_body
        assert is_success(answer)
        assert is_success(await province.report(step(TWO)))
        package, _ = await read_mailbox(gateway)
        receipts = await gateway.of("nghean").get(f"/v1/packages/{answer['package_id']}/receipts")
        direct = await gateway.of("nghean").post(
            "/v1/packages", content=package.replace(b"-0001", b"-0003"), headers=EDXML
        )
    assert unwrap_call(package) == (DSTCODE, "insert", sent)
    assert receipts.status_code == 200
    assert direct.json()["code"] == "type.wrong-api"
    history = load_document_history(axis.engine, TWO, stories=True)
    assert [
        message.step for message in map(history.messages.get, (p.id for p in history.packages))
    ] == [
        "insert",
        "progress",
    ]
    assert history.packages[0].id == UUID(answer["package_id"])
    assert SearchIndexer(axis.engine).run_round(datetime.now(UTC) + timedelta(minutes=1))
    stored = dump_database(axis) + caplog.text
    assert hashlib.sha256(sent).hexdigest() in stored  # the ledger entry covers the exact bytes
    for secret in (CITIZEN, "vu thi my", "Hoàng Văn Tư", province.session):
        assert secret not in stored


async def test_batches_are_all_or_nothing_and_states_may_go_back(axis, connect):
    allow_calls(axis)
    async with axis.running(), connect(axis) as (gateway, province, _):
        assert await province.look_up(ONE) == []
        assert is_success(await province.insert(dossier(ONE, "1")))
        assert is_duplicate(await province.insert(dossier(TWO), dossier(ONE)))
        assert await province.look_up(TWO) == []
        updates = [await province.update(dossier(ONE, state)) for state in "1411"]
        assert is_success(await province.report(step(ONE, "1"), step(ONE, "1"), step(ONE, "9")))
        assert await province.look_up(ONE) == [{"MaHoSo": ONE, "TrangThaiHoSo": "9"}]
        assert await read_states(gateway) == [["1"], ["1"], ["4"], ["1"], ["1", "1", "9"]]
    first, _, back, repeated = (answer["package_id"] for answer in updates)
    assert first != back == repeated
    assert axis.count("package") == 5


async def test_a_system_reaches_only_the_dossiers_of_its_own_offices(axis_on_postgresql, connect):
    axis = axis_on_postgresql
    allow_calls(axis)
    async with axis.running(), connect(axis) as (gateway, province, other):
        assert is_success(await province.insert(dossier(ONE), dossier("SO-RIENG/1")))
        for code in (ONE, TWO.lower(), "SO-RIENG/1"):
            assert await other.look_up(code) == []
            for answer in (await other.insert(dossier(code)), await other.report(step(code))):
                assert answer["code"] == "portal.foreign-dossier"
        posing = await other.insert(dossier(code_of(1, "khac")), madonvi="000.00.00.H41")
        assert posing["code"] == "portal.foreign-office"
        assert len(await read_mailbox(gateway)) == 1


async def test_refusals_have_status_200_and_name_their_cause(axis_on_postgresql, connect, caplog):
    caplog.set_level("INFO", "adapters.portal")
    axis = axis_on_postgresql
    allow_calls(axis, unsigned=["nghean"], early_clients=("nghean",))
    async with axis.running(), connect(axis) as (gateway, province, _):
        body = province.encode("DongBoHoSoMC", isUpdating="False", data=[dossier(ONE)])
        answers = [
            await province.post("g", body[:-1]),
            await province.post("g", body + b" " * MAX_REQUEST_BYTES),
            await province.post("g", body, dstcode=None),
            await province.post("g", body, dstcode="VN:GOV:000.00.00.G98:x"),
            await province.call("DongBoTrangThaiHoSo"),
            await province.post("sharing", body),
        ]
        assert axis.count("package") == 0
        assert [answer["code"] for answer in answers] == [
            *("portal.json-invalid", "portal.too-large", "portal.field-missing"),
            *("recipient.unknown", "portal.not-supported", "portal.not-supported"),
        ]
        logged = [record for record in caplog.records if record.name == "adapters.portal.app"]
        assert [record.code for record in logged] == [answer["code"] for answer in answers]
        assert (logged[2].system, logged[2].facts) == ("nghean", {"field": "dstcode"})
        in_query = await province.http.post(f"{PATH}//g", content=body, params={"dstcode": DSTCODE})
        assert in_query.json()["error_code"] == "00"
        assert len(await read_mailbox(gateway)) == 1


async def test_a_session_is_limited_to_its_system_address_time_and_secret(
    axis_on_postgresql, connect, monkeypatch
):
    axis = axis_on_postgresql
    allow_calls(axis)

    async def try_session(system: OneStopSystem, session: str) -> str | None:
        return (await system.call("TraCuuHoSo", mahoso=ONE, session=session)).get("code")

    async with connect(axis) as (gateway, province, other):
        session, invalid = province.session, "portal.session-invalid"
        assert (await other.log_in("sai"))["code"] == "portal.login-denied"
        assert await try_session(province, session.replace("nghean", "khac")) == invalid
        transport = httpx.AsyncHTTPTransport(local_address="127.0.0.2")
        async with httpx.AsyncClient(base_url=gateway.url, transport=transport) as elsewhere:
            assert await try_session(OneStopSystem(elsewhere), session) == invalid
        for minutes, expected in ((59, None), (61, invalid), (0, None)):
            later = datetime.now(UTC) + timedelta(minutes=minutes)
            monkeypatch.setattr(gateway.installation, "now", lambda later=later: later)
            assert await try_session(province, session) == expected
    async with connect(axis) as (_, restarted, _):
        assert await try_session(restarted, session) is None
    revoke_secret(axis.engine, list_secrets(axis.engine, "nghean")[0].id, datetime.now(UTC))
    async with connect(axis) as (_, revoked, _):
        assert await try_session(revoked, session) == invalid


async def test_calls_succeed_and_arrive_once_although_the_relay_is_stopped(
    axis, connect, monkeypatch
):
    allow_calls(axis)
    monkeypatch.setattr(dossiers, "VERDICT_WAIT_S", 0)
    async with connect(axis) as (gateway, province, _):
        assert is_success(await province.insert(dossier(ONE)))
        assert is_duplicate(await province.insert(dossier(ONE)))
        for _ in range(2):
            assert is_success(await province.update(dossier(ONE, "4")))
        assert await province.look_up(ONE) == [{"MaHoSo": ONE, "TrangThaiHoSo": "4"}]
        async with axis.running():
            await wait_until(lambda: axis.count("package") == 2)
            steps = [unwrap_call(package).step for package in await read_mailbox(gateway)]
    assert steps == ["insert", "update"]


async def test_rabbitmq_never_holds_the_content_of_a_call(axis_on_postgresql, connect, monkeypatch):
    allow_calls(axis := axis_on_postgresql)
    monkeypatch.setattr(dossiers, "VERDICT_WAIT_S", 0)
    async with (
        connect(axis) as (_, province, _),
        await aio_pika.connect(axis.settings.amqp.url) as amqp,
    ):
        assert is_success(await province.insert(dossier(ONE)))
        queue = await (await amqp.channel()).get_queue(INTAKE_QUEUE)
        async with queue.iterator(timeout=60) as messages:
            assert len((await anext(messages)).body) < len(province.last_body)


async def test_a_call_that_is_refused_after_its_answer_is_reported_and_tried_again(
    axis_on_postgresql, connect, monkeypatch
):
    allow_calls(axis := axis_on_postgresql, unsigned=[])
    monkeypatch.setattr(dossiers, "VERDICT_WAIT_S", 0)
    async with connect(axis) as (gateway, province, _):
        answer = await province.insert(dossier(ONE))
        assert is_success(answer)
        async with axis.running():
            await axis.verdict(UUID(answer["package_id"]))
        row = json.loads(call(axis, "stuck", "--json").stdout)
        assert (row["package_id"], row["cause"]) == (answer["package_id"], "type.unsigned")
        assert "doctor.calls-refused" in call(axis, "doctor", "--json").stdout
        until = f"{datetime.now(UTC) + timedelta(days=9):%F}"
        call(axis, "policy", "signing", "nghean", "legacy-unsigned", "--until", until, "--why", "x")
        resubmitter = PackageResubmitter(
            engine=axis.engine, amqp=axis.settings.amqp, clock=lambda: datetime.now(UTC)
        )
        async with axis.running():
            await resubmitter.retry_refused_calls()
            await wait_until(lambda: axis.count("delivery"))
        assert await read_states(gateway) == [["2"]]
        assert answer["package_id"] not in call(axis, "stuck", "--json").stdout


async def test_a_dossier_stays_with_its_owner_and_passes_to_a_successor(
    axis_on_postgresql, connect
):
    allow_calls(axis := axis_on_postgresql)
    async with axis.running():
        async with connect(axis) as (_, province, other):
            assert is_success(await province.insert(dossier(ONE), dossier("HS26-3")))
            unlisted = await other.update(dossier("000.00.77.H41-261102-0002"))
            assert unlisted["code"] == "portal.foreign-dossier"
        add_commune(axis, "HS26", "000.00.00.H14")
        assert call(axis, "system", "assign", "khac", "HS26").exit_code == 0
        async with connect(axis) as (_, province, other):
            assert (await other.update(dossier("HS26-3")))["code"] == "portal.foreign-dossier"
            assert is_success(await province.update(dossier("HS26-3", "4")))
        merge(axis)
        async with connect(axis) as (_, _, heir):
            assert is_success(await heir.report(step(ONE), step("HS26-3")))


async def test_a_dossier_continues_after_the_portals_office_is_merged(axis_on_postgresql, connect):
    allow_calls(axis := axis_on_postgresql)
    async with axis.running():
        async with connect(axis) as (_, province, _):
            assert is_success(await province.insert(dossier(ONE)))
        words = "office", "merge", "000.00.00.G22", "--into", "000.00.00.A80", "--basis", "NQ 1"
        merged = call(axis, *words, "--on", f"{datetime.now(UTC) - timedelta(days=1):%F}")
        assert merged.exit_code == 0, merged.output
        async with connect(axis) as (_, province, _):
            assert is_success(await province.report(step(ONE)))
            assert is_duplicate(await province.insert(dossier(ONE)))


async def test_a_grant_covers_dossiers_but_not_documents(axis_on_postgresql, connect):
    allow_calls(axis := axis_on_postgresql)
    commune, province_code = "000.00.09.H41", "000.00.00.H41"
    data = dossier(f"{commune}-261102-0001")
    add_commune(axis, commune, province_code)
    for words in (("system", "add", "xa", "--name", "Xã"), ("system", "assign", "xa", commune)):
        assert call(axis, *words).exit_code == 0
    async with axis.running(), connect(axis) as (_, province, _):
        assert (await province.insert(data))["code"] == "portal.foreign-dossier"
        assert call(axis, "system", "dossiers", "grant", "nghean", province_code).exit_code == 0
        assert is_success(await province.insert(data, madonvi=commune))
        grant = json.loads(call(axis, "system", "dossiers", "list", "--json").stdout)
        assert (grant["system_id"], grant["code"]) == ("nghean", province_code)
        assert (
            json.loads(call(axis, "office", "show", commune, "--json").stdout)["system_id"] == "xa"
        )
        for words, code in (
            (("grant", "xa", "000.00.00.H14"), "portal.grant-foreign"),
            (("revoke", "nghean", commune), "portal.grant-unknown"),
        ):
            assert call(axis, "system", "dossiers", *words).exception.code == code
        assert call(axis, "system", "dossiers", "revoke", "nghean", province_code).exit_code == 0
        assert (await province.update(data))["code"] == "portal.foreign-dossier"
        call(axis, "system", "dossiers", "grant", "nghean", province_code)
    merge(axis)
    assert call(axis, "system", "dossiers", "revoke", "nghean", province_code).exit_code == 0
