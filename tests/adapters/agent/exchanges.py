"""Drive the agents and the axis step by step, and read what the registers show."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from pathlib import Path
from uuid import UUID, uuid4

from msgspec import structs

from adapters.agent.register import DocumentRegister, RegisterEntry
from adapters.agent.web.progress import get_incoming_state
from adapters.client import Delivery, Submission
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import DeliveryEvent, OperatorAction
from axis.delivery.transport.transitions import apply_event
from axis.envelope.values import BusinessInfo, BusinessType, DocumentEnvelope
from axis.envelope.writer import encode_package
from axis.services.deliveries.actions import apply_operator_action
from axis.store.deliveries import lock_deliveries, save_deliveries
from axis.store.engine import transaction
from tests.support.agent import Office, jobs, states
from tests.support.documents import G22, H41, document, package
from tests.support.running_axis import Running


def build_change(kind: BusinessType, to: tuple[str, ...] = (H41,), **business) -> DocumentEnvelope:
    """Return a recall or update of ``document()`` with the same number and DocumentId."""
    info = BusinessInfo(doc_type=kind, document_id=document().document_id, **business)
    return structs.replace(document(to=to), business=info)


def sign(world: Running, envelope: DocumentEnvelope) -> bytes:
    return world.axis.sign(
        G22, package(envelope) if envelope.manifest else encode_package(envelope, {})
    )


def submit(world: Running, signed: bytes) -> Submission:
    with world.client("vpcp") as client:
        return client.submit(signed)


def operate(world: Running, act: OperatorAction, delivery_id: UUID, to: str | None = None) -> None:
    order = ActionRequest(act=act, who="an", why="thử", to=to)
    engine, sealer, now = world.axis.engine, world.axis.sealer, datetime.now(UTC)
    done = apply_operator_action(
        engine, sealer, order, [delivery_id], chosen={}, act_id=uuid4(), now=now
    )
    assert not done.refused


def find_waiting(world: Running, system: str) -> Delivery:
    with world.client(system) as client:
        (delivery,) = client.waiting().items
    return delivery


def end_delivery(world: Running, delivery: Delivery, event: DeliveryEvent) -> None:
    """Take the step that the scheduler or an operator takes."""
    with transaction(world.axis.engine) as connection:
        (locked,) = lock_deliveries(connection, [delivery.delivery_id]).values()
        moved = apply_event(locked, event, sealer=world.axis.sealer, now=datetime.now(UTC))
        save_deliveries(connection, [moved.delivery])


def send_all(office: Office) -> None:
    office.send(
        until=lambda: not office.names("outbox") and all(j.state == "done" for j in jobs(office))
    )


def receive(office: Office, folders: int) -> list[Path]:
    """Receive until ``inbox`` has a number of folders, and return the new ones."""
    before = office.names("inbox")
    office.take(
        until=lambda: len(office.names("inbox")) == folders and set(states(office)) == {"done"}
    )
    send_all(office)
    return [office.home / "inbox" / name for name in office.names("inbox") if name not in before]


def report(office: Office, folder: Path, *codes: str) -> None:
    """Report statuses by file, and check that the axis accepts them."""
    for code in codes:
        request = folder / f"{code}.txt"
        request.write_text(f"ý kiến {code}", encoding="utf-8")
        office.send(until=lambda request=request: not request.exists())
        assert not list(folder.glob("*-bi-tu-choi.txt"))


def track(office: Office, *, hours: int = 0) -> int:
    with office.agent.open_tracker() as tracker:
        return tracker.check(datetime.now(UTC) + timedelta(hours=hours))


def list_entries(office: Office, direction: str = "in") -> list[RegisterEntry]:
    with office.agent.open_spool() as spool:
        entries = DocumentRegister(spool).list_page(direction, limit=100).entries
    return sorted(entries, key=lambda entry: entry.at)


def read_incoming(office: Office) -> list[tuple[str, str, int | None]]:
    """Return the action, state and number of each incoming entry, oldest first."""
    with office.agent.open_spool() as spool:
        return [
            (entry.summary.action, get_incoming_state(spool, entry), entry.number)
            for entry in list_entries(office)
        ]
