"""Block and unblock harmful files."""

from __future__ import annotations

import hashlib
import re
from typing import Final

from adapters.console.admin.forms import (
    ActionPlan,
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
    SummaryTable,
)
from adapters.console.labels import get_label
from adapters.console.request import ConsoleRequest
from adapters.web.rendering import format_short_datetime
from axis.bilingual import VietnameseFirstText, localize
from axis.delivery.transport.causes import QUARANTINED_CAUSE
from axis.errors import AxisError
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.attachments.inspection.quarantine import (
    block_file,
    list_blocked_files,
    list_file_recipients,
    unblock_file,
)

SECTION: Final = VietnameseFirstText.from_text(localize("Quarantine"))
BLOCKING_KINDS: Final = (ConsoleAccountKind.OPERATOR, ConsoleAccountKind.REGISTRAR)
_DIGEST_LABEL: Final = localize("SHA-256 digest")


def _prepare_block(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, installation = request.say, request.installation
    file = given.files.get("file")
    digest = hashlib.sha256(file.content).digest() if file else _parse_digest(request, given)
    recipients = list_file_recipients(installation.engine, digest, now=request.now)
    request.log_list(recipient.package.id for recipient in recipients)
    table = SummaryTable(
        title=say("Deliveries that contain the file"),
        columns=[
            say("Document"),
            say("Recipient"),
            say("State"),
            say("Fetched at"),
        ],
        rows=[
            [
                recipient.package.sign,
                recipient.office_name or recipient.delivery.address,
                get_label(recipient.delivery.state, request.lang),
                format_short_datetime(recipient.delivery.fetched_at),
            ]
            for recipient in sorted(recipients, key=lambda r: r.delivery.fetched_at is None)
        ],
    )

    def apply() -> ActionResult:
        who, why, now = request.person.name, given.why, request.now
        engine, sealer = installation.engine, installation.sealer
        stopped = len(block_file(engine, sealer, digest, who=who, why=why, now=now))
        message = say("The file is blocked. Deliveries quarantined: {stopped}.", stopped=stopped)
        return _build_result(request, " ".join([message, *warnings]))

    received = sum(recipient.is_received for recipient in recipients)
    peers = sorted({item.delivery.system_id or "" for item in recipients if item.is_at_peer})
    warnings = [
        say("The peer {peer} has this file. Ask its operator to block it there too.", peer=peer)
        for peer in peers
    ]
    summary = say("Pending and future deliveries that contain this file will be quarantined.")
    return ActionPlan(
        apply=apply,
        summary=" ".join([summary, *warnings]),
        facts=[
            (say(_DIGEST_LABEL), digest.hex()),
            (say("Already received; warn these"), received),
        ],
        tables=[table],
    )


def _prepare_unblock(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine, digest = request.say, request.installation.engine, _parse_digest(request, given)
    if all(block.sha256 != digest for block in list_blocked_files(engine)):
        raise AxisError("attachment.not-blocked", sha256=digest.hex())

    def apply() -> ActionResult:
        unblock_file(engine, digest)
        return _build_result(request, say("The file is no longer blocked."))

    summary = say("New packages that contain this file will be delivered.")
    return ActionPlan(apply=apply, summary=summary, facts=[(say(_DIGEST_LABEL), digest.hex())])


def _parse_digest(request: ConsoleRequest, given: FormInput) -> bytes:
    found = re.fullmatch(r"(?:sha256:)?([0-9a-f]{64})", given["sha256"].lower())
    if found is None:
        expected = request.say("64 hexadecimal digits")
        raise AxisError("console.field-invalid", field=request.say(_DIGEST_LABEL), reason=expected)
    return bytes.fromhex(found[1])


def _build_result(request: ConsoleRequest, message: str) -> ActionResult:
    text = request.say("Deliveries in quarantine")
    url = request.link("/stuck", cause=QUARANTINED_CAUSE)
    return ActionResult(message=message, links=[(text, url)])


FORMS: Final = (
    AdminForm(
        path="/admin/file/block",
        command="attachment block",
        section=SECTION,
        description=localize(
            "Choose the file or enter its digest. Copies inside ZIP archives are also detected."
        ),
        fields=(
            FormField("file", localize("File"), FieldKind.FILE, required=False),
            FormField("sha256", _DIGEST_LABEL, required=False, max_length=71),
        ),
        prepare=_prepare_block,
        kinds=BLOCKING_KINDS,
    ),
    AdminForm(
        path="/admin/file/unblock",
        command="attachment unblock",
        section=SECTION,
        description=localize(
            "Deliveries that are already in quarantine stay there until an operator releases them."
        ),
        fields=(FormField("sha256", _DIGEST_LABEL, max_length=71),),
        prepare=_prepare_unblock,
        is_listed=False,
        kinds=BLOCKING_KINDS,
    ),
)
