"""Diagnose a failed scenario by matching recorded requests against common mistakes.

To add a mistake, add an entry to :data:`MISTAKES`. The first entry that matches is reported.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from adapters.tools.ready.practice import SYSTEM
from adapters.tools.ready.recorder import Call, calls_since, digits_of
from adapters.tools.ready.stage import CENTRE_SYSTEM, Fault, Stage
from adapters.tools.ready.words import Words
from axis.delivery.states import State
from axis.delivery.values import Delivery, Package
from axis.services.packages.results import load_verdicts, sent_packages


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """The deliveries, packages and requests that were recorded during a scenario."""

    fault: str  #: code of the failure; empty if the scenario passed
    title: Words  #: title of the scenario
    deliveries: Sequence[tuple[Delivery, str]]  #: the system's deliveries and their DocumentIds
    sent: Sequence[Package]  #: packages that the system sent in this run, newest first
    began: datetime  #: when the scenario began
    calls: Sequence[Call]  #: requests of the system in this scenario
    has_confirmed: bool  #: whether the system has confirmed anything in this run

    def unconfirmed(self) -> list[Delivery]:
        """Return the deliveries that the system should still confirm."""
        done = (State.CONFIRMED, State.RECALLED)
        return [delivery for delivery, _ in self.deliveries if delivery.state not in done]


@dataclass(frozen=True, slots=True, kw_only=True)
class Mistake:
    """A common integration mistake of eOffice systems, with its detection rule and fix."""

    code: str
    does: Words  #: description of the mistake; ``{title}`` is the scenario's title
    fix: Words
    explains: Collection[str]  #: failure codes that it explains; "" means a passed scenario
    is_made: Callable[[Evidence], bool]

    def explain(self, fault: Fault | None) -> Fault:
        """Return the scenario failure with the fix for this mistake."""
        if fault is None:
            return Fault(code=self.code, wants=self.does, fix=self.fix, call=None)
        return replace(fault, fix=self.fix)


def find_mistake(evidence: Evidence) -> Mistake | None:
    """Return the first known mistake that matches the evidence, or None."""
    return next(
        (
            mistake
            for mistake in MISTAKES
            if evidence.fault in mistake.explains and mistake.is_made(evidence)
        ),
        None,
    )


def gather(stage: Stage, title: Words, fault: str) -> Evidence:
    """Collect the evidence of a scenario from the records of the practice axis."""
    engine = stage.axis.engine
    given = load_verdicts(engine, [package.id for package in stage.packages]).values()
    sent = (verdict.package for verdict in sent_packages(engine, SYSTEM))
    others = sent_packages(engine, CENTRE_SYSTEM)
    return Evidence(
        fault=fault,
        title=title,
        deliveries=[
            (delivery, verdict.package.document_id or "")
            for verdict in given
            for delivery in verdict.deliveries
            if delivery.system_id == SYSTEM
        ],
        sent=[package for package in sent if package.received_at >= stage.run_began],
        began=stage.began,
        calls=calls_since(stage.axis.settings, stage.began.timestamp()),
        has_confirmed=any(
            delivery.system_id == SYSTEM
            and delivery.confirmed_at is not None
            and delivery.confirmed_at >= stage.run_began
            for verdict in others
            for delivery in verdict.deliveries
        ),
    )


#: Extracts the id that a request confirms, which is not necessarily a delivery id.
_CONFIRMS: Final = re.compile(r"/deliveries/(.+)/confirm$|/updateStatus .*?docId=(.+) status=done$")


def _confirmations(calls: Sequence[Call]) -> Iterator[tuple[Call, str]]:
    """Yield each confirmation request together with the id that it confirms."""
    for call in calls:
        found = _CONFIRMS.search(call.request)
        if found:
            yield call, found[1] or found[2]


def _plain(text: str) -> str:
    """Return the ASCII letters of an id, which are the same in every encoding."""
    return text.encode("ascii", "ignore").decode()


def _names_documents(evidence: Evidence) -> bool:
    documents = {_plain(document_id) for _, document_id in evidence.deliveries if document_id}
    return any(_plain(named) in documents for _, named in _confirmations(evidence.calls))


def _takes_one_of_each_document(evidence: Evidence) -> bool:
    """Return whether only some of the deliveries with the same DocumentId were handled."""
    done: dict[str, set[bool]] = defaultdict(set)
    for delivery, document_id in evidence.deliveries:
        if delivery.state is not State.RECALLED:
            is_done = delivery.state is State.CONFIRMED
            if evidence.fault == "not-reported":
                is_done = delivery.status_code is not None
            done[document_id].add(is_done)
    return any(len(states) > 1 for states in done.values())


def _confirms_first(evidence: Evidence) -> bool:
    """Return whether the system confirmed a delivery before it first tried to fetch it."""
    fetched = {call.fetches: call.at for call in reversed(evidence.calls) if call.fetches}
    ours = {digits_of(delivery.id) for delivery, _ in evidence.deliveries}
    return any(
        digits_of(named) in ours and call.at < fetched.get(digits_of(named), math.inf)
        for call, named in _confirmations(evidence.calls)
    )


def _asks_for_documents_only(evidence: Evidence) -> bool:
    lists = [call.request for call in evidence.calls if "getReceivedEdocList" in call.request]
    return bool(lists) and not any("messagetype=status" in request for request in lists)


def _gives_up(evidence: Evidence) -> bool:
    """Return whether the system moved on without retrying a delivery's failed fetch."""
    ours = {digits_of(delivery.id) for delivery in evidence.unconfirmed()}
    tries = [number for number, call in enumerate(evidence.calls) if call.fetches in ours]
    return bool(tries) and evidence.calls[tries[-1]].is_cut and tries[-1] < len(evidence.calls) - 1


def _keeps_half(evidence: Evidence) -> bool:
    cut = {call.fetches for call in evidence.calls if call.fetches and call.is_cut}
    return any(
        digits_of(delivery.id) in cut and delivery.state is State.CONFIRMED
        for delivery, _ in evidence.deliveries
    )


def _signs_anew(evidence: Evidence) -> bool:
    ids = {package.id for package in evidence.sent}
    new = [package for package in evidence.sent if package.received_at >= evidence.began]
    return any(package.earlier_package_id in ids for package in new)


def _fetched_in_vain(evidence: Evidence) -> bool:
    return any(delivery.fetched_at is not None for delivery in evidence.unconfirmed())


MISTAKES: Final = (
    Mistake(
        code="signed-anew",
        does=Words(
            "your system sent one document twice, signed anew: its receivers got it twice",
            "hệ thống của bạn gửi một văn bản hai lần, mỗi lần ký lại: nơi nhận có hai bản",
        ),
        fix=Words(
            "sign once and store the signed file; if an answer is lost, send that file again",
            "chỉ ký một lần và lưu tệp đã ký; nếu mất trả lời thì gửi lại chính tệp đó",
        ),
        explains=("", "not-sent-again"),
        is_made=_signs_anew,
    ),
    Mistake(
        code="by-document-id",
        does=Words(
            "your system knows a delivery by the DocumentId; several deliveries can have the same",
            "hệ thống của bạn nhận diện lượt giao bằng DocumentId; mã này có thể trùng nhau",
        ),
        fix=Words(
            "know and answer a delivery by its own id (HTTP: delivery_id, VXP: docId in the list)",
            "nhận diện và trả lời từng lượt giao bằng mã riêng (HTTP: delivery_id, VXP: docId "
            "trong danh sách)",
        ),
        explains=("not-fetched", "not-confirmed", "not-reported"),
        is_made=lambda evidence: (
            _names_documents(evidence) or _takes_one_of_each_document(evidence)
        ),
    ),
    Mistake(
        code="documents-only",
        does=Words(
            "your system asks for documents (edoc) and never for statuses",
            "hệ thống của bạn chỉ hỏi văn bản (edoc), không bao giờ hỏi trạng thái",
        ),
        fix=Words(
            "call getReceivedEdocList twice each time: with messagetype edoc and with status",
            "mỗi lần gọi getReceivedEdocList hai lượt: messagetype edoc và status",
        ),
        explains=("not-fetched",),
        is_made=_asks_for_documents_only,
    ),
    Mistake(
        code="half-kept",
        does=Words(
            "your system took half an answer for the whole document, and confirmed it",
            "hệ thống của bạn coi nửa phần trả lời là cả văn bản và đã xác nhận",
        ),
        fix=Words(
            "compare the length or the SHA-256 with the announced one before you keep and confirm",
            "so độ dài hoặc SHA-256 với giá trị đã báo trước khi lưu và xác nhận",
        ),
        explains=("not-whole",),
        is_made=_keeps_half,
    ),
    Mistake(
        code="given-up",
        does=Words(
            "your system gave a delivery up after an error that passes by itself",
            "hệ thống của bạn bỏ hẳn một lượt giao sau một lỗi tạm thời",
        ),
        fix=Words(
            "after 429, 503, ErrorCode 20 or a cut line, fetch the same delivery again later",
            "khi gặp 429, 503, ErrorCode 20 hoặc đứt đường truyền, lát sau lấy lại lượt giao đó",
        ),
        explains=("not-fetched", "not-whole", "not-confirmed"),
        is_made=_gives_up,
    ),
    Mistake(
        code="confirmed-first",
        does=Words(
            "your system confirms a delivery before it has fetched and stored it",
            "hệ thống của bạn xác nhận lượt giao trước khi lấy về và lưu",
        ),
        fix=Words(
            "fetch, store durably, then confirm: what is confirmed does not come again",
            "lấy về, lưu chắc chắn, rồi mới xác nhận: đã xác nhận thì trục không giao lại",
        ),
        explains=("", "not-fetched", "not-confirmed", "not-reported"),
        is_made=_confirms_first,
    ),
    Mistake(
        code="never-confirmed",
        does=Words(
            "your system fetches documents and never confirms one",
            "hệ thống của bạn lấy văn bản về nhưng không bao giờ xác nhận",
        ),
        fix=Words(
            "confirm each delivery once it is stored (HTTP: POST /v1/deliveries/ID/confirm, VXP: "
            "updateStatus with done)",
            "xác nhận từng lượt giao sau khi lưu (HTTP: POST /v1/deliveries/ID/confirm, VXP: "
            "updateStatus với done)",
        ),
        explains=("not-confirmed",),
        is_made=lambda evidence: _fetched_in_vain(evidence) and not evidence.has_confirmed,
    ),
    Mistake(
        code="not-processed",
        does=Words(
            "your system takes other documents, and fails on this one: {title}",
            "hệ thống của bạn nhận được các văn bản khác nhưng lỗi với văn bản này: {title}",
        ),
        fix=Words(
            "look in your system's log for the error after the fetch; the document itself is right",
            "xem lỗi sau khi lấy về trong nhật ký hệ thống của bạn; bản thân văn bản không sai",
        ),
        explains=("not-confirmed", "delivery-refused"),
        is_made=lambda evidence: _fetched_in_vain(evidence) and evidence.has_confirmed,
    ),
    Mistake(
        code="request-ignored",
        does=Words(
            "your system takes a recall, an update or a replacement like any document",
            "hệ thống của bạn coi yêu cầu thu hồi, cập nhật, thay thế như văn bản thường",
        ),
        fix=Words(
            "read BussinessDocType (HTTP: `business_type` in the mailbox), let the clerk decide, "
            "and report 15 or 16",
            "đọc BussinessDocType (HTTP: `business_type` trong hộp thư); để văn thư quyết định rồi "
            "báo 15 hoặc 16",
        ),
        explains=("not-answered",),
        is_made=lambda _: True,
    ),
)
