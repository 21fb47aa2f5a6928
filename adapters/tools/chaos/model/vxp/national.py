"""Simulate the national axis behind the HTTP client of a VXP link, without the product's code."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from enum import StrEnum
from typing import Final

import httpx

#: Every package of the model has its name in its subject or description.
_NAME: Final = re.compile(rb"\[([a-z]+ \d+)\]")


class NationalSwitch(StrEnum):
    """A way in which the real national axis may differ from the most likely behaviour."""

    KEEPS_BYTES = "does not rebuild packages"
    OBEYS_TO = "obeys the header `to`"
    SHARES_IDS = "has one docId for all recipients of a package"
    SKIPS_UNKNOWN = "skips an unknown recipient instead of refusing the package"
    LISTS_CONFIRMED = "keeps confirmed packages in the received list"
    NO_SENT_LIST = "has no sent list"
    NO_REOPENING = "does not offer a confirmed package again"
    CHECKS_OWNER = "refuses the docIds of offices that are registered for another system"
    HTTP_REFUSALS = "refuses with HTTP status 400"
    FORGETS_OFFICE = "does not know the agency"
    IS_DOWN = "is down"


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficePackage:
    """A package as its sender means it."""

    name: str
    sender: str
    to: tuple[str, ...]
    is_status: bool
    sign: str
    subject: str
    body: bytes


@dataclass(slots=True, kw_only=True)
class NationalCopy:
    """One package for one recipient."""

    package: OfficePackage
    to: str
    doc_id: str
    upload_id: str | None  #: None if another system has sent it
    at: datetime
    status: str = "initial"
    is_downloaded: bool = False  #: by the link


class NationalRefusalError(Exception):
    """The national axis refuses a request with the error number in the first argument."""


def read_package_name(body: bytes) -> str:
    """Return the name of one of the model's packages."""
    found = _NAME.search(body)
    return found[1].decode() if found else "a damaged package"


@dataclass(slots=True, kw_only=True)
class SimulatedNationalAxis:
    """A national axis that gives each copy to the system for which its office is registered now."""

    clock: Callable[[], datetime]
    agency: str  #: the office that it can forget
    registered: set[str]  #: the offices of the province's system
    packages: dict[str, OfficePackage] = field(default_factory=dict)
    copies: list[NationalCopy] = field(default_factory=list)
    switches: set[NationalSwitch] = field(default_factory=set)
    #: an operation whose requests fail, and whether they are executed first
    failure: tuple[str, bool] | None = None

    def post(self, package: OfficePackage, to: Sequence[str], *, is_upload: bool = False) -> str:
        """Make a copy of a package for each recipient, and return the sender's id for it."""
        key, is_shared = f"id{len(self.copies)}", NationalSwitch.SHARES_IDS in self.switches
        self.copies += [
            NationalCopy(
                package=package,
                to=code,
                doc_id=f"{key}-{0 if is_shared else place}",
                upload_id=key if is_upload else None,
                at=self.clock(),
            )
            for place, code in enumerate(to)
        ]
        return key

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        """Answer a request of the link, or fail as the network would."""
        operation = request.url.path[1:]
        if NationalSwitch.IS_DOWN in self.switches:
            raise httpx.ConnectError("connection refused")
        if operation == "getSentEdocList" and NationalSwitch.NO_SENT_LIST in self.switches:
            return httpx.Response(404)
        values = {name.removeprefix("xroadvnpt-"): text for name, text in request.headers.items()}
        response = None
        try:
            if self.failure != (operation, False):
                response = self._execute(operation, values, request.content)
        except NationalRefusalError as refusal:
            status = 400 if NationalSwitch.HTTP_REFUSALS in self.switches else 200
            response = httpx.Response(status, json={"status": "FAIL", "ErrorCode": refusal.args[0]})
        if response is None or self.failure == (operation, True):
            raise httpx.ReadError("connection reset")
        return response

    def _execute(self, operation: str, values: Mapping[str, str], body: bytes) -> httpx.Response:
        result: dict[str, object] = {}
        if operation == "sendEdoc":
            result["DocId"] = self._upload(self.packages[read_package_name(body)], values)
        elif operation == "downloadEdoc":
            return httpx.Response(200, content=self._download(values["docid"]))
        elif operation == "getEdoc":
            result["data"] = base64.b64encode(self._download(values["docid"])).decode()
        elif operation == "updateStatus":
            if values["status"] == "initial" and NationalSwitch.NO_REOPENING in self.switches:
                raise NationalRefusalError("21")
            for copy in self._find_copies(values["docid"]):
                if copy.is_downloaded or values["status"] != "initial":
                    copy.status = values["status"]
        else:
            result["data"] = self._list_rows(values, is_sent=operation == "getSentEdocList")
        return httpx.Response(200, json={"status": "OK", "ErrorCode": "0"} | result)

    def _upload(self, package: OfficePackage, values: Mapping[str, str]) -> str:
        if package.sender not in self.registered:
            raise NationalRefusalError("19")
        is_obeyed = "to" in values and NationalSwitch.OBEYS_TO in self.switches
        to = json.loads(values["to"]) if is_obeyed else list(package.to)
        if NationalSwitch.FORGETS_OFFICE in self.switches and self.agency in to:
            to.remove(self.agency)
            if not (to and NationalSwitch.SKIPS_UNKNOWN in self.switches):
                raise NationalRefusalError("18")
        return self.post(package, to, is_upload=True)

    def _find_copies(self, doc_id: str) -> list[NationalCopy]:
        is_strict = self.switches & {NationalSwitch.CHECKS_OWNER, NationalSwitch.SHARES_IDS}
        found = [
            copy
            for copy in self.copies
            if copy.doc_id == doc_id and (copy.to in self.registered or not is_strict)
        ]
        if not found:
            raise NationalRefusalError("21")
        return found

    def _download(self, doc_id: str) -> bytes:
        for copy in self._find_copies(doc_id):
            copy.is_downloaded |= copy.status == "initial"
        body = copy.package.body
        if NationalSwitch.KEEPS_BYTES in self.switches:
            return body
        return body.replace(b"\n", b"\r\n") + f"<!-- {doc_id} -->".encode()

    def _list_rows(self, values: Mapping[str, str], *, is_sent: bool) -> list[dict[str, str]]:
        is_status = values["messagetype"] == "status"
        copies = [copy for copy in self.copies if copy.package.is_status == is_status]
        if is_sent:
            return [
                {"senderDocId": c.upload_id, "fromCode": c.package.sender, "toCode": c.to}
                | {"notation": c.package.sign, "title": c.package.subject, "sendStatus": "done"}
                | {"sentTime": c.at.isoformat(timespec="seconds"), "receiveStatus": c.status}
                for c in copies
                if c.upload_id and values.get("docid", c.upload_id) == c.upload_id
            ]
        return [
            {"docId": c.doc_id, "from": c.package.sender, "to": c.to, "status": c.status}
            | {"created_time": c.at.isoformat(timespec="seconds")}
            for c in copies
            if c.to in self.registered
            if c.status == "initial" or NationalSwitch.LISTS_CONFIRMED in self.switches
        ]
