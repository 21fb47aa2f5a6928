"""Track the state and outcome of a batch from validation to acknowledgement."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from axis.broker.consumer import ConsumedMessage
from axis.broker.notices import IntakeNotice
from axis.services.packages.commit import RecordedBatch
from axis.services.packages.verdicts import ValidatedPackage
from axis.workers.relay.stages import StageTimer

#: Maximum deliveries per transaction, unless a single package has more receivers. This keeps a
#: transaction under a second, so the other lane soon gets the interpreter, disk and channel.
MAX_TRANSACTION_DELIVERIES: Final = 2000


@dataclass(frozen=True, slots=True, kw_only=True)
class SetAsidePackage:
    """A package that was set aside because the server failed to process it.

    The cause is an error code or an exception name.
    """

    taken: ConsumedMessage
    notice: IntakeNotice
    cause: str


@dataclass(slots=True)
class BatchOutcome:
    """The counts, retries, failures and timing of one batch processed by the relay."""

    accepted: int = 0
    refused: int = 0
    again: list[ConsumedMessage] = field(default_factory=list)  #: to be retried later
    aside: list[SetAsidePackage] = field(
        default_factory=list
    )  #: to be retried once the axis is fixed
    parked: list[ConsumedMessage] = field(
        default_factory=list
    )  #: messages that are not intake notices
    began: float = 0.0  #: on the machine's monotonic clock, in seconds
    ended: float = 0.0
    stages: StageTimer = field(default_factory=StageTimer)


@dataclass(slots=True, kw_only=True)
class ValidatedBatch:
    """A batch of validated packages.

    A small batch may already have been recorded.
    """

    batch: list[ConsumedMessage]
    judged: list[tuple[ConsumedMessage, ValidatedPackage]]
    outcome: BatchOutcome
    committed: RecordedBatch | None = None  #: None: nothing durable has been written

    def join(self, later: ValidatedBatch) -> None:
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
        return (
            sum(_count_deliveries(package) for _, package in self.judged)
            <= MAX_TRANSACTION_DELIVERIES
        )

    def split(self, most: int = MAX_TRANSACTION_DELIVERIES) -> Iterator[ValidatedBatch]:
        """Split the batch into parts that each fit into one transaction.

        The parts keep the order of arrival.

        Args:
            most: maximum deliveries per part; a single package with more receivers is not split.
        """
        validated = {message.delivery_tag: package for message, package in self.judged}
        part: list[ConsumedMessage] = []
        count = 0
        for message in self.batch:
            more = _count_deliveries(validated.get(message.delivery_tag))
            if part and count + more > most:
                yield self._extract_part(part)
                part, count = [], 0
            part.append(message)
            count += more
        if len(part) == len(self.batch):
            yield self
        else:
            yield self._extract_part(part)

    def _extract_part(self, batch: list[ConsumedMessage]) -> ValidatedBatch:
        tags = {message.delivery_tag for message in batch}
        whole = self.outcome
        outcome = BatchOutcome(
            again=[message for message in whole.again if message.delivery_tag in tags],
            aside=[package for package in whole.aside if package.taken.delivery_tag in tags],
            parked=[message for message in whole.parked if message.delivery_tag in tags],
            began=whole.began,
            stages=whole.stages,
        )
        whole.stages = StageTimer()  # the cost of validating all parts is reported once
        return ValidatedBatch(
            batch=batch,
            judged=[pair for pair in self.judged if pair[0].delivery_tag in tags],
            outcome=outcome,
        )


def _count_deliveries(package: ValidatedPackage | None) -> int:
    if package is None or package.admission is None:
        return 0
    return len(package.admission.routes)
