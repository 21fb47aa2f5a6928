"""The model with message queues, in which every step can fail and is retried."""

from __future__ import annotations

from contextlib import suppress
from datetime import timedelta
from uuid import UUID

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.country import CITY_CODE, NATIONAL_AXIS, SYSTEM_BY_OFFICE
from adapters.tools.chaos.model.fault_injection import SimulatedCrash
from adapters.tools.chaos.model.packages import ModelPackage
from adapters.tools.chaos.model.world import WEBHOOK_SYSTEM, ModelSimulation
from axis.broker.topology import get_intake_queue
from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError, FaultCategory


class QueuedSimulation(ModelSimulation):
    """A simulation in which packages pass through intake queues and the real relay pipeline."""

    def reset(self) -> None:
        """Reset the queues and process state, but not the database."""
        self.skew = timedelta(0)
        self._followers = {
            name: product.create_reference_source(axis) for name, axis in self.axes.items()
        }
        for broker in self.brokers.values():
            broker.drop_all_messages()

    def submit(self, package: ModelPackage) -> None:
        """Submit a package, ignoring failures because the sender retries later."""
        if all(package.name != name for name, _ in self.situation.intake):
            self.update_state(intake=(*self.situation.intake, (package.name, self.now)))
        self.open_submission(package)
        with suppress(AxisError):
            product.submit_to_broker(
                self.axes[package.axis],
                self.brokers[package.axis],
                package.body,
                package.system,
                self.run,
                now=self.now,
            )

    def is_relay_busy(self) -> bool:
        """Return whether any intake queue has a message."""
        return any(
            broker.count_messages(get_intake_queue(lane))
            for broker in self.brokers.values()
            for lane in PriorityLane
        )

    def run_relay(self) -> None:
        """Run both relays."""
        for name, axis in self.axes.items():
            broker = self.brokers[name]
            try:
                product.process_intake_queues(
                    axis, broker, self._followers[name], self.run, now=self.now
                )
            except AxisError as error:
                if error.fault is not FaultCategory.OUTAGE:
                    raise
            finally:
                broker.requeue_unacknowledged()
        self._remove_validated()

    def _remove_validated(self) -> None:
        waits = tuple(
            (name, at)
            for name, at in self.situation.intake
            if self.packages[name].id not in self.get_records(self.packages[name].axis).packages
        )
        self.update_state(intake=waits)

    def republish_notices(self) -> None:
        """Republish the delivery notices that were never queued or never answered."""
        product.republish_notices(self.home, self.brokers[NATIONAL_AXIS], self.run, now=self.now)

    def consume_webhook_notices(self) -> list[UUID]:
        """Consume the webhook sender's notices and return their delivery ids."""
        broker = self.brokers[NATIONAL_AXIS]
        notices = product.consume_notices(broker, WEBHOOK_SYSTEM)
        self.run(broker.acknowledge([taken for taken, _ in notices]))
        return [delivery_id for _, delivery_id in notices]

    def drop_all_messages(self) -> None:
        """Drop all messages, as if RabbitMQ had restarted with an empty disk."""
        if self.is_relay_busy():
            self.update_state(is_fault_free=False)
            self.note_verdicts(has_failed=True)
        for broker in self.brokers.values():
            broker.drop_all_messages()

    def process_city_queue(self) -> None:
        """Empty the city's mailbox if its queue has a notice, and then acknowledge the notices.

        Without faults, the system also polls. After a fault, it depends on being notified again.
        """
        system, broker = SYSTEM_BY_OFFICE[CITY_CODE][1], self.brokers[NATIONAL_AXIS]
        try:
            notices = product.consume_notices(broker, system)
            if notices or self.situation.is_fault_free:
                self.fetch_all(NATIONAL_AXIS, system)
                self.confirm_all(NATIONAL_AXIS, system)
            for taken, _ in notices:
                self.run(broker.acknowledge_one(taken))
        finally:
            broker.requeue_unacknowledged()

    def resubmit(self, name: str) -> None:
        """Resubmit a package whose sender has not received a verdict."""
        with suppress(SimulatedCrash):
            self.submit(self.packages[name])
