"""Set up the axis and the offices of a history, and hold what all its events share."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from hashlib import sha256
from typing import Any, Final
from uuid import UUID

from adapters.tools.chaos.search.diary import Copy, Diary
from adapters.tools.chaos.search.memory import MemoryAxis
from adapters.tools.chaos.search.papers import (
    CODES,
    GROUP,
    PAPERS,
)
from axis.broker.notices import IntakeNotice
from axis.delivery.admission.context import ReferenceData
from axis.delivery.model.document import Document
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.ids import derive_package_id
from axis.delivery.model.restores import REPAIR_ROUTED_AT
from axis.delivery.model.values import Delivery
from axis.directory import systems
from axis.directory.change import DirectoryChange
from axis.directory.groups import OfficeGroups
from axis.directory.importing import plan_office_import
from axis.directory.values import MAX_TIMESTAMP, GroupFact, MemberFact, ReceiveMethod
from axis.envelope.limits import PackageLimits
from axis.services.packages.validation import validate_inspected_package
from axis.trust.inspection.inspect import PackageInspection
from axis.trust.legacy import build_unsigned_result

START: Final = datetime(2026, 3, 2, 2, tzinfo=UTC)
LABELS: Final = {code: label for label, code in CODES.items()}
NAMES: Final = {
    derive_package_id(system, sha256(name.encode()).digest()): name
    for name in PAPERS
    for system in ("system-s", "system-next")
}


class ImpossibleEventError(Exception):
    """The axis has refused an event with good reason, so the history ends before it."""


class _AnySigner:
    """A certificate registry that accepts every package, because signatures play no part here."""

    def accept(self, *_: object, **__: object) -> object:
        return build_unsigned_result()


class Scene:
    """An axis, and the diary of the people who use it."""

    def __init__(self, axis: MemoryAxis) -> None:
        self.axis, self.diary, self.now = axis, Diary(), START
        self.is_urgent = False  #: whether the letter is urgent
        self.uses_group = False  #: whether the sender addresses A and B together as a group
        self._delayed: tuple[str, datetime] | None = None  #: a paper that awaits its validation
        self._reform: DirectoryChange | None = None
        self._times: tuple[datetime, ...] = ()  #: of the operator's acts
        self._listed: Mapping[tuple[UUID, str], datetime] = {}  #: by delivery and system
        rows = "code,name,level\n" + "".join(f"{code},{code},provincial\n" for code in LABELS)
        plan = plan_office_import(axis.directory, rows.encode(), START, source="search")
        axis.change_directory(plan.change, "import", START)
        self._office_ids = {key: self._find_office(code) for key, code in CODES.items()}
        self._offices = {office_id: key for key, office_id in self._office_ids.items()}
        self._groups = OfficeGroups(
            groups=[GroupFact(GROUP, GROUP, "", 0, MAX_TIMESTAMP)],
            members=[
                MemberFact(self._office_ids[key], GROUP, True, 0, MAX_TIMESTAMP) for key in "AB"
            ],
        )
        for label in CODES:
            self._connect(f"system-{label.lower()}", label)

    def _submit(
        self,
        office: str,
        name: str,
        inspection: PackageInspection,
        received_at: datetime,
        *,
        is_repair: bool = False,
    ) -> str | None:
        directory, digest = self.axis.directory, sha256(name.encode()).digest()
        system = directory.get_office_system(self._office_ids[office], self.now)
        system_id = system.system_id if system else ""
        notice = IntakeNotice(
            package_id=derive_package_id(system_id, digest),
            system_id=system_id,
            digest=digest.hex(),
            size_bytes=1,
            door="search",
            received_at=received_at,
            routed_at=REPAIR_ROUTED_AT if is_repair else None,
        )
        registry: Any = _AnySigner()
        reference = ReferenceData(
            directory=directory, registry=registry, limits=PackageLimits(), groups=self._groups
        )
        validated = validate_inspected_package(notice, inspection, reference, now=self.now)
        return (
            validated.refusal.code if validated.refusal else self.axis.submit(validated, self.now)
        )

    def _act(self, name: str, work: Callable[[], None]) -> bool:
        """Do something that happens at most once in a history."""
        if name in self.diary.acts:
            return False
        work()
        self.diary.acts, self._times = (*self.diary.acts, name), (*self._times, self.now)
        return True

    def _connect(self, system_id: str, office: str) -> None:
        axis, now = self.axis, self.now
        plan = systems.plan_system_registration(
            axis.directory,
            system_id,
            name=system_id,
            receives_by=ReceiveMethod.AMQP,
            connected=True,
        )
        axis.change_directory(plan.change, "system", now)
        plan = systems.plan_office_assignment(
            axis.directory, system_id, [CODES[office]], start=None, now=now
        )
        axis.change_directory(plan.change, "system", now)

    def _find_office(self, code: str) -> str:
        return self.axis.directory.resolve(code, START).office_id

    def _describe(self, delivery: Delivery) -> Copy:
        office = self._offices[delivery.office_id]
        return Copy(office, NAMES[delivery.package_id], delivery.system_id or "")

    def _read_document(self) -> tuple[DocumentSet, Document]:
        documents = self.axis.read()
        document = documents.get_owner(next(iter(NAMES)))
        assert document is not None  # noqa: S101  each history starts with the letter
        return documents, document
