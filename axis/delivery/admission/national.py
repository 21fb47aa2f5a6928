"""Apply the rules of admission that hold only for packages to and from the national axis."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import datetime

from axis.delivery.transport.routing import DeliveryRoute
from axis.directory.groups import OfficeGroups, is_group_address
from axis.directory.moves import list_code_keys
from axis.directory.national_list import get_code_key
from axis.directory.snapshot import Directory
from axis.envelope.values import BusinessType, DocumentEnvelope, Envelope, StatusEnvelope
from axis.errors import AxisError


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


def check_national_list(
    envelope: Envelope, routes: Iterable[DeliveryRoute], delisted: Mapping[str, Collection[str]]
) -> None:
    """Refuse a document for outside offices if it names a code that has left the national list.

    ``delisted`` has the keys of those codes by link. A recall or status passes, because it also has
    an effect here.

    Raises:
        AxisError: ``recipient.delisted``.
    """
    if not (delisted and isinstance(envelope, DocumentEnvelope)) or _is_recall(envelope):
        return
    codes = dict.fromkeys((*envelope.addresses, *envelope.added))
    for link_id in sorted(delisted.keys() & {route.system_id for route in routes}):
        if gone := [code for code in codes if get_code_key(code) in delisted[link_id]]:
            raise AxisError("recipient.delisted", address=", ".join(gone[:20]))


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


def keep_listed_routes(
    named: Sequence[DeliveryRoute],
    added: Sequence[DeliveryRoute],
    listed: Sequence[str],
    directory: Directory,
    now: datetime,
) -> tuple[tuple[DeliveryRoute, ...], ...]:
    """Limit the routes of a download to the local offices for which the national axis listed it.

    That axis has a copy for every addressee, and may give it to another system. It has none for an
    office that an update adds without addressing it. An empty list stands for all offices.

    Returns:
        the routes to the listed addressees, to the added offices, and to the other addressees.
    """
    keys = list_code_keys(directory, listed, now)

    def is_listed(route: DeliveryRoute) -> bool:
        own = list_code_keys(directory, filter(None, (route.address, route.group)), now)
        return not route.to_peer and (not keys or not keys.isdisjoint({route.office_id, *own}))

    routes = tuple(filter(is_listed, named))
    reached = {route.office_id for route in routes}
    unlisted = tuple(route for route in named if route.office_id not in reached)
    others = {route.office_id for route in unlisted}
    kept = (r for r in added if r.office_id not in others and (r.system_id or is_listed(r)))
    return routes, tuple(kept), unlisted


def _is_recall(envelope: Envelope) -> bool:
    return (
        isinstance(envelope, DocumentEnvelope) and envelope.business.doc_type is BusinessType.RECALL
    )
