"""Staff learn what becomes of a document after the axis has accepted it."""

from __future__ import annotations

import json
import shutil
from dataclasses import replace

import pytest
from click.testing import CliRunner

from adapters.agent.outbox import SENT_PACKAGE_NAME
from adapters.agent.web.progress import load_outgoing_progress
from axis.delivery.transport.causes import LINK_CAUSES
from axis.delivery.transport.states import DeliveryEvent
from axis.envelope.package import parse_package
from axis.envelope.values import BusinessType, DocumentEnvelope, StaffInfo, StatusEnvelope
from axis.store.deliveries import lock_deliveries, save_deliveries
from axis.store.engine import transaction
from cli import axis
from tests.adapters.agent.commands import UNSERVED
from tests.adapters.agent.exchanges import (
    build_change,
    end_delivery,
    find_waiting,
    list_entries,
    receive,
    report,
    send_all,
    sign,
    submit,
    track,
)
from tests.adapters.agent.outbox_files import WHOLE, text_of
from tests.support.agent import FORM, Office, is_done, states
from tests.support.documents import H41, document
from tests.support.running_axis import Running


def send_letter(office: Office, form: str = FORM) -> None:
    office.drop("a.pdf", WHOLE)
    office.drop("a.toml", form)
    office.send(until=lambda: bool(office.names("sent")) and not office.names("outbox"))


def list_codes(office: Office) -> list[str]:
    listed = CliRunner().invoke(axis, ["agent", "list", "--folder", str(office.home), "--json"])
    return [json.loads(line)["code"] for line in listed.stdout.splitlines()]


def test_a_refusal_reaches_the_clerk_and_the_letter_can_be_sent_again(
    sender: Office, world: Running
) -> None:
    send_letter(sender)
    # Until it is fetched, the relay may change the delivery's state by notifying the recipient.
    end_delivery(world, find_waiting(world, "nghean"), DeliveryEvent.FETCH)
    assert [track(sender), track(sender)] == [1, 0]
    assert (sender.names("rejected"), list_codes(sender)) == ([], [])
    with world.client("nghean") as client:
        client.refuse(find_waiting(world, "nghean"), "tệp hỏng")
    assert [track(sender), track(sender)] == [1, 0]
    assert "tệp hỏng" in text_of(sender, "rejected/*/ly-do.txt")
    assert "tệp hỏng" in text_of(sender, "sent/*/ket-qua.txt")
    assert list_codes(sender) == ["agent.not-delivered"]

    shutil.rmtree(sender.only("rejected"))  # the clerk has dealt with it
    track(sender, hours=2)
    assert (sender.names("rejected"), list_codes(sender)) == ([], [])
    shutil.copytree(sender.only("sent"), sender.home / "outbox/again")
    sender.send(until=lambda: not sender.names("outbox"))
    assert find_waiting(world, "nghean").sign == "7816/VPCP-TTĐT"


@pytest.mark.parametrize("event", [DeliveryEvent.EXPIRE, DeliveryEvent.GIVE_UP])
def test_a_delivery_that_ends_is_reported_until_it_is_confirmed_after_all(
    sender: Office, world: Running, event: DeliveryEvent
) -> None:
    send_letter(sender)
    shutil.rmtree(sender.only("sent"))  # the clerk has filed it elsewhere
    delivery = find_waiting(world, "nghean")
    with world.client("nghean") as client:
        client.fetch(delivery)
        end_delivery(world, delivery, event)
        track(sender)
        assert "agent.not-delivered" in text_of(sender, "rejected/*/ly-do.txt")
        client.confirm(delivery)
    track(sender, hours=2)
    assert (sender.names("rejected"), list_codes(sender)) == ([], [])
    assert track(sender, hours=3) == 0


def test_the_clerk_reads_each_outcome_at_the_national_axis(sender: Office, world: Running) -> None:
    send_letter(sender)
    delivery = find_waiting(world, "nghean")
    end_delivery(world, delivery, DeliveryEvent.FETCH)
    for cause in ("national-unknown", "national-axis"):  # both have the same state
        with transaction(world.axis.engine) as connection:
            (locked,) = lock_deliveries(connection, [delivery.delivery_id]).values()
            save_deliveries(connection, [replace(locked, held_reason=cause)])
        assert [track(sender), track(sender)] == [1, 0]
        assert LINK_CAUSES[cause].vi in text_of(sender, "sent/*/ket-qua.txt")
        (entry,) = list_entries(sender, "out")
        with sender.agent.open_spool() as spool:
            (recipient,) = load_outgoing_progress(spool, entry).recipients
        assert (recipient.state, recipient.cause) == ("moving", cause)


def test_a_held_delivery_is_shown_but_is_no_failure(sender: Office) -> None:
    send_letter(sender, FORM.replace(H41, UNSERVED))
    before = text_of(sender, "sent/*/ket-qua.txt")
    track(sender)
    assert text_of(sender, "sent/*/ket-qua.txt") != before
    assert (sender.names("rejected"), list_codes(sender)) == ([], ["agent.delivery-blocked"])


def test_letters_and_statuses_have_the_elements_that_existing_receivers_read(
    sender: Office, receiver: Office, world: Running
) -> None:
    for office in (sender, receiver):
        with office.agent.open_tracker() as tracker:
            tracker.refresh_office_name()
    send_letter(sender)
    receiver.take(until=lambda: is_done(receiver))
    body = (receiver.only("inbox") / "goi-tin.edxml").read_bytes()
    letter = parse_package(body).envelope
    assert isinstance(letter, DocumentEnvelope)
    assert b"OtherInfo>" in body
    assert letter.business.staff_info == StaffInfo()
    with world.client("vpcp") as client:
        receiver.send(until=lambda: bool(client.waiting().items))
        status = client.fetch(find_waiting(world, "vpcp")).envelope
        for envelope in (letter, status):
            office_name = client.office(envelope.sender.organ_id)["office"]["name"]
            assert envelope.sender.organ_name == office_name
    assert isinstance(status, StatusEnvelope)
    assert status.staff_info == StaffInfo()


def test_a_status_that_is_not_delivered_is_reported_to_its_author(
    sender: Office, receiver: Office, world: Running
) -> None:
    send_letter(sender)
    receiver.take(until=lambda: is_done(receiver))
    (receiver.only("inbox") / "03.txt").write_text("")
    receiver.send(until=(receiver.only("inbox") / "trang-thai-03-da-gui.txt").exists)
    with world.client("vpcp") as client:
        for delivery in client.waiting().items:  # the automatic 01 too
            client.refuse(delivery, "không đọc được")
    track(receiver)
    assert "trang-thai 03" in receiver.only("rejected").name
    assert "agent.status-not-delivered" in text_of(receiver, "rejected/*/ly-do.txt")


def test_the_outgoing_register_follows_a_delivery_that_the_axis_reopens(
    sender: Office, receiver: Office, world: Running
) -> None:
    def read_states(*, statuses: int) -> list[str]:
        sender.take(until=lambda: states(sender) == ["done"] * statuses)
        track(sender)
        with sender.agent.open_spool() as spool:
            (entry,) = list_entries(sender, "out")
            return [each.state for each in load_outgoing_progress(spool, entry).recipients]

    send_letter(sender)
    report(receiver, *receive(receiver, 1), "02")
    assert read_states(statuses=2) == ["02"]
    assert track(sender) == 0
    submit(world, (sender.only("sent") / SENT_PACKAGE_NAME).read_bytes())
    assert read_states(statuses=2) == ["moving"]
    (folder,) = receive(receiver, 2)
    assert read_states(statuses=3) == ["delivered"]
    report(receiver, folder, "03")
    assert read_states(statuses=4) == ["03"]


def test_the_folders_of_a_document_and_of_its_recall_each_get_their_own_statuses(
    sender: Office, receiver: Office, world: Running
) -> None:
    sender.drop("letter.edxml", sign(world, document()))
    send_all(sender)
    (letter,), sent = receive(receiver, 1), sender.only("sent")
    track(sender)
    sender.drop("recall.edxml", sign(world, build_change(BusinessType.RECALL)))
    send_all(sender)
    report(receiver, *receive(receiver, 2), "16")
    report(receiver, letter, "03")
    sender.take(until=lambda: len(list(sender.home.glob("sent/*/trang-thai-*.txt"))) == 4)
    (answer,) = sender.home.glob("sent/*/trang-thai-16-*.txt")
    assert answer.parent != sent
    assert list(sent.glob("trang-thai-03-*.txt"))
    track(sender)
    assert "(16)" in (sent / "ket-qua.txt").read_text("utf-8")
