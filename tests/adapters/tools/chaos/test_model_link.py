"""The model of the VXP link passes with the product, and finds faults that are planted in it."""

from dataclasses import replace

import pytest

from adapters.tools.chaos.model.fault_injection import InjectedFault, ModelFaultKind
from adapters.tools.chaos.model.vxp.national import NationalSwitch
from adapters.tools.chaos.model.vxp.oracle import ARRIVAL_PROMISE, ONCE_PROMISE
from adapters.tools.chaos.model.vxp.province import AGENCY, COMMUNE, DEPARTMENT, MINISTRY, WARD
from adapters.tools.chaos.model.vxp.walks import (
    LinkStep,
    build_fetch_step,
    build_letter_step,
    build_link_step,
    build_move_step,
    build_switch_step,
    replay_link_walk,
    run_link_walk,
    shrink_link_walk,
)
from axis.services.peers import vxp_receiving, vxp_sending


def confirm_before_the_effect_is_recorded(patch):
    real = vxp_receiving.accept_downloads

    def accept(*args, **words):
        refusals = real(*args, **words)
        return [None if why and why.code == "peer.not-validated" else why for why in refusals]

    patch.setattr(vxp_receiving, "accept_downloads", accept)


def send_again_without_recording_the_duplicate(patch):
    patch.setattr(vxp_sending, "record_link_note", lambda _documents, delivery, *_: delivery)


def ignore_an_own_package_for_an_office_that_has_moved(patch):
    patch.setattr(vxp_receiving, "take_over_returned_package", lambda *_: None)


def route_a_download_to_all_local_addressees(patch):
    real = vxp_receiving._build_headers

    def build(copies, former):
        return real([replace(copy, recipients=()) for copy in copies], former)

    patch.setattr(vxp_receiving, "_build_headers", build)


#: Each fault with the promise that it breaks, and the first seed that reveals it.
PLANTED = [
    (confirm_before_the_effect_is_recorded, ARRIVAL_PROMISE, 14),
    (send_again_without_recording_the_duplicate, ONCE_PROMISE, 14),
    (ignore_an_own_package_for_an_office_that_has_moved, ARRIVAL_PROMISE, 5),
    (route_a_download_to_all_local_addressees, ONCE_PROMISE, 2),
]


@pytest.mark.parametrize(("plant", "promise", "seed"), PLANTED)
@pytest.mark.slow
def test_a_random_sequence_finds_a_planted_fault(province, monkeypatch, plant, promise, seed):
    assert run_link_walk(province, seed, length=30)[1] == []
    plant(monkeypatch)
    assert promise in {broken.promise for broken in run_link_walk(province, seed, length=30)[1]}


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
SHARE_IDS = build_switch_step(NationalSwitch.SHARES_IDS)
RECEIVE = build_link_step("receives")
SCHEDULE = LinkStep("the scheduler runs", lambda history: history.province.scheduler.run_round())

RARE_HISTORIES = {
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
        *(build_switch_step(NationalSwitch.KEEPS_BYTES), LETTER),
        LinkStep("again", lambda h: (n := h.province.nation).post(n.packages["letter 1"], [WARD])),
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
        build_switch_step(NationalSwitch.FORGETS_OFFICE),
        build_letter_step("letter 1", DEPARTMENT, [AGENCY, WARD]),
        *(build_link_step("sends"), build_fetch_step(WARD), ASSIGN_WARD),
    ],
    "an unanswered upload is fetched by a local office's other system": [
        build_switch_step(NationalSwitch.NO_SENT_LIST),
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


REGISTER_WARD = build_move_step(WARD, is_registration=True)

#: Histories in which the link still breaks a promise, each with that promise.
KNOWN_FAULTS = {
    "a moving office gets no letter whose id another moving office shares": (
        ARRIVAL_PROMISE,
        [
            *(
                SHARE_IDS,
                build_letter_step("letter 1", AGENCY, [WARD, COMMUNE, DEPARTMENT, MINISTRY]),
            ),
            *(REGISTER_WARD, REGISTER_WARD, RECEIVE, ASSIGN_WARD, REGISTER_COMMUNE),
        ],
    ),
    "a shared id is fetched while the registration goes back and forth": (
        ONCE_PROMISE,
        [
            *(SHARE_IDS, build_letter_step("letter 4", AGENCY, [DEPARTMENT, COMMUNE, WARD])),
            *(REGISTER_COMMUNE, RECEIVE, REGISTER_COMMUNE),
            *(build_fetch_step(COMMUNE), REGISTER_COMMUNE),
        ],
    ),
    "a shared id is received while the assignment goes back and forth": (
        ONCE_PROMISE,
        [
            *(
                SHARE_IDS,
                build_letter_step("letter 1", COMMUNE, [MINISTRY, AGENCY, DEPARTMENT, WARD]),
            ),
            *(ASSIGN_WARD, RECEIVE, REGISTER_WARD, ASSIGN_WARD, build_fetch_step(WARD)),
        ],
    ),
    "a local office's registration moves after an upload for another office": (
        ONCE_PROMISE,
        [
            *(build_letter_step("letter 6", DEPARTMENT, [COMMUNE, WARD]), REGISTER_COMMUNE),
            *(build_link_step("sends"), REGISTER_WARD, build_fetch_step(WARD)),
        ],
    ),
}


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="a known fault of the link")
@pytest.mark.parametrize(("promise", "steps"), KNOWN_FAULTS.values(), ids=KNOWN_FAULTS)
def test_histories_with_known_faults_keep_all_promises(province, promise, steps):
    broken = {violation.promise for violation in replay_link_walk(province, steps)}
    if broken - {promise}:
        pytest.fail(f"the history breaks another promise: {broken}")
    assert not broken


@pytest.mark.slow
def test_a_second_copy_is_recorded_wherever_the_link_crashes_before_a_move_back(province):
    for at in range(20, 50, 3):
        crash = build_link_step("receives", InjectedFault(ModelFaultKind.DIES, at))
        assert (
            replay_link_walk(province, [LETTER, crash, build_fetch_step(WARD), ASSIGN_WARD]) == []
        )
