"""Refuse at submission the packages that the national axis cannot carry to an outside office."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from axis.directory.groups import OfficeGroups, is_group_address
from axis.directory.snapshot import Directory
from axis.envelope.values import BusinessType, DocumentEnvelope, Envelope, StatusEnvelope
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.delivery.admission.admit import DeliveryRoute


def check_national_transport(
    envelope: Envelope, outside: DeliveryRoute, directory: Directory, groups: OfficeGroups
) -> None:
    """Refuse a package for an outside office that the national axis can never take.

    A recall passes, because it must still stop the local copies of its document.
    """
    if not isinstance(envelope, DocumentEnvelope | StatusEnvelope):
        raise AxisError("peer.edxml-only", type=envelope.type, address=outside.address)
    if _is_recall(envelope):
        return
    for address in envelope.addresses:
        if is_group_address(directory, groups, address):
            raise AxisError("recipient.local-group", group=address, address=outside.address)


def check_national_attachments(
    envelope: Envelope, routes: Iterable[DeliveryRoute], damaged: Iterable[str]
) -> None:
    """Refuse a package for an outside office if the national axis would damage one of its files.

    ``damaged`` yields the names of such files, and is read only if necessary. A recall passes.

    Raises:
        AxisError: ``peer.attachment-at-risk``.
    """
    outside = next((route for route in routes if route.to_national), None)
    if outside is None or _is_recall(envelope):
        return
    for name in damaged:
        raise AxisError("peer.attachment-at-risk", name=name, address=outside.address)


def _is_recall(envelope: Envelope) -> bool:
    return (
        isinstance(envelope, DocumentEnvelope) and envelope.business.doc_type is BusinessType.RECALL
    )
