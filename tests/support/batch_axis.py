"""A small axis without RabbitMQ: tests run the relay's steps on batches and check the database.

One country is built for all tests, and each test gets a copy of it.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from uuid import UUID, uuid4

from msgspec import structs

from axis.broker.notices import IntakeNotice
from axis.delivery.model.ids import derive_package_id
from axis.delivery.model.status_rules import ChangeRequestRecord
from axis.delivery.model.values import Delivery, ListedDelivery, Package
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import OperatorAction
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.succession import plan_reorganisation
from axis.directory.systems import plan_office_assignment, plan_system_registration
from axis.directory.values import ReceiveMethod, SuccessionKind, to_micros
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    DocumentId,
    OrganId,
    ReceiverChange,
    ReceiverType,
    StatusCode,
)
from axis.envelope.writer import encode_package
from axis.services.deliveries.actions import apply_operator_action
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.deliveries.mailbox import (
    confirm_delivery,
    fetch_delivery,
    list_pending_deliveries,
)
from axis.services.packages.commit import RecordedBatch, commit_batch
from axis.services.packages.validation import validate_inspected_package
from axis.settings import DatabaseSettings
from axis.store.bodies import DiskBodyStore
from axis.store.deliveries import list_package_deliveries
from axis.store.directory import load_directory
from axis.store.directory_changes import revert_directory_change, update_directory
from axis.store.engine import open_engine, transaction
from axis.store.packages import find_package
from axis.store.requests import list_change_requests
from axis.trust.pki import write_crls
from tests.support.documents import document, package, status
from tests.support.installation import SYSTEM_OF, Installation, build, build_empty_database

MINISTRY, PROVINCE, OTHER = "000.00.00.G22", "000.00.00.H41", "000.00.00.H14"
BUILDING, UNCONNECTED = "000.00.00.G17", "000.09.09.H41"  #: the latter has no system


def build_country(home: Path) -> Installation:
    """Prepare the installation that every test gets a copy of."""
    home.mkdir(parents=True, exist_ok=True)
    (home / "axis.db").write_bytes(build_empty_database())
    engine = open_engine(f"sqlite:///{home}/axis.db")
    axis = build(home, engine, "amqp://unused", now=datetime.now(UTC).replace(microsecond=0))
    engine.dispose()
    write_crls(axis.settings.path("certs"), now=datetime.now(UTC), days=365)
    return axis


class World:
    """An axis with a clock that the test sets."""

    def __init__(self, country: Installation, home: Path) -> None:
        shutil.copytree(country.settings.home, home, dirs_exist_ok=True)
        url = f"sqlite:///{home}/axis.db"
        settings = structs.replace(
            country.settings, home=str(home), database=DatabaseSettings(url=url)
        )
        self.engine = open_engine(url)
        self.axis = Installation(
            settings=settings,
            engine=self.engine,
            bodies=DiskBodyStore(settings.path(settings.bodies.path)),
            sealer=country.sealer,
            signers=country.signers,
        )
        self.worker = self.axis.make_worker()
        self.now = datetime.now(UTC)

    @classmethod
    def open(cls, axis: Installation) -> World:
        """Work on an installation itself, whose database may be PostgreSQL."""
        world = cls.__new__(cls)
        world.axis, world.engine, world.now = axis, axis.engine, datetime.now(UTC)
        world.worker = axis.make_worker()
        return world

    # --- sending ---

    def sign(self, envelope: DocumentEnvelope, content: bytes = b"%PDF-1.4 content") -> bytes:
        """Return the signed bytes that the sender's system submits."""
        return self.axis.sign(envelope.sender.organ_id, package(envelope, content))

    def relay(
        self, *packages: bytes, system: str = "vpcp", told: list | None = None, **notice_fields: Any
    ) -> list[UUID]:
        """Process packages in one batch, in this order."""
        reference = self.worker.reference.get_current()
        inspections = self.worker.inspectors.inspect_packages(packages, reference.types)
        judged = []
        for data, examined in zip(packages, inspections, strict=True):
            self.now += timedelta(seconds=1)
            digest = self.axis.bodies.put(data).digest
            notice = IntakeNotice(
                package_id=derive_package_id(system, digest),
                system_id=system,
                digest=digest.hex(),
                size_bytes=len(data),
                received_at=self.now,
                **{"door": "test"} | notice_fields,
            )
            judged.append(validate_inspected_package(notice, examined, reference, now=self.now))
        done: RecordedBatch = commit_batch(
            self.engine,
            judged,
            redelivered=(),
            sealer=self.axis.sealer,
            clock=lambda: self.now,
            types=reference.types,
        )
        self.last_batch = done
        if told is not None:
            told += [(system_id, notice.delivery_id) for system_id, notice in done.deliveries]
        return [package.notice.package_id for package in judged]

    def send(self, envelope: DocumentEnvelope, *, system: str | None = None) -> UUID:
        """Send one document by itself."""
        sender = system or SYSTEM_OF[envelope.sender.organ_id]
        return self.relay(self.sign(envelope), system=sender)[0]

    def send_bare(self, update: DocumentEnvelope, **notice_fields: Any) -> UUID:
        """Send an update of the ministry without attachments."""
        bare = encode_package(structs.replace(update, manifest=(), attachments=()), {})
        return self.relay(self.axis.sign(MINISTRY, bare), **notice_fields)[0]

    def report(self, code: str, about: DocumentEnvelope, *, by: str, to: str = MINISTRY) -> UUID:
        """Send a status about a document."""
        data = self.axis.sign(by, status(StatusCode(code), about, reporter=by, target=to))
        return self.relay(data, system=SYSTEM_OF[by])[0]

    # --- looking ---

    def package(self, package_id: UUID) -> Package:
        """Return a package that was judged."""
        with transaction(self.engine) as connection:
            package = find_package(connection, package_id)
        assert package is not None
        return package

    def answer(self, package_id: UUID) -> str:
        """Return ``accepted``, or the code of the refusal."""
        refusal = self.package(package_id).refusal
        return refusal.code if refusal else "accepted"

    def deliveries(self, package_id: UUID) -> dict[str, Delivery]:
        """Return the deliveries of a package by address."""
        with transaction(self.engine) as connection:
            return {
                delivery.address: delivery
                for delivery in list_package_deliveries(connection, [package_id])
            }

    def states(self, package_id: UUID) -> dict[str, str]:
        """Return the state of each delivery of a package, by address."""
        return {
            code: delivery.state.value for code, delivery in self.deliveries(package_id).items()
        }

    def requests(self, package_id: UUID) -> list[ChangeRequestRecord]:
        """Return the requests made by a package or about it."""
        with transaction(self.engine) as connection:
            return list_change_requests(connection, [package_id])

    def outcomes(self, package_id: UUID) -> list[str]:
        """Return the outcomes of the requests made by a package or about it."""
        return [request.outcome.value for request in self.requests(package_id)]

    def mailbox(self, system: str) -> list[ListedDelivery]:
        """Return the deliveries that wait for a system."""
        return list_pending_deliveries(self.engine, system, limit=1000)

    # --- receiving ---

    def take(self, delivery: Delivery, *, keep: bool = True) -> bytes:
        """Fetch a delivery as its system does; confirm it, too, with ``keep``."""
        self.now += timedelta(seconds=1)
        facts: Mapping[str, Any] = {
            "delivery_id": delivery.id,
            "system_id": delivery.system_id,
            "now": self.now,
        }
        _, body = fetch_delivery(self.engine, self.axis.bodies, self.axis.sealer, **facts)
        if keep:
            confirm_delivery(self.engine, self.axis.sealer, **facts)
        return body

    # --- time, directory and people ---

    def scheduler(self, *, after: timedelta = timedelta(0)) -> DeliveryScheduler:
        """Move the clock on, and return the scheduler."""
        self.now += after
        return DeliveryScheduler(
            engine=self.engine,
            settings=self.axis.settings.clock,
            sealer=self.axis.sealer,
            clock=lambda: self.now,
        )

    def change(self, plan: Callable[[Any], Any], kind: str = "test") -> None:
        """Change the directory."""
        update_directory(self.engine, plan, kind=kind, by="test", at=self.now)

    def reorganise(self, kind: str, old: str, *new: str, **rules: Any) -> None:
        """Merge or divide an office."""
        self.now += timedelta(seconds=1)
        act = OfficeReorganisation(
            kind=SuccessionKind(kind),
            old=(old,),
            at=to_micros(self.now),
            legal_basis="NQ 1/2026",
            new=tuple(SuccessorOffice(code=code) for code in new),
            **rules,
        )
        self.change(lambda d: plan_reorganisation(d, [act], source="test"), kind="succession")
        self.now += timedelta(seconds=1)

    def revoke_last_change(self) -> None:
        """Revoke the latest change of the directory."""
        with transaction(self.engine) as connection:
            version = load_directory(connection).version
        revert_directory_change(self.engine, version, by="test", basis="ghi nhầm", at=self.now)
        self.now += timedelta(seconds=1)

    def connect(self, system: str, *codes: str, by: ReceiveMethod = ReceiveMethod.POLL) -> None:
        """Add a system, and let it act for offices from now on."""
        self.change(
            lambda d: plan_system_registration(d, system, name="", receives_by=by, connected=True)
        )
        self.assign(system, *codes)

    def assign(self, system: str, *codes: str) -> None:
        """Let a system act for offices from now on."""
        self.change(
            lambda d: plan_office_assignment(d, system, list(codes), start=None, now=self.now)
        )
        self.now += timedelta(seconds=1)

    def order(self, act: OperatorAction, *deliveries: Delivery, to: str | None = None) -> None:
        """Carry out an operator action."""
        self.now += timedelta(seconds=1)
        done = apply_operator_action(
            self.engine,
            self.axis.sealer,
            ActionRequest(act=act, who="Lan", why="thử", to=to),
            [delivery.id for delivery in deliveries],
            chosen={},
            act_id=uuid4(),
            now=self.now,
        )
        assert not done.refused, done.refused


def change_of(
    paper: DocumentEnvelope,
    kind: BusinessType,
    *,
    to: Sequence[str],
    number: int = 99,
    added: Iterable[str] = (),
    removed: Iterable[str] = (),
) -> DocumentEnvelope:
    """Return a recall or an update of a document, with a number of its own."""
    receivers = [
        ReceiverChange(organ_id=OrganId(code), receiver_type=how)
        for how, codes in ((ReceiverType.REMOVED, removed), (ReceiverType.ADDED, added))
        for code in codes
    ]
    named = DocumentId(paper.document_id)
    business = BusinessInfo(doc_type=kind, document_id=named, receivers=tuple(receivers))
    return structs.replace(document(number, to=tuple(to)), business=business)
