"""The client reveals a restore of the axis, and continues after the gap has been stated."""

from __future__ import annotations

import re
from datetime import UTC, datetime

import pytest

from adapters.client import AsyncClient, Client, LedgerGapError, ProblemError, Submission
from adapters.client.exchange import ClientRequest, ClientResponse, FlowResult, advance_flow
from adapters.client.ledger import LogKey, update_trusted_checkpoint
from adapters.client.state import FolderStateStore, InMemoryStateStore
from adapters.client.values import RecoveryState
from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint
from axis.ledger.note import parse_verifier_key
from axis.ledger.receipt import verify_receipt
from axis.services.ledger.signing import load_log_signer
from tests.support.documents import G22, document, package
from tests.support.installation import Installation
from tests.support.paths import CHECKOUT
from tests.support.restorable_axis import RestorableAxis, list_unrepaired_systems, world
from tests.support.running_axis import prepare_keys, proxy_without_axis

__all__ = ["world"]


def send(world: RestorableAxis, client: Client, number: int) -> tuple[str, Submission, bytes]:
    signed = world.axis.sign(G22, package(document(number)))
    sent = client.submit(signed)
    client.receipts(sent, wait_s=30)
    return str(sent.sign), sent, signed


async def test_a_client_stops_a_restored_axis_and_repairs_the_gap_as_its_guide_says(
    world: RestorableAxis, tmp_path
) -> None:
    memory, origin = FolderStateStore(tmp_path / "memory"), world.log_key.partition("+")[0]
    with world.client("vpcp", memory=memory) as client, world.client("khac") as other:
        archive = [send(world, client, 1)]
        world.back_up()
        archive.append(send(world, client, 2))
        (_, kept, _), (_, lost, _) = archive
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

        guide = (CHECKOUT / "docs/integrate/clients.md").read_text(encoding="utf-8")
        program = {"ProblemError": ProblemError}
        exec(re.findall(r"```python\n(.*?)```", guide, re.DOTALL)[-1], program)
        program["repair"](client, archive)
        assert "vpcp" not in list_unrepaired_systems(world.axis)
        key = parse_verifier_key(world.log_key)
        for receipt in (*old_receipts, *client.receipts(lost, wait_s=30)):
            assert verify_receipt(receipt.proof.encode(), key).leaf == receipt.verified.leaf
        assert client.checkpoint().origin != origin
        assert memory.checkpoint(origin) == held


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
