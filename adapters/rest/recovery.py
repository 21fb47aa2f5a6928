"""Operations with which systems detect a restore of the axis and repair the gap."""

from __future__ import annotations

from datetime import datetime
from typing import Annotated, Final
from uuid import UUID

import msgspec

from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest.operation import ApiContent, ApiOperation
from adapters.rest.schemas import ApiSchema
from axis.services.recovery.systems import (
    MAX_LOST_DOCUMENTS,
    load_system_recovery,
    present_checkpoint,
    report_repair,
)
from axis.trust.access.values import AccessScope

_DocumentName = Annotated[str, msgspec.Meta(max_length=200, pattern=r"^[^\x00-\x1f\x7f-\x9f]*$")]


class LedgerGap(ApiSchema, frozen=True):
    """A period from which the axis may have lost packages and confirmations."""

    log: int  #: The number of the log that begins with the statement of this gap.
    since: datetime  #: The start of the period.
    until: datetime  #: When service was resumed.
    receipt: str  #: The signed statement of the gap, in C2SP tlog-proof format.
    is_repaired: bool  #: Whether the caller has reported its repair.


class MissingContent(ApiSchema, frozen=True):
    """An accepted package whose bytes must be submitted again."""

    package_id: UUID  #: The ID of the package.
    sha256: str  #: The SHA-256 digest of the content, in lower-case hexadecimal.


class RecoveryState(ApiSchema, frozen=True):
    """What the caller must know after a restore of the axis."""

    is_stopped: bool  #: The axis accepts no packages until its administrators resume service.
    gaps: list[LedgerGap]  #: The periods from which data may be lost.
    missing: list[MissingContent]  #: The caller's packages whose content the axis lacks.


class HeldCheckpoint(ApiSchema, frozen=True):
    """The newest signed checkpoint that the caller holds."""

    #: The signed note, which is the part of a receipt after its first empty line.
    checkpoint: Annotated[str, msgspec.Meta(max_length=50_000, pattern=r"^[^\x00]*$")]


class RepairReport(ApiSchema, frozen=True):
    """The report that the caller has resubmitted its packages from a gap."""

    log: int  #: The `log` of the gap.
    #: The numbers of the documents that the caller cannot submit again.
    lost: Annotated[tuple[_DocumentName, ...], msgspec.Meta(max_length=MAX_LOST_DOCUMENTS)] = ()


async def get_recovery_state(call: RestRequest) -> ApiResponse:
    """Return the ledger's gaps and the caller's lost content."""
    installation = call.installation
    state = await installation.in_thread(
        load_system_recovery, installation.receipts, installation.settings, call.caller.system_id
    )
    gaps = [
        LedgerGap(log=gap.log, since=gap.since, until=gap.until, receipt=proof, is_repaired=is_done)
        for gap, proof, is_done in state.gaps
    ]
    missing = [MissingContent(package_id=k, sha256=v.hex()) for k, v in state.missing.items()]
    return make_json_response(
        RecoveryState(is_stopped=state.is_stopped, gaps=gaps, missing=missing)
    )


async def post_checkpoint(call: RestRequest) -> ApiResponse:
    """Compare the caller's checkpoint with the ledger."""
    held, installation = await call.read_json(HeldCheckpoint), call.installation
    arguments = installation.settings, call.caller.system_id, held.checkpoint, call.now
    # Clients of 1.1.0 present checkpoints with any credential, and would fail after a refusal.
    if call.caller.scopes & {AccessScope.SEND, AccessScope.RECEIVE}:
        await installation.in_thread(present_checkpoint, installation.engine, *arguments)
    return await get_recovery_state(call)


async def post_repair(call: RestRequest) -> ApiResponse:
    """Record the caller's repair."""
    if AccessScope.RECEIVE not in call.caller.scopes:
        call.caller.demand(AccessScope.SEND)
    report, installation = await call.read_json(RepairReport), call.installation
    arguments = call.caller.system_id, report.log, report.lost, call.now
    await installation.in_thread(report_repair, installation.engine, *arguments)
    return await get_recovery_state(call)


_ANSWERS: Final = {200: ApiContent(meaning="The state of the recovery", shape=RecoveryState)}

OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/recovery",
        name="getRecoveryState",
        group="Recovery",
        summary="List the gaps of the ledger and the caller's lost content",
        handler=get_recovery_state,
        answers=_ANSWERS,
    ),
    ApiOperation(
        method="POST",
        path="/recovery/checkpoint",
        name="presentCheckpoint",
        group="Recovery",
        summary="Present the newest checkpoint that the caller holds",
        description="A checkpoint that the ledger's current key has signed, and that the ledger "
        "does not extend, stops the axis until its administrators state the gap or dismiss the "
        "stop. It is ignored unless the credential has the scope `send` or `receive`.",
        handler=post_checkpoint,
        body=ApiContent(meaning="The signed note", shape=HeldCheckpoint),
        answers=_ANSWERS,
    ),
    ApiOperation(
        method="POST",
        path="/recovery/repaired",
        name="reportRepair",
        group="Recovery",
        summary="Report that the caller has resubmitted its packages from a gap",
        handler=post_repair,
        description="The credential needs the scope `send` or `receive`.",
        body=ApiContent(meaning="The gap's log, and what is lost", shape=RepairReport),
        answers=_ANSWERS,
    ),
)
