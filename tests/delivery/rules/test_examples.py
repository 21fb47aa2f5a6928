"""The rules hold for statements that the search's sender never makes."""

from dataclasses import replace
from datetime import date, timedelta
from uuid import UUID

from axis.delivery.model.statements import Statement, StatementKind
from axis.delivery.rules.intent import Intent
from axis.delivery.rules.mailbox import Attempt, Fate, Share, plan_mailbox
from axis.delivery.rules.wishes import Paper
from tests.delivery.builders import NOW

TEXT, DATED = Paper(has_text=True, due_on=None), Paper(has_text=True, due_on=date(2026, 9, 1))
FILE, UPDATE, RECALL = StatementKind.FILE, StatementKind.UPDATE, StatementKind.RECALL


def say(kind, package, minute=None, **fields):
    """Return a statement about a numbered package. Each letter of a string is an address."""
    at = NOW + timedelta(minutes=package if minute is None else minute)
    fields = {k: frozenset(v) if isinstance(v, str) else v for k, v in fields.items()}
    return Statement(kind=kind, package_id=UUID(int=package), at=at, recorded_at=at, **fields)


def read(papers, *statements):
    """Return the intent for a document whose papers are the packages from 0."""
    return Intent(papers, {UUID(int=index): index for index in range(len(papers))}, statements)


def build_attempt(item, minute):
    at = NOW + timedelta(minutes=minute)
    return Attempt(
        delivery_id=UUID(int=minute),
        item=item,
        has_text=isinstance(item, int),
        codes=("A",),
        office_id="a",
        system_id="system",
        fate=Fate.RECEIVED,
        entered_at=at,
        fetched_at=at,
        may_be_held=True,
    )


def test_an_addition_with_attachments_also_brings_the_text_of_the_others():
    addition = say(UPDATE, 2, to="AC", adds="C")
    intent = read([DATED, TEXT, DATED], say(FILE, 0, to="A"), say(UPDATE, 1, to="A"), addition)
    assert intent.wishes["C"].papers == {1, 2}


def test_another_axis_gets_no_earlier_update_with_an_addition_that_has_a_text():
    addition = say(UPDATE, 2, to="AC", adds="C", relayed="C")
    intent = read([DATED, DATED, TEXT], say(FILE, 0, to="A"), say(UPDATE, 1, to="A"), addition)
    assert intent.wishes["C"].papers == {0, 2}


def test_a_recall_of_an_update_from_some_recipients_leaves_it_with_the_others():
    recall = say(RECALL, 2, to="A", takes="A", recalled_update=UUID(int=1))
    intent = read([TEXT, TEXT], say(FILE, 0, to="AB"), say(UPDATE, 1, to="AB"), recall)
    assert (intent.wishes["A"].papers, intent.wishes["B"].papers) == ({0}, {0, 1})
    assert intent.in_force == {0, 1}


def test_a_settlement_lasts_until_the_sender_sends_the_package_again():
    said = [say(FILE, 0, to="AB"), say(StatementKind.SETTLEMENT, 0, 1, number=1, to="AB")]
    intent = read([TEXT], *said, say(FILE, 0, 2, number=2, to="A", is_repeated=True))
    assert (intent.wishes["A"].settled, intent.wishes["B"].settled) == (set(), {0})


def test_an_addition_does_not_cancel_a_recall_that_has_found_nothing():
    papers = [TEXT, Paper(has_text=False, due_on=None, changes_recipients=True)]
    recall, addition = say(RECALL, 9, 1, to="C", takes="C"), say(UPDATE, 1, 2, to="A", adds="C")
    wish = read(papers, say(FILE, 0, to="A"), recall, addition).wishes["C"]
    assert (wish.papers, wish.changes[0].overridden_at) == ({0}, None)


def test_a_repeated_recall_reaches_a_holder_again():
    again = say(RECALL, 1, 4, number=1, to="A", takes="A", is_repeated=True, first_at=NOW)
    resent = say(FILE, 0, 2, number=1, to="A", is_repeated=True)
    intent = read([TEXT], say(FILE, 0, to="A"), say(RECALL, 1, to="A", takes="A"), resent, again)
    attempts = [build_attempt(0, 0), build_attempt(UUID(int=1), 1)]
    (need,) = plan_mailbox(intent.papers, "a", [Share("A", "A", intent.wishes["A"])], attempts)
    assert (need.item, need.is_due) == (UUID(int=1), True)


def test_a_substitute_gets_no_paper_that_has_stayed_with_the_addressee():
    intent = read([TEXT, TEXT], say(FILE, 0, to="A"), say(UPDATE, 1, to="A"))
    share = Share("C", "A", intent.wishes["A"], skipped={0})
    needs = plan_mailbox(intent.papers, "c", [share], [build_attempt(0, 0)])
    assert [(need.item, need.code) for need in needs] == [(1, "C")]


def test_a_recall_that_the_national_axis_lists_separately_is_not_sent_from_here():
    recall = say(RECALL, 1, takes="A", unlisted="A")
    intent = read([TEXT], say(FILE, 0, to="A"), recall)
    share = Share("A", "A", intent.wishes["A"])
    (need,) = plan_mailbox(intent.papers, "a", [share], [build_attempt(0, 0)])
    assert (need.item, need.is_due) == (UUID(int=1), False)


def test_a_removal_stands_if_only_the_recall_of_another_update_addresses_the_office():
    note = Paper(has_text=False, due_on=None)
    removal, later = say(UPDATE, 1, to="A", takes="B"), say(UPDATE, 2, 3, to="AB")
    first = say(RECALL, 8, 2, to="A", takes="A", recalled_update=UUID(int=1))
    second = say(RECALL, 9, 4, to="AB", takes="AB", recalled_update=UUID(int=2))
    intent = read([TEXT, note, note], say(FILE, 0, to="AB"), removal, first, later, second)
    assert (intent.wishes["B"].is_wanted, intent.wishes["B"].papers) == (False, set())


def test_a_holder_does_not_get_a_replacement_that_has_been_recalled():
    intent = read([TEXT], say(FILE, 0, to="A"), say(StatementKind.REPLACE, 1, to="A"))
    stopped = replace(build_attempt(UUID(int=1), 1), fate=Fate.STOPPED, is_final=True)
    share = Share("A", "A", intent.wishes["A"])
    needs = plan_mailbox(intent.papers, "a", [share], [build_attempt(0, 0), stopped])
    assert [need.item for need in needs] == [0]


def test_a_recall_from_a_substitute_does_not_go_to_the_addressee():
    recall = say(RECALL, 1, to="C", takes="C", stands_for={"A": "C"})
    intent = read([TEXT], say(FILE, 0, to="A"), recall)
    assert plan_mailbox(intent.papers, "a", [Share("A", "A", intent.wishes["A"])], []) == []


def test_a_struck_removal_brings_no_outdated_text_to_an_office_that_has_a_new_file():
    said = [say(FILE, 0, to="AB"), say(UPDATE, 1, to="B", takes="A"), say(FILE, 2, to="AB")]
    recall = say(RECALL, 3, to="AB", takes="AB", recalled_update=UUID(int=1))
    assert read([TEXT, TEXT, TEXT], *said, recall).wishes["A"].papers == {2}
