"""The axis of the search, with the real services and a real database behind it."""

from datetime import timedelta
from uuid import uuid4

import sqlalchemy as sa

from adapters.tools.chaos.search.memory import MemoryAxis
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.transport.states import DeliveryEvent
from axis.ledger.entry import EntrySealer
from axis.services.attachments.inspection.quarantine import block_file
from axis.services.deliveries.actions import apply_operator_action
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.deliveries.mailbox import apply_delivery_step, list_pending_deliveries
from axis.services.deliveries.mailbox_batch import DeliveryStepRequest, apply_step_requests
from axis.services.deliveries.notification import release_queue_deliveries
from axis.services.packages.commit import commit_batch
from axis.settings import SchedulerSettings
from axis.store.directory_changes import insert_directory_change
from axis.store.documents import LoadScope, load_document_set
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.retention import mark_bodies_purged
from axis.store.scheduler import SchedulerRun, save_scheduler_run
from axis.store.tables.delivery import PACKAGE

SEALER = EntrySealer(bytes(32))


class StoredAxis(MemoryAxis):
    """Replaces every method of the in-memory axis. It cannot be forked."""

    def __init__(self, engine):
        super().__init__()
        self.engine, self.now = engine, None
        self.scheduler = DeliveryScheduler(
            engine=engine, settings=SchedulerSettings(), sealer=SEALER, clock=self._tick
        )

    def _tick(self):
        self.now += timedelta(milliseconds=1)
        return self.now

    def read(self):
        documents = DocumentSet()
        with transaction(self.engine) as connection:
            ids = list(connection.scalars(sa.select(PACKAGE.c.id).where(PACKAGE.c.accepted)))
            load_document_set(connection, documents, ids, LoadScope())
        return documents

    def list_deliveries(self):
        documents = self.read()
        sent = (p for p in documents.packages.values() if p.status_code in {None, "13"})
        return documents.list_deliveries(sent)

    def list_mailbox(self, system_id, now):
        return [item.delivery for item in list_pending_deliveries(self.engine, system_id)]

    def change_directory(self, change, kind, now):
        super().change_directory(change, kind, now)
        with transaction(self.engine) as connection:
            insert_directory_change(connection, change, kind=kind, by="test", at=now)

    def submit(self, validated, now):
        commit_batch(self.engine, [validated], redelivered=(), sealer=SEALER, clock=lambda: now)
        with transaction(self.engine) as connection:
            (package,) = find_packages(connection, [validated.notice.package_id]).values()
        return package.refusal and package.refusal.code

    def take_step(self, delivery, step, now):
        request = DeliveryStepRequest(
            delivery_id=delivery.id, system_id=delivery.system_id, step=step
        )
        (result,) = apply_step_requests(self.engine, SEALER, [request], now=now)
        if isinstance(result, Exception):
            raise result

    def intervene(self, request, ids, now):
        before, chosen = self.list_deliveries(), {"ids": list(map(str, ids))}
        apply_operator_action(
            self.engine, SEALER, request, ids, chosen=chosen, act_id=uuid4(), now=now
        )
        return self.list_deliveries() != before

    def change_queue(self, delivery, now, *, is_working):
        if is_working:
            release_queue_deliveries(self.engine, SEALER, [delivery], now)
            return
        with transaction(self.engine) as connection:
            apply_delivery_step(
                connection, delivery, DeliveryEvent.PARK, SEALER, now=now, reason="not-taken"
            )

    def block(self, digest, now):
        block_file(self.engine, SEALER, digest, who="test", why="test", now=now)

    def purge(self, package_id, now):
        with transaction(self.engine) as connection:
            query = sa.select(PACKAGE.c.id.label("package_id"), PACKAGE.c.digest)
            bodies = connection.execute(query.where(PACKAGE.c.id == package_id)).all()
            mark_bodies_purged(connection, bodies, retention="documents", at=now)

    def expire(self, now):
        self.now = now
        self.scheduler.expire_deliveries()

    def run_scheduler(self, now, *, after_revocation=False):
        for number in range(5):
            before, self.now = (
                self.list_deliveries(),
                now + timedelta(minutes=number, seconds=number),
            )
            with transaction(self.engine) as connection:  # no round has been missed
                save_scheduler_run(connection, SchedulerRun(self.now))
            self.scheduler.run_round()
            if self.list_deliveries() == before:
                return True
        return False
