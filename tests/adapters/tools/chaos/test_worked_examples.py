"""The worked examples of docs/reference/delivery.md and national-link.md end as the pages say.

The offices A, B and C are the communes Ba Chẽ, Tiên Yên and Đầm Hà of the examples.
"""

import pytest

from adapters.tools.chaos.model.vxp.history import OfficeHistory
from adapters.tools.chaos.model.vxp.province import DEPARTMENT, MINISTRY
from adapters.tools.chaos.model.vxp.walks import (
    apply_steps,
    build_letter_step,
    build_link_step,
    build_switch_step,
    finish_history,
)
from adapters.tools.chaos.search.memory import MemoryAxis
from adapters.tools.chaos.search.scene import NAMES
from tests.services.recovery.test_repairs import MARKED, ArchivingAxis, RestoredHistory

AGREED = "A takes, recall A, A takes, A agrees"


def list_mailbox(history, office):
    listed = history.axis.list_mailbox(f"system-{office.lower()}", history.now)
    return [NAMES[delivery.package_id] for delivery in listed]


@pytest.mark.parametrize(
    ("events", "office", "mailbox", "shown"),
    [
        ("merge A into B", "B", ["letter"], ("in-transit",)),
        ("merge A into B, recall A", "B", ["recall A", "letter"], ("in-transit", "stopped")),
        ("merge A into B, revoke", "A", ["letter"], ("in-transit",)),
        ("merge A into B, revoke", "B", ["letter"], ("in-transit",)),
        ("park, extend", "A", [], ("stuck",)),
        ("park, extend, release", "A", ["letter", "extend"], ("in-transit",)),
        ("recall A, resend letter", "A", ["letter"], ("in-transit", "stopped")),
        ("A takes, recall A, resend letter", "A", ["recall A"], ("received", "pending")),
        (f"{AGREED}, resend letter", "A", [], ("recalled", "agreed")),
        (f"{AGREED}, add A", "A", ["letter", "add A"], ("in-transit", "agreed")),
        (f"{AGREED}, regenerate", "A", ["regenerate"], ("in-transit", "agreed")),
        ("delay letter, recall A", "A", ["recall A"], ("recalled", "stopped")),
        ("letter after recall", "A", ["recall A", "letter"], ("in-transit",)),
        ("revise, extend, add C", "C", ["revise", "extend"], ("in-transit",)),
    ],
)
def test_an_office_is_offered_what_the_example_says(events, office, mailbox, shown):
    history = RestoredHistory(MemoryAxis())
    history.run(events)
    assert (list_mailbox(history, office), history.read(office)) == (mailbox, shown)


def test_a_repaired_recall_has_an_unknown_outcome_until_the_office_answers(sqlite_engine):
    history = RestoredHistory(ArchivingAxis(sqlite_engine))
    history.back_up()
    history.run("A takes, recall A")
    history.restore()
    history.resubmit(history.list_sent(), MARKED)
    assert [list_mailbox(history, office) for office in "AB"] == [["recall A"], ["letter"]]
    assert history.read() == ("unknown", "unknown")
    history.run("A takes, A agrees")
    assert history.read() == ("recalled", "agreed")


@pytest.mark.parametrize(
    ("behaviour", "has_arrived", "copies", "doubt"),
    [
        ("default", True, 1, None),
        ("no-sent-list", True, 2, "possible-duplicate"),
        ("no-sent-list", False, 1, "possible-duplicate"),
    ],
)
def test_an_unanswered_upload_is_repeated_unless_the_sent_list_has_it(
    province, behaviour, has_arrived, copies, doubt
):
    steps = [
        build_switch_step(behaviour),
        build_letter_step("letter 2", DEPARTMENT, [MINISTRY]),
        build_link_step("sends", ("sendEdoc", has_arrived)),
    ]
    with province.begin_history():
        history = OfficeHistory(province)
        assert apply_steps(history, steps) + finish_history(history) == []
        assert history.received[MINISTRY] == ("letter 2",) * copies
        assert province.read_report().doubts.get(("letter 2", MINISTRY)) == doubt
