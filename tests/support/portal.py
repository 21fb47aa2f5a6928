"""A one-stop system with the habits of real clients, and a server that stands in for the Portal."""

from __future__ import annotations

import asyncio
import json
import threading
from collections import defaultdict
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import sqlalchemy as sa
from msgspec import structs

from axis.services.systems.policies import set_signature_policy
from axis.store.engine import transaction
from axis.trust.registry import SignaturePolicy
from tests.support.installation import Installation
from tests.support.messages import activate
from tests.support.vxp_secrets import give_secret

PATH = "/XrdAdapter/RestService/forward/mapi"
DSTCODE = "VN:GOV:000.00.00.G22:vpcpdvcprovider"
PASSWORD = "mat-khau-cua-he-thong-mot-cua"
OFFICE_OF = {"nghean": "000.00.00.H41", "khac": "000.00.00.H14"}
CITIZEN = "Vừ Thị Mỷ"
CATALOGUE_FIELDS = ("TenTTHC", "MaLinhVuc", "TenLinhVuc")


def allow_calls(axis: Installation, *, unsigned=tuple(OFFICE_OF), **settings) -> None:
    """Let the provinces' systems call the Portal, whose office the system ``vpcp`` serves."""
    now = datetime.now(UTC)
    activate(axis, "portal-call", systems=("vpcp",))
    for system in OFFICE_OF:
        give_secret(axis, system, PASSWORD.encode())
    for system in unsigned:
        policy, until = SignaturePolicy.LEGACY_UNSIGNED, now + timedelta(days=1)
        set_signature_policy(axis.engine, system, policy, until=until, reason="test", now=now)
    configure(axis, **settings)


def configure(axis: Installation, **settings) -> None:
    portal = structs.replace(axis.settings.portal, **settings)
    axis.settings = structs.replace(axis.settings, portal=portal)


async def wait_until(condition: Callable[[], object], timeout_s: float = 60) -> None:
    async with asyncio.timeout(timeout_s):
        while not condition():
            await asyncio.sleep(0.05)


def dump_database(axis: Installation) -> str:
    with transaction(axis.engine) as connection:
        return " ".join(
            value.decode(errors="replace") if isinstance(value, bytes) else str(value)
            for table in sa.inspect(connection).get_table_names()
            for row in connection.execute(sa.table(table, sa.literal_column("*")).select())
            for value in row
        )


def code_of(number: int, system: str = "nghean") -> str:
    return f"{OFFICE_OF[system]}-261102-{number:04d}"


def dossier(code: str, state: object = "2", **fields) -> dict:
    return {
        "MaHoSo": code,
        "MaTTHC": "2.000815",
        "TenTTHC": "Chứng thực bản sao",
        "MaLinhVuc": "G15-TP08",
        "TenLinhVuc": "Chứng thực",
        "ChuHoSo": CITIZEN,
        "LoaiDoiTuong": "1",
        "NgayTiepNhan": "20261102091500",
        "NgayHenTra": "",
        "TrangThaiHoSo": state,
        "HinhThuc": "0",
        "DonViXuLy": "Trung tâm Phục vụ hành chính công",
        **fields,
    }


def step(code: str, state: str = "4", **fields) -> dict:
    return {
        "MaHoSo": code,
        "NguoiXuLy": "Hoàng Văn Tư",
        "ThoiDiemXuLy": "20261102101000",
        "NoiDungXuLy": f"Kiểm tra giấy tờ của {CITIZEN}",
        "TrangThai": state,
        **fields,
    }


def is_success(answer: dict) -> bool:
    return answer["error_code"] == "0" and "thành công" in answer["message"]


def is_duplicate(answer: dict) -> bool:
    return answer["error_code"] in ("0", "3", "-3") and "đã tồn tại" in answer["message"]


class OneStopSystem:
    """A client that, like the real ones, reads only answers with status 200."""

    def __init__(self, http: httpx.AsyncClient, system: str = "nghean") -> None:
        self.http, self.system, self.session = http, system, ""
        self.last_body = b""

    async def post(self, name: str, body: bytes, dstcode: str | None = DSTCODE) -> dict:
        self.last_body = body
        headers = {"content-type": "application/json"} | ({"dstcode": dstcode} if dstcode else {})
        response = await self.http.post(f"{PATH}/{name}", content=body, headers=headers)
        assert response.status_code == 200
        return response.json()

    async def log_in(self, password: str = PASSWORD) -> dict:
        credentials = {"username": self.system, "password": password}
        answer = await self.post("login", json.dumps(credentials).encode())
        self.session = answer.get("session", "")
        return answer

    def encode(self, service: str, **fields) -> bytes:
        call = {"session": self.session, "madonvi": OFFICE_OF[self.system], "service": service}
        return json.dumps(call | fields, ensure_ascii=False).encode()

    async def call(self, service: str, **fields) -> dict:
        return await self.post("g", self.encode(service, **fields))

    async def insert(self, *dossiers: dict, **fields) -> dict:
        return await self.call("DongBoHoSoMC", isUpdating="False", data=dossiers, **fields)

    async def update(self, *dossiers: dict) -> dict:
        return await self.call("DongBoHoSoMC", isUpdating="True", data=dossiers)

    async def report(self, *steps: dict) -> dict:
        return await self.call("CapNhatTienDoHoSoMC", data=steps)

    async def look_up(self, code: str) -> list:
        return (await self.call("TraCuuHoSo", mahoso=code))["result"]

    async def synchronize_after_lookup(self, data: dict, steps: list[dict]) -> None:
        """Ask whether the dossier exists, send it, and then send its latest step."""
        assert "result" not in await self.call("LayThuTuc", maTTHC=data["MaTTHC"])
        data = data | {"TenTTHC": "", "MaLinhVuc": "", "TenLinhVuc": ""}
        send = self.update if await self.look_up(data["MaHoSo"]) else self.insert
        assert (await send(data))["error_code"] == "0"
        assert (await self.report(steps[-1]))["error_code"] == "0"

    async def synchronize_by_insert(self, data: dict, steps: list[dict]) -> None:
        """Add the dossier, update it if that is refused, and then send all its steps."""
        answer = await self.insert(data)
        assert is_success(await self.update(data) if is_duplicate(answer) else answer)
        assert is_success(await self.report(*steps))


class QueueingSystem(OneStopSystem):
    """A client that, like OpenCPS, drops all later messages about a dossier after any refusal."""

    async def publish(self, code: str, states: str, **fields) -> None:
        """Send a dossier once for each state, each time followed by the step to that state."""
        for number, state in enumerate(states):
            found = (await self.call("LayThuTuc", maTTHC="2.000815")).get("result", [{}])[0]
            names = {name: found.get(name.upper(), "") for name in CATALOGUE_FIELDS}
            received = {"NgayTiepNhan": ""} if state == "1" else {}
            send = self.update if await self.look_up(code) else self.insert
            answer = await send(dossier(code, state, **names | received | fields))
            assert is_success(answer), answer
            answer = await self.report(step(code, state, ThoiDiemXuLy=f"2026110210{number:02}00"))
            assert is_success(answer), answer
            fields = {}


class StandInPortal:
    """A server that behaves as clients expect the Portal to. No real Portal was available."""

    def __init__(self) -> None:
        self.calls: list[dict] = []  #: the accepted calls
        self.bodies: list[bytes] = []
        self.dossiers: set[str] = set()
        self.sessions: set[str] = set()
        self.logins = self.dropped = 0
        self.is_down = False
        #: may return an HTTP status or an answer to give instead of accepting a call
        self.intercept: Callable[[dict], int | dict | None] = lambda call: None
        #: whether to close the connection after processing a call, instead of answering
        self.loses_answer: Callable[[dict], bool] = lambda call: False
        self.other_calls: list[dict] = []  #: the calls of the services that are not about dossiers
        self._lock = threading.Lock()
        portal = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["content-length"]))
                with portal._lock:
                    if portal.is_down:
                        portal.dropped += 1
                        return
                    answer = portal._answer(self.path, self.headers["dstcode"], body)
                    if portal.loses_answer(json.loads(body)):
                        return
                self.send_response(answer if isinstance(answer, int) else 200)
                self.end_headers()
                self.wfile.write(json.dumps(answer).encode())

            def log_message(self, *arguments) -> None:
                pass

        class Server(ThreadingHTTPServer):
            request_queue_size = 128

        self._server = Server(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_port}{PATH}"
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def close(self) -> None:
        self._server.shutdown()
        self._server.server_close()

    def list_history(self) -> dict[str, list[tuple[str, ...]]]:
        """Return each dossier's calls as tuples of ``isUpdating`` or ``steps``, and the states."""
        history = defaultdict(list)
        for call in list(self.calls):
            states = (item.get("TrangThaiHoSo") or item["TrangThai"] for item in call["data"])
            history[call["data"][0]["MaHoSo"]].append((call.get("isUpdating", "steps"), *states))
        return dict(history)

    def _answer(self, path: str, dstcode: str, body: bytes) -> int | dict:
        call = json.loads(body)
        if path == f"{PATH}/login":
            if call != {"username": "truc", "password": PASSWORD}:
                return {"error_code": "-1", "message": "Sai mật khẩu"}
            self.logins += 1
            self.sessions.add(session := f"phien-{self.logins}")
            return {"error_code": "0", "session": session}
        if (path, dstcode) != (f"{PATH}/g", DSTCODE):
            return 404
        if call["session"] not in self.sessions:
            return {"error_code": "-7", "message": "Phiên đã hết hạn"}
        if (answer := self.intercept(call)) is not None:
            return answer
        if call["service"] not in ("DongBoHoSoMC", "CapNhatTienDoHoSoMC"):
            self.other_calls.append(call)
            return {"error_code": "0", "result": [{n.upper(): n for n in CATALOGUE_FIELDS}]}
        codes = {item["MaHoSo"] for item in call["data"]}
        if call.get("isUpdating") != "False" and codes - self.dossiers:
            return {"error_code": "-4", "message": "Không tìm thấy hồ sơ"}
        if call.get("isUpdating") == "False" and codes & self.dossiers:
            return {"error_code": "3", "message": "Hồ sơ đã tồn tại"}
        self.dossiers |= codes
        self.calls.append(call)
        self.bodies.append(body)
        return {"error_code": "0", "message": "Thành công"}
