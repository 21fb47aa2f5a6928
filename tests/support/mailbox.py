"""Run an agent in a thread, and use its web mailbox without a browser."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from uuid import uuid4

import httpx
from cryptography.hazmat.primitives.serialization import Encoding
from lxml import html

from adapters.agent.folders import AgentFolders
from adapters.agent.run import OfficeAgent
from adapters.agent.web.routes import build_mailbox_routes
from adapters.agent.web.server import serve_mailbox
from adapters.agent.web.sessions import create_signin_link
from adapters.tools.signed_pdfs import create_pdf
from axis.errors import AxisError
from axis.trust.keys import write_key
from axis.trust.pki import KeyKind, init_authority, issue_certificate

#: Settings with which an agent reacts and stops quickly.
QUICK = {"poll_s": 0.5, "look_s": 0.1, "track_s": 0.3}
#: It must be readable. Otherwise Chromium's viewer opens an error dialog about a second after the
#: page has loaded, which takes the focus from the field that a test is filling.
PDF = create_pdf("Công văn")


def wait_for(find, timeout_s: float = 60):
    """Return the first true result of a function."""
    end = time.monotonic() + timeout_s
    while not (found := find()):
        assert time.monotonic() < end, "the condition was not met in time"
        time.sleep(0.05)
    return found


def wait_for_link(home: Path) -> str:
    def find() -> str | None:
        with suppress(AxisError):
            return create_signin_link(AgentFolders(home))

    return wait_for(find)


class ImpatientAgent(OfficeAgent):
    """An agent that notices an outage without retrying for 20 seconds first."""

    def create_client(self, spool, *, patience_s=1.0):
        return super().create_client(spool, patience_s=patience_s)


class Clerk:
    """A signed-in user of a mailbox."""

    def __init__(self, http: httpx.Client, home: Path) -> None:
        self.http, self.home = http, home
        self.token = self.page("/compose").xpath("//input[@name='form']/@value")[0]

    def page(self, path: str) -> html.HtmlElement:
        return parse(self.http.get(path).raise_for_status())

    def post(self, path: str, **fields: str) -> httpx.Response:
        return self.http.post(path, data={"form": self.token, **fields})

    def upload(self, draft: str, name: str, content) -> httpx.Response:
        headers = {"x-form-token": self.token}
        return self.http.post(
            f"{draft}/files", params={"name": name}, content=content, headers=headers
        )

    def draft(self, files: dict | None = None, **fields: str) -> httpx.Response:
        """Fill in the compose form, and return its preview or its error."""
        path = f"/drafts/{uuid4().hex}"
        for name, content in ({"van-ban.pdf": PDF} if files is None else files).items():
            self.upload(path, name, content).raise_for_status()
        usual = {"sign": "15/BC-UBND", "subject": "Báo cáo quý", "signer": "Nguyễn Văn Mẫu"}
        return self.post(path, **usual | {"type_name": "Báo cáo"} | fields)

    def confirm(self, preview: httpx.Response, **fields: str) -> httpx.Response:
        assert preview.status_code == 200, get_error(preview)
        (version,) = parse(preview).xpath("//input[@name='version']/@value")
        return self.post(preview.url.path.replace("/preview", "/send"), version=version, **fields)

    def send(self, files: dict | None = None, **fields: str) -> str:
        """Send a document and return the path of its page."""
        return self.confirm(self.draft(files, **fields)).raise_for_status().url.path

    def list(self, register: str, text: str = "") -> list[str]:
        return parse(self.http.get(register, params={"q": text})).xpath("//tbody/tr/th/a/@href")

    def wait_for_documents(self, count: int, register: str = "/incoming") -> list[str]:
        return wait_for(lambda: found if len(found := self.list(register)) >= count else None)

    def states(self, path: str) -> list[str]:
        return self.page(path).xpath("//dl//@data-state")

    def wait_for_state(self, path: str, *states: str) -> None:
        wait_for(lambda: self.states(path) == list(states))


def parse(response: httpx.Response) -> html.HtmlElement:
    return html.fromstring(response.text)


def get_error(response: httpx.Response) -> str:
    return parse(response).xpath("string(//*[@id='error']//small)")


@contextmanager
def run_agent(agent: OfficeAgent) -> Iterator[None]:
    stop = threading.Event()
    thread = threading.Thread(target=agent.run, args=(stop,), name="agent under test")
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@contextmanager
def sign_in(home: Path) -> Iterator[Clerk]:
    link = wait_for_link(home)
    origin = link.partition("/open")[0]
    with httpx.Client(
        base_url=origin, headers={"origin": origin}, follow_redirects=True, timeout=120
    ) as http:
        http.get(link).raise_for_status()
        yield Clerk(http, home)


@contextmanager
def open_mailbox(home: Path, kind: type[OfficeAgent] = OfficeAgent) -> Iterator[Clerk]:
    with run_agent(kind(home)), sign_in(home) as clerk:
        yield clerk


@contextmanager
def serve_offline(home: Path) -> Iterator[OfficeAgent]:
    """Serve the mailbox of an agent whose workers do not run, so that it needs no axis."""
    if not (home / "agent.toml").exists():
        now = datetime.now(UTC)
        init_authority(home / "trust", name="Test", now=now)
        key, certificate = issue_certificate(
            home / "trust", name="H41", code="H41", now=now, kind=KeyKind.P256
        )
        (home / "keys").mkdir()
        write_key(home / "keys/office.key", key)
        (home / "keys/office.pem").write_bytes(certificate.x509.public_bytes(Encoding.PEM))
        (home / "agent.toml").write_text('url = "https://axis.invalid"\noffice = "H41"\n')
    agent = OfficeAgent(home)
    with serve_mailbox(agent.places, build_mailbox_routes(), agent):
        yield agent
