"""The model with message queues, in which every step can fail and is retried."""

from __future__ import annotations

from contextlib import suppress
from datetime import timedelta
from uuid import UUID

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.country import CITY, HOME, NATION
from adapters.tools.chaos.model.fault_injection import ProcessDied
from adapters.tools.chaos.model.packages import SignedPackage
from adapters.tools.chaos.model.world import ENDPOINT, World
from axis.errors import AxisError, Fault


class RunningWorld(World):
    """A model in which packages go through intake queues and the relay's real pipeline."""

    def begin(self) -> None:
        """Reset the queues and process state, but not the database."""
        self.skew = timedelta(0)
        self._followers = {name: product.references_of(axis) for name, axis in self.axes.items()}
        for broker in self.brokers.values():
            broker.lose_everything()

    def submit(self, package: SignedPackage) -> None:
        """Submit a package, ignoring failures because the sender retries later."""
        if all(package.name != name for name, _ in self.situation.intake):
            self.change(intake=(*self.situation.intake, (package.name, self.now)))
        with suppress(AxisError):
            product.hand_in(
                self.axes[package.axis],
                self.brokers[package.axis],
                package.body,
                package.system,
                self.run,
                now=self.now,
            )

    def relay(self) -> list[UUID]:
        """Run both relays and return the ids of the packages validated by the national axis."""
        validated: list[UUID] = []
        for name, axis in self.axes.items():
            broker = self.brokers[name]
            try:
                newly_validated = product.work_off(
                    axis,
                    broker,
                    self._followers[name],
                    self.run,
                    known=self.records(name).packages,
                    now=self.now,
                )
            except AxisError as error:
                if error.fault is not Fault.OUTAGE:
                    raise
                newly_validated = []
            finally:
                broker.give_back()
            validated += newly_validated if name == NATION else []
        self._forget_judged()
        return [package_id for package_id in validated if package_id in self.records().packages]

    def _forget_judged(self) -> None:
        waits = tuple(
            (name, at)
            for name, at in self.situation.intake
            if self.packages[name].id not in self.records(self.packages[name].axis).packages
        )
        self.change(intake=waits)

    def tell(self) -> None:
        """Run the scheduler's notifier to republish unqueued or unanswered notices."""
        product.tell_queues(self.home, self.brokers[NATION], self.run, now=self.now)

    def told_endpoint(self) -> list[UUID]:
        """Consume the webhook sender's notices and return their delivery ids."""
        broker = self.brokers[NATION]
        notices = product.notices_for(broker, ENDPOINT)
        self.run(broker.acknowledge([taken for taken, _ in notices]))
        return [delivery_id for _, delivery_id in notices]

    def lose_queues(self) -> None:
        """Delete all messages, as when RabbitMQ restarts on an empty disk."""
        for broker in self.brokers.values():
            broker.lose_everything()

    def take_notices(self) -> None:
        """Consume the queue of the city's system, fetching and confirming each delivery."""
        system, broker = HOME[CITY][1], self.brokers[NATION]
        try:
            for taken, delivery_id in product.notices_for(broker, system):
                try:
                    self._take(delivery_id, system)
                except AxisError as error:
                    if error.fault is Fault.OUTAGE:
                        continue  # not acknowledged, so it is redelivered
                self.run(broker.acknowledge_one(taken))
        finally:
            broker.give_back()

    def _take(self, delivery_id: UUID, system: str) -> None:
        product.fetch(self.home, delivery_id, system, self.now)
        self.change(given=self.situation.given | {(NATION, delivery_id, system)})
        product.confirm(self.home, delivery_id, system, self.now)

    def send_missing(self, name: str) -> None:
        """Resubmit a package whose sender has not received a verdict."""
        with suppress(ProcessDied):
            self.submit(self.packages[name])
