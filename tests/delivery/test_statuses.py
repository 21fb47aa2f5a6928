"""A status finds the delivery that it refers to, or is refused with the reason."""

from __future__ import annotations

from dataclasses import replace
from uuid import UUID, uuid5

import pytest

from axis.delivery.documents import DocumentDelivery
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import ChangeKind, ChangeOutcome, ChangeRequest, StatusEffect
from axis.delivery.statuses import StatusMatch, match_status
from axis.errors import AxisError

NAMESPACE = UUID(int=7)
DOCUMENT = "000.00.00.G22,2015/09/30,7816/VPCP-TTĐT"


def addressed(
    office: str,
    *,
    sender: str = "g22",
    package: str = "first",
    status: str | None = None,
    business: int = 0,
    state: DeliveryState = DeliveryState.CONFIRMED,
) -> DocumentDelivery:
    package_id = uuid5(NAMESPACE, package)
    return DocumentDelivery(
        package_id=package_id,
        delivery_id=uuid5(package_id, office),
        document_id=DOCUMENT,
        sender_office=sender,
        business_type=business,
        office_id=office,
        address=office.upper(),
        type="document",
        state=state,
        status_code=status,
    )


def about(
    status: str,
    reporter: str,
    target: str | None,
    *deliveries: DocumentDelivery,
    requests: tuple[ChangeRequest, ...] = (),
    inherited: tuple[str, ...] = (),
    sign: str | None = None,
) -> StatusMatch:
    return match_status(
        status_code=status,
        document_id=DOCUMENT,
        reporter=reporter,
        reporter_office=reporter,
        target={(target or "").upper(): {target} - {None}},
        deliveries=deliveries,
        requests=requests,
        inherited=inherited,
        sign=sign,
    )


def test_the_code_in_the_status_tells_which_delivery_of_a_successor_is_meant() -> None:
    own, taken_over = addressed("heir"), replace(addressed("old"), office_id="heir")
    for code, delivery in (("HEIR", own), ("OLD", taken_over)):
        meaning = match_status(
            status_code="03",
            document_id=DOCUMENT,
            reporter=code,
            reporter_office="heir",
            target={"G22": {"g22"}},
            deliveries=(own, taken_over),
            requests=(),
            inherited=("old",),
        )
        assert meaning.delivery_id == delivery.delivery_id


@pytest.mark.parametrize("status", ["01", "02", "03"])
def test_an_addressee_reports_on_its_own_delivery(status: str) -> None:
    delivery = addressed("h41")
    meaning = about(status, "h41", "g22", addressed("h14"), delivery)
    assert (meaning.delivery_id, meaning.effect) == (delivery.delivery_id, StatusEffect.ADVANCE)


def test_the_sender_asks_one_addressee_for_its_document_back() -> None:
    asked = addressed("h41")
    assert about("13", "g22", "h41", addressed("h14"), asked).asks == (asked,)


def test_the_sender_asks_for_every_package_of_the_document_but_not_for_its_recall() -> None:
    papers = (
        addressed("h41"),
        addressed("h41", package="update", business=2),
        addressed("h41", package="recall", business=1),
    )
    assert about("13", "g22", "h41", *papers).asks == papers[:2]


def test_of_several_packages_the_latest_is_meant() -> None:
    latest = addressed("h41", package="update")
    assert about("03", "h41", "g22", addressed("h41"), latest).delivery_id == latest.delivery_id


def test_a_status_that_the_latest_package_has_seen_is_about_the_one_before() -> None:
    before = addressed("h41")
    latest = addressed("h41", package="update", status="03")
    assert about("02", "h41", "g22", before, latest).delivery_id == before.delivery_id
    assert about("04", "h41", "g22", before, latest).delivery_id == latest.delivery_id


def test_a_late_arrival_is_recorded_and_changes_nothing() -> None:
    delivery = addressed("h41", status="06")
    assert about("01", "h41", "g22", delivery).effect is StatusEffect.REPEAT


def test_an_answer_is_about_the_delivery_that_was_asked_for() -> None:
    delivery = addressed("h41")
    asked = ChangeRequest(
        package_id=UUID(int=1),
        target_package_id=delivery.package_id,
        delivery_id=delivery.delivery_id,
        kind=ChangeKind.RECALL,
        outcome=ChangeOutcome.PENDING,
    )
    meaning = about("15", "h41", "g22", delivery, requests=(asked,))
    assert (meaning.delivery_id, meaning.request) == (delivery.delivery_id, asked)


def test_an_heir_reports_on_what_its_predecessor_got() -> None:
    old = addressed("old", status="03")
    meaning = about("06", "heir", "g22", addressed("h14"), old, inherited=("old",))
    assert (meaning.delivery_id, meaning.effect) == (old.delivery_id, StatusEffect.ADVANCE)
    with pytest.raises(AxisError) as caught:
        about("06", "another", "g22", old, inherited=("older",))
    assert caught.value.code == "status.not-addressed"


def test_an_heir_reports_first_of_all_on_what_it_got_itself() -> None:
    delivery = addressed("heir")
    meaning = about("03", "heir", "g22", delivery, addressed("old"), inherited=("old",))
    assert meaning.delivery_id == delivery.delivery_id


def test_an_heir_answers_what_its_predecessor_was_asked() -> None:
    old = addressed("old")
    asked = ChangeRequest(
        package_id=UUID(int=1),
        target_package_id=old.package_id,
        delivery_id=old.delivery_id,
        kind=ChangeKind.RECALL,
        outcome=ChangeOutcome.PENDING,
    )
    meaning = about("15", "heir", "g22", old, requests=(asked,), inherited=("old",))
    assert (meaning.delivery_id, meaning.request) == (old.delivery_id, asked)


@pytest.mark.parametrize(
    ("status", "reporter", "target", "deliveries", "code"),
    [
        ("03", "h41", "g22", [], "status.unknown-document"),
        ("13", "g22", "h41", [], "status.unknown-document"),
        ("03", "h99", "g22", [addressed("h41")], "status.not-addressed"),
        ("03", "g22", "h41", [addressed("h41")], "status.not-addressed"),
        ("15", "h99", "g22", [addressed("h41")], "status.not-addressed"),
        ("13", "h41", "g22", [addressed("h41")], "status.not-sender"),
        ("13", "h14", "h41", [addressed("h41")], "status.not-sender"),
        ("13", "g22", "h99", [addressed("h41")], "status.not-addressed"),
        ("13", "g22", None, [addressed("h41")], "status.not-addressed"),
        ("15", "h41", "g22", [addressed("h41")], "status.no-request"),
        ("06", "h41", "g22", [addressed("h41")], "status.before-registration"),
        ("03", "h41", "g22", [addressed("h41", status="02")], "status.refused-before"),
        ("02", "h41", "g22", [addressed("h41", status="05")], "status.registered-before"),
        (
            "01",
            "h41",
            "g22",
            [addressed("h41", state=DeliveryState.RECALLED)],
            "status.never-given",
        ),
    ],
)
def test_what_a_status_cannot_be_about_is_refused(
    status: str, reporter: str, target: str | None, deliveries: list[DocumentDelivery], code: str
) -> None:
    with pytest.raises(AxisError) as caught:
        about(status, reporter, target, *deliveries)
    assert caught.value.code == code


def without_number(package: str, **changed) -> DocumentDelivery:
    """A document without a number, which can be identified only by its subject."""
    return replace(addressed("h41", package=package), sign="N/A/N/A", subject=package, **changed)


def test_a_refusal_that_fits_several_documents_is_itself_refused_and_names_them() -> None:
    papers = without_number("monday"), without_number("thursday")
    with pytest.raises(AxisError) as caught:
        about("02", "h41", "g22", *papers)
    assert caught.value.code == "status.ambiguous"
    assert all(str(paper.package_id) in caught.value.facts["candidates"] for paper in papers)


def test_of_several_documents_the_number_tells_which_a_status_is_about() -> None:
    first, second = (
        replace(addressed("h41", package=sign), sign=sign, subject="one") for sign in ("1/A", "2/A")
    )
    assert about("03", "h41", "g22", first, second, sign="1/A").delivery_id == first.delivery_id


def test_a_status_is_about_the_only_document_that_it_takes_further() -> None:
    done, new = without_number("monday", status_code="03"), without_number("thursday")
    assert about("03", "h41", "g22", done, new).delivery_id == new.delivery_id


def test_of_several_documents_the_latest_that_was_fetched_is_registered() -> None:
    fetched = without_number("monday", fetched=True), without_number("tuesday", fetched=True)
    papers = (*fetched, without_number("thursday"))
    assert about("03", "h41", "g22", *papers).delivery_id == fetched[1].delivery_id


def test_a_clerk_reports_on_what_its_system_fetched_before_it_was_parked() -> None:
    parked = addressed("h41", state=DeliveryState.PARKED)
    assert about("03", "h41", "g22", replace(parked, fetched=True)).effect is StatusEffect.ADVANCE
    with pytest.raises(AxisError) as caught:
        about("03", "h41", "g22", parked)
    assert caught.value.code == "status.never-given"
