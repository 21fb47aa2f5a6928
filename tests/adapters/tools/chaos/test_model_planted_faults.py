"""Mutation tests: each fault that the product once had is put back, and the model finds it."""

from collections.abc import Callable
from dataclasses import replace

import pytest
import sqlalchemy as sa

from adapters.peer import forwarding, process, progress
from adapters.tools.chaos.model.permutations import ExplorationResult, explore_scenario
from adapters.tools.chaos.model.scenarios import SCENARIOS
from axis.delivery import changes, rerouting, states, statuses
from axis.delivery.admission import admit
from axis.delivery.documents import DocumentDelivery
from axis.delivery.states import DeliveryEvent, DeliveryState
from axis.services.deliveries import due, notification
from axis.services.deliveries.mailbox import apply_delivery_step, lock_system_delivery
from axis.services.packages import changes as relay_changes
from axis.services.packages import commit, urgency, validation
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
    patch.setattr(commit, "reopen_resent_deliveries", lambda *_a, **_words: [])


@planted("wrong clock", "nothing ends on weak evidence")
def a_clock_that_is_ahead_ends_everything(patch):
    patch.setattr(due, "compute_next_round", lambda _last, now: due.SchedulerRun(now))


@planted("one batch", "a change concerns what was meant")
def a_recall_takes_back_what_was_sent_after_it(patch):
    patch.setattr(changes, "_was_received_before", lambda _delivery, _received_at: True)


@planted("urgent recall", "who has it can be asked for it")
def an_urgent_recall_overtakes_its_document(patch):
    patch.setattr(commit, "apply_early_recalls", lambda *_a, **_words: set())
    patch.setattr(urgency, "_CHANGE_TYPE_PATTERN", urgency.re.compile(rb"(?!)"))


@planted("merger and status 13", "who has it can be asked for it")
def an_office_stands_only_for_itself(patch):
    patch.setattr(
        validation,
        "find_offices_for_code",
        lambda directory, code, at: frozenset({directory.resolve(code, at).office_id}),
    )
    patch.setattr(validation, "find_inherited_offices", lambda *_a, **_words: frozenset())


@planted("new eOffice", "it waits where the office looks")
def what_waits_stays_with_the_system_before(patch):
    patch.setattr(due.DeliveryScheduler, "_reassign", lambda _self: 0)


@planted("division", "it waits where the office looks")
def the_rules_of_a_divided_office_are_not_asked(patch):
    patch.setattr(admit, "get_document_type", lambda _envelope: None)


@planted("ward", "a release begins anew")
def a_release_keeps_the_day_of_the_first_routing(patch):
    real = rerouting.apply_event

    def move(delivery, event, **words):
        moved = real(delivery, event, **words)
        if event is not DeliveryEvent.RELEASE:
            return moved
        return replace(moved, delivery=replace(moved.delivery, routed_at=delivery.routed_at))

    patch.setattr(rerouting, "apply_event", move)


@planted("new office", "both axes agree")
def one_address_that_is_not_known_refuses_the_package(patch):
    patch.setattr(admit, "_UNKNOWN_ADDRESS_ERRORS", ())


@planted("proxy", "nothing ends on weak evidence")
def a_404_of_anybody_ends_what_is_on_its_way(patch):
    real = progress.PeerProgressPoller.run_once

    async def round_(self, client):
        def refuse(engine, deliveries, *, now):
            with transaction(engine) as connection:
                for asked in deliveries:
                    delivery, _ = lock_system_delivery(
                        connection, asked.delivery_id, self.system_id
                    )
                    facts = {"now": now, "reason": "refused-by-system"}
                    apply_delivery_step(
                        connection, delivery, DeliveryEvent.REFUSE, self.sealer, **facts
                    )

        patch.setattr(progress, "reschedule_status_poll", refuse)
        return await real(self, client)

    patch.setattr(progress.PeerProgressPoller, "run_once", round_)


@planted("large letter", "both axes agree")
def a_package_that_is_too_large_stops_the_way_back(patch):
    async def one_after_the_other(self, peer):
        return sum([await self._run_direction_once(peer, way) for way in process.LinkDirection])

    patch.setattr(process.PeerLinkManager, "run_once", one_after_the_other)
    patch.setattr(forwarding.PeerForwarder, "_send_or_record_error", forwarding.PeerForwarder.send)


@planted("update", "an update reaches whom it adds")
def who_ever_had_a_delivery_counts_as_having_the_document(patch):
    patch.setattr(DocumentDelivery, "may_reach_receiver", property(lambda _addressed: True))


@planted("silence", "who fetched may confirm")
def what_was_fetched_is_set_aside_for_silence(patch):
    real = notification.DeliveryNotifier._record_results

    def record(self, system_id, health, told, results):
        real(self, system_id, health, told, results)
        with transaction(self.engine) as connection:
            locked = lock_deliveries(
                connection, [notification.delivery.id for notification in told]
            )
            silent = [
                delivery for delivery in locked.values() if delivery.tries >= self.settings.tries
            ]
            notification._apply_event_to_all(
                connection,
                silent,
                DeliveryEvent.PARK,
                self.sealer,
                self.clock(),
                reason=notification.REASON_NOT_CONFIRMED,
            )

    patch.setattr(notification.DeliveryNotifier, "_record_results", record)
    patch.setattr(notification, "AUTO_RELEASE_REASONS", (notification.REASON_NOT_TAKEN,))
    _without_confirm(patch, DeliveryState.PARKED)


@planted("late confirmation", "who fetched may confirm")
def what_has_expired_cannot_be_confirmed(patch):
    _without_confirm(patch, DeliveryState.EXPIRED)


@planted("group", "who has it can be asked for it")
def a_recall_goes_to_the_members_of_now(patch):
    patch.setattr(relay_changes, "find_group_deliveries", lambda *_: {})


@planted("redirection", "who has it can be asked for it")
def a_recall_does_not_follow_a_redirection(patch):
    real = statuses.filter_by_receivers

    def reached(deliveries, **words):
        return [delivery for delivery in real(deliveries, **words) if delivery.redirect_of is None]

    patch.setattr(statuses, "filter_by_receivers", reached)


@planted("endpoint", "who is served is told")
def an_endpoint_is_not_told_of_what_was_set_aside(patch):
    real = webhooks.save_webhook_pushes

    def note_pushes(connection, system_id, delivery_ids, *, at):
        push = webhooks.WEBHOOK_PUSH.c
        query = sa.select(push.delivery_id).where(push.due_at.is_(None), push.told_at.is_(None))
        ended = set(connection.scalars(query))
        real(connection, system_id, set(delivery_ids) - ended, at=at)

    patch.setattr(webhooks, "save_webhook_pushes", note_pushes)
    patch.setattr(outcomes, "delete_webhook_pushes", lambda *_: None)


@planted("purge", "what is offered is there")
def an_update_offers_what_was_purged(patch):
    patch.setattr(relay_changes, "filter_purged_packages", lambda *_: ())


@planted("one DocumentId", "a change concerns what was meant")
def a_recall_takes_back_all_that_shares_a_document_id(patch):
    patch.setattr(changes, "_select_single_document", lambda deliveries, *_: list(deliveries))


def _without_confirm(patch, state):
    """Replace the row: an entry that is deleted and restored would move to its end."""
    row = {
        event: after
        for event, after in states.TRANSITIONS[state].items()
        if event != DeliveryEvent.CONFIRM
    }
    patch.setitem(states.TRANSITIONS, state, row)


@pytest.mark.parametrize("fault", PLANTED)
def test_a_planted_fault_is_found(world, monkeypatch, fault):
    scene, promise, plant = PLANTED[fault]
    plant(monkeypatch)

    def is_found(walked: ExplorationResult) -> bool:
        return any(broken == promise for broken, _ in walked.findings)

    assert is_found(explore_scenario(world, SCENARIOS[scene], is_over=is_found))
