"""A running axis with the shipped timings, whose supporting services can each be made to fail."""

from __future__ import annotations

import asyncio
import json
import os
import re
import select
import socket
import threading
from collections import Counter
from contextlib import ExitStack, closing, suppress
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import urlsplit

import httpx
import msgspec
from msgspec.structs import replace

from axis.operations.embedded.ports import find_free_ports
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import load_log_signer
from tests.support import mail_server, national_axis, portal, witness
from tests.support.admin_console import open_admin_console
from tests.support.clamd import open_clamd_folder, running_clamd
from tests.support.commands import call
from tests.support.crl_server import Site
from tests.support.documents import G22, H14, document, package
from tests.support.mailbox import wait_for
from tests.support.outgoing_proxy import run_proxy
from tests.support.running_axis import add_tokens
from tests.support.serving import serving
from tests.support.time_stamp_authority import DevelopmentTsa
from tests.support.webhook_endpoint import endpoint_at

HTTP_REFUSAL = b"HTTP/1.1 503 Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"


class Gate:
    """A port in front of a server. Connections are refused until the first ``switch``."""

    def __init__(self, target: int | str, refusal: bytes) -> None:
        self._target, self._refusal, self._mode = target, refusal, "absent"
        self._listener = socket.socket()
        self._listener.bind(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]

    def switch(self, mode: str) -> None:
        was_absent, self._mode = self._mode == "absent", mode
        if was_absent and mode != "absent":
            self._listener.listen()
            threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        with self._listener, suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with suppress(OSError):
            while client := self._listener.accept()[0]:
                threading.Thread(target=self._serve, args=[client], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        is_unix = isinstance(self._target, str)
        server = socket.socket(socket.AF_UNIX if is_unix else socket.AF_INET)
        with client, server, suppress(OSError):
            if self._mode == "working":
                server.connect(self._target if is_unix else ("127.0.0.1", self._target))
            while self._mode == "working":
                for source in select.select([client, server], [], [], 1)[0]:
                    if not (piece := source.recv(65536)):
                        return
                    (server if source is client else client).sendall(piece)
            if self._mode == "refusing":
                client.sendall(self._refusal)
                client.shutdown(socket.SHUT_WR)
            while client.recv(65536):
                pass


class Share:
    """A backup folder whose test file blocks or fails. The deployment tests use a real mount."""

    def __init__(self, path: Path) -> None:
        self._path, self._away = path, path.with_name("unmounted")
        self._probe = path / "files/.probe"

    def switch(self, mode: str) -> None:
        if self._away.exists():
            self._away.rename(self._path)
        if self._probe.is_fifo():
            os.close(os.open(self._probe, os.O_RDWR))
        if self._probe.is_dir():
            self._probe.rmdir()
        self._probe.unlink(missing_ok=True)
        if mode == "absent":
            self._path.rename(self._away)
        elif mode != "working":
            (os.mkfifo if mode == "hanging" else os.mkdir)(self._probe)


class SupportedAxis:
    """``services`` has a switch for each row of the manual's table."""

    def __init__(self, axis, stack: ExitStack, *, has_proxy: bool) -> None:
        self.axis, self._stack, self._home = axis, stack, Path(axis.settings.home)
        self.services = {"Backup share": Share(self._home.with_name("backup"))}
        self._packages, self._fetched = [], []
        self._session = open_admin_console(axis).sign_in("hoa").session
        create_notary_key(axis.settings.path(axis.settings.notary.key))
        self._tokens = add_tokens(axis, "vpcp", "khac")
        portal.allow_calls(axis)
        port, metrics_port, smtp_port = find_free_ports(3)
        self._configure("gateway", port=port)
        self._configure("metrics", port=metrics_port)
        self._http = httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False)
        stack.enter_context(self._http)
        self._call("system", "set", "nghean", "--receives-by", "poll")
        self._start_recipients(smtp_port)
        self._start_trust_services()
        self._start_national_services()
        url = self._guard("Outgoing proxy", stack.enter_context(run_proxy()).url)
        self._configure("proxy", url=url if has_proxy else "none")
        self._home.with_name("backup").mkdir()
        self._configure("backup", path=str(self._home.with_name("backup")))
        for words in (["init"], ["backup"], ["backup", "verify"]):
            self._call(*words)
        # These are about the short-lived credentials of the test installation.
        for name in ("peer-policy", "policy-ends", "token-ends", "trial-authority"):
            self._call("alert", "silence", f"doctor.{name}", "--for", "1d")

    def _configure(self, section: str, **values) -> None:
        changed = replace(getattr(self.axis.settings, section), **values)
        self.axis.settings = replace(self.axis.settings, **{section: changed})

    def _call(self, *words: str) -> None:
        result = call(self.axis, *words)
        assert result.exit_code == 0, (words, result.output, result.exception)

    def _write_secret(self, name: str, text: str) -> str:
        (path := self._home / name).write_text(text)
        path.chmod(0o600)
        return str(path)

    def _add_gate(self, name: str, target: int | str, refusal: bytes) -> int:
        self.services[name] = self._stack.enter_context(closing(Gate(target, refusal)))
        return self.services[name].port

    def _guard(self, name: str, url: str) -> str:
        port, refusal = urlsplit(url).port, b"" if url.startswith("https") else HTTP_REFUSAL
        return url.replace(f":{port}", f":{self._add_gate(name, port, refusal)}")

    def _start_recipients(self, smtp_port: int) -> None:
        self._endpoint = self._stack.enter_context(endpoint_at(self._home))
        self._inbox = mail_server.Inbox(port=smtp_port)
        self._stack.enter_context(mail_server.mail_server(self._home / "endpoint.pem", self._inbox))
        self._configure("courier", allow=("127.0.0.1/32",), ca="endpoint-ca.pem")
        self._configure(
            "alerts",
            webhooks=(self._guard("Alert webhook", self._endpoint.url),),
            mail_to=("truc@example.vn",),
            smtp_host="127.0.0.1",
            smtp_port=self._add_gate("Mail server", smtp_port, b"421 Service not available\r\n"),
            smtp_user=mail_server.USER.decode(),
            smtp_password=self._write_secret("smtp.password", mail_server.PASSWORD.decode()),
            smtp_ca="endpoint-ca.pem",
        )

    def _start_trust_services(self) -> None:
        enter, folder = self._stack.enter_context, self._home.parent
        signer = load_log_signer(self.axis.settings, datetime.now(UTC).year)
        url = self._guard("Witness", enter(closing(witness.Served(folder, logs=[signer]))).url)
        self._configure("notary", witnesses=(f"{url} {witness.SIGNER.verifier}",), witness_quorum=1)
        tsa = enter(DevelopmentTsa(folder / "tsa"))
        url = self._guard("Timestamp authority", tsa.url)
        self._configure("notary", tsa_url=url, tsa_roots=str(tsa.roots))
        site = enter(closing(Site()))
        site.files = {f"/{p.name}": p.read_bytes() for p in (self._home / "certs/crls").iterdir()}
        url = self._guard("Revocation server", site.url)
        self._configure("trust", crl_urls=tuple(url + path for path in site.files))
        _, scanner = enter(running_clamd(enter(open_clamd_folder())))
        port = self._add_gate("Virus scanner", scanner, b"")
        self._configure("attachments", clamd=f"127.0.0.1:{port}")

    def _start_national_services(self) -> None:
        offices = [{"code": code, "name": code} for code in (G22, H14)]
        nation = self._stack.enter_context(national_axis.NationalAxis({G22, H14}, offices))
        self._call(
            *("peer", "add", "vdxp", "--protocol", "vxp", "--system-id", national_axis.SYSTEM),
            *("--url", self._guard("National axis (VDXP)", nation.url)),
            *("--secret-file", self._write_secret("vdxp.secret", national_axis.SECRET)),
        )
        self._portal = self._stack.enter_context(closing(portal.StandInPortal()))
        self._configure(
            "portal",
            forward_url=self._guard("Portal", self._portal.url),
            forward_system="vpcp",
            forward_user="truc",
            forward_password_file=self._write_secret("portal.password", portal.PASSWORD),
        )

    def start(self) -> None:
        config = self._write_secret("serve.toml", msgspec.toml.encode(self.axis.settings).decode())
        self._stack.enter_context(serving(self._home, AXIS_CONFIG=config))
        wait_for(self._is_ready, 300)

    def _is_ready(self) -> bool:
        with suppress(httpx.TransportError):
            return self._http.get("/ready").is_success
        return False

    def does_console_answer(self) -> bool:
        page = self._http.get("/console/", headers={"cookie": f"axis-console={self._session}"})
        return page.status_code == 200 and self._is_ready()

    def _request(self, system: str, method: str, path: str, **options) -> httpx.Response:
        headers = {"authorization": f"Bearer {self._tokens[system]}"}
        headers |= {"content-type": "application/vnd.edxml+xml"} if options else {}
        return self._http.request(method, path, headers=headers, **options).raise_for_status()

    def send(self) -> None:
        """Send a local document, and a dossier for the Portal."""
        number = len(self._packages) + 1
        content = b"%%PDF-1.4 letter %d" % number
        self._packages += [self.axis.sign(G22, package(document(number, to=(H14,)), content))]
        self._request("vpcp", "POST", "/v1/packages", content=self._packages[-1])

        async def synchronise() -> None:
            options = {"base_url": self._http.base_url, "timeout": 60, "trust_env": False}
            async with httpx.AsyncClient(**options) as http:
                await (system := portal.OneStopSystem(http)).log_in()
                assert portal.is_success(
                    await system.insert(portal.dossier(portal.code_of(number)))
                )

        asyncio.run(synchronise())

    def have_documents_arrived(self) -> bool:
        for item in self._request("khac", "GET", "/v1/mailbox?wait=1").json()["items"]:
            path = f"/v1/deliveries/{item['delivery_id']}"
            self._fetched.append(self._request("khac", "GET", f"{path}/body").content)
            self._request("khac", "POST", f"{path}/confirm")
        return sorted(self._fetched) == sorted(self._packages)

    def have_dossiers_arrived(self) -> bool:
        return len(self._portal.dossiers) == len(self._packages)

    def list_alarms(self) -> list[dict]:
        rows = map(json.loads, call(self.axis, "alert", "list", "--json").stdout.splitlines())
        return [row for row in rows if not row["silenced"]]

    def count_notifications(self) -> tuple[Counter, Counter]:
        """Count each kind and code that has arrived by mail, and at the webhook."""
        return Counter(
            (mail["X-Axis-Kind"], code)
            for mail in self._inbox.mails
            for code in re.findall(r"(?m)^  (\S+) · ", mail.get_content())
        ), Counter(
            (notice["type"].removeprefix("alert."), alarm["code"])
            for notice in self._endpoint.notices
            for alarm in notice["alarms"]
        )
