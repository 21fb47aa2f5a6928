"""A package is admitted if its sender may send it, and gets a route for each addressee."""

from __future__ import annotations

import tomllib
from dataclasses import replace
from datetime import timedelta

import pytest
import tomli_w

from axis.delivery.admission.admit import AdmissionResult, admit_package
from axis.delivery.admission.context import UploadedAttachmentInfo
from axis.delivery.admission.policy import parse_policy
from axis.delivery.admission.signer import AdmittedAttachment
from axis.delivery.admission.types import require_status_used
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.routing import DeliveryRoute
from axis.envelope.types.folder import get_bundled_type_folder, read_type_files
from axis.envelope.types.registry import TypeRegistry, TypeRegistryEntry, TypeVersionState
from axis.envelope.values import CustomMessage, ManifestReference
from axis.errors import AxisError
from axis.trust.inspection.inspect import PackageInspection
from axis.trust.values import SignatureWeakness, SignedAttachment
from tests.delivery.builders import (
    NOW,
    Certificates,
    build_directory,
    build_group,
    build_signature,
    document,
    refused,
    status,
    update,
)

MERGED = build_directory(closed={"B": "A", "C": "A D"})
GRACE = timedelta(days=2)
SIGNATURE = build_signature()


def admit(envelope, signature=SIGNATURE, **options) -> AdmissionResult:
    defaults = {"system_id": "sys-s", "directory": MERGED, "registry": Certificates()}
    inspection = PackageInspection(envelope=envelope, signature=signature)
    return admit_package(inspection, now=NOW, **defaults | options)


def route(address, office, system, served=None, held=None, **fields) -> DeliveryRoute:
    return DeliveryRoute(
        address=address,
        office_id=office,
        system_id=system,
        served=served,
        held_reason=held,
        **fields,
    )


def message(to="A", sender="S", **fields) -> CustomMessage:
    header = document(to, sender=sender)
    return CustomMessage(
        type="dossier",
        version="1",
        sender=header.sender,
        recipients=header.recipients,
        document_id="dossier-1",
        content_sha256=b"",
        **fields,
    )


def build_types(rules: str = "") -> TypeRegistry:
    """Return the dossier type with other rules. ``A``, ``S`` and the system of ``D`` accept it."""
    files = dict(read_type_files(get_bundled_type_folder("dossier", "1")))
    parsed = tomllib.loads(files["type.toml"].decode()) | {"send": {}, "receive": {}}
    files["type.toml"] = tomli_w.dumps(parsed | tomllib.loads(rules)).encode()
    scopes = (("office", "a"), ("office", "s"), ("system", "sys-d"))
    return TypeRegistry(
        {("dossier", "1"): TypeRegistryEntry(TypeVersionState.ACTIVE, files)},
        dict.fromkeys(scopes, frozenset({"dossier/1"})),
    )


OPEN_TYPES = build_types()
RESTRICTED_TYPES = build_types(
    """
    send = { levels = ["central", "provincial"], steps = { state = ["commune"] } }
    receive = { levels = ["commune", "district"], declared = false }
    """
)


def test_an_admitted_package_has_its_sender_evidence_and_routes() -> None:
    envelope, registry = document("A B C N P", priority=1), Certificates("s")
    registry.path = replace(registry.path, sources=("crl",), weak=True)
    inspection = PackageInspection(
        envelope=envelope, signature=SIGNATURE, attachments=("screened",)
    )
    result = admit_package(
        inspection, system_id="sys-s", directory=MERGED, registry=registry, now=NOW
    )
    assert result == AdmissionResult(
        envelope=envelope,
        sender_office="s",
        lane=PriorityLane.EXPRESS,
        routes=(
            route("A", "a", "sys-a"),
            route("B", "a", "sys-a", served="A"),
            route("C", "c", None, held="divided"),
            route("N", "n", None, held="no-system"),
            route("P", "p", "peer", to_peer=True),
        ),
        certificate=b"certificate",
        weak=SignatureWeakness.AUTHORITY,
        lists=("crl",),
        attachments=("screened",),
    )


def test_a_tolerated_unsigned_package_has_no_certificate() -> None:
    weak = build_signature(certificate_sha256=b"", weak=SignatureWeakness.UNSIGNED)
    inspection = PackageInspection(
        envelope=document(), signature=AxisError("policy.denied"), weak=weak
    )
    result = admit_package(
        inspection, system_id="sys-s", directory=MERGED, registry=Certificates(), now=NOW
    )
    assert (result.sender_office, result.certificate, result.lists) == ("s", None, ())
    assert result.weak is SignatureWeakness.UNSIGNED


def test_the_document_type_and_the_connection_decide_the_route() -> None:
    decision = document("C", type_name="Decision")
    assert admit(decision).routes == (route("C", "d", "sys-d", served="D"),)
    result = admit(document(), directory=build_directory(disconnected="sys-a"))
    assert (result.routes, result.weak) == ((route("A", "a", None, held="no-system"),), None)


@pytest.mark.parametrize(
    ("envelope", "options", "code", "facts"),
    [
        (document(sender="X"), {}, "sender.unknown-office", {"sender": "X"}),
        (document(sender="A"), {}, "sender.not-of-system", {"sender": "A", "system_id": "sys-s"}),
        (document(sender="B"), {"system_id": "sys-b"}, "sender.closed", {}),
        (status("13", "B"), {"system_id": "sys-a"}, "sender.closed", {}),
        (
            document(),
            {"registry": Certificates("a")},
            "certificate.not-for-office",
            {"office": "s"},
        ),
        (document("X"), {}, "recipient.unknown", {}),
        (document("all"), {"groups": build_group("S")}, "recipient.unknown", {"code": "all"}),
        (
            document("Q X1 X2 X3 X4 X5", sender="P"),
            {"system_id": "peer"},
            "recipient.not-here",
            {"system_id": "peer", "addresses": "Q, X1, X2, X3, X4"},
        ),
        (
            status("03", "P", to="Q"),
            {"system_id": "peer", "forwarded_to": ["A"]},
            "recipient.not-here",
            {},
        ),
        (
            update(add="D"),
            {"policy": parse_policy(["deny update from office=S to office=D"])},
            "policy.denied",
            {
                "sender": "S",
                "recipient": "D",
                "type": "update",
                "rule": "deny update from office=S to office=D",
            },
        ),
    ],
)
def test_an_unauthorized_or_unroutable_package_is_refused(envelope, options, code, facts) -> None:
    with refused(code, **facts):
        admit(envelope, **options)


@pytest.mark.parametrize(
    ("envelope", "system", "grace", "office"),
    [
        (document(sender="B"), "sys-b", GRACE, "b"),
        (status("03", "B"), "sys-b", GRACE, "b"),
        (status("03", "B"), "sys-a", GRACE, "a"),
        (status("03", "B"), "sys-a", timedelta(0), "a"),
    ],
)
def test_a_merged_office_or_its_successor_uses_the_old_code(
    envelope, system, grace, office
) -> None:
    assert admit(envelope, system_id=system, grace=grace).sender_office == office


def test_a_successor_may_report_with_the_certificate_of_the_merged_office() -> None:
    directory = build_directory(closed={"B": "A"}, systems={"B": "sys-a"})
    options = {"system_id": "sys-a", "directory": directory, "grace": GRACE}
    assert admit(status("03", "B"), registry=Certificates("b"), **options).sender_office == "a"
    with refused("certificate.not-for-office", office="a"):
        admit(status("03", "B"), registry=Certificates(""), **options)


def test_a_group_skips_the_sender_and_the_offices_that_are_addressed_directly() -> None:
    result = admit(document("all D B"), groups=build_group("S A D"))
    assert [(r.address, r.group) for r in result.routes] == [("A", "all"), ("D", None), ("B", None)]


def test_a_peers_package_is_routed_only_to_local_offices() -> None:
    result = admit(
        update("X Q A", sender="P", add="all"),
        system_id="peer",
        groups=build_group("D Q"),
        forwarded_to=["A", "D", "S", "Q", "all"],
    )
    addresses = [
        [r.address for r in routes] for routes in (result.routes, result.added, result.unnamed)
    ]
    assert (addresses, result.from_peer) == ([["A"], ["D"], ["S"]], True)


def test_detached_attachments_must_be_uploaded_and_are_listed_in_manifest_order() -> None:
    signed = tuple(
        SignedAttachment(content_id=key, digest_name="sha256", digest=key.encode(), inline=False)
        for key in "cba"
    )
    manifest = tuple(
        ManifestReference(content_id=key, attachment_name=f"{key}.pdf", content_type="pdf")
        for key in "ab"
    )
    envelope, signature = document(manifest=manifest), build_signature(attachments=signed)
    uploads = {
        ("sha256", s.digest): UploadedAttachmentInfo(sha256=s.digest, size_bytes=7) for s in signed
    }
    expected = [("a", "a.pdf", "pdf"), ("b", "b.pdf", "pdf"), ("c", None, None)]
    assert admit(envelope, signature, parts=uploads).parts == tuple(
        AdmittedAttachment(
            content_id=key,
            position=position,
            name=name,
            content_type=kind,
            sha256=key.encode(),
            size_bytes=7,
        )
        for position, (key, name, kind) in enumerate(expected)
    )
    with refused("attachment.missing", expected="cid:c", got="–", apart=1):
        admit(envelope, signature)


@pytest.mark.parametrize(
    ("envelope", "lane"),
    [
        (document(), "normal"),
        (status("13", "S", to="A"), "express"),
        (message("A D", priority=1), "express"),
        (message(priority=1, order_key="1"), "normal"),
    ],
)
def test_statuses_and_urgent_messages_without_revisions_go_express(envelope, lane) -> None:
    assert admit(envelope, types=OPEN_TYPES).lane == lane


def test_a_recipient_must_have_declared_that_it_accepts_a_type() -> None:
    with refused(
        "type.not-accepted", recipient="P", type="dossier/1", accepts="document/1.0, status/1.0"
    ):
        admit(message("A P"), types=OPEN_TYPES)


@pytest.mark.parametrize(
    ("envelope", "code", "office", "level", "name", "expected"),
    [
        (message(sender="A"), "sender", "A", "commune", "dossier/1", "central, provincial"),
        (message(step="state"), "sender", "S", "central", "dossier/1 state", "commune"),
        (message("P S"), "receiver", "S", "central", "dossier/1", "commune, district"),
    ],
)
def test_a_type_restricts_the_levels_of_its_offices(
    envelope, code, office, level, name, expected
) -> None:
    system = f"sys-{envelope.sender.organ_id.lower()}"
    with refused(f"type.{code}-level", office=office, level=level, type=name, expected=expected):
        admit(envelope, system_id=system, types=RESTRICTED_TYPES)


def test_a_type_has_only_the_statuses_that_it_lists() -> None:
    require_status_used(OPEN_TYPES, "dossier", "03")
    with refused("type.status-not-used", got="04", type="dossier", expected="01, 02, 03, 05, 06"):
        require_status_used(OPEN_TYPES, "dossier", "04")
    with refused("type.status-not-used", expected="–"):
        require_status_used(OPEN_TYPES, "unknown", "03")
