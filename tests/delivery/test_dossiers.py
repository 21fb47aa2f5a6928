"""A call is judged by the latest call about each of its dossiers."""

from datetime import UTC, datetime, timedelta
from uuid import uuid4

import pytest

from axis.delivery.dossiers import DossierCall, DossierStep, RecordedCall, check_dossier_call
from axis.errors import AxisError

NOW = datetime(2026, 11, 2, 3, tzinfo=UTC)


def record(content_id: str) -> RecordedCall:
    return RecordedCall(
        package_id=uuid4(), digest=b"", sender="H41", content_id=content_id, received_at=NOW
    )


LATEST = dict.fromkeys("AB", record("x")) | {"C": record("y")}


@pytest.mark.parametrize(
    ("step", "codes", "content_id", "seconds", "expected"),
    [
        ("insert", "N", "z", 1, None),
        ("insert", "NA", "z", 1, "portal.dossier-exists"),
        ("update", "N", "z", 1, None),
        ("progress", "AN", "z", 1, "portal.dossier-unknown"),
        ("progress", "AB", "x", 1, "portal.call-repeated"),
        ("update", "AC", "x", 1, None),
        ("update", "AN", "x", 1, None),
        ("update", "A", "z", -1, None),
        ("update", "A", "z", -5, "portal.call-superseded"),
    ],
)
def test_a_call_must_continue_the_history_of_its_dossiers(
    step, codes, content_id, seconds, expected
):
    call = DossierCall(
        step=DossierStep(step),
        codes=set(codes),
        content_id=content_id,
        received_at=NOW + timedelta(seconds=seconds),
    )
    try:
        check_dossier_call(call, LATEST)
    except AxisError as error:
        code = error.code
    else:
        code = None
    assert code == expected
