"""A call is judged by the history of each of its dossiers."""

from datetime import UTC, datetime
from uuid import uuid4

import pytest

from axis.delivery.dossiers import (
    CallState,
    DossierCall,
    DossierStep,
    RecordedCall,
    check_dossier_call,
    decide_turn,
)
from axis.errors import AxisError

NOW = datetime(2026, 11, 2, 3, tzinfo=UTC)


def record(content_id: str, step: str = "insert", state: str = "waiting") -> RecordedCall:
    return RecordedCall(
        package_id=uuid4(),
        digest=b"",
        step=DossierStep(step),
        content_id=content_id,
        received_at=NOW,
        destination="G22",
        owner_id="H41",
        state=CallState(state),
    )


LIVE = dict.fromkeys("AB", (record("x"),)) | {"C": [record("y")]}


@pytest.mark.parametrize(
    ("step", "codes", "content_id", "expected"),
    [
        ("insert", "N", "z", None),
        ("insert", "NA", "z", "portal.dossier-exists"),
        ("update", "N", "z", None),
        ("progress", "AN", "z", None),
        ("progress", "AB", "x", "portal.call-repeated"),
        ("update", "AC", "x", None),
        ("update", "AN", "x", None),
    ],
)
def test_a_call_must_continue_the_history_of_its_dossiers(step, codes, content_id, expected):
    call = DossierCall(
        step=DossierStep(step), codes=set(codes), content_id=content_id, received_at=NOW
    )
    try:
        check_dossier_call(call, LIVE)
    except AxisError as error:
        code = error.code
    else:
        code = None
    assert code == expected


@pytest.mark.parametrize(
    ("calls", "is_first_stalled", "turns"),
    [
        ("insert:waiting progress:waiting update:waiting", False, "send wait wait"),
        ("insert:waiting progress:waiting update:waiting", True, "send wait send"),
        ("insert:waiting progress:waiting update:arrived", True, "skip send"),
        ("insert:failed progress:waiting insert:waiting", False, "wait send"),
        ("update:waiting progress:waiting", True, "send send"),
        ("update:stored update:waiting", False, "wait"),
        ("progress:waiting progress:waiting", False, "send wait"),
    ],
)
def test_calls_keep_their_order_unless_a_correction_must_pass(calls, is_first_stalled, turns):
    history = [record("x", *each.split(":")) for each in calls.split()]
    stalled = {history[0].package_id} if is_first_stalled else set()
    waiting = [call.package_id for call in history if call.state is CallState.WAITING]
    assert [decide_turn(history, key, stalled) for key in waiting] == turns.split()
