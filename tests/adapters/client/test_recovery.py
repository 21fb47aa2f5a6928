"""The client reveals a restore of the axis, and continues after the gap has been stated."""

from __future__ import annotations

import ast
import re
from datetime import UTC, datetime
from pathlib import Path
from uuid import UUID

import pytest

from adapters.client import AsyncClient, Client, LedgerGapError, ProblemError, Signer
from adapters.client.exchange import ClientRequest, ClientResponse, FlowResult, advance_flow
from adapters.client.ledger import update_trusted_checkpoint
from adapters.client.log_key import LogKey
from adapters.client.state import FolderStateStore, InMemoryStateStore
from adapters.client.values import RecoveryState
from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint
from axis.ledger.note import parse_verifier_key
from axis.ledger.receipt import verify_receipt
from axis.services.ledger.signing import load_log_signer
from axis.trust.access.values import AccessScope
from tests.support.documents import G22, H41, document, package
from tests.support.installation import Installation
from tests.support.paths import CHECKOUT
from tests.support.restorable_axis import (
    RestorableAxis,
    list_lost_documents,
    list_unrepaired_systems,
    lose_content,
    world,
)
from tests.support.running_axis import add_tokens, prepare_keys, proxy_without_axis, write_key_of

__all__ = ["world"]


def send(world: RestorableAxis, client: Client, number: int) -> tuple[str, UUID, bytes, list[Path]]:
    return keep(client, world.axis.sign(G22, package(document(number))))


def keep(client: Client, signed: bytes, *files: Path) -> tuple[str, UUID, bytes, list[Path]]:
    sent = client.submit(signed)
    client.receipts(sent, wait_s=30)
    return str(sent.sign), sent.package_id, signed, list(files)


def read_program(page: str, function: str) -> str:
    text = (CHECKOUT / page).read_text(encoding="utf-8")
    programs = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    return next(program for program in programs if f"def {function}(" in program)


def repair(client: Client, archive: list) -> None:
    exec(read_program("docs/integrate/clients.md", "repair"), program := {})
    program["repair"](client, archive)


async def test_a_client_stops_a_restored_axis_and_repairs_the_gap_as_its_guide_says(
    world: RestorableAxis, tmp_path
) -> None:
    memory, origin = FolderStateStore(tmp_path / "memory"), world.log_key.partition("+")[0]
    with world.client("vpcp", memory=memory) as client, world.client("khac") as other:
        archive = [send(world, client, 1)]
        world.back_up()
        archive.append(send(world, client, 2))
        kept, lost = (client.verdict(each[1]) for each in archive)
        held, old_receipts = memory.checkpoint(origin), client.receipts(lost)
        world.restore(whole_home=True)
        assert not other.recovery().is_stopped
        with pytest.raises(ProblemError, match=r"package\.unknown"):
            client.verdict(lost)
        assert other.recovery().is_stopped
        with pytest.raises(AxisError, match=r"ledger\.rolled-back"):
            client.receipts(kept)

        world.resume()
        options = {"token": world.tokens["vpcp"], "log_key": world.log_key, "memory": memory}
        async with AsyncClient(world.url, **options) as asynchronous:
            with pytest.raises(LedgerGapError) as caught:
                await asynchronous.receipts(kept)
            assert caught.value.code == "client.ledger-gap"
            assert await asynchronous.receipts(kept)
            assert [gap.is_repaired for gap in (await asynchronous.recovery()).gaps] == [False]

        repair(client, archive)
        assert "vpcp" not in list_unrepaired_systems(world.axis)
        key = parse_verifier_key(world.log_key)
        for receipt in (*old_receipts, *client.receipts(lost, wait_s=30)):
            assert verify_receipt(receipt.proof.encode(), key).leaf == receipt.verified.leaf
        assert client.checkpoint().origin != origin
        assert memory.checkpoint(origin) == held


@pytest.mark.slow
async def test_the_guides_repair_large_files_statuses_and_content_and_report_nothing_twice(
    world: RestorableAxis, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("adapters.client.documents.MAX_INLINE_BYTES", 10)
    (large := tmp_path / "large.txt").write_bytes(b"a detached attachment")
    for code in G22, H41:
        write_key_of(world, tmp_path, code, code)
    ours, theirs = (Signer.load(tmp_path / f"{c}.pem", tmp_path / f"{c}.key") for c in (G22, H41))
    form = {"sender": G22, "recipients": [H41], "number": "1/CV", "subject": "a", "signer": "b"}
    world.back_up()
    with (
        world.client("vpcp", signer=ours) as sender,
        world.client("nghean", signer=theirs) as receiver,
    ):
        example = ast.parse(read_program("clients/python/README.md", "take"))
        example.body = [node for node in example.body if isinstance(node, ast.FunctionDef)]
        exec(ast.unparse(example), program := {"client": receiver, "files": tmp_path})
        letters = [keep(sender, sender.compose(form, [large]), large)]
        (delivery,) = receiver.waiting().items
        received = receiver.fetch(delivery)
        program["take"](delivery)
        statuses = [keep(receiver, receiver.compose_report(received, "03"))]
        async with AsyncClient(world.url, token=world.tokens["nghean"], signer=theirs) as other:
            statuses.append(keep(receiver, await other.compose_report(received, "05")))
        letters.append(send(world, sender, 2))
        letters.append(keep(sender, sender.compose_recall(sender.verdict(letters[1][1]), "nhầm")))

        world.restore(whole_home=True)
        repair(sender, letters)  # this stops the axis
        world.resume()
        repair(receiver, statuses)
        assert "nghean" in list_unrepaired_systems(world.axis)
        repair(sender, letters)
        program["take"](receiver.waiting().items[0])
        repair(receiver, statuses)
        assert [each.status_code for each in receiver.sent()] == ["05", "03"]
        assert list_unrepaired_systems(world.axis) == {"khac"}
        assert list_lost_documents(world.axis) == []

        lose_content(world, [sender.verdict(each[1]).sha256 for each in letters[:2]])
        repair(sender, letters)
        assert not sender.recovery().missing
        assert sender.verdict(letters[1][1]).recipient_states == {"recalled": 1}


def test_an_older_axis_has_an_empty_state() -> None:
    with proxy_without_axis() as url, Client(url, token="axt_any") as client:
        assert client.recovery() == RecoveryState()


@pytest.mark.parametrize("is_later_log", [False, True])
def test_the_held_checkpoint_is_presented_and_an_unsigned_gap_explains_nothing(
    axis: Installation, is_later_log: bool
) -> None:
    prepare_keys(axis)
    year = datetime.now(UTC).year

    def sign(log: int, root: bytes) -> str:
        signer = load_log_signer(axis.settings, log)
        return signer.sign_note(
            str(Checkpoint(origin=signer.verifier.name, size=4, root=root * 32))
        )

    key = LogKey(str(load_log_signer(axis.settings, year).verifier))
    memory, held = InMemoryStateStore(), sign(year, b"a")
    memory.keep_checkpoint(f"{key.name}/{year}", held)  # as an earlier release left it
    flow = update_trusted_checkpoint(key, memory, sign(year + is_later_log, b"b"))
    asked = advance_flow(flow)
    assert isinstance(asked, ClientRequest)
    assert (asked.path, asked.json) == ("/v1/recovery/checkpoint", {"checkpoint": held})
    times = '"since": "2000-01-01T00:00:00Z", "until": "2999-01-01T00:00:00Z"'
    claim = f'{{"gaps": [{{"log": {year + 100}, {times}, "receipt": "x"}}]}}'.encode()
    answer = ClientResponse(status=200, headers={}, content=claim, call=asked.call)
    if is_later_log:
        assert isinstance(advance_flow(flow, answer), FlowResult)
    else:
        with pytest.raises(AxisError, match=r"ledger\.split-view"):
            advance_flow(flow, answer)
    assert memory.checkpoint(f"{key.name}/{year}") == held


def test_a_directory_token_can_neither_stop_the_axis_nor_report_a_repair(
    world: RestorableAxis,
) -> None:
    world.processes.close()
    world.tokens |= add_tokens(world.axis, "vpcp", scopes=frozenset({AccessScope.DIRECTORY}))
    world.tokens |= add_tokens(world.axis, "khac", scopes=frozenset({AccessScope.RECEIVE}))
    world.start(signs=False)
    signer, memory = (
        load_log_signer(world.axis.settings, datetime.now(UTC).year),
        InMemoryStateStore(),
    )
    origin = signer.verifier.name
    note = signer.sign_note(str(Checkpoint(origin=origin, size=999, root=bytes(32))))
    memory.keep_checkpoint(origin, note)
    for system, is_stopped in (("vpcp", False), ("khac", True)):
        with world.client(system, memory=memory) as client:
            assert client.recovery().is_stopped is is_stopped
            with pytest.raises(ProblemError) as refused:
                client.report_repair(2126, ())
            assert refused.value.code == ("recovery.item-unknown" if is_stopped else "access.scope")
