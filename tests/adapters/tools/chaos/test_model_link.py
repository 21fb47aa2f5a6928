"""The model of the VXP link passes with the product, and finds faults that are planted in it."""

import pytest

from adapters.tools.chaos.model.fault_injection import InjectedFault, ModelFaultKind
from adapters.tools.chaos.model.vxp.oracle import (
    ARRIVAL_PROMISE,
    ONCE_PROMISE,
    ORDER_PROMISE,
    RECEPTION_PROMISE,
    SETTLED_PROMISE,
)
from adapters.tools.chaos.model.vxp.province import AGENCY, COMMUNE, DEPARTMENT, MINISTRY, WARD
from adapters.tools.chaos.model.vxp.search import LINK_SCENES, explore_link, explore_scene
from adapters.tools.chaos.model.vxp.walks import (
    FORGET_AGENCY,
    LinkStep,
    build_fetch_step,
    build_letter_step,
    build_link_step,
    build_move_step,
    build_scheduler_step,
    build_switch_step,
    replay_link_walk,
    shrink_link_walk,
)
from axis.delivery.national import downloads
from axis.services.packages import originals
from axis.services.peers import vxp_receiving, vxp_sending


def confirm_before_the_effect_is_recorded(patch):
    patch.setattr(
        vxp_receiving, "apply_verdict", lambda each, _: downloads.record_problem(each, None)
    )


def send_again_without_recording_the_duplicate(patch):
    patch.setattr(vxp_sending, "record_doubts", lambda *_: None)


def ignore_an_own_package_for_an_office_that_has_moved(patch):
    patch.setattr(vxp_receiving, "take_over_returned_package", lambda *_: None)


def route_a_download_to_all_local_addressees(patch):
    real = vxp_receiving.PeerHeaders
    patch.setattr(vxp_receiving, "PeerHeaders", lambda _codes, at, **rest: real(None, at, **rest))


def trust_a_copy_that_has_left_the_list(patch):
    patch.setattr(downloads, "list_copy_doubts", lambda *_: ())


def reuse_an_upload_whose_copy_the_link_has_taken(patch):
    patch.setattr(vxp_sending, "can_reuse_upload", lambda *_: True)


def retry_a_refused_package_for_ever(patch):
    patch.setattr(vxp_sending, "find_lasting_obstacles", lambda *_: {})


def date_a_delayed_letter_by_its_arrival(patch):
    patch.setattr(originals, "list_related_packages", lambda *_: [])


#: Each fault with the promise that it breaks, and the scene and depth that reveal it.
PLANTED = [
    (confirm_before_the_effect_is_recorded, ARRIVAL_PROMISE, "incoming", 1),
    (send_again_without_recording_the_duplicate, ONCE_PROMISE, "updated", 2),
    (ignore_an_own_package_for_an_office_that_has_moved, ARRIVAL_PROMISE, "outgoing", 2),
    (route_a_download_to_all_local_addressees, ONCE_PROMISE, "incoming", 3),
    (trust_a_copy_that_has_left_the_list, ONCE_PROMISE, "incoming", 3),
    (reuse_an_upload_whose_copy_the_link_has_taken, RECEPTION_PROMISE, "outgoing", 3),
    (retry_a_refused_package_for_ever, SETTLED_PROMISE, "refused", 1),
    (date_a_delayed_letter_by_its_arrival, ORDER_PROMISE, "moving sender", 2),
]


@pytest.mark.parametrize(("plant", "promise", "scene", "depth"), PLANTED)
@pytest.mark.slow
def test_the_search_finds_a_planted_fault(monkeypatch, plant, promise, scene, depth):
    plant(monkeypatch)
    found = explore_scene(LINK_SCENES[scene], depth, ["default"]).counterexamples
    assert promise in {each.promise for each in found}


@pytest.mark.slow_after(2)
@pytest.mark.parametrize("scene", LINK_SCENES)
def test_no_single_event_breaks_an_invariant_under_any_behaviour(scene):
    result = explore_scene(LINK_SCENES[scene], 1)
    assert (result.counterexamples, result.states > 50) == ([], True)


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_no_short_history_breaks_an_invariant_under_any_behaviour():
    assert explore_link(3).counterexamples == []


def test_a_sequence_that_fails_is_shortened(province, monkeypatch):
    confirm_before_the_effect_is_recorded(monkeypatch)
    steps = [
        build_letter_step("letter 1", MINISTRY, [WARD]),
        build_link_step("receives", is_lost=True),
    ]
    longer = [steps[0], build_link_step("sends"), steps[1], build_fetch_step(WARD)]
    assert shrink_link_walk(province, longer, ARRIVAL_PROMISE) == steps


LETTER = build_letter_step("letter 1", MINISTRY, [DEPARTMENT, WARD, COMMUNE])
ASSIGN_WARD = build_move_step(WARD, is_registration=False)
REGISTER_COMMUNE = build_move_step(COMMUNE, is_registration=True)
SHARE_IDS = build_switch_step("shares-ids")
RECEIVE = build_link_step("receives")
SCHEDULE = build_scheduler_step()
REGISTER_WARD = build_move_step(WARD, is_registration=True)
ASSIGN_COMMUNE = build_move_step(COMMUNE, is_registration=False)
SEND, DROP_UPLOAD = build_link_step("sends"), build_link_step("sends", ("sendEdoc", False))
LOCAL_LETTER = build_letter_step("letter 2", DEPARTMENT, [WARD, COMMUNE])
RECALL = LinkStep("recall", lambda history: history.recall("recall 4", "letter 2", [WARD, COMMUNE]))

RARE_HISTORIES = {
    "an update is repeated after the recall that it has overtaken in a move": [
        *(LOCAL_LETTER, build_link_step("sends", ("sendEdoc", True)), build_fetch_step(COMMUNE)),
        *(RECALL, ASSIGN_COMMUNE),
        LinkStep("update", lambda history: history.update("update 6", "letter 2", [])),
        *(build_fetch_step(COMMUNE), SCHEDULE),
    ],
    "a copy that has followed its office delays no recall for another one": [
        build_switch_step("checks-owner"),
        *(build_letter_step("letter 2", MINISTRY, [WARD, COMMUNE]), ASSIGN_WARD, REGISTER_COMMUNE),
        *(RECALL, build_link_step("receives", ("downloadEdoc getEdoc", False))),
    ],
    "a moved sender recalls a letter that is held for another moving office": [
        *(REGISTER_WARD, build_letter_step("letter 1", WARD, [COMMUNE, DEPARTMENT])),
        *(REGISTER_COMMUNE, ASSIGN_WARD, RECEIVE, ASSIGN_WARD),
        LinkStep("recall", lambda history: history.recall("recall 2", "letter 1", [COMMUNE])),
    ],
    "an unanswered upload has left out an office that moves back": [
        *(build_switch_step("obeys-to"), LOCAL_LETTER, ASSIGN_WARD),
        build_link_step("sends", ("sendEdoc", True)),
    ],
    "a moved office's first copy lies between two new recalls": [
        build_letter_step("letter 2", MINISTRY, [COMMUNE]),
        LinkStep("first", lambda history: history.recall("recall 3", "letter 2", [COMMUNE])),
        *(LETTER, RECEIVE, REGISTER_COMMUNE),
        LinkStep("second", lambda history: history.recall("recall 4", "letter 1", [COMMUNE])),
    ],
    "a letter is handed back after its office has fetched the update": [
        *(LETTER, RECEIVE, LinkStep("update", lambda h: h.update("update 2", "letter 1", []))),
        *(ASSIGN_WARD, REGISTER_WARD, build_fetch_step(WARD)),
    ],
    "a held update keeps its place before one that another office has got": [
        *(REGISTER_COMMUNE, build_letter_step("letter 1", AGENCY, [COMMUNE])),
        LinkStep("first", lambda history: history.update("update 2", "letter 1", [])),
        LinkStep("second", lambda history: history.update("update 3", "letter 1", [DEPARTMENT])),
        RECEIVE,
    ],
    "an office is added again after its move": [
        build_letter_step("letter 1", MINISTRY, [WARD]),
        LinkStep("first", lambda history: history.update("update 2", "letter 1", [COMMUNE])),
        *(build_fetch_step(COMMUNE), REGISTER_COMMUNE),
        LinkStep("second", lambda history: history.update("update 3", "letter 1", [COMMUNE])),
    ],
    "a lost upload is not taken for an earlier one whose copy the link has confirmed": [
        *(LOCAL_LETTER, build_link_step("sends", ("sendEdoc", True)), RECEIVE),
        *(ASSIGN_WARD, SCHEDULE, DROP_UPLOAD, ASSIGN_WARD),
    ],
    "a letter is stopped here while its unconfirmed copy follows the office": [
        *(LOCAL_LETTER, SEND, build_link_step("receives", ("updateStatus", False))),
        *(ASSIGN_WARD, SCHEDULE, RECALL),
    ],
    "a local recall overtakes a letter at the national axis": [
        *(LOCAL_LETTER, SEND, ASSIGN_COMMUNE, RECALL, build_fetch_step(COMMUNE)),
    ],
    "an update from before the sender's move arrives after a later one": [
        build_letter_step("letter 2", COMMUNE, [WARD]),
        LinkStep("first", lambda history: history.update("update 4", "letter 2", [])),
        ASSIGN_COMMUNE,
        LinkStep("second", lambda history: history.update("update 6", "letter 2", [])),
    ],
    "a status about the letter does not confirm an update whose upload was lost": [
        *(LOCAL_LETTER, SEND, build_fetch_step(COMMUNE)),
        LinkStep("update", lambda history: history.update("update 4", "letter 2", [])),
        LinkStep("03", lambda history: history.report("status 5", COMMUNE, "letter 2")),
        *(DROP_UPLOAD, RECEIVE),
    ],
    "unconfirmed behind another package, then moved back": [
        *(LETTER, build_link_step("receives", ("updateStatus", True))),
        *(build_fetch_step(WARD), ASSIGN_WARD),
    ],
    "one id loses an office that has moved back": [SHARE_IDS, LETTER, ASSIGN_WARD, RECEIVE],
    "returned, then moved here again": [
        *(SHARE_IDS, LETTER, REGISTER_COMMUNE, RECEIVE),
        *(ASSIGN_WARD, SCHEDULE, build_link_step("sends"), ASSIGN_WARD),
    ],
    "the same bytes are listed twice": [
        *(build_switch_step("keeps-bytes"), build_letter_step("letter 1", MINISTRY, [WARD])),
        LinkStep("again", lambda h: h.province.nation.post(h.packages["letter 1"].body)),
    ],
    "a status follows an update that came after the move": [
        *(LETTER, build_fetch_step(COMMUNE)),
        LinkStep("03", lambda history: history.report("status 2", COMMUNE, "letter 1")),
        *(REGISTER_COMMUNE, build_move_step(COMMUNE, is_registration=False)),
        LinkStep("update", lambda history: history.update("update 3", "letter 1", [])),
        RECEIVE,
        LinkStep("06", lambda history: history.report("status 4", COMMUNE, "letter 1")),
    ],
    "a refused upload is repeated after a recipient has moved back": [
        FORGET_AGENCY,
        build_letter_step("letter 1", DEPARTMENT, [AGENCY, WARD]),
        *(build_link_step("sends"), build_fetch_step(WARD), ASSIGN_WARD),
    ],
    "an unanswered upload is fetched by a local office's other system": [
        build_switch_step("no-sent-list"),
        build_move_step(WARD, is_registration=True),
        build_letter_step("letter 1", DEPARTMENT, [MINISTRY, WARD]),
        *(build_link_step("sends", ("sendEdoc", True)), build_fetch_step(WARD)),
    ],
    "an unanswered upload comes back for an office that then moves back": [
        build_letter_step("letter 1", DEPARTMENT, [WARD, MINISTRY, COMMUNE]),
        *(build_move_step(COMMUNE, is_registration=False), REGISTER_COMMUNE),
        *(build_link_step("sends", ("sendEdoc", True)), RECEIVE, REGISTER_COMMUNE),
    ],
    "moved back and here again before the hand-back": [
        *(LETTER, RECEIVE, ASSIGN_WARD, SCHEDULE, build_link_step("sends"), ASSIGN_WARD),
    ],
    "moved back and here again after an unanswered confirmation": [
        *(LETTER, build_link_step("receives", ("updateStatus", True))),
        *(ASSIGN_WARD, SCHEDULE, build_link_step("sends"), ASSIGN_WARD),
    ],
    "the link confirms the unwanted copy of an office that is here again": [
        build_letter_step("letter 1", DEPARTMENT, [MINISTRY, WARD]),
        LinkStep("recall", lambda history: history.recall("recall 2", "letter 1", [WARD])),
        *(build_fetch_step(WARD), ASSIGN_WARD, build_link_step("sends"), ASSIGN_WARD),
    ],
    "an office moves back to two uploads": [
        build_letter_step("letter 1", DEPARTMENT, [MINISTRY, WARD]),
        LinkStep(
            "recall", lambda history: history.recall("recall 2", "letter 1", [MINISTRY, WARD])
        ),
        LinkStep("update", lambda history: history.update("update 3", "letter 1", [COMMUNE])),
        *(build_link_step("sends"), build_move_step(COMMUNE, is_registration=False), RECEIVE),
        *(ASSIGN_WARD, SCHEDULE, build_link_step("sends")),
    ],
    "an added office moves back": [
        build_letter_step("letter 1", MINISTRY, [DEPARTMENT]),
        LinkStep("update", lambda history: history.update("update 2", "letter 1", [WARD])),
        *(build_link_step("receives", ("downloadEdoc", False)), ASSIGN_WARD),
    ],
}


@pytest.mark.parametrize("steps", RARE_HISTORIES.values(), ids=RARE_HISTORIES)
def test_rare_histories_keep_all_promises(province, steps):
    assert replay_link_walk(province, steps) == []


#: The shortest forms of the random sequences that broke a promise in release 1.1.0, by seed.
SAVED_HISTORIES = {
    730099: [
        *(SHARE_IDS, build_letter_step("letter 1", AGENCY, [WARD, COMMUNE, DEPARTMENT, MINISTRY])),
        *(REGISTER_WARD, REGISTER_WARD, RECEIVE, ASSIGN_WARD, REGISTER_COMMUNE),
    ],
    730121: [
        *(SHARE_IDS, build_letter_step("letter 4", AGENCY, [DEPARTMENT, COMMUNE, WARD])),
        *(REGISTER_COMMUNE, RECEIVE, REGISTER_COMMUNE, build_fetch_step(COMMUNE), REGISTER_COMMUNE),
    ],
    101045: [
        *(SHARE_IDS, build_letter_step("letter 1", COMMUNE, [MINISTRY, AGENCY, DEPARTMENT, WARD])),
        *(ASSIGN_WARD, RECEIVE, REGISTER_WARD, ASSIGN_WARD, build_fetch_step(WARD)),
    ],
    101167: [
        *(build_letter_step("letter 6", DEPARTMENT, [COMMUNE, WARD]), REGISTER_COMMUNE),
        *(SEND, REGISTER_WARD, build_fetch_step(WARD)),
    ],
}


@pytest.mark.parametrize("seed", SAVED_HISTORIES)
def test_saved_histories_keep_all_promises(province, seed):
    assert replay_link_walk(province, SAVED_HISTORIES[seed]) == []


@pytest.mark.slow
def test_a_second_copy_is_recorded_wherever_the_link_crashes_before_a_move_back(province):
    for at in range(5, 50, 2):
        crash = build_link_step("receives", InjectedFault(ModelFaultKind.DIES, at))
        assert (
            replay_link_walk(province, [LETTER, crash, build_fetch_step(WARD), ASSIGN_WARD]) == []
        )
