"""Track the state and outcome of a batch from validation to acknowledgement."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from axis._moved import keep_former_names
from axis.broker.consumer import ConsumedMessage
from axis.broker.notices import IntakeNotice
from axis.services.packages.verdicts import ValidatedPackage
from axis.workers.relay.stages import StageTimer

#: Maximum deliveries per transaction, unless a single package has more receivers. This keeps a
#: transaction under a second, so the other lane soon gets the interpreter, disk and channel.
MAX_TRANSACTION_DELIVERIES: Final = 2000


@keep_former_names(taken="message")
@dataclass(frozen=True, slots=True, kw_only=True)
class SetAsidePackage:
    """A package that was set aside because the axis failed to process it."""

    message: ConsumedMessage
    notice: IntakeNotice
    cause: str  #: an error code or the name of an exception


@keep_former_names(again="postponed", aside="set_aside")
@dataclass(slots=True)
class BatchOutcome:
    """The counts, retries, failures and timing of one batch processed by the relay."""

    accepted: int = 0
    refused: int = 0
    #: to be retried automatically, after an outage
    postponed: list[ConsumedMessage] = field(default_factory=list)
    #: to be retried once the axis is fixed
    set_aside: list[SetAsidePackage] = field(default_factory=list)
    #: messages that are not intake notices
    parked: list[ConsumedMessage] = field(default_factory=list)
    began: float = 0.0  #: on the machine's monotonic clock, in seconds
    ended: float = 0.0
    stages: StageTimer = field(default_factory=StageTimer)


@keep_former_names(batch="messages", judged="packages")
@dataclass(slots=True, kw_only=True)
class ValidatedBatch:
    """A batch of messages whose packages have been validated, but not recorded."""

    messages: list[ConsumedMessage]
    packages: list[tuple[ConsumedMessage, ValidatedPackage]]  #: those that have a verdict
    outcome: BatchOutcome

    def split(self, most: int = MAX_TRANSACTION_DELIVERIES) -> Iterator[ValidatedBatch]:
        """Split the batch into parts that each fit into one transaction.

        The parts keep the order of arrival.

        Args:
            most: maximum deliveries per part; a single package with more receivers is not split.
        """
        validated = {message.delivery_tag: package for message, package in self.packages}
        part: list[ConsumedMessage] = []
        count = 0
        for message in self.messages:
            more = _count_deliveries(validated.get(message.delivery_tag))
            if part and count + more > most:
                yield self._extract_part(part)
                part, count = [], 0
            part.append(message)
            count += more
        if len(part) == len(self.messages):
            yield self
        else:
            yield self._extract_part(part)

    def _extract_part(self, messages: list[ConsumedMessage]) -> ValidatedBatch:
        tags = {message.delivery_tag for message in messages}
        whole = self.outcome
        outcome = BatchOutcome(
            postponed=[message for message in whole.postponed if message.delivery_tag in tags],
            set_aside=[
                package for package in whole.set_aside if package.message.delivery_tag in tags
            ],
            parked=[message for message in whole.parked if message.delivery_tag in tags],
            began=whole.began,
            stages=whole.stages,
        )
        whole.stages = StageTimer()  # the cost of validating all parts is reported once
        return ValidatedBatch(
            messages=messages,
            packages=[pair for pair in self.packages if pair[0].delivery_tag in tags],
            outcome=outcome,
        )


def _count_deliveries(package: ValidatedPackage | None) -> int:
    if package is None or package.admission is None:
        return 0
    return len(package.admission.routes)
