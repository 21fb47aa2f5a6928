"""Signature reports reach receivers, and harmful attachments do not, on a running axis."""

from __future__ import annotations

import asyncio
import hashlib
import json
from datetime import UTC, datetime, timedelta
from uuid import UUID

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from adapters.tools.signed_pdfs import create_pdf, resave_pdf, sign_pdf
from axis import VIETNAM_TIMEZONE
from axis.envelope.values import BusinessInfo, BusinessType, ReceiverChange, ReceiverType
from axis.errors import AxisError
from axis.operations.doctor.runner import run_checks
from axis.sections import AttachmentSettings
from axis.services.attachments.inspection.quarantine import apply_recent_blocks, unblock_file
from axis.services.audit.consistency import check_consistency
from axis.services.deliveries.mailbox import fetch_delivery, list_pending_deliveries
from axis.store import attachments
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import transaction
from axis.store.migrate import downgrade_schema, upgrade_schema
from axis.trust.pki import KeyKind, issue_certificate
from cli import axis as command
from tests.support.attachments import PROGRAM, build_package, build_zip, check_all
from tests.support.clamd import running_clamd
from tests.support.documents import G22, H14, H41, document

G17, UNCONNECTED = "000.00.00.G17", "000.09.09.H41"
HARMLESS = b"a harmless text that this test declares to be malware"


def configure(axis, **values):
    axis.settings = replace(axis.settings, attachments=AttachmentSettings(**values))


def run(axis, *words, code=0):
    url = axis.engine.url.render_as_string(hide_password=False)
    env = {"AXIS_HOME": axis.settings.home, "AXIS_DATABASE_URL": url, "LANG": "C"}
    result = CliRunner().invoke(command, [*map(str, words), "--json"], env=env)
    assert result.exit_code == code, (result.output, result.exception)
    return [json.loads(line) for line in result.stdout.splitlines()]


async def send(axis, envelope, files):
    return await submit(axis, axis.sign(G22, build_package(envelope, files)))


async def submit(axis, signed):
    """Submit a package to a relay, and wait until the relay has processed it."""
    before = len(axis.outcomes)
    async with axis.running(), asyncio.timeout(60):
        ticket = await axis.submit(signed, system="vpcp")
        while len(axis.outcomes) == before:
            await asyncio.sleep(0.01)
    return await axis.verdict(ticket.package_id)


def states(axis, package):
    with transaction(axis.engine) as connection:
        found = list_package_deliveries(connection, [package.id])
    return {delivery.address: delivery.held_reason or "open" for delivery in found}


def reports(axis, package):
    with transaction(axis.engine) as connection:
        return attachments.select_attachment_reports(connection, [package.id])[package.id]


def diagnose(axis, **options):
    (answer,) = run_checks(axis.settings, ["attachments"], **options)
    return [trouble.code for trouble in answer.troubles]


async def sign_as_person(axis):
    signer = issue_certificate(
        axis.settings.path("certs"), name="Lê Mẫu", now=datetime.now(UTC), kind=KeyKind.P256
    )
    return await asyncio.to_thread(sign_pdf, create_pdf("Quyết định"), *signer)


@pytest.mark.system
async def test_each_distinct_pdf_is_checked_once_after_its_delivery(axis):
    pdf = await sign_as_person(axis)
    first = await send(axis, document(1, to=(H14,)), {"a.pdf": pdf, "b.pdf": resave_pdf(pdf)})
    second = await send(axis, document(2, to=(H14,)), {"c.pdf": pdf, "d.txt": b"text"})
    assert len(list_pending_deliveries(axis.engine, "khac")) == 2
    assert [report.status for report in reports(axis, second)] == ["pending", None]
    late = datetime.now(UTC) + timedelta(hours=2)
    assert diagnose(axis, now=lambda: late) == ["doctor.attachments-unchecked"]

    assert check_all(axis) == 3
    assert axis.count("signature_report") == 2
    assert axis.count("signature_evidence", "kind = 'crl'") == 2
    (chapter,) = run(axis, "trace", first.id)
    assert [attachment["status"] for attachment in chapter["attachments"]] == ["valid", "invalid"]
    assert [line["event"] for line in chapter["timeline"]].count("AttachmentCheck") == 2
    assert reports(axis, second)[0].signatures[0].signer == "Lê Mẫu"
    month = f"{first.decided_at.astimezone(VIETNAM_TIMEZONE):%Y-%m}"
    (row,) = run(axis, "report", "monthly", "--at", month, "--office", G22)
    assert (row["pdf_valid"], row["pdf_invalid"], row["pdf_unsigned"]) == (2, 1, 0)
    assert list(check_consistency(axis.engine, axis.bodies, axis.sealer)) == []


@pytest.mark.system
async def test_a_result_that_lacks_revocation_data_is_checked_again(axis_on_postgresql, tmp_path):
    axis = axis_on_postgresql
    package = await send(axis, document(), {"a.pdf": await sign_as_person(axis)})
    crls = axis.settings.path("certs/crls").rename(tmp_path / "away")
    assert (check_all(axis), check_all(axis)) == (1, 0)
    assert reports(axis, package)[0].reason == "pdf.revocation-unknown"
    crls.rename(axis.settings.path("certs/crls"))
    assert check_all(axis, datetime.now(UTC) + timedelta(minutes=11)) == 1
    assert reports(axis, package)[0].status == "valid"
    assert check_all(axis, datetime.now(UTC) + timedelta(hours=9)) == 0


async def test_a_lost_file_does_not_stop_the_other_checks(axis_on_postgresql):
    axis = axis_on_postgresql
    packages = [await send(axis, document(n), {"a.pdf": b"%%PDF-%d" % n}) for n in (1, 2)]
    axis.bodies.remove(packages[0].digest)
    assert check_all(axis) == 2
    reasons = [reports(axis, package)[0].reason for package in packages]
    assert reasons == ["pdf.content-unavailable", "pdf.unreadable"]


async def test_rejection_is_a_policy_for_chosen_systems(axis_on_postgresql):
    axis = axis_on_postgresql
    files = {"a.pdf": resave_pdf(await sign_as_person(axis))}
    configure(axis, reject=("invalid",), reject_systems=("khac",))
    assert (await send(axis, document(1), files)).accepted
    configure(axis, reject=("invalid",))
    assert (await send(axis, document(2), files)).refusal.code == "attachment.signature-rejected"


async def test_an_executable_is_quarantined_until_it_is_released_deliberately(axis):
    envelope = document(to=(H14, H41, UNCONNECTED))
    package = await send(axis, envelope, {"a.txt": b"text", "Chi thi.pdf.exe": PROGRAM})
    assert package.accepted
    assert set(states(axis, package).values()) == {"quarantined"}
    assert list_pending_deliveries(axis.engine, "khac") == []
    stuck = {row["to"]: row["delivery_id"] for row in run(axis, "stuck")}
    with pytest.raises(AxisError):
        take(axis, stuck[H14])

    for words in (("release", "--office", H14), ("retry", stuck[H14])):
        (result,) = run(axis, *words, "--why", "test", "--yes", code=1)
        assert [refused["code"] for refused in result["refused"]] == ["dispatch.quarantined"]
    run(axis, "redirect", stuck[H14], "--to", G17, "--why", "test", "--yes")
    assert states(axis, package)[G17] == "quarantined"

    run(axis, "release", "--cause", "quarantined", "--why", "test", "--yes")
    expected = {H14: "redirected", H41: "open", UNCONNECTED: "no-system", G17: "open"}
    assert states(axis, package) == expected
    assert list(check_consistency(axis.engine, axis.bodies, axis.sealer)) == []


async def test_an_export_with_a_script_gets_through_as_the_manual_says(axis_on_postgresql):
    axis, invoice = axis_on_postgresql, {"invoice.xml": b"<HDon/>", "invoice.html": b"<html>"}
    export = build_zip(invoice | {"details.js": b"show()"})
    package = await send(axis, document(1), {"hoa-don.zip": export})
    assert states(axis, package) == {H41: "quarantined"}
    run(axis, "release", "--document", package.sign, "--why", "e-invoice", "--yes")
    assert states(axis, package) == {H41: "open"}
    assert reports(axis, package)[0].finding_detail == "details.js: .js"
    assert states(axis, await send(axis, document(2), invoice)) == {H41: "open"}


def take(axis, delivery_id):
    key, now = UUID(str(delivery_id)), datetime.now(UTC)
    fetch_delivery(
        axis.engine, axis.bodies, axis.sealer, delivery_id=key, system_id="khac", now=now
    )


async def test_an_update_or_a_resubmission_does_not_bypass_the_quarantine(axis):
    original = document(to=(H14,))
    signed = axis.sign(G22, build_package(original, {"a.zip": build_zip({"a.js": b"x"})}))
    package = await submit(axis, signed)
    business = BusinessInfo(
        doc_type=BusinessType.UPDATE,
        document_id=original.document_id,
        document_receiver=True,
        receivers=(ReceiverChange(organ_id=G17, receiver_type=ReceiverType.ADDED),),
    )
    await send(axis, replace(document(2, to=(H14,)), business=business), {"a.txt": b"text"})
    assert states(axis, package) == {H14: "quarantined", G17: "quarantined"}
    run(axis, "give-up", "--cause", "quarantined", "--why", "test", "--yes")
    await submit(axis, signed)
    assert states(axis, package) == {H14: "quarantined", G17: "quarantined"}


@pytest.mark.fresh_database
async def test_an_upgraded_installation_warns_and_still_finds_older_packages(axis):
    digest = hashlib.sha256(b"older").hexdigest()
    older = await send(axis, document(1), {"a.txt": b"text", "b.txt": b"older"})
    assert diagnose(axis) == []
    downgrade_schema(axis.engine, "0026_revocation_data")
    upgrade_schema(axis.engine)

    assert diagnose(axis) == ["doctor.quarantine-off"]
    package = await send(axis, document(2), {"a.exe": PROGRAM})
    assert states(axis, package) == {H41: "open"}
    assert reports(axis, package)[0].finding == "attachment.executable"
    assert axis.count("alarm", "code = '" + "attachment.executable-delivered" + "'") == 1
    configure(axis, executables="quarantine")
    assert states(axis, await send(axis, document(3), {"a.exe": PROGRAM})) == {H41: "quarantined"}

    (row,) = run(axis, "attachment", "block", digest, "--why", "test", "--yes")
    assert (row["package_id"], row["cause"]) == (str(older.id), "quarantined")


async def test_blocking_a_file_lists_who_has_it_and_stops_the_rest(axis, tmp_path):
    (file := tmp_path / "bieu-mau.doc").write_bytes(HARMLESS)
    direct = await send(axis, document(1, to=(H14, H41)), {"a.doc": HARMLESS})
    zipped = await send(axis, document(2), {"a.zip": build_zip({"a": HARMLESS, "b": b"x"})})
    other = await send(axis, document(3), {"a.doc": b"another file"})
    take(axis, list_pending_deliveries(axis.engine, "khac")[0].delivery.id)

    listed = run(axis, "attachment", "block", file)
    assert [(row["to"], row["received"]) for row in listed] == [
        (H14, True),
        (H41, False),
        (H41, False),
    ]
    assert states(axis, zipped) == {H41: "open"}
    run(axis, "attachment", "block", file, "--why", "test", "--yes")
    later = await send(axis, document(4), {"b.doc": HARMLESS})
    for package in (direct, zipped, later):
        assert set(states(axis, package).values()) == {"quarantined"}
        assert reports(axis, package)[0].finding == "attachment.blocked"
    assert states(axis, other) == {H41: "open"}

    run(axis, "release", "--document", later.document_id, "--why", "test", "--yes")
    apply_recent_blocks(axis.engine, axis.sealer, now=datetime.now(UTC))
    assert states(axis, later) == {H41: "open"}
    assert [row["why"] for row in run(axis, "attachment", "blocked")] == ["test"]
    unblock_file(axis.engine, hashlib.sha256(HARMLESS).digest())
    assert states(axis, await send(axis, document(5), {"b.doc": HARMLESS})) == {H41: "open"}
    with pytest.raises(AxisError) as raised:
        unblock_file(axis.engine, hashlib.sha256(HARMLESS).digest())
    assert raised.value.code == "attachment.not-blocked"


async def test_a_package_that_is_recorded_during_a_block_is_quarantined_afterwards(axis):
    package = await send(axis, document(), {"a.doc": HARMLESS})
    now = datetime.now(UTC)
    block = attachments.FileBlock(
        sha256=hashlib.sha256(HARMLESS).digest(), at=now, who="a", why="b"
    )
    with transaction(axis.engine) as connection:
        attachments.save_file_block(connection, block)
    apply_recent_blocks(axis.engine, axis.sealer, now=now)
    assert states(axis, package) == {H41: "quarantined"}


async def test_clamd_quarantines_malware_and_its_absence_never_counts_as_clean(
    axis_on_postgresql, clamd_folder
):
    axis = axis_on_postgresql
    address = str(clamd_folder / "socket")
    configure(axis, clamd=address, executables="warn")
    assert diagnose(axis) == ["attachment.scanner-unavailable"]
    clean = axis.sign(G22, build_package(document(1), {"a.txt": b"clean"}))
    async with axis.running(), asyncio.timeout(60):
        await axis.submit(clean, system="vpcp")
        while not axis.outcomes:
            await asyncio.sleep(0.01)
    assert (len(axis.outcomes[0].postponed), axis.count("delivery")) == (1, 0)

    with running_clamd(clamd_folder, "StreamMaxLength 1M\n", malware=HARMLESS):
        async with asyncio.timeout(60):
            while diagnose(axis):
                await asyncio.sleep(0.05)
        assert states(axis, await submit(axis, clean)) == {H41: "open"}
        files = {"a.zip": build_zip({"a.doc": HARMLESS * 9}), "large.txt": b"x" * 3_000_000}
        package = await send(axis, document(2), files)
    assert states(axis, package) == {H41: "quarantined"}
    findings = [report.finding for report in reports(axis, package)]
    assert findings == ["attachment.malware", "attachment.not-scanned"]
