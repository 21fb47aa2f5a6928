"""The trace of a document, in both languages, by any of its ids and numbers."""

from __future__ import annotations

import re
from dataclasses import replace
from datetime import UTC, datetime
from uuid import uuid4

import pytest
import sqlalchemy as sa
from click.testing import CliRunner

from axis.delivery.labels import BUSINESS_STATUS_LABELS, DELIVERY_STATE_LABELS
from axis.delivery.model.values import Package
from axis.delivery.transport.states import DeliveryState
from axis.delivery.visibility import DocumentScope
from axis.envelope.values import StatusCode
from axis.errors import AxisError
from axis.services.deliveries.reminders import KIND_DUE_SOON, KIND_ESCALATE, KIND_REMIND
from axis.services.documents.history import (
    filter_history_for_office,
    find_candidate_documents,
    load_document_history,
    load_unambiguous_history,
)
from axis.services.retention.hold import place_legal_hold
from axis.services.status.summary import has_many_receivers, summarize_deliveries
from axis.services.status.timeline import EVENT_TEXTS, REMINDER_TEXTS, build_timelines
from axis.store.directory import find_office_names
from axis.store.engine import transaction
from axis.store.packages import insert_packages
from cli import axis as axis_command
from tests.support.documents import G22, H14, H41, document, package
from tests.support.installation import Installation


async def test_a_document_is_found_by_id_document_id_and_number(axis: Installation) -> None:
    envelope = document(to=(H41, H14))
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(envelope)), system="vpcp")
        await axis.verdict(ticket.package_id)
    for name in (
        str(ticket.package_id),
        envelope.document_id,
        "7816/VPCP-TTĐT",
        " 7816/VPCP-TTĐT ",
    ):
        story = load_document_history(axis.engine, name)
        assert [package.id for package in story.packages] == [ticket.package_id]
        assert len(story.deliveries) == 2


def test_every_reminder_has_a_sentence() -> None:
    assert set(REMINDER_TEXTS) == {KIND_DUE_SOON, f"late-{KIND_REMIND}", f"late-{KIND_ESCALATE}"}


async def test_the_story_is_told_in_both_languages(axis_on_postgresql: Installation) -> None:
    axis = axis_on_postgresql
    async with axis.running():
        refused = await axis.submit(package(document()), system="vpcp")
        await axis.verdict(refused.package_id)
        ticket = await axis.submit(axis.sign(G22, package(document())), system="vpcp")
        await axis.verdict(ticket.package_id)
    story = load_document_history(axis.engine, "7816/VPCP-TTĐT")
    english = build_timelines(story, lang="en", name_of=lambda code: code)
    vietnamese = build_timelines(story, lang="vi", name_of=lambda code: f"<{code}>")
    assert [line.text for line in english[1].lines] == [
        f"the axis accepted the package from {G22}",
        f"queued for delivery to {H41}",
    ]
    assert [line.text for line in vietnamese[1].lines] == [
        f"Trục đã tiếp nhận gói tin từ <{G22}>",
        f"đã đưa vào hàng đợi để chuyển đến <{H41}>",
    ]
    assert "signature.missing" in english[0].lines[0].text
    assert english[0].lines[0].text != vietnamese[0].lines[0].text


async def test_an_office_sees_its_part_of_a_document(axis_on_postgresql: Installation) -> None:
    axis = axis_on_postgresql
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(document(to=(H41, H14)))), system="vpcp")
        await axis.verdict(ticket.package_id)
    place_legal_hold(
        axis.engine, axis.sealer, str(ticket.package_id), who="an", why="x", now=datetime.now(UTC)
    )
    story = load_document_history(axis.engine, str(ticket.package_id))
    assert len(story.entries) == 4
    to_h14 = next(delivery for delivery in story.deliveries if delivery.address == H14)
    for office_id, count in ((story.packages[0].sender_office, 3), (to_h14.office_id, 2)):
        seen = filter_history_for_office(DocumentScope.for_office(office_id), story, name="asked")
        assert len(seen.entries) == count  # nobody is told of the legal hold
        assert len(seen.deliveries) == count - 1
    with pytest.raises(AxisError) as caught:
        filter_history_for_office(DocumentScope.for_office("another office"), story, name="asked")
    assert (caught.value.code, caught.value.facts) == ("document.unknown", {"name": "asked"})


async def test_a_circular_is_summed_up(axis_on_postgresql: Installation) -> None:
    axis = axis_on_postgresql
    envelope = document(to=(H41, H14))
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(envelope)), system="vpcp")
        await axis.verdict(ticket.package_id)
    (chapter,) = build_timelines(
        load_document_history(axis.engine, str(ticket.package_id)),
        lang="en",
        name_of=lambda code: code,
    )
    assert not has_many_receivers(chapter)
    many = replace(
        chapter,
        deliveries=tuple(
            replace(chapter.deliveries[0], address=f"X{n}", state=state)
            for n, state in enumerate([DeliveryState.CONFIRMED] * 90 + [DeliveryState.FETCHED] * 30)
        ),
    )
    assert has_many_receivers(many)
    lines = list(summarize_deliveries(many, lang="vi", name_of=lambda code: f"xã {code}"))
    assert lines[0] == "120 nơi nhận: 30 đã tải về nhưng chưa xác nhận, 90 đã xác nhận"
    assert lines[1] == "  xã X90: đã tải về nhưng chưa xác nhận"
    assert lines[-1] == "  … và 10 nơi nhận khác"
    assert set(DELIVERY_STATE_LABELS) == set(DeliveryState)


def test_a_name_that_nobody_knows_is_a_no(axis_on_postgresql: Installation) -> None:
    with pytest.raises(AxisError) as caught:
        load_document_history(axis_on_postgresql.engine, "0/KHÔNG-CÓ")
    assert caught.value.code == "document.unknown"


def test_every_status_and_sentence_has_both_languages() -> None:
    assert set(BUSINESS_STATUS_LABELS) == {code.value for code in StatusCode}
    for text in (*EVENT_TEXTS.values(), *BUSINESS_STATUS_LABELS.values()):
        english, vietnamese = text.en, text.vi
        assert english
        assert vietnamese
        assert english != vietnamese


def test_names_are_looked_up_without_loading_the_country(axis: Installation) -> None:
    with transaction(axis.engine) as connection:
        names = find_office_names(connection, [G22, H41, "nobody"], at=datetime.now(UTC))
    assert names == {G22: "Văn phòng Chính phủ", H41: "UBND tỉnh Nghệ An"}


def test_an_office_that_closed_keeps_its_name(axis: Installation) -> None:
    url = axis.engine.url.render_as_string(hide_password=False)
    environment = {"AXIS_HOME": axis.settings.home, "AXIS_DATABASE_URL": url}
    words = ["office", "close", H14, "--on", "2026-01-15", "--basis", "NQ 1/2026"]
    assert CliRunner().invoke(axis_command, words, env=environment).exit_code == 0
    with transaction(axis.engine) as connection:
        names = find_office_names(connection, [H14], at=datetime.now(UTC))
    assert names == {H14: "UBND tỉnh Cao Bằng"}


def _number_seven(sender: str, day: str, subject: str) -> Package:
    at = datetime.fromisoformat(f"{day}T08:00+07:00")
    return Package(
        id=uuid4(),
        system_id="vpcp",
        digest=uuid4().bytes * 2,
        size_bytes=1,
        door="test",
        received_at=at,
        decided_at=at,
        accepted=True,
        kind="document",
        document_id=f"{sender},{day.replace('-', '/')},7/BC",
        sign="7/BC",
        subject=subject,
        sender=sender,
    )


def test_a_number_of_several_documents_lists_them(sqlite_engine: sa.Engine) -> None:
    both = [
        _number_seven(G22, "2025-03-02", "Báo cáo quý"),
        _number_seven(H41, "2026-03-02", "Báo cáo năm"),
    ]
    with transaction(sqlite_engine) as connection:
        insert_packages(connection, both[:1])
    assert [document.id for document in find_candidate_documents(sqlite_engine, "7/BC")] == [
        both[0].id
    ]
    with transaction(sqlite_engine) as connection:
        insert_packages(connection, both[1:])
    assert [document.id for document in find_candidate_documents(sqlite_engine, "7/BC")] == [
        document.id for document in both
    ]
    assert find_candidate_documents(sqlite_engine, str(both[0].document_id)) == []
    assert find_candidate_documents(sqlite_engine, str(both[0].id)) == []
    environment = {"AXIS_DATABASE_URL": sqlite_engine.url.render_as_string(hide_password=False)}
    asked = CliRunner().invoke(axis_command, ["trace", "7/BC"], env=environment)
    assert isinstance(asked.exception, AxisError)
    assert asked.exception.code == "document.ambiguous"
    assert asked.stdout == ""
    for listed in both:
        assert re.search(f"{listed.document_id}\n.*{listed.sender}.*{listed.subject}", asked.stderr)
    with pytest.raises(AxisError, match=r"^document\.ambiguous:"):
        load_unambiguous_history(sqlite_engine, "7/BC")
    (package,) = load_unambiguous_history(sqlite_engine, "7/BC", party=H41).packages
    assert package.id == both[1].id
    again = CliRunner().invoke(axis_command, ["trace", str(both[1].document_id)], env=environment)
    assert again.exit_code == 0
    assert "Báo cáo năm" in again.stdout
    assert "Báo cáo quý" not in again.stdout
