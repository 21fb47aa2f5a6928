"""Deliveries follow offices that merge, are divided, or change their group or eOffice."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from uuid import uuid4

import pytest
from msgspec import structs

from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import DeliveryState, OperatorAction
from axis.directory.reorganisations import (
    OfficeReorganisation,
    SuccessorOffice,
)
from axis.directory.succession import plan_reorganisation
from axis.directory.systems import plan_system_update
from axis.directory.values import ReceiveMethod, SuccessionKind, SystemState, to_micros
from axis.envelope.values import BusinessType
from axis.services.deliveries.actions import apply_operator_action
from axis.settings import PolicySettings
from axis.store.deliveries import save_deliveries
from axis.store.directory_groups import save_office_group
from axis.store.engine import transaction
from axis.store.reminders import find_reminder_times
from axis.store.webhooks import (
    WebhookRecord,
    claim_webhook_pushes,
    insert_missed_pushes,
    list_systems_with_due_pushes,
    save_webhook,
)
from tests.support.batch_axis import (
    BUILDING,
    MINISTRY,
    OTHER,
    PROVINCE,
    UNCONNECTED,
    World,
    change_of,
)
from tests.support.documents import document
from tests.support.messages import activate, dossier, framed, task

RECALL, UPDATE = BusinessType.RECALL, BusinessType.UPDATE
GROUP = "nhom.cac-tinh"
PEER = "truc-quoc-gia"


@pytest.mark.parametrize("to", [OTHER, PROVINCE], ids=["old code", "new code"])
def test_after_a_merger_a_document_is_asked_back_by_either_code(world: World, to: str) -> None:
    paper = document(to=(OTHER,))
    first = world.send(paper)
    world.take(world.deliveries(first)[OTHER])
    world.reorganise("merge", OTHER, PROVINCE)
    for request in (
        world.report("13", paper, by=MINISTRY, to=to),
        world.send(change_of(paper, RECALL, to=[to])),
    ):
        assert (world.answer(request), world.outcomes(request)) == ("accepted", ["pending"])
    assert world.answer(world.report("15", paper, by=PROVINCE)) == "accepted"
    assert {request.outcome.value for request in world.requests(first)} == {"agreed"}


def test_a_merged_office_reports_on_what_it_got_and_not_for_its_successor(world: World) -> None:
    before, after = document(1, to=(OTHER,)), document(2, to=(PROVINCE,))
    world.take(world.deliveries(world.send(before))[OTHER])
    world.reorganise("merge", OTHER, PROVINCE)
    first = world.send(after)
    world.take(world.deliveries(first)[PROVINCE])
    assert world.answer(world.report("03", before, by=OTHER)) == "accepted"
    assert world.answer(world.report("02", after, by=OTHER)) == "status.not-addressed"
    assert world.deliveries(first)[PROVINCE].status_code is None


def test_the_successor_answers_about_the_recall_that_it_got(world: World) -> None:
    paper = document(to=(OTHER,))
    world.take(world.deliveries(world.send(paper))[OTHER])
    world.reorganise("merge", OTHER, PROVINCE)
    recall = change_of(paper, RECALL, to=[OTHER])
    asked = world.send(recall)
    assert world.answer(world.report("15", recall, by=PROVINCE)) == "accepted"
    assert world.outcomes(asked) == ["agreed"]


def test_a_closed_office_s_code_stands_for_its_own_copy_only(world: World) -> None:
    paper = document(to=(PROVINCE, OTHER))
    first = world.send(paper)
    world.reorganise("merge", OTHER, PROVINCE)
    world.send(change_of(paper, RECALL, to=[OTHER]))
    assert world.states(first) == {PROVINCE: "routed", OTHER: "recalled"}


def test_a_recall_to_a_group_reaches_who_has_left_it_since(world: World) -> None:
    facts = {"by": "test", "name": "Các tỉnh", "rule": "level=provincial"}
    start = world.now - timedelta(days=1)
    save_office_group(world.engine, GROUP, start=start, at=world.now, **facts)
    paper = document(to=(GROUP,))
    first = world.send(paper)
    assert set(world.states(first)) == {PROVINCE, OTHER}
    save_office_group(world.engine, GROUP, start=world.now, at=world.now, left_out=[OTHER], **facts)
    world.now += timedelta(seconds=1)
    world.send(change_of(paper, RECALL, to=[GROUP]))
    assert set(world.states(first).values()) == {"recalled"}


def test_an_office_that_writes_to_its_own_group_gets_no_copy(world: World) -> None:
    facts = {"by": "test", "name": "Các tỉnh", "rule": "level=provincial"}
    save_office_group(
        world.engine, GROUP, start=world.now - timedelta(days=1), at=world.now, **facts
    )
    assert set(world.states(world.send(document(sender=PROVINCE, to=(GROUP,))))) == {OTHER}


def test_an_update_adds_the_members_of_a_group_that_lack_the_document(world: World) -> None:
    facts = {"by": "test", "name": "Các tỉnh", "rule": "level=provincial"}
    save_office_group(
        world.engine, GROUP, start=world.now - timedelta(days=1), at=world.now, **facts
    )
    paper = document(to=("H41",))
    first = world.send(paper)
    world.take(world.deliveries(first)["H41"])
    update = world.send(change_of(paper, UPDATE, to=[BUILDING], added=[GROUP]))
    assert world.states(first) == {"H41": "confirmed", PROVINCE: "redirected", OTHER: "routed"}
    assert [waiting.delivery.package_id for waiting in world.mailbox("nghean")] == [update]


def test_the_policy_holds_for_receivers_that_an_update_adds(world: World) -> None:
    paper = document(to=(PROVINCE,))
    world.send(paper)
    rule = f"deny any from office={MINISTRY} to office={OTHER} because theo quy chế"
    settings = structs.replace(world.axis.settings, policy=PolicySettings(rules=(rule,)))
    world.worker = replace(world.axis, settings=settings).make_worker()
    update = world.send(change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER]))
    assert world.answer(update) == "policy.denied"


@pytest.mark.parametrize("code", [PROVINCE, "H41"])
def test_an_office_that_is_addressed_directly_and_in_a_group_gets_one_copy(
    world: World, code: str
) -> None:
    facts = {"by": "test", "name": "Các tỉnh", "rule": "level=provincial"}
    save_office_group(
        world.engine, GROUP, start=world.now - timedelta(days=1), at=world.now, **facts
    )
    assert set(world.states(world.send(document(to=(GROUP, code))))) == {OTHER, code}


def test_a_divided_office_is_served_by_the_rule_for_the_type_of_document(world: World) -> None:
    rules = {"default": BUILDING, "document_types": {"công văn": PROVINCE}}
    world.reorganise("split", OTHER, BUILDING, PROVINCE, **rules)
    letter = world.send(document(to=(OTHER,)))
    assert world.deliveries(letter)[OTHER].system_id == "nghean"
    paper = document(2, to=(OTHER,))
    report = structs.replace(
        paper, document_type=structs.replace(paper.document_type, type_name="Báo cáo")
    )
    assert world.deliveries(world.send(report))[OTHER].system_id == "khac"


def test_a_request_follows_the_document_to_the_office_that_a_rule_chose(world: World) -> None:
    rules = {"default": BUILDING, "document_types": {"Công văn": PROVINCE}}
    world.reorganise("split", OTHER, BUILDING, PROVINCE, **rules)
    paper = document(to=(OTHER,))
    world.take(world.deliveries(world.send(paper))[OTHER])
    asked = world.report("13", paper, by=MINISTRY, to=OTHER)
    assert world.outcomes(asked) == ["pending"]
    assert [waiting.delivery.package_id for waiting in world.mailbox("nghean")] == [asked]
    assert world.answer(world.report("15", paper, by=PROVINCE)) == "accepted"
    assert world.outcomes(asked) == ["agreed"]


@pytest.mark.parametrize("taken", [False, True])
def test_a_request_follows_a_document_that_was_redirected(world: World, taken: bool) -> None:
    paper = document(to=(OTHER,))
    first = world.send(paper)
    world.order(OperatorAction.REDIRECT, world.deliveries(first)[OTHER], to=PROVINCE)
    if taken:
        world.take(world.deliveries(first)[PROVINCE])
    asked = world.report("13", paper, by=MINISTRY, to=OTHER)
    assert world.states(first)[PROVINCE] == ("confirmed" if taken else "recalled")
    assert "pending" in world.outcomes(asked) or not taken
    assert bool(world.mailbox("nghean")) == taken


def test_what_nobody_fetched_goes_along_to_the_new_eoffice(world: World) -> None:
    first, second = (world.send(document(number, to=(OTHER,))) for number in (1, 2))
    world.take(world.deliveries(second)[OTHER], keep=False)
    world.connect("eoffice-moi", OTHER)
    scheduler = world.scheduler()
    assert scheduler.release_deliveries() == 1
    assert [waiting.delivery.package_id for waiting in world.mailbox("eoffice-moi")] == [first]
    assert [waiting.delivery.package_id for waiting in world.mailbox("khac")] == [second]
    assert scheduler.release_deliveries() == 0


@pytest.mark.parametrize("how", [{"state": SystemState.CLOSED}, {"connected": False}])
def test_what_a_system_fetched_before_it_ended_goes_to_the_next(world: World, how: dict) -> None:
    first = world.send(document(to=(OTHER,)))
    world.take(world.deliveries(first)[OTHER], keep=False)
    world.connect("eoffice-moi", OTHER)
    world.change(lambda d: plan_system_update(d, "khac", **how))
    assert world.scheduler().release_deliveries() == 1
    assert [waiting.delivery.package_id for waiting in world.mailbox("eoffice-moi")] == [first]


@pytest.mark.parametrize("how", ["the system polls now", "merged"])
def test_what_was_set_aside_for_a_queue_goes_on_without_it(world: World, how: str) -> None:
    delivery = world.deliveries(world.send(document(to=(PROVINCE,))))[PROVINCE]
    aside = replace(delivery, state=DeliveryState.PARKED, held_reason="not-taken")
    with transaction(world.engine) as connection:
        save_deliveries(connection, [aside])
    scheduler = world.scheduler()
    assert scheduler.release_deliveries() == 0
    if how == "merged":
        world.reorganise("merge", PROVINCE, OTHER)
    else:
        world.change(lambda d: plan_system_update(d, "nghean", receives_by=ReceiveMethod.POLL))
    assert scheduler.release_deliveries() == 1
    assert len(world.mailbox("khac" if how == "merged" else "nghean")) == 1


def test_what_a_merged_office_had_not_fetched_goes_to_its_successor(world: World) -> None:
    first = world.send(document(to=(OTHER,)))
    world.reorganise("merge", OTHER, PROVINCE)
    world.scheduler().release_deliveries()
    assert [waiting.delivery.package_id for waiting in world.mailbox("nghean")] == [first]


def test_what_was_held_lives_and_is_listed_from_its_release(world: World) -> None:
    first = world.send(document(to=(UNCONNECTED,)))
    assert world.states(first) == {UNCONNECTED: "held"}
    world.assign("khac", UNCONNECTED)
    world.scheduler(after=timedelta(days=59)).release_deliveries()
    (waits,) = world.mailbox("khac")
    assert waits.delivery.routed_at == world.now
    assert world.scheduler(after=timedelta(days=2)).expire_deliveries() == 0


def test_what_is_held_for_an_office_that_closes_waits_for_the_operator(world: World) -> None:
    first = world.send(document(to=(UNCONNECTED,)))
    assert world.deliveries(first)[UNCONNECTED].held_reason == "no-system"
    world.reorganise("close", UNCONNECTED)
    assert world.scheduler().release_deliveries() == 0
    assert world.deliveries(first)[UNCONNECTED].held_reason == "no-successor"


# --- another axis ---


def test_an_update_adds_here_only_offices_of_this_axis(world: World) -> None:
    world.connect(PEER, MINISTRY, BUILDING, by=ReceiveMethod.PEER)
    paper = document(to=(PROVINCE,))
    first = world.send(paper, system=PEER)
    update = world.send(change_of(paper, UPDATE, to=[PROVINCE], added=[BUILDING]), system=PEER)
    assert world.answer(update) == "accepted"
    assert set(world.states(first)) == set(world.states(update)) == {PROVINCE}


@pytest.mark.parametrize("unknown", ["000.00.00.G99", GROUP])
def test_addresses_that_only_the_other_axis_knows_are_its_own_affair(
    world: World, unknown: str
) -> None:
    world.connect(PEER, MINISTRY, BUILDING, by=ReceiveMethod.PEER)
    first = world.send(document(to=(PROVINCE, unknown)), system=PEER)
    assert (world.answer(first), world.states(first)) == ("accepted", {PROVINCE: "routed"})


def test_an_endpoint_is_told_anew_of_what_was_set_aside_and_released(world: World) -> None:
    hook = WebhookRecord(
        system_id="khac", url="https://x.example/", set_at=world.now, set_by="test"
    )
    first = world.send(document(to=(OTHER,)))
    with transaction(world.engine) as connection:
        save_webhook(connection, hook)
        assert insert_missed_pushes(connection, "khac", at=world.now, limit=10) == 1
    world.order(OperatorAction.PARK, world.deliveries(first)[OTHER])
    with transaction(world.engine) as connection:  # like the courier meanwhile
        later = world.now + timedelta(minutes=1)
        assert not claim_webhook_pushes(connection, "khac", now=world.now, until=later, limit=10)
        assert list_systems_with_due_pushes(connection, now=later) == []
    world.order(OperatorAction.RELEASE, world.deliveries(first)[OTHER])
    with transaction(world.engine) as connection:
        assert insert_missed_pushes(connection, "khac", at=world.now, limit=10) == 1
        assert list_systems_with_due_pushes(connection, now=world.now) == ["khac"]


def test_who_gets_a_recall_after_a_division_answers_it(world: World) -> None:
    paper = document(to=(OTHER,))
    first = world.send(paper)
    world.take(world.deliveries(first)[OTHER])
    recall = change_of(paper, RECALL, to=[OTHER])
    asked = world.send(recall)
    rules = {"default": BUILDING, "document_types": {"Công văn": PROVINCE}}
    world.reorganise("split", OTHER, BUILDING, PROVINCE, **rules)
    world.scheduler().release_deliveries()
    assert [waiting.delivery.package_id for waiting in world.mailbox("nghean")] == [asked]
    assert world.answer(world.report("15", recall, by=PROVINCE)) == "accepted"
    assert world.outcomes(asked) == ["agreed"]


def test_a_request_stays_with_the_office_that_was_asked(world: World) -> None:
    rules = {"default": BUILDING, "document_types": {"Công văn": PROVINCE}}
    world.reorganise("split", OTHER, BUILDING, PROVINCE, **rules)
    paper = document(to=(OTHER,))
    world.take(world.deliveries(world.send(paper))[OTHER])
    asked = world.report("13", paper, by=MINISTRY, to=OTHER)
    world.scheduler().release_deliveries()
    assert [waiting.delivery.package_id for waiting in world.mailbox("nghean")] == [asked]


# --- redirected by a person ---


def test_only_who_has_a_task_is_reminded_of_it(world: World) -> None:
    activate(world.axis, "task", systems=("vpcp", "nghean", "khac"))
    world.worker = world.axis.make_worker()
    due = (world.now + timedelta(days=2)).date().isoformat()
    tasks = {
        code: world.relay(
            world.axis.sign(
                MINISTRY,
                framed(task(code, "assign", sender=MINISTRY, to=OTHER, due=due), "task/1"),
            )
        )[0]
        for code in ("T1", "T2")
    }
    moved, ended = (world.deliveries(package_id)[OTHER] for package_id in tasks.values())
    world.order(OperatorAction.REDIRECT, moved, to=PROVINCE)
    world.order(OperatorAction.GIVE_UP, ended)
    world.scheduler().send_reminders()
    instead = world.deliveries(tasks["T1"])[PROVINCE]
    with transaction(world.engine) as connection:
        assert set(find_reminder_times(connection, [moved.id, ended.id, instead.id])) == {
            instead.id
        }


def test_a_document_can_be_redirected_back_and_reaches_no_office_twice(world: World) -> None:
    paper = document(to=(OTHER, BUILDING, MINISTRY))
    first = world.send(paper)
    there = world.deliveries(first)
    world.order(OperatorAction.REDIRECT, there[OTHER], to=PROVINCE)
    with pytest.raises(AssertionError, match="already-addressed"):
        world.order(
            OperatorAction.REDIRECT, there[BUILDING], to="H41"
        )  # the same office's other code
    world.order(OperatorAction.REDIRECT, world.deliveries(first)[PROVINCE], to=OTHER)
    assert world.states(first)[OTHER] == "routed"
    assert not world.mailbox("nghean")


def test_a_document_is_not_redirected_to_who_has_it_under_a_closed_office_s_code(
    world: World,
) -> None:
    first = world.send(document(to=(OTHER, BUILDING)))
    world.take(world.deliveries(first)[OTHER])
    world.reorganise("merge", OTHER, PROVINCE)
    with pytest.raises(AssertionError, match="already-addressed"):
        world.order(OperatorAction.REDIRECT, world.deliveries(first)[BUILDING], to=OTHER)


def test_redirecting_many_deliveries_gives_one_office_one_copy(world: World) -> None:
    first = world.send(document(to=(OTHER, BUILDING)))
    done = apply_operator_action(
        world.engine,
        world.axis.sealer,
        ActionRequest(act=OperatorAction.REDIRECT, who="Lan", why="thử", to=PROVINCE),
        [delivery.id for delivery in world.deliveries(first).values()],
        chosen={},
        act_id=uuid4(),
        now=world.now,
    )
    assert [refusal.code for _, refusal in done.refused] == ["dispatch.already-addressed"]
    assert len(world.mailbox("nghean")) == 1


def test_who_gets_a_redirected_update_answers_it(world: World) -> None:
    paper = document(to=(OTHER,))
    update = change_of(paper, UPDATE, to=[OTHER])
    first, asked = world.send(paper), world.send(update)
    both = [world.deliveries(package_id)[OTHER] for package_id in (first, asked)]
    world.order(OperatorAction.REDIRECT, *both, to=PROVINCE)
    for package_id in (first, asked):
        world.take(world.deliveries(package_id)[PROVINCE])
    assert world.answer(world.report("15", update, by=PROVINCE)) == "accepted"
    assert sorted(world.outcomes(asked)) == ["agreed", "moot"]  # nobody has the first copy


# --- offices own their documents ---


@pytest.mark.parametrize("successor", [None, MINISTRY])
def test_a_revoked_merger_takes_unfetched_deliveries_away_from_the_false_successor(
    world, successor
):
    first = world.send(document(to=(OTHER,)))
    world.reorganise("merge", OTHER, PROVINCE)
    scheduler = world.scheduler()
    scheduler.release_deliveries()
    assert world.deliveries(first)[OTHER].system_id == "nghean"
    world.revoke_last_change()
    if successor:
        world.reorganise("merge", OTHER, successor)
    scheduler.release_deliveries()
    assert world.deliveries(first)[OTHER].system_id == ("vpcp" if successor else "khac")


@pytest.mark.parametrize("fetched", [False, True])
def test_after_a_revoked_merger_the_real_office_gets_and_answers_the_update(world, fetched):
    world.reorganise("merge", OTHER, PROVINCE)
    paper = document(to=(OTHER,))
    first = world.send(paper)
    if fetched:
        world.take(world.deliveries(first)[OTHER])
    update = world.send(change_of(paper, UPDATE, to=[OTHER]))
    world.revoke_last_change()
    world.scheduler().release_deliveries()
    assert [world.deliveries(sent)[OTHER].system_id for sent in (first, update)] == ["khac"] * 2
    assert world.answer(world.report("15", paper, by=OTHER)) == "accepted"


@pytest.mark.parametrize("backdated_s", [0, 6])
def test_a_held_document_follows_its_office_and_not_the_code_that_was_reassigned(
    world, backdated_s
):
    world.now += timedelta(seconds=10)
    first = world.send(document(to=(UNCONNECTED,)))
    world.now += timedelta(seconds=5)
    split = OfficeReorganisation(
        kind=SuccessionKind.SPLIT,
        old=(UNCONNECTED,),
        at=to_micros(world.now - timedelta(seconds=backdated_s)),
        legal_basis="NQ 1/2026",
        new=(SuccessorOffice(code=UNCONNECTED, name="Phường mới"), SuccessorOffice(code=OTHER)),
        default=OTHER,
    )
    world.change(lambda directory: plan_reorganisation(directory, [split], source="test"))
    world.now += timedelta(seconds=1)
    world.assign("nghean", UNCONNECTED)
    later = world.send(document(2, to=(UNCONNECTED,)))
    world.scheduler().release_deliveries()
    systems = [world.deliveries(sent)[UNCONNECTED].system_id for sent in (first, later)]
    assert systems == ["khac", "nghean"]


@pytest.mark.parametrize(
    ("rule", "answer"), [("hold", "accepted"), ("default", "status.not-addressed")]
)
def test_after_a_division_without_a_rule_any_successor_can_finish_the_work(world, rule, answer):
    paper = document(to=(OTHER,))
    world.take(world.deliveries(world.send(paper))[OTHER])
    world.report("03", paper, by=OTHER)
    world.reorganise("split", OTHER, BUILDING, PROVINCE, **{rule: BUILDING})
    assert world.answer(world.report("06", paper, by=PROVINCE)) == answer


@pytest.mark.parametrize(
    ("revisions", "answer"),
    [
        ((3, 4), "accepted"),
        ((1, 2), "accepted"),
        ((4,), "order.revision-early"),
        ((3, 2), "order.revision-taken"),
    ],
)
def test_a_successor_continues_a_dossier_or_starts_its_own(world, revisions, answer):
    activate(world.axis, "dossier", systems=("vpcp", "nghean", "khac"))
    world.worker = world.axis.make_worker()

    def send(revision, sender, system):
        payload = dossier(
            "A-1", revision, step="state" if revision > 1 else "submission", sender=sender
        )
        data = world.axis.sign(sender, framed(payload, "dossier/1"))
        return world.answer(world.relay(data, system=system)[0])

    assert [send(revision, OTHER, "khac") for revision in (1, 2)] == ["accepted"] * 2
    world.reorganise("merge", OTHER, PROVINCE)
    answers = [send(revision, PROVINCE, "nghean") for revision in revisions]
    assert answers == [*["accepted"] * (len(revisions) - 1), answer]


@pytest.mark.parametrize(
    ("forwarded_to", "state"), [((OTHER,), "recalled"), ((PROVINCE, OTHER), "routed")]
)
def test_a_peer_that_repeats_a_package_affects_only_the_recipients_that_it_lists(
    world, forwarded_to, state
):
    world.connect(PEER, MINISTRY, OTHER, by=ReceiveMethod.PEER)
    paper = document(to=(PROVINCE, OTHER))
    data = world.sign(paper)
    (first,) = world.relay(data, system=PEER)
    world.send(change_of(paper, RECALL, to=[PROVINCE]), system=PEER)
    assert world.states(first) == {PROVINCE: "recalled"}
    world.assign("khac", OTHER)
    world.relay(data, system=PEER, forwarded_to=forwarded_to)
    assert world.states(first) == {PROVINCE: state, OTHER: "routed"}
