"""Each evaluator of a selection reads each field, unless that is listed here with a reason."""

from collections import defaultdict
from dataclasses import fields
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from uuid import uuid4

import pytest

from axis.delivery.selection import SelectedState, Selection
from axis.delivery.transport.causes import UnroutedCause
from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.directory.selection import OfficeSet
from axis.services.audit.rows import ExportFilter
from axis.services.search.unrouted import UnroutedPackage
from axis.settings import Settings
from axis.store.delivery_filter import DeliveryFilter, build_delivery_conditions
from axis.store.engine import transaction
from axis.store.exports import select_indexes_in_states
from axis.store.selection import build_recipient_filter, list_package_criteria

NOW, KEY, HOUR = datetime(2027, 1, 4, tzinfo=UTC), uuid4(), timedelta(hours=1)
OFFICES = OfficeSet(ids=frozenset({"A"}), codes=frozenset({"A"}))
#: Every part is set, and selects the package below, so that no evaluator stops early.
VALUES = {
    "package_ids": frozenset({KEY}),
    **dict.fromkeys(("senders", "recipients", "offices", "branch"), OFFICES),
    "system_ids": frozenset({"s"}),
    "since": NOW - HOUR,
    "until": NOW + HOUR,
    "states": frozenset({SelectedState.PENDING, SelectedState.OVERDUE}),
    "late": DeliveryDeadlines.from_settings(Settings()).compute_thresholds(NOW),
    "causes": frozenset({UnroutedCause.PENDING}),
    "priorities": frozenset({0}),
}
FACTS = {"sender": "A", "system_id": "s", "priority": 0, "accepted": True}


def narrow_unrouted(selection, _connection):
    package = SimpleNamespace(id=KEY, **FACTS)
    unrouted = UnroutedPackage(
        package=package, cause=UnroutedCause.PENDING, since=NOW, recipients=("A",), is_stored=False
    )
    assert unrouted.narrow(selection)


def match_audit_row(selection, connection):
    row = defaultdict(str, time=NOW.isoformat(), package_id=str(KEY), recipient="A")
    context = SimpleNamespace(sender_office="A", office_id="A", receiving_system="s", **FACTS)
    assert ExportFilter(selection=selection).matches(row, context)
    select_indexes_in_states(connection, 2027, range(1), selection, ())


#: Each evaluator, and the fields that are not its job.
EVALUATORS = {
    "documents": (
        lambda selection, _: list_package_criteria(selection, None),
        {"causes"},  # only deliveries have one, and a search refuses it
    ),
    "recipients of the documents that were found": (
        lambda selection, _: build_recipient_filter(selection, None),
        {"causes", "package_ids", "senders", "since", "until", "priorities"},  # of whole documents
    ),
    "deliveries": (
        lambda selection, _: build_delivery_conditions(DeliveryFilter(selection=selection)),
        set(),
    ),
    "packages without deliveries": (narrow_unrouted, set()),
    "audit rows": (
        match_audit_row,
        {"causes", "since", "until", "branch"},  # the filter has a period and a branch of its own
    ),
}


@pytest.mark.parametrize("name", EVALUATORS)
def test_no_evaluator_ignores_a_field(name, sqlite_engine):
    names, read = {field.name for field in fields(Selection)} - {"terms"}, set()

    class WatchedSelection(Selection):
        def __getattribute__(self, field):
            read.add(field)
            return super().__getattribute__(field)

    evaluate, exempt = EVALUATORS[name]
    assert VALUES.keys() == names
    with transaction(sqlite_engine) as connection:
        evaluate(WatchedSelection(**VALUES), connection)
    assert names - read == exempt
