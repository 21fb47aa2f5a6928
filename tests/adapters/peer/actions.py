"""Actions and queries on two linked axes."""

from __future__ import annotations

from datetime import UTC, datetime

import sqlalchemy as sa
from msgspec import structs

from adapters.client.values import Submission
from axis.directory.systems import plan_office_assignment
from axis.envelope.values import BusinessInfo, BusinessType, DocumentEnvelope
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.requests import list_change_requests
from axis.store.tables.peers import PEER_REFUSAL
from tests.adapters.peer.axes import Axis, send
from tests.support.documents import G22, document, package


def refusals(axis: Axis) -> list[str]:
    """Return the error codes of packages that the other axis did not accept."""
    with transaction(axis.installation.engine) as connection:
        return list(connection.scalars(sa.select(PEER_REFUSAL.c.code)))


def recall(axis: Axis, about: DocumentEnvelope) -> Submission:
    business = BusinessInfo(doc_type=BusinessType.RECALL, document_id=about.document_id)
    return send(
        axis, axis.installation.sign(G22, package(structs.replace(document(99), business=business)))
    )


def outcomes(axis: Axis, sent: Submission) -> list[str]:
    with transaction(axis.installation.engine) as connection:
        return [
            request.outcome.value for request in list_change_requests(connection, [sent.package_id])
        ]


def assign(axis: Axis, system: str, code: str) -> None:
    """Let a system act for an office on an axis from now on."""
    now = datetime.now(UTC)
    update_directory(
        axis.installation.engine,
        lambda directory: plan_office_assignment(directory, system, [code], start=None, now=now),
        kind="system",
        by="test",
        at=now,
    )


def take(axis: Axis, *, confirm: bool = True) -> list[bytes]:
    """Receive an office's waiting deliveries on an axis; return the packages."""
    with axis.running.client("nghean") as receiver:
        bodies = []
        for waits in receiver.mailbox(wait_s=1, forever=False):
            bodies.append(receiver.fetch(waits).body)
            if confirm:
                receiver.confirm(waits)
    return bodies
