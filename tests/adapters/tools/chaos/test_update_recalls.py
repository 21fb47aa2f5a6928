"""The recall of an update has the same result in whichever order the relay validates packages."""

from datetime import timedelta
from itertools import permutations

import pytest

from adapters.tools.chaos.search.histories import History
from adapters.tools.chaos.search.memory import MemoryAxis
from adapters.tools.chaos.search.scene import NAMES
from axis.delivery.document_state import derive_document_state
from tests.adapters.tools.chaos.stored_axis import StoredAxis
from tests.adapters.tools.chaos.test_search import describe, require_no_alarm, split

RECALL = "recall revision"
OVERTAKEN = (
    *("remove A", "recall A", "take back A", "revise without A"),
    *("extend", "add C", "revise urgently"),
)


def run(axis, events, first, second, *, is_overtaken):
    """Return the history in which two packages follow some events, or None if it is impossible."""
    history = History(axis)
    if not all(map(history.apply, events)):
        return None
    history.now += timedelta(minutes=5)
    if not (history.send(first, is_delayed=is_overtaken) and history.apply(second)):
        return None
    return history


def finish(history):
    """Let the oracle judge a history, and return what the sender reads and the offices have."""
    require_no_alarm(history)
    history.finish()
    state = derive_document_state(*history._read_document())
    wanted = {recipient.addresses for recipient in state.recipients if recipient.is_wanted}
    stored = {office: history.diary.list_stored(office) for office in "ABC"}
    return NAMES[state.version.id], state.due_on, wanted, stored


@pytest.mark.parametrize("change", OVERTAKEN)
def test_a_recall_that_overtakes_a_change_ends_as_if_it_had_waited(change):
    compared = 0
    for count in (1, 2, 3):
        for events in permutations(("revise", "add C", "A takes", "C takes"), count):
            if in_order := run(MemoryAxis(), events, change, RECALL, is_overtaken=False):
                overtaken = run(MemoryAxis(), events, change, RECALL, is_overtaken=True)
                assert finish(overtaken) == finish(in_order), events
                compared += 1
    assert compared >= 3


@pytest.mark.parametrize("change", ["remove A", "take back A", "extend"])
def test_the_services_load_what_an_overtaken_change_needs(engine, change):
    events = split("revise, add C, C takes")
    in_memory, stored = (
        run(axis, events, change, RECALL, is_overtaken=True)
        for axis in (MemoryAxis(), StoredAxis(engine))
    )
    assert describe(stored) == describe(in_memory)
    assert finish(stored)[3]["C"] == ["letter", RECALL]


def test_an_office_that_is_added_after_a_late_recall_gets_the_original():
    history = run(MemoryAxis(), split("extend, revise"), RECALL, "add C", is_overtaken=True)
    assert finish(history)[3]["C"] == ["letter", "extend"]


def test_an_addition_that_follows_a_merger_is_undone_by_an_overtaking_recall():
    events = split("remove A, revise, merge A into C")
    history = run(MemoryAxis(), events, "add A", RECALL, is_overtaken=True)
    assert finish(history)[3]["C"] == []


def test_an_office_that_the_recalled_updates_removed_and_added_keeps_the_document():
    history = run(MemoryAxis(), split("revise, remove A"), "add A", RECALL, is_overtaken=False)
    assert "letter" in finish(history)[3]["A"]
