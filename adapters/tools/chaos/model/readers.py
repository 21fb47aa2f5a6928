"""Describe what the product's readers show, and what they should show, in the same terms."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Final
from uuid import UUID

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.country import OFFICE_LABELS
from adapters.tools.chaos.model.reference.readers import (
    DocumentSummary,
    RecipientSummary,
    list_originals,
    list_stuck,
    list_tasks,
    summarize_document,
)
from adapters.tools.chaos.model.views import OUTCOME_ORDER, list_differences
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import ChangeOutcome

TRACE_ASPECT: Final = "traces match the reference"
STUCK_ASPECT: Final = "the stuck deliveries match the reference"
TASK_ASPECT: Final = "the tasks match the reference"
UNANSWERED_ASPECT: Final = "the unanswered requests match the reference"


class ReaderComparison:
    """A comparison of one axis's readers with the reference."""

    def __init__(self, world: ModelSimulation, name: str) -> None:
        self._now, self._axis = world.now, world.axes[name]
        self._expected = world.reference.axes[name]
        self._names = {
            key: world.packages.by_digest[package.digest].name
            for key, package in world.get_records(name).packages.items()
        }
        self._ids: Mapping[str, UUID] = {name: key for key, name in self._names.items()}

    def list_differences(self) -> Iterator[tuple[str, str]]:
        """Yield the aspect and a description of each difference."""
        if not self._names:
            return
        for original in list_originals(self._expected):
            yield from list_differences(
                _describe_document(original, self._read_trace(original)),
                _describe_document(original, summarize_document(self._expected, original)),
            )
        yield from self._compare_tasks()
        yield from self._compare_stuck()
        yield from self._compare_unanswered()

    def _read_trace(self, original: str) -> DocumentSummary:
        state, names = product.trace_document(self._axis, self._ids[original]), self._names
        return DocumentSummary(
            outcome=state.outcome.value,
            version=names[state.version.id],
            due_on=state.due_on,
            recipients=[
                RecipientSummary(
                    office=self._axis.offices.get(recipient.office_id, recipient.addresses[0]),
                    is_wanted=recipient.is_wanted,
                    reception=recipient.reception.value,
                    version=names[recipient.version.id] if recipient.version else None,
                    status=recipient.status_code,
                    due_on=recipient.due_on,
                    requests=[(names[r.package_id], r.outcome) for r in recipient.requests],
                )
                for recipient in state.recipients
            ],
        )

    def _compare_tasks(self) -> Iterator[tuple[str, str]]:
        def describe(original: str, office: str) -> tuple[str, str]:
            return TASK_ASPECT, f"the task of {original} for {OFFICE_LABELS[office]}"

        originals, actual = list_originals(self._expected), {}
        for task in product.list_tasks(self._axis, now=self._now):
            name = self._names[task.package.id]
            if (original := self._expected.originals.get(name, name)) in originals:
                key = describe(original, self._axis.offices[task.office_id])
                actual[key] = f"{task.state.removesuffix('_late')}, due on {task.due_on}"
        expected = {
            describe(original, office): f"{state}, due on {due_on}"
            for original in originals
            for office, due_on, state in list_tasks(self._expected, original)
        }
        return list_differences(actual, expected)

    def _compare_stuck(self) -> Iterator[tuple[str, str]]:
        actual = defaultdict[tuple[str, str], set[str]](set)
        for delivery in product.list_stuck(self._axis, now=self._now):
            office = self._axis.offices.get(delivery.office_id, delivery.address)
            key = _name_stuck(self._names[delivery.package_id], office)
            actual[key].add(_describe_stuck(delivery.state, delivery.held_reason))
        expected = defaultdict[tuple[str, str], set[str]](set)
        for copy, is_certain in list_stuck(self._expected):
            key = _name_stuck(copy.package, copy.office)
            value = _describe_stuck(copy.state, copy.cause)
            if is_certain or value in actual.get(key, ()):
                expected[key].add(value)
        return list_differences(
            *({key: ", ".join(sorted(v)) for key, v in side.items()} for side in (actual, expected))
        )

    def _compare_unanswered(self) -> Iterator[tuple[str, str]]:
        def describe(change: str, office: str) -> tuple[str, str]:
            label = OFFICE_LABELS[self._expected.directory.resolve(office)]
            return UNANSWERED_ASPECT, f"the request of {change} to {label}"

        actual = {
            describe(self._names[request.package_id], self._axis.offices[request.office_id])
            for request in product.list_unanswered(self._axis, now=self._now)
        }
        expected = {
            describe(request.change, request.office)
            for request in self._expected.requests
            if request.outcome is ChangeOutcome.PENDING
        }
        return list_differences(dict.fromkeys(actual, "listed"), dict.fromkeys(expected, "listed"))


def _name_stuck(package: str, office: str) -> tuple[str, str]:
    return STUCK_ASPECT, f"in the stuck list, {package} at {OFFICE_LABELS[office]}"


def _describe_stuck(state: DeliveryState, cause: str | None) -> str:
    if state in {DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.FETCHED}:
        return "overdue"
    has_cause = state is DeliveryState.PARKED or cause == "expired-parked"
    return f"{state.value} ({cause})" if has_cause else state.value


def _describe_document(name: str, summary: DocumentSummary) -> dict[tuple[str, str], str]:
    values: dict[str, object] = {
        f"the outcome of {name}": summary.outcome,
        f"the version in force of {name}": summary.version,
        f"the due date of {name}": summary.due_on,
    }
    for recipient in summary.recipients:
        subject = f"{name} at {OFFICE_LABELS[recipient.office]}"
        is_gone = recipient.reception == "recalled"
        values |= {
            subject: "wanted" if recipient.is_wanted else "withdrawn",
            f"the reception of {subject}": recipient.reception,
            f"the version of {subject}": recipient.version,
            f"the status of {subject}": recipient.status,
            f"the due date of {subject}": None if is_gone else recipient.due_on,
        }
        ranked = sorted(recipient.requests, key=lambda pair: -OUTCOME_ORDER.index(pair[1].value))
        values |= {
            f"{change} for {subject}": outcome.value
            for change, outcome in ranked
            if outcome is not ChangeOutcome.MOOT  # it may be omitted after a redirection
        }
    return {
        (TRACE_ASPECT, f"in the trace, {subject}"): str(value)
        for subject, value in values.items()
        if value is not None
    }
