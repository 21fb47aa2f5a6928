"""The agent follows incoming deliveries that the axis reopens or adds."""

from __future__ import annotations

import json
import shutil
from datetime import UTC, date, datetime

import pytest
from msgspec import structs

from adapters.agent.settings import load_office_certificate
from adapters.agent.web.progress import find_due_date, list_allowed_statuses
from adapters.client import Client
from axis.delivery.transport.states import OperatorAction
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import BusinessType, ReceiverChange, ReceiverType
from axis.errors import AxisError
from axis.store.engine import transaction
from axis.store.trust import mark_certificate_revoked
from tests.adapters.agent.commands import call, rows
from tests.adapters.agent.exchanges import (
    build_change,
    list_entries,
    operate,
    read_incoming,
    receive,
    report,
    send_all,
    sign,
    submit,
)
from tests.support.agent import jobs, open_office, states
from tests.support.documents import G22, H14, H41, document, package
from tests.support.mergers import merge


def read_axis(world, sent) -> list[tuple[str, str | None]]:
    with world.client("vpcp") as client:
        recipients = client.verdict(sent.package_id, None).document["recipients"]
    return [(each["reception"], each["status_code"]) for each in recipients]


def fail(*_, **__):
    raise AxisError("agent.disk-full", path="x")


def test_a_returned_letter_arrives_again_also_in_the_spool_of_a_released_agent(world, receiver):
    letter = sign(world, document())
    sent = submit(world, letter)
    (first,) = receive(receiver, 1)
    report(receiver, first, "02")
    with receiver.agent.open_spool() as spool:
        (value,) = spool.connection.execute("select value from delivery").fetchone()
        row = json.loads(value)
        del row["arrival"], row["is_reopened"], row["facts"]["fetched_at"]
        spool.connection.execute("update delivery set value = ?", (json.dumps(row).encode(),))

    submit(world, letter)
    (second,) = receive(receiver, 2)
    assert (second / "van-ban.pdf").read_bytes() == (first / "van-ban.pdf").read_bytes()
    assert read_incoming(receiver) == [("new", "02", None), ("new", "unread", None)]
    assert read_axis(world, sent) == [("received", "01")]
    report(receiver, second, "03")
    report(receiver, first, "04")
    assert read_incoming(receiver) == [("new", "02", None), ("new", "04", 1)]
    assert read_axis(world, sent) == [("received", "04")]


def test_a_recalled_letter_and_its_recall_can_both_arrive_again(world, receiver):
    letter, recall = sign(world, document()), sign(world, build_change(BusinessType.RECALL))
    added = (ReceiverChange(organ_id=H41, receiver_type=ReceiverType.ADDED),)
    addition = structs.replace(build_change(BusinessType.UPDATE, receivers=added), manifest=())
    sent, expected = submit(world, letter), []
    for number, count in ((1, 1), (2, 4)):
        if number == 2:
            submit(world, sign(world, addition))
        report(receiver, receive(receiver, count)[0], "03")
        assert read_incoming(receiver)[: len(expected) + 1] == [*expected, ("new", "03", number)]
        assert read_axis(world, sent) == [("received", "03")]
        submit(world, recall)
        report(receiver, *receive(receiver, count + 1), "15")
        expected += [("new", "recalled", number), ("recall", "15", None)]
        assert [row for row in read_incoming(receiver) if row[0] != "update"] == expected
        assert read_axis(world, sent)[0][0] == "recalled"


@pytest.mark.parametrize("is_parked", [False, True])
def test_a_lost_confirmation_duplicates_nothing(world, receiver, monkeypatch, is_parked):
    sent = submit(world, sign(world, document()))
    with monkeypatch.context() as patch:
        patch.setattr(Client, "confirm_all", fail)
        receiver.take(until=lambda: states(receiver) == ["shown"])
    for act in (OperatorAction.PARK, OperatorAction.RELEASE) if is_parked else ():
        operate(world, act, sent.recipients[0].delivery_id)
    assert receive(receiver, 1) == []
    assert read_incoming(receiver) == [("new", "unread", None)]
    assert [job.name for job in jobs(receiver)] == ["01"]


def test_a_repeated_update_stays_the_latest_and_resets_nothing(world, receiver):
    submit(world, sign(world, document()))
    report(receiver, *receive(receiver, 1), "03")
    files = [
        sign(
            world,
            structs.replace(
                build_change(BusinessType.UPDATE),
                due_date=format_edxml_date(date(2099, 1, day)),
                manifest=(),
            ),
        )
        for day in (1, 2)
    ]
    operate(world, OperatorAction.GIVE_UP, submit(world, files[0]).recipients[0].delivery_id)
    submit(world, files[1])
    report(receiver, *receive(receiver, 2), "15")
    sent = submit(world, files[0])
    folders = receive(receiver, 4)
    assert [(each / "goi-tin.edxml").read_bytes() for each in folders] == files
    original, *updates = list_entries(receiver)
    assert [each.summary.due_on.day for each in updates] == [1, 2]
    assert read_incoming(receiver)[0] == ("new", "03", 1)
    assert read_axis(world, sent) == [("received", "03")]
    with receiver.agent.open_spool() as spool:
        assert find_due_date(spool, original) == date(2099, 1, 2)


def test_an_update_waits_for_a_letter_that_could_not_be_saved(world, receiver, monkeypatch):
    first = submit(world, sign(world, document()))
    submit(world, sign(world, build_change(BusinessType.UPDATE)))
    fetch, failures = Client.fetch, [first.package_id]

    def fail_once(client, delivery, **options):
        if delivery.package_id in failures:
            fail(failures.clear())
        return fetch(client, delivery, **options)

    monkeypatch.setattr(Client, "fetch", fail_once)
    receive(receiver, 2)
    assert [entry.summary.action for entry in list_entries(receiver)] == ["new", "update"]


def test_an_office_that_is_removed_and_added_again_registers_the_update(world, receiver):
    def change_recipients(kind: ReceiverType):
        receivers = (ReceiverChange(organ_id=H41, receiver_type=kind),)
        return sign(world, build_change(BusinessType.UPDATE, (H14,), receivers=receivers))

    submit(world, sign(world, document(to=(H41, H14))))
    receive(receiver, 1)
    submit(world, change_recipients(ReceiverType.REMOVED))
    report(receiver, *receive(receiver, 2), "15")
    sent = submit(world, change_recipients(ReceiverType.ADDED))
    (folder,) = receive(receiver, 3)
    with receiver.agent.open_spool() as spool:
        assert "03" in list_allowed_statuses(spool, list_entries(receiver)[-1])
    report(receiver, folder, "03")
    assert read_incoming(receiver)[-1] == ("update", "03", 1)
    assert ("received", "03") in read_axis(world, sent)


@pytest.mark.slow
def test_a_successors_copies_are_new_arrivals_and_a_recall_applies_to_all(world, tmp_path):
    office = open_office(tmp_path / "khac", world, H14, "khac")
    letter = document(to=(H41, H14))
    sent = submit(world, sign(world, letter))
    report(office, *receive(office, 1), "02")
    operate(world, OperatorAction.PARK, sent.recipients[0].delivery_id)
    merge(world.axis)
    operate(world, OperatorAction.RELEASE, sent.recipients[0].delivery_id)
    report(office, *receive(office, 2), "03")
    submit(world, world.axis.sign(G22, package(letter, b"%PDF-1.4 regenerated")))
    report(office, *receive(office, 3), "03")
    submit(world, sign(world, build_change(BusinessType.RECALL, (H14,))))
    report(office, *receive(office, 4), "15")
    assert read_incoming(office)[1:3] == [("new", "recalled", 1), ("new", "recalled", 2)]


def test_a_status_reaches_its_own_letter_if_another_has_the_same_document_id(world, receiver):
    first = submit(world, sign(world, document()))
    (folder,) = receive(receiver, 1)
    second = submit(world, sign(world, structs.replace(document(), subject="Cấp kinh phí")))
    receive(receiver, 2)
    report(receiver, folder, "03", "06")
    assert read_axis(world, first) == [("received", "06")]
    assert read_axis(world, second) == [("received", "01")]


def test_a_refused_status_01_is_listed_and_sent_with_the_next_key(world, receiver, tmp_path):
    def list_codes() -> list[str]:
        listed = call(None, "agent", "list", "--json", "--folder", str(receiver.home))
        return [row["code"] for row in rows(listed)]

    digest = load_office_certificate(receiver.agent.settings, receiver.home).sha256
    with transaction(world.axis.engine) as connection:
        mark_certificate_revoked(connection, digest, at=datetime.now(UTC), reason="mất thẻ")
    sent = submit(world, sign(world, document()))
    receive(receiver, 1)
    assert list_codes() == ["certificate.revoked"]
    renewed = open_office(tmp_path / "renewed", world, H41, "nghean")
    shutil.copytree(renewed.home / "keys", receiver.home / "keys", dirs_exist_ok=True)
    send_all(receiver)
    assert (list_codes(), read_axis(world, sent)) == ([], [("received", "01")])
