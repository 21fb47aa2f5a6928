"""Shared code of the example systems: read the settings, send payloads, receive deliveries."""

from __future__ import annotations

import sys
import tomllib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from xml.sax.saxutils import escape

from axis_client.values import Delivery, Received

from axis.envelope.types.compose import MessageAttachmentFile, wrap_payload
from axis.trust.sign import Signer, sign_package
from axis_client import Client, ProblemError, Trust

#: Seconds that a program waits for further deliveries before it ends.
IDLE_S = 1.0


@dataclass(frozen=True)
class Office:
    """An office's system that is connected to an axis."""

    code: str
    client: Client
    signer: Signer
    folder: Path

    def send(self, payload: str, type_id: str, files: Sequence[MessageAttachmentFile] = ()) -> str:
        """Send a payload; return ``accepted``, ``waiting``, or the code of the refusal.

        Sending the same content again is safe: the axis answers that it has it.
        """
        name, _, version = type_id.partition("/")
        package = wrap_payload(payload.encode(), name, version, files)
        return self.send_package(sign_package(package, self.signer))

    def send_package(self, package: bytes) -> str:
        """Send a signed package; return ``accepted``, ``waiting``, or the code of the refusal."""
        try:
            return self.client.submit(package).state
        except ProblemError as refusal:
            if refusal.code == "order.revision-known":
                return "accepted"
            print(f"  {refusal.code}: {refusal.problem.title}", file=sys.stderr)
            return refusal.code

    def take(self) -> Iterator[tuple[Delivery, Received]]:
        """Yield all waiting deliveries with their verified packages.

        A delivery is confirmed when the caller asks for the next one; it does not come again then.
        """
        for delivery in self.client.mailbox(wait_s=IDLE_S, forever=False):
            yield delivery, self.client.fetch(delivery, folder=self.folder)
            self.client.confirm(delivery)


@contextmanager
def opened(settings_file: str) -> Iterator[Office]:
    """Connect the office of a settings file; paths in it are relative to the file."""
    place = Path(settings_file)
    settings = tomllib.loads(place.read_text(encoding="utf-8"))
    beside = place.parent

    def path(name: str) -> Path:
        return beside / str(settings[name])

    signer = Signer.load(path("certificate"), path("key"))
    folder = path("folder")
    folder.mkdir(parents=True, exist_ok=True)
    with Client(
        settings["url"],
        token=path("token_file").read_text(encoding="ascii").strip(),
        trust=Trust(anchors=path("anchors"), offices=[settings["code"]]),
        signer=signer,
    ) as client:
        yield Office(settings["code"], client, signer, folder)


def element(name: str, value: object, **attributes: str) -> str:
    """Return an XML element; an empty string if ``value`` is None."""
    if value is None:
        return ""
    written = "".join(f' {key}="{escape(text)}"' for key, text in attributes.items())
    return f"<{name}{written}>{escape(str(value))}</{name}>"
