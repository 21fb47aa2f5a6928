"""Mutation tests: each fault that the product once had is put back, and the model finds it."""

from collections.abc import Callable
from dataclasses import replace

import pytest
import sqlalchemy as sa

from adapters.peer import forwarding as onward
from adapters.peer import process
from adapters.peer import progress as back
from adapters.tools.chaos.model.permutations import Walked, walk
from adapters.tools.chaos.model.scenarios import SCENES
from axis.delivery import changes, states, statuses
from axis.delivery.admission import admit
from axis.delivery.documents import Addressed
from axis.delivery.states import Event, State
from axis.services.deliveries import due
from axis.services.deliveries import notification as notify
from axis.services.deliveries.mailbox import find_delivery, take_step
from axis.services.packages import changes as relay_changes
from axis.services.packages import commit, urgency
from axis.services.packages import validation as judge
from axis.store import outcomes, webhooks
from axis.store.deliveries import lock_deliveries
from axis.store.engine import transaction

PLANTED = {}


def planted(scene: str, promise: str) -> Callable:
    """Register a fault with the scene that reveals it and the invariant that it breaks."""

    def note(plant: Callable[[pytest.MonkeyPatch], None]) -> Callable:
        PLANTED[plant.__name__.replace("_", " ")] = (scene, promise, plant)
        return plant

    return note


@planted("update over the link", "no event stops a process")
def an_update_adds_an_office_that_another_axis_serves(patch):
    real = relay_changes.plan_change
    patch.setattr(
        relay_changes, "plan_change", lambda *a, **words: real(*a, **words | {"reachable": None})
    )


@planted("rewritten list", "no event stops a process")
def an_office_that_is_removed_and_added_gets_a_second_delivery(patch):
    real = relay_changes.plan_change

    def plan_change(envelope, **words):
        plan = real(envelope, **words)
        codes = [receiver.organ_id for receiver in envelope.business.receivers]
        twice = tuple((plan.asked[0].target, code) for code in codes[:1] if codes.count(code) > 1)
        return replace(plan, added=(*plan.added, *twice))

    patch.setattr(relay_changes, "plan_change", plan_change)


@planted("second sending", "a second sending is not in vain")
def the_same_bytes_again_open_nothing(patch):
    patch.setattr(commit, "send_again", lambda *_a, **_words: [])


@planted("wrong clock", "nothing ends on weak evidence")
def a_clock_that_is_ahead_ends_everything(patch):
    patch.setattr(due, "next_round", lambda _last, now: due.Round(now))


@planted("one batch", "a change concerns what was meant")
def a_recall_takes_back_what_was_sent_after_it(patch):
    patch.setattr(changes, "_is_before", lambda _delivery, _received_at: True)


@planted("urgent recall", "who has it can be asked for it")
def an_urgent_recall_overtakes_its_document(patch):
    patch.setattr(commit, "stop_recalled_before", lambda *_a, **_words: set())
    patch.setattr(urgency, "_CHANGE", urgency.re.compile(rb"(?!)"))


@planted("merger and status 13", "who has it can be asked for it")
def an_office_stands_only_for_itself(patch):
    patch.setattr(
        judge,
        "inherited_codes",
        lambda directory, code, at: frozenset({directory.resolve(code, at).office_id}),
    )
    patch.setattr(judge, "inherited_offices", lambda *_: frozenset())


@planted("new eOffice", "it waits where the office looks")
def what_waits_stays_with_the_system_before(patch):
    patch.setattr(due.Due, "_reassign", lambda _self: 0)


@planted("division", "it waits where the office looks")
def the_rules_of_a_divided_office_are_not_asked(patch):
    patch.setattr(admit, "document_type_of", lambda _envelope: None)


@planted("ward", "a release begins anew")
def a_release_keeps_the_day_of_the_first_routing(patch):
    real = due.move

    def move(delivery, event, **words):
        moved = real(delivery, event, **words)
        if event is not Event.RELEASE:
            return moved
        return replace(moved, delivery=replace(moved.delivery, routed_at=delivery.routed_at))

    patch.setattr(due, "move", move)


@planted("new office", "both axes agree")
def one_address_that_is_not_known_refuses_the_package(patch):
    patch.setattr(admit, "_NOT_OURS", ())


@planted("proxy", "nothing ends on weak evidence")
def a_404_of_anybody_ends_what_is_on_its_way(patch):
    real = back.Back.round

    async def round_(self, client):
        def refuse(engine, deliveries, *, now):
            with transaction(engine) as connection:
                for asked in deliveries:
                    delivery, _ = find_delivery(connection, asked.delivery_id, self.system_id)
                    facts = {"now": now, "reason": "refused-by-system"}
                    take_step(connection, delivery, Event.REFUSE, self.sealer, **facts)

        patch.setattr(back, "ask_later", refuse)
        return await real(self, client)

    patch.setattr(back.Back, "round", round_)


@planted("large letter", "both axes agree")
def a_package_that_is_too_large_stops_the_way_back(patch):
    async def one_after_the_other(self, peer):
        return sum([await self._round(peer, way) for way in process.Way])

    patch.setattr(process.Links, "round", one_after_the_other)
    patch.setattr(onward.Onward, "_send_or_record_why", onward.Onward.send)


@planted("update", "an update reaches whom it adds")
def who_ever_had_a_delivery_counts_as_having_the_document(patch):
    patch.setattr(Addressed, "is_left", property(lambda _addressed: True))


@planted("silence", "who fetched may confirm")
def what_was_fetched_is_set_aside_for_silence(patch):
    real = notify.Notifier._record

    def record(self, system_id, health, told, results):
        real(self, system_id, health, told, results)
        with transaction(self.engine) as connection:
            locked = lock_deliveries(
                connection, [notification.delivery.id for notification in told]
            )
            silent = [
                delivery for delivery in locked.values() if delivery.tries >= self.settings.tries
            ]
            notify._step(
                connection,
                silent,
                Event.PARK,
                self.sealer,
                self.clock(),
                reason=notify.NOT_CONFIRMED,
            )

    patch.setattr(notify.Notifier, "_record", record)
    patch.setattr(notify, "SET_ASIDE", (notify.NOT_TAKEN,))
    _without_confirm(patch, State.PARKED)


@planted("late confirmation", "who fetched may confirm")
def what_has_expired_cannot_be_confirmed(patch):
    _without_confirm(patch, State.EXPIRED)


@planted("group", "who has it can be asked for it")
def a_recall_goes_to_the_members_of_now(patch):
    patch.setattr(relay_changes, "addressed_as_members", lambda *_: {})


@planted("redirection", "who has it can be asked for it")
def a_recall_does_not_follow_a_redirection(patch):
    real = statuses.reached

    def reached(deliveries, **words):
        return [delivery for delivery in real(deliveries, **words) if delivery.redirect_of is None]

    patch.setattr(statuses, "reached", reached)


@planted("endpoint", "who is served is told")
def an_endpoint_is_not_told_of_what_was_set_aside(patch):
    real = webhooks.note_pushes

    def note_pushes(connection, system_id, delivery_ids, *, at):
        push = webhooks.WEBHOOK_PUSH.c
        query = sa.select(push.delivery_id).where(push.due_at.is_(None), push.told_at.is_(None))
        ended = set(connection.scalars(query))
        real(connection, system_id, set(delivery_ids) - ended, at=at)

    patch.setattr(webhooks, "note_pushes", note_pushes)
    patch.setattr(outcomes, "forget_pushes", lambda *_: None)


@planted("purge", "what is offered is there")
def an_update_offers_what_was_purged(patch):
    patch.setattr(relay_changes, "packages_purged", lambda *_: ())


@planted("one DocumentId", "a change concerns what was meant")
def a_recall_takes_back_all_that_shares_a_document_id(patch):
    patch.setattr(changes, "_one", lambda deliveries, *_: list(deliveries))


def _without_confirm(patch, state):
    """Replace the row: an entry that is deleted and restored would move to its end."""
    row = {
        event: after for event, after in states.TRANSITIONS[state].items() if event != Event.CONFIRM
    }
    patch.setitem(states.TRANSITIONS, state, row)


@pytest.mark.parametrize("fault", PLANTED)
def test_a_planted_fault_is_found(world, monkeypatch, fault):
    scene, promise, plant = PLANTED[fault]
    plant(monkeypatch)

    def is_found(walked: Walked) -> bool:
        return any(broken == promise for broken, _ in walked.findings)

    assert is_found(walk(world, SCENES[scene], is_over=is_found))
