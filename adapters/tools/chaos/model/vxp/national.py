"""Stand in for the national axis, in the model and in the tests, without the product's code.

It keeps duplicates, returns a client's own packages, and offers each copy to the system for which
its office is registered now. Everything that is not known about the real axis is a switch of
:class:`NationalBehaviour`.
"""

from __future__ import annotations

import base64
import hashlib
import json
import re
import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta, timezone
from functools import cached_property, partial
from typing import Any, Final

from lxml import etree

_OTHER_WORDS: Final = {"initial": "CHUA_NHAN", "done": "DA_NHAN", "fail": "LOI"}
_Values = Mapping[str, str]
_Result = dict[str, Any]


@dataclass(frozen=True)
class NationalBehaviour:
    """One answer to each open question. The defaults are the most likely answers."""

    rebuilds: bool = True  #: every copy is rewritten
    obeys_to: bool = False  #: the header ``to`` replaces the recipients that the package names
    skips_unknown: bool = False  #: a package with an unknown recipient reaches the others
    lists_confirmed: bool = False  #: the received list keeps confirmed rows, with their state
    has_count: bool = True  #: ``countReceiveEdoc`` exists
    refusal_status: int = 200  #: 400 has the usual JSON; 403 and 413 have a proxy's page
    sent_list: str = "guide"  #: "guide", "other-words" or "missing"
    lists_both_codes: bool = False  #: a long code such as 000.00.00.G12 is also listed as G12
    shares_ids: bool = False  #: one docId stands for all recipients of a package
    reopens: bool = True  #: the status ``initial`` offers a confirmed copy again
    checks_owner: bool = False  #: the docId of another system's office is refused


#: The most likely behaviour, and each single deviation from it.
BEHAVIOURS: Final[Mapping[str, Mapping[str, Any]]] = {
    "default": {},
    "keeps-bytes": {"rebuilds": False},
    "obeys-to": {"obeys_to": True},
    "shares-ids": {"shares_ids": True},
    "skips-unknown": {"skips_unknown": True},
    "lists-confirmed": {"lists_confirmed": True},
    "no-sent-list": {"sent_list": "missing"},
    "no-reopening": {"reopens": False},
    "checks-owner": {"checks_owner": True},
    "refuses-400": {"refusal_status": 400},
    "refuses-403": {"refusal_status": 403},
    "refuses-413": {"refusal_status": 413},
    "other-words": {"sent_list": "other-words"},
    "no-count": {"has_count": False},
    "both-codes": {"lists_both_codes": True},
}


@dataclass
class NationalCopy:
    """One package for one recipient."""

    id: str
    sent_id: str
    original: bytes  #: as the sender uploaded it
    write: Callable[[bytes], bytes]
    kind: str
    sender: str
    to: str
    number: str
    subject: str
    at: str
    is_from_client: bool
    status: str = "initial"
    is_reported: bool = False  #: by the client

    @cached_property
    def body(self) -> bytes:
        """The bytes that the recipient downloads."""
        return self.write(self.original)


class NationalRefusalError(Exception):
    """A refusal, with its error number and description."""


def _shorten(code: str) -> str:
    return code.removeprefix("000.00.00.")


@dataclass
class SimulatedNationalAxis:
    """The national axis as one client sees it."""

    client_offices: set[str]  #: the offices that are registered for the client
    offices: list[dict[str, str]] = field(default_factory=list)  #: the office list
    behaviour: NationalBehaviour = field(default_factory=NationalBehaviour)
    copies: dict[str, NationalCopy] = field(default_factory=dict)
    #: offices that exist although the office list lacks them, and offices that do not exist
    unlisted: set[str] = field(default_factory=lambda: {"G22", "G17", "A80"})
    unknown: set[str] = field(default_factory=set)
    clock: Callable[[], datetime] = field(default_factory=lambda: partial(datetime.now, UTC))
    _lock: threading.RLock = field(default_factory=threading.RLock)

    def choose_writer(self, doc_id: str) -> Callable[[bytes], bytes]:
        """Return the function that writes a copy. This one changes only white space."""
        if not self.behaviour.rebuilds:
            return bytes
        return lambda body: body.replace(b"\n", b"\r\n") + b" " * (int(doc_id, 16) // 16 + 1)

    def post(
        self,
        body: bytes,
        *,
        is_from_client: bool = False,
        like: bytes = b"",
        to: Sequence[str] = (),
    ) -> str:
        """Accept a package. ``like`` provides the header for bytes that are passed on unread."""
        tree = etree.fromstring(like or body, etree.XMLParser(huge_tree=True))

        def read(path: str) -> list[str]:
            found = tree.iterfind(".//{*}" + path.replace("/", "/{*}"))
            return [element.text.strip() for element in found if element.text]

        sender = [*read("MessageHeader/From/OrganId"), *read("Status/From/OrganId")][0]
        is_status = bool(read("StatusCode"))
        recipients = read("ResponseFor/OrganId") if is_status else read("MessageHeader/To/OrganId")
        recipients = list(to) if to and self.behaviour.obeys_to else recipients
        number = (
            read("ResponseFor/Code") if is_status else read("CodeNumber") + read("CodeNotation")
        )
        subject, at = "".join(read("MessageHeader/Subject")), self.clock()
        if is_from_client:
            recipients = self._check_addresses(sender, recipients)
        with self._lock:
            first = f"{len(self.copies):023x}"
            for code in recipients:
                key = f"{len(self.copies):023x}b"
                doc_id = f"{first}b" if self.behaviour.shares_ids else key
                self.copies[key] = NationalCopy(
                    id=doc_id,
                    sent_id=f"{first}a",
                    original=body,
                    write=bytes if like else self.choose_writer(doc_id),
                    kind="status" if is_status else "edoc",
                    sender=sender,
                    to=code,
                    number="/".join(number),
                    subject=subject,
                    at=f"{at.astimezone(timezone(timedelta(hours=7))):%Y-%m-%d %H:%M:%S}",
                    is_from_client=is_from_client,
                )
        return f"{first}a"

    def _check_addresses(self, sender: str, recipients: list[str]) -> list[str]:
        if _shorten(sender) not in map(_shorten, self.client_offices):
            raise NationalRefusalError("19", "Don vi gui khong dang ky")
        codes = {*self.client_offices, *self.unlisted, *(row["code"] for row in self.offices)}
        known = set(map(_shorten, codes)) - set(map(_shorten, self.unknown))
        reached = [code for code in recipients if _shorten(code) in known]
        if not reached or (reached != recipients and not self.behaviour.skips_unknown):
            raise NationalRefusalError("18", "Don vi nhan khong ton tai")
        return reached

    def select(self, **values: object) -> list[NationalCopy]:
        """Return the copies that have the given values, oldest first."""
        with self._lock:
            return [c for c in self.copies.values() if values.items() <= vars(c).items()]

    def select_registered(self, **values: object) -> list[NationalCopy]:
        """Return those of the selected copies that are for the client's offices."""
        ours = set(map(_shorten, self.client_offices))
        return [copy for copy in self.select(**values) if _shorten(copy.to) in ours]

    def execute(self, operation: str, values: _Values, body: bytes) -> tuple[int, bytes]:
        """Execute an authenticated request, and return the HTTP status and body of its response."""
        is_missing = {
            "countReceiveEdoc": not self.behaviour.has_count,
            "getSentEdocList": self.behaviour.sent_list == "missing",
        }
        if is_missing.get(operation):
            return 404, b"<html><body><h1>Not Found</h1></body></html>"
        try:
            if operation == "downloadEdoc":
                return 200, self._find(values)[0].body
            result = getattr(self, re.sub("(?=[A-Z])|^", "_", operation).lower())(values, body)
        except NationalRefusalError as refusal:
            return self.refuse(*refusal.args)
        return 200, json.dumps(
            {"status": "OK", "ErrorCode": "0", "ErrorDesc": ""} | result
        ).encode()

    def refuse(self, number: str, description: str) -> tuple[int, bytes]:
        """Return the response to a refused request."""
        if (status := self.behaviour.refusal_status) in {403, 413}:
            return status, b"<html><body><h1>%d</h1></body></html>" % status
        result = {"status": "FAIL", "ErrorCode": number, "ErrorDesc": description, "DocId": ""}
        return status, json.dumps(result).encode()

    def _find(self, values: _Values) -> list[NationalCopy]:
        found = list(filter(None, [self.copies.get(values["docId"])]))
        if self.behaviour.checks_owner or self.behaviour.shares_ids:
            found = self.select_registered(id=values["docId"])
        if not found:
            raise NationalRefusalError("21", "Loi xu ly file")
        return found

    def _send_edoc(self, values: _Values, body: bytes) -> _Result:
        body, to = body[: -len(b"\r\n")], json.loads(values.get("to", "[]"))
        if values["hash-file"] != "".join(f"{b:x}" for b in hashlib.sha256(body).digest()):
            raise NationalRefusalError("10", "File khong hop le")
        try:
            return {"DocId": self.post(body, is_from_client=True, to=to)}
        except (ValueError, IndexError, etree.XMLSyntaxError):
            raise NationalRefusalError("22", "Dinh dang edXML khong dung") from None

    def _get_received_edoc_list(self, values: _Values, _: bytes) -> _Result:
        wanted = {} if self.behaviour.lists_confirmed else {"status": "initial"}
        return {
            "data": [
                {"docId": c.id, "from": c.sender, "to": c.to, "created_time": c.at}
                | {"messageType": c.kind, "status": c.status}
                for c in self.select_registered(kind=values["messagetype"], **wanted)
            ]
        }

    def _get_sent_edoc_list(self, values: _Values, _: bytes) -> _Result:
        select = partial(self.select, is_from_client=True)
        words = _OTHER_WORDS if self.behaviour.sent_list == "other-words" else {}
        return {
            "data": [
                {"senderDocId": c.sent_id, "receiverDocId": c.id, "messageType": c.kind}
                | {"fromCode": c.sender, "toCode": c.to, "title": c.subject, "notation": c.number}
                | {"sentTime": c.at, "sendStatus": "DA_GUI" if words else "done"}
                | {"receiveStatus": words.get(c.status, c.status)}
                for c in select(sent_id=values.get("docId")) or select()
                if c.kind == values["messagetype"]
            ]
        }

    def _get_edoc(self, values: _Values, _: bytes) -> _Result:
        return {"data": base64.b64encode(self._find(values)[0].body).decode()}

    def _update_status(self, values: _Values, _: bytes) -> _Result:
        if values["status"] == "initial" and not self.behaviour.reopens:
            raise NationalRefusalError("21", "Trang thai khong hop le")
        for copy in self._find(values):
            # A shared id does not let the client undo the confirmation of another system.
            if copy.is_reported or copy.status == "initial" or not self.behaviour.shares_ids:
                copy.status, copy.is_reported = values["status"], values["status"] != "initial"
        return {}

    def _count_receive_edoc(self, *_: object) -> _Result:
        return {"count": len(self.select_registered(status="initial", kind="edoc"))}

    def _get_agencies_list(self, *_: object) -> _Result:
        rows = list(self.offices)
        for place, row in enumerate(self.offices if self.behaviour.lists_both_codes else ()):
            if (short := _shorten(row["code"])) != row["code"]:
                rows[place] = row | {"name": f"{row['name']} (mã cũ)"}
                rows.append(
                    row | {"code": short} | ({"id": f"{row['id']}s"} if "id" in row else {})
                )
        return {"data": rows}
