"""Add the showcase's notable documents, and one example of each kind of problem, to its history."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import datetime, time, timedelta
from functools import partial
from typing import Final
from uuid import uuid4

from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from adapters.console.admin.actions import act_as_account, plan_action
from adapters.console.admin.certificates import FORMS as CERTIFICATE_FORMS
from adapters.console.admin.forms import FormInput
from adapters.console.request import ConsoleRequest
from adapters.gateway.installation import GatewayServices
from adapters.tools.demo.showcase import country
from adapters.tools.demo.showcase.country import HOME_PROVINCE, OFFICES, get_system_id
from adapters.tools.demo.showcase.documents import OutgoingPackage
from adapters.tools.demo.showcase.history import HOUR, HistorySimulation
from adapters.tools.demo.showcase.registration import (
    AUTHORITY_FOLDER,
    OPERATOR,
    PROVINCIAL_REGISTRAR,
)
from adapters.tools.demo.showcase.subjects import (
    CENTRAL_TOPICS,
    PROVINCIAL_TOPICS,
    UPWARD_TOPICS,
    DocumentTopic,
)
from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import DeliveryEvent, OperatorAction
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.values import SuccessionKind, to_micros
from axis.services.accounts.console_accounts import list_accounts
from axis.services.certificates.registry import list_certificates
from axis.services.deliveries.actions import apply_operator_action
from axis.services.offices.changes import reorganise_offices
from axis.services.systems.enrollment.request import VerifiedEnrollmentRequest
from axis.services.systems.enrollment.steps import offer_enrollment, submit_enrollment_request
from axis.trust.pki import KeyKind, issue_certificate

#: The command that needs a second person's approval in the showcase.
APPROVED_COMMAND: Final = "cert revoke"
#: A signed PDF file that the disconnected province has not received.
FEATURED_TOPIC: Final = DocumentTopic(
    "Công điện", "V/v tập trung khắc phục hậu quả thiên tai, ổn định đời sống nhân dân", 3
)
_ROAD_TOPIC: Final = DocumentTopic("Công điện", "V/v khắc phục sạt lở trên các tuyến quốc lộ", 1)
_FEATURED_RECIPIENTS: Final = (country.DISCONNECTED_PROVINCE, "H37", "H38", HOME_PROVINCE, "H60")
_REVOKED_OFFICE: Final = "H41.108"
_REFUSING_OFFICE: Final = "H41.109"
_PARKED_OFFICE: Final = "H56.103"

_Scene = Callable[[HistorySimulation], None]


def schedule_problems(history: HistorySimulation) -> None:
    """Schedule the scenes. Those of the last two working days leave open problems."""
    end, calendar = history.end, WorkdayCalendar()
    today = end.astimezone(VIETNAM_TIMEZONE).date()
    past = (today - timedelta(days=days) for days in range(1, 30))
    mornings = [
        datetime.combine(day, time(8, 20, 35), VIETNAM_TIMEZONE).astimezone(end.tzinfo)
        for day in past
        if calendar.is_working_day(day)
    ]
    # After a long holiday, the last working days may lie before the start of the history.
    last, previous = (max(morning, history.start + HOUR) for morning in mornings[:2])
    scenes: list[tuple[datetime, _Scene]] = [
        (previous, _divide_office),
        (previous + HOUR * 0.7, _neglect_office),
        (previous + HOUR * 1.3, _send_to_unreachable_offices),
        (last + HOUR * 0.4, _send_to_unreachable_offices),
        (last + HOUR * 1.1, _park_delivery),
        (last + HOUR * 2.2, _send_signed_decision),
        (last + HOUR * 6.1, _refuse_delivery),
        (last + HOUR * 4.9, _disconnect_province),
        (last + HOUR * 6.4, _send_featured_document),
        (end - HOUR * 3.1, _request_enrollment),
        (end - HOUR * 2.4, _send_script),
        (end - HOUR * 1.6, _request_approval),
        (end - HOUR * 0.05, _send_invalid_packages),
        *((morning + HOUR * 1.9, _send_invalid_packages) for morning in mornings[1::2]),
        *((morning + HOUR * 5.8, _send_signed_decision) for morning in mornings[2::4]),
    ]
    for at, scene in scenes:
        history.schedule(at, partial(scene, history))
    if (outage := mornings[6]) >= history.start:
        recovered = get_system_id(country.RECOVERED_PROVINCE)
        history.schedule(outage, partial(history.disconnect, recovered))
        history.schedule(outage + HOUR * 27, partial(history.reconnect, recovered))


def _write_downward(
    history: HistorySimulation, recipients: Sequence[str], *, as_pdf: bool = False
) -> OutgoingPackage:
    """Write a document of normal priority from a province to some of its offices."""
    now = history.axis.now
    topics = [topic for topic in PROVINCIAL_TOPICS if not topic.priority]
    topic = topics[(now.day + now.hour) % len(topics)]
    return history.writer.write(
        OFFICES[recipients[0]].parent, recipients, topic, now, as_pdf=as_pdf
    )


def _send_signed_decision(history: HistorySimulation) -> None:
    history.send(_write_downward(history, ("H41.101", "H41.104", "H41.107"), as_pdf=True))
    history.axis.check_attachments()


def _disconnect_province(history: HistorySimulation) -> None:
    history.disconnect(get_system_id(country.DISCONNECTED_PROVINCE))


def _send_featured_document(history: HistorySimulation) -> None:
    """Send urgent documents, which wait for the disconnected province."""
    write, now = history.writer.write, history.axis.now
    topic = DocumentTopic("Công điện", "V/v bảo đảm thuốc và cấp cứu tại vùng bị chia cắt", 2)
    history.send(
        write(country.GOVERNMENT_OFFICE, _FEATURED_RECIPIENTS, FEATURED_TOPIC, now, as_pdf=True),
        write("G18", _FEATURED_RECIPIENTS[:3], topic, now),
        write("G17", _FEATURED_RECIPIENTS[:2], _ROAD_TOPIC, now),
        write("G12", country.PROVINCES, CENTRAL_TOPICS[0], now),
    )
    history.axis.check_attachments()


def _divide_office(history: HistorySimulation) -> None:
    now = history.axis.now
    division = OfficeReorganisation(
        kind=SuccessionKind.SPLIT,
        old=(country.DIVIDED_OFFICE,),
        at=to_micros(now),
        legal_basis="Quyết định 2750/QĐ-UBND (mô phỏng)",
        new=tuple(
            SuccessorOffice(code=code, name=name)
            for code, name in country.DIVISION_SUCCESSORS.items()
        ),
        system=get_system_id(HOME_PROVINCE),
        hold="Văn phòng UBND tỉnh Nghệ An",
    )
    reorganise_offices(history.axis.engine, division, by=PROVINCIAL_REGISTRAR.name, now=now)


def _send_to_unreachable_offices(history: HistorySimulation) -> None:
    """Send documents to a divided office, one without a system and one that never connected."""
    communes = ("H41.110", country.UNCONNECTED_OFFICE, country.NEVER_CONNECTED_OFFICE)
    topic = DocumentTopic("Công văn", "V/v báo cáo tiến độ các dự án trọng điểm")
    history.send(
        _write_downward(history, communes),
        history.writer.write("H41.12", [country.DIVIDED_OFFICE], topic, history.axis.now),
    )


def _neglect_office(history: HistorySimulation) -> None:
    """Leave a delivery in the mailbox of a connected system until it is late."""
    history.neglected.add(country.LATE_OFFICE)
    history.send(_write_downward(history, [country.LATE_OFFICE]))


def _park_delivery(history: HistorySimulation) -> None:
    axis = history.axis
    (delivery,) = history.submit(_write_downward(history, [_PARKED_OFFICE]))
    why = "Nơi gửi đề nghị tạm dừng để kiểm tra lại phụ lục"
    apply_operator_action(
        axis.engine,
        axis.sealer,
        ActionRequest(act=OperatorAction.PARK, who=OPERATOR.name, why=why),
        [delivery.delivery_id],
        chosen={},
        act_id=uuid4(),
        now=axis.now + timedelta(seconds=1),
    )


def _refuse_delivery(history: HistorySimulation) -> None:
    axis = history.axis
    (delivery,) = history.submit(_write_downward(history, [_REFUSING_OFFICE]))
    refused = [(delivery.system_id, delivery.delivery_id)]
    refuse = partial(axis.apply_step, refused, DeliveryEvent.REFUSE, "Hết dung lượng lưu trữ")
    history.schedule(axis.now + timedelta(seconds=3), refuse)


def _send_script(history: HistorySimulation) -> None:
    """Send a harmless text file that is quarantined because it is named like a script."""
    topic = DocumentTopic("Công văn", "V/v cập nhật phần mềm quản lý hộ tịch")
    recipients, now = ("H41.102", "H41.105"), history.axis.now
    history.submit(history.writer.write("H41.11", recipients, topic, now, file_name="cap-nhat.bat"))


def _send_invalid_packages(history: HistorySimulation) -> None:
    """Send a package to an unknown office, and a package that was changed after signing."""
    write, now = history.writer.write, history.axis.now
    report = write("H41.106", [HOME_PROVINCE], UPWARD_TOPICS[1], now)
    changed = report.content.replace("Báo cáo kết quả".encode(), "Báo cáo bổ sung".encode())
    history.submit(
        write("H26.103", ["H62.9"], UPWARD_TOPICS[0], now), replace(report, content=changed)
    )


def _request_enrollment(history: HistorySimulation) -> None:
    axis, office = history.axis, OFFICES[country.UNCONNECTED_OFFICE]
    code = offer_enrollment(
        axis.engine,
        office_code=office.code,
        system_id="xa-nam-can",
        by=PROVINCIAL_REGISTRAR.name,
        now=axis.now,
        days=14,
    )
    authority = axis.settings.path(AUTHORITY_FOLDER)
    key, certificate = issue_certificate(
        authority, name=office.name, code=office.code, now=axis.now, kind=KeyKind.P256
    )
    request = VerifiedEnrollmentRequest(
        spki=key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo),
        token_digest=None,
        certificate=certificate,
        request_pem=None,
    )
    token_days = axis.settings.access.token_days
    submit_enrollment_request(
        axis.engine, code.text, lambda: request, now=axis.now, token_days=token_days
    )


def _request_approval(history: HistorySimulation) -> None:
    """Ask for approval to revoke a certificate of the home province."""
    axis = history.axis
    (certificate,), _ = list_certificates(axis.engine, axis.now, office=_REVOKED_OFFICE)
    services = GatewayServices(axis.settings, axis.engine)
    account = next(a for a in list_accounts(axis.engine) if a.name == PROVINCIAL_REGISTRAR.name)
    request = ConsoleRequest(services, "POST", "/", axis.now, "vi", "", False, {}, {})
    why = f"{OFFICES[_REVOKED_OFFICE].name} báo mất USB token"
    form = next(form for form in CERTIFICATE_FORMS if form.command == APPROVED_COMMAND)
    given = FormInput({"digest": certificate.sha256.hex()}, {}, why)
    plan_action(act_as_account(request, account), form, given).begin()
