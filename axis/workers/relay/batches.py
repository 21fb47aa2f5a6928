"""Track the state and outcome of a batch from validation to acknowledgement."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from axis.broker.consumer import Taken
from axis.broker.notices import IntakeNotice
from axis.services.packages.commit import Committed
from axis.services.packages.validation import ValidatedPackage
from axis.workers.relay.stages import Stages

#: Maximum deliveries per transaction, unless a single package has more receivers. This keeps a
#: transaction under a second, so the other lane soon gets the interpreter, disk and channel.
DELIVERIES: Final = 2000


@dataclass(frozen=True, slots=True, kw_only=True)
class SetAside:
    """A package that the axis failed to process; the cause is an error code or exception name."""

    taken: Taken
    notice: IntakeNotice
    cause: str


@dataclass(slots=True)
class Outcome:
    """The counts, retries, failures and timing of one batch processed by the relay."""

    accepted: int = 0
    refused: int = 0
    again: list[Taken] = field(default_factory=list)  #: to be retried later
    aside: list[SetAside] = field(default_factory=list)  #: to be retried once the axis is fixed
    parked: list[Taken] = field(default_factory=list)  #: messages that are not intake notices
    began: float = 0.0  #: on the machine's monotonic clock, in seconds
    ended: float = 0.0
    stages: Stages = field(default_factory=Stages)


@dataclass(slots=True, kw_only=True)
class Examined:
    """A batch of validated packages, which may already be recorded if it is small."""

    batch: list[Taken]
    judged: list[tuple[Taken, ValidatedPackage]]
    outcome: Outcome
    committed: Committed | None = None  #: None: nothing durable has been written

    def join(self, later: Examined) -> None:
        """Merge a later batch into this batch, so that both are recorded together."""
        self.batch += later.batch
        self.judged += later.judged
        self.outcome.again += later.outcome.again
        self.outcome.aside += later.outcome.aside
        self.outcome.parked += later.outcome.parked
        self.outcome.stages.add(later.outcome.stages.cpu_s)

    @property
    def is_one_part(self) -> bool:
        """Whether the deliveries of the batch fit into one transaction."""
        return sum(_deliveries(package) for _, package in self.judged) <= DELIVERIES

    def parts(self, most: int = DELIVERIES) -> Iterator[Examined]:
        """Split the batch into parts for one transaction each, in order of arrival.

        Args:
            most: maximum deliveries per part; a single package with more receivers is not split.
        """
        validated = {message.delivery_tag: package for message, package in self.judged}
        part: list[Taken] = []
        count = 0
        for message in self.batch:
            more = _deliveries(validated.get(message.delivery_tag))
            if part and count + more > most:
                yield self._part(part)
                part, count = [], 0
            part.append(message)
            count += more
        if len(part) == len(self.batch):
            yield self
        else:
            yield self._part(part)

    def _part(self, batch: list[Taken]) -> Examined:
        tags = {message.delivery_tag for message in batch}
        whole = self.outcome
        outcome = Outcome(
            again=[message for message in whole.again if message.delivery_tag in tags],
            aside=[package for package in whole.aside if package.taken.delivery_tag in tags],
            parked=[message for message in whole.parked if message.delivery_tag in tags],
            began=whole.began,
            stages=whole.stages,
        )
        whole.stages = Stages()  # the cost of validating all parts is reported once
        return Examined(
            batch=batch,
            judged=[pair for pair in self.judged if pair[0].delivery_tag in tags],
            outcome=outcome,
        )


def _deliveries(package: ValidatedPackage | None) -> int:
    if package is None or package.admission is None:
        return 0
    return len(package.admission.routes)
