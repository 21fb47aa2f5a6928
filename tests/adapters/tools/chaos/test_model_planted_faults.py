"""Mutation tests: each test plants a fault in the product, and the model must find it."""

from collections.abc import Callable
from dataclasses import replace
from types import SimpleNamespace

import pytest
import sqlalchemy as sa

from adapters.peer import forwarding, process, progress
from adapters.tools.chaos.model.invariants import WEBHOOK_INVARIANT
from adapters.tools.chaos.model.permutations import ExplorationResult, explore_scenario
from adapters.tools.chaos.model.scenarios import SCENARIOS
from axis.delivery.admission import routes
from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.matching import references, statuses
from axis.delivery.model.status_rules import StatusEffect
from axis.delivery.planning import office, recording, resubmission
from axis.delivery.rules import intent
from axis.delivery.tasks import derivation as tasks
from axis.delivery.transport import states
from axis.delivery.transport.states import DeliveryEvent, DeliveryState
from axis.services.deliveries import due, mailbox
from axis.services.deliveries.mailbox import apply_delivery_step, lock_system_delivery
from axis.services.packages import urgency, verdicts
from axis.services.reports import task_loading
from axis.store import delivery_changes, documents, webhooks
from axis.store.deliveries import OPEN_STATE_VALUES
from axis.store.engine import transaction

PLANTED = {}


def planted(scene: str, promise: str) -> Callable:
    """Register a fault with the scene that reveals it and the invariant that it breaks."""

    def note(plant: Callable[[pytest.MonkeyPatch], None]) -> Callable:
        PLANTED[plant.__name__.replace("_", " ")] = (scene, promise, plant)
        return plant

    return note


@planted("answers", DeliveryInvariant.TRUE_INTENT)
def a_recall_from_one_office_takes_the_document_from_all(patch):
    real = intent.Intent._take

    def take(self, statement, _wish):
        for wish in self.wishes.values():
            real(self, statement, wish)

    patch.setattr(intent.Intent, "_take", take)


def _skip_in_resubmission(patch, is_skipped):
    real = resubmission.retry_failures

    def retry_failures(documents, deliveries, at):
        real(documents, [d for d in deliveries if not is_skipped(d)], at)

    patch.setattr(resubmission, "retry_failures", retry_failures)


@planted("second sending", DeliveryInvariant.ARRIVAL)
def a_resubmission_skips_an_office_whose_system_refused(patch):
    _skip_in_resubmission(patch, lambda delivery: delivery.state is DeliveryState.REFUSED)


@planted("returned", DeliveryInvariant.ARRIVAL)
def a_resubmission_skips_an_office_that_reported_02(patch):
    _skip_in_resubmission(patch, lambda delivery: delivery.status_code == "02")


@planted("returned", DeliveryInvariant.RECALL_STOPS)
def a_resubmission_reaches_an_office_that_answered_15(patch):
    patch.setattr(resubmission, "_has_agreed", lambda *_: False)


@planted("statuses", DeliveryInvariant.TRUE_ANSWERS)
def a_late_01_overwrites_03(patch):
    real = statuses.evaluate_status

    def evaluate_status(current, **facts):
        is_late = (current, facts["comes"]) == ("03", "01")
        return StatusEffect.ADVANCE if is_late else real(current, **facts)

    patch.setattr(statuses, "evaluate_status", evaluate_status)


@planted("answers", DeliveryInvariant.TRUE_ANSWERS)
def status_16_is_recorded_as_agreed(patch):
    real = statuses.apply_answer

    def apply_answer(documents, request, answer, *others):
        real(documents, request, replace(answer, status_code="15"), *others)

    patch.setattr(statuses, "apply_answer", apply_answer)


@planted("wrong clock", DeliveryInvariant.TRUE_RECEPTION)
def a_clock_that_is_ahead_ends_everything(patch):
    patch.setattr(due, "compute_next_round", lambda _last, now: due.SchedulerRun(now))


@planted("new eOffice", DeliveryInvariant.ARRIVAL)
def pending_deliveries_stay_with_the_former_system(patch):
    patch.setattr(due.DeliveryScheduler, "_reroute", lambda *_args: 0)


@planted("new eOffice", DeliveryInvariant.ARRIVAL)
def the_scheduler_never_reloads_the_directory(patch):
    patch.setattr(due, "refresh_directory", lambda _connection, directory: directory)


@planted("revoked merger", DeliveryInvariant.ARRIVAL)
def a_revoked_merger_leaves_the_office_without_its_copy(patch):
    patch.setattr(due, "list_carried_deliveries", lambda *_a, **_words: [])


@planted("same number next year", DeliveryInvariant.ABLE_TO_ACT)
def a_number_matches_the_documents_of_every_year(patch):
    patch.setattr(references, "_filter_by_issue_date", lambda matches, _day: matches)


@planted("dossier", DeliveryInvariant.ABLE_TO_ACT)
def a_successor_inherits_nothing(patch):
    patch.setattr(verdicts, "find_inherited_offices", lambda *_a, **_words: frozenset())


@planted("division", DeliveryInvariant.RIGHT_OFFICE)
def the_rules_of_a_divided_office_are_ignored(patch):
    patch.setattr(routes, "get_document_type", lambda _envelope: None)


@planted("urgent recall", DeliveryInvariant.RECALL_STOPS)
def an_urgent_recall_overtakes_its_document(patch):
    patch.setattr("axis.delivery.planning.originals.find_stub", lambda *_: None)
    patch.setattr(recording, "list_early_changes", lambda *_: [])
    patch.setattr(urgency, "_CHANGE_TYPE_PATTERN", urgency.re.compile(rb"(?!)"))


@planted("new office", DeliveryInvariant.ARRIVAL)
def one_unknown_address_refuses_a_peers_package(patch):
    patch.setattr(routes, "_UNKNOWN_ADDRESS_ERRORS", ())


@planted("proxy", DeliveryInvariant.TRUE_RECEPTION)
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


@planted("large letter", DeliveryInvariant.TRUE_RECEPTION)
def a_package_that_is_too_large_stops_the_way_back(patch):
    async def one_after_the_other(self, peer):
        return sum([await self._run_direction_once(peer, way) for way in process.LinkDirection])

    patch.setattr(process.PeerLinkManager, "run_once", one_after_the_other)
    patch.setattr(forwarding.PeerForwarder, "_send_or_record_error", forwarding.PeerForwarder.send)


@planted("update", DeliveryInvariant.ARRIVAL)
def an_office_that_is_added_again_gets_nothing(patch):
    patch.setattr(office.OfficePlan, "_start", lambda *_: None)


@planted("late confirmation", DeliveryInvariant.ABLE_TO_ACT)
def an_expired_delivery_cannot_be_confirmed(patch):
    row = dict(states.TRANSITIONS[DeliveryState.EXPIRED])
    del row[DeliveryEvent.CONFIRM]
    patch.setitem(states.TRANSITIONS, DeliveryState.EXPIRED, row)


@planted("endpoint", WEBHOOK_INVARIANT)
def an_endpoint_is_not_told_of_what_was_set_aside(patch):
    real = webhooks.save_webhook_pushes

    def note_pushes(connection, system_id, delivery_ids, *, at):
        push = webhooks.WEBHOOK_PUSH.c
        query = sa.select(push.delivery_id).where(push.due_at.is_(None), push.told_at.is_(None))
        ended = set(connection.scalars(query))
        real(connection, system_id, set(delivery_ids) - ended, at=at)

    patch.setattr(webhooks, "save_webhook_pushes", note_pushes)
    patch.setattr(delivery_changes, "delete_webhook_pushes", lambda *_: None)


@planted("resubmission during a link outage", DeliveryInvariant.ARRIVAL)
def a_resubmission_is_not_forwarded_again(patch):
    patch.setattr(delivery_changes, "delete_forwarded_deliveries", lambda *_: None)


@planted("returned twice", DeliveryInvariant.TRUE_ANSWERS)
def the_first_refusal_counts_instead_of_the_last(patch):
    functions = SimpleNamespace(max=sa.func.min)
    patch.setattr(documents, "sa", SimpleNamespace(**(vars(sa) | {"func": functions})))


@planted("office added after a revision", DeliveryInvariant.ARRIVAL)
def an_added_office_gets_the_oldest_version(patch):
    patch.setattr(intent, "select_current", lambda _papers, chosen: set(sorted(chosen)[:1]))


@planted("quarantine", DeliveryInvariant.TRUE_RECEPTION)
def a_quarantined_letter_is_a_task(patch):
    patch.setattr(tasks, "is_standing", lambda *_: True)
    patch.setattr(tasks, "has_arrived", lambda _: True)
    real = tasks.derive_tasks

    def derive_tasks(documents, state, **options):
        dated = tuple(replace(r, due_on=state.due_on) for r in state.recipients)
        return real(documents, replace(state, recipients=dated), **options)

    patch.setattr(task_loading, "derive_tasks", derive_tasks)


def _alter_mailboxes(patch, alter):
    real = mailbox.select_mailbox
    patch.setattr(mailbox, "select_mailbox", lambda *args, **words: alter(real(*args, **words)))


@planted("office added after a revision", DeliveryInvariant.ORDER)
def a_mailbox_lists_the_newest_package_first(patch):
    _alter_mailboxes(patch, lambda listed: listed[::-1])


@planted("answers", DeliveryInvariant.RECALL_REACHES)
def a_mailbox_omits_recalls(patch):
    _alter_mailboxes(patch, lambda listed: [item for item in listed if item.business_type != 1])


@planted("silence", DeliveryInvariant.ONCE)
def a_mailbox_lists_confirmed_packages(patch):
    patch.setattr("axis.store.mailbox.OPEN_STATE_VALUES", [*OPEN_STATE_VALUES, "confirmed"])


@planted("ward", DeliveryInvariant.REST)
def nothing_expires(patch):
    patch.setattr(due.DeliveryScheduler, "expire_deliveries", lambda _self: 0)


def test_every_invariant_has_a_planted_fault():
    assert {promise for _, promise, _ in PLANTED.values()} >= set(DeliveryInvariant)


@pytest.mark.slow
@pytest.mark.parametrize("fault", PLANTED)
def test_a_planted_fault_is_found(world, monkeypatch, fault):
    scene, promise, plant = PLANTED[fault]
    plant(monkeypatch)

    def is_found(walked: ExplorationResult) -> bool:
        return any(broken == promise for broken, _ in walked.findings)

    assert is_found(explore_scenario(world, SCENARIOS[scene], is_over=is_found))
