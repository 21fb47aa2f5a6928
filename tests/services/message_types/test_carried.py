"""Messages of other types than edXML's own go the whole way, by their rules alone."""

from __future__ import annotations

from datetime import UTC, datetime

from msgspec.structs import replace

from axis.delivery.model.values import Package
from axis.envelope.types.compose import MessageAttachmentFile
from axis.envelope.values import DocumentId, StatusCode
from axis.services.deliveries.mailbox import fetch_delivery, list_pending_deliveries
from axis.store.engine import transaction
from axis.store.messages import find_messages, list_package_cases
from tests.support.documents import G22, H41, document, status
from tests.support.installation import Installation
from tests.support.messages import activate, dossier, framed

A = "H41-260302-0001"


def code_of(answer: Package) -> str | None:
    return answer.refusal.code if answer.refusal else None


async def judged(axis: Installation, code: str, payload: bytes, type_id: str, system: str, *files):
    ticket = await axis.submit(axis.sign(code, framed(payload, type_id, *files)), system=system)
    return await axis.verdict(ticket.package_id, timeout_s=120)


async def test_a_dossier_is_carried_once_in_order_and_to_those_who_take_it(
    axis: Installation,
) -> None:
    async with axis.running():
        # A type is unknown, then added and not active, then active and not taken, then carried.
        first = axis.sign(H41, framed(dossier(A, 1, step="submission"), "dossier/1"))
        unknown = await axis.submit(first, system="nghean")
        answer = await axis.verdict(unknown.package_id, timeout_s=120)
        assert code_of(answer) == "type.unknown"
        assert answer.refusal.facts["expected"] == "document/1.0, status/1.0"

        activate(axis, "dossier")
        again = await judged(axis, H41, dossier(A, 1, step="submission"), "dossier/1", "nghean")
        assert code_of(again) == "type.not-accepted"
        assert again.refusal.facts["accepts"] == "document/1.0, status/1.0"

        activate(axis, "dossier", systems=("vpcp",))
        file = MessageAttachmentFile(content_id="don", name="don.pdf", data=b"%PDF" * 4000)
        whole = await judged(
            axis, H41, dossier(A, 1, step="submission"), "dossier/1", "nghean", file
        )
        assert whole.accepted, whole.refusal
        assert (whole.kind, whole.sign, whole.sender) == ("dossier", A, H41)
        assert whole.document_id == f"dossier:{H41}:{A}:1"
        assert whole.subject == "Đăng ký khai sinh"

        # Its number and revision are taken once, whatever the bytes around the content.
        known = await judged(axis, H41, dossier(A, 1, step="submission"), "dossier/1", "nghean")
        assert code_of(known) == "order.revision-known"
        assert known.refusal.facts["package_id"] == str(whole.id)
        taken = await judged(axis, H41, dossier(A, 1, title="Khác"), "dossier/1", "nghean")
        assert code_of(taken) == "order.revision-taken"

        # Revisions in one batch are put in order, and what comes too early is heard again.
        early = axis.sign(H41, framed(dossier(A, 5), "dossier/1"))
        ticket = await axis.submit(early, system="nghean")
        answer = await axis.verdict(ticket.package_id, timeout_s=120)
        assert code_of(answer) == "order.revision-early"
        assert answer.refusal.facts["expected"] == 2
        wrong = await judged(axis, H41, dossier(A, 2, state="lost"), "dossier/1", "nghean")
        assert code_of(wrong) == "schema.invalid-value"
        assert wrong.refusal.place is not None
        assert (wrong.refusal.place.xpath or "").endswith("/Payload/Dossier/State")
    rest = [axis.sign(H41, framed(dossier(A, n), "dossier/1")) for n in (4, 3, 2)]
    tickets = await axis.submit_all(rest, system="nghean")
    async with axis.running():
        verdicts = [await axis.verdict(ticket.package_id, timeout_s=120) for ticket in tickets]
        assert [verdict.accepted for verdict in verdicts] == [True, True, True]
        assert (await axis.submit(early, system="nghean")).package_id == ticket.package_id
        last = await judged(axis, H41, dossier(A, 6, step="result"), "dossier/1", "nghean")
        assert last.accepted, last.refusal
    listed = [offer.delivery.package_id for offer in list_pending_deliveries(axis.engine, "vpcp")]
    with transaction(axis.engine) as connection:
        found = find_messages(connection, listed)
        assert list_package_cases(connection, listed[:1]) == {whole.id: [("dossier", A)]}
    assert [found[package_id].revision for package_id in listed] == [1, 2, 3, 4, 5, 6]
    assert found[last.id].step == "result"
    assert dict(found[last.id].facts)["procedure"] == "1.001193"

    # What is fetched is what was signed; the statuses of the type can be told, others cannot.
    one = list_pending_deliveries(axis.engine, "vpcp")[-2]
    _, body = fetch_delivery(
        axis.engine,
        axis.bodies,
        axis.sealer,
        delivery_id=one.delivery.id,
        system_id="vpcp",
        now=datetime.now(UTC),
    )
    assert body == early
    about = replace(document(sender=H41), document_id=DocumentId(f"dossier:{H41}:{A}:6"))
    async with axis.running():
        for code, refusal in (("01", None), ("04", "type.status-not-used")):
            told = axis.sign(G22, status(StatusCode(code), about, reporter=G22, target=H41))
            answer = await axis.verdict((await axis.submit(told, system="vpcp")).package_id)
            assert code_of(answer) == refusal, code
