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
        with suppress(AxisError):
            product.submit_to_broker(
                self.axes[package.axis],
                self.brokers[package.axis],
                package.body,
                package.system,
                self.run,
                now=self.now,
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
        if self.situation.intake:
            self.update_state(is_fault_free=False)  # the reference does not lose submissions
        for broker in self.brokers.values():
            broker.drop_all_messages()

    def process_city_queue(self) -> None:
        """Fetch and confirm every delivery that is queued for the simulated city.

        Without faults, the system then polls for the rest. The outcome thus does not depend on
        the timing of notifications, which the reference does not describe.
        """
        system, broker = SYSTEM_BY_OFFICE[CITY_CODE][1], self.brokers[NATIONAL_AXIS]
        try:
            for taken, delivery_id in product.consume_notices(broker, system):
                try:
                    self._fetch_and_confirm(delivery_id, system)
                except AxisError as error:
                    if error.fault is FaultCategory.OUTAGE:
                        continue  # not acknowledged, so it is redelivered
                self.run(broker.acknowledge_one(taken))
        finally:
            broker.requeue_unacknowledged()
        if self.situation.is_fault_free:
            self.fetch_all(NATIONAL_AXIS, system)
            self.confirm_all(NATIONAL_AXIS, system)

    def _fetch_and_confirm(self, delivery_id: UUID, system: str) -> None:
        product.fetch_delivery(self.home, delivery_id, system, self.now)
        product.confirm_delivery(self.home, delivery_id, system, self.now)

    def resubmit(self, name: str) -> None:
        """Resubmit a package whose sender has not received a verdict."""
        with suppress(SimulatedCrash):
            self.submit(self.packages[name])
