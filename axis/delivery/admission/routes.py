"""Resolve the addresses in a package to the offices and systems that receive it."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from axis._moved import keep_former_names
from axis.delivery.admission.context import AdmissionContext
from axis.delivery.admission.national import keep_listed_routes
from axis.delivery.admission.policy import SendingPolicy, enforce_policy
from axis.delivery.transport.routing import NO_SYSTEM, DeliveryRoute
from axis.directory.errors import (
    GroupUnknownError,
    OfficeUnknownError,
    RecipientNotYetError,
    RecipientUnknownError,
)
from axis.directory.groups import NO_GROUPS, OfficeGroups, expand_group, is_group_address
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress
from axis.envelope.values import DocumentEnvelope, Envelope, OrganId
from axis.errors import AxisError

#: The errors for addresses that this axis does not know.
_UNKNOWN_ADDRESS_ERRORS: Final = (
    GroupUnknownError,
    OfficeUnknownError,
    RecipientNotYetError,
    RecipientUnknownError,
)


@dataclass(frozen=True, slots=True)
class PackageRoutes:
    """The routes of one package, which :class:`AdmissionResult` describes."""

    routes: tuple[DeliveryRoute, ...]
    added: tuple[DeliveryRoute, ...]
    unnamed: tuple[DeliveryRoute, ...] = ()
    unlisted: tuple[DeliveryRoute, ...] = ()
    removed: tuple[DeliveryRoute, ...] = ()


def route_package(
    envelope: Envelope, sender_office: str, context: AdmissionContext
) -> PackageRoutes:
    """Look up each address of a package in the directory, and return a route to its office.

    A route to an office that no system serves now is held, and is never dropped.

    Raises:
        AxisError: an address is unknown, or a forwarded package has no local recipient.
    """
    reference, groups = context.reference, context.reference.groups
    router = AddressRouter(
        directory=reference.directory,
        now=context.now,
        document_type=get_document_type(envelope),
        subunits=describe_addressees(envelope),
        sender_office=sender_office,
        vxp_links=reference.vxp_links,
    )
    if not context.is_from_peer:
        routes = build_routes(envelope.addresses, router=router, groups=groups)
        added = build_routes(envelope.added, router=router, groups=groups) if envelope.added else ()
        if not reference.vxp_links:
            return PackageRoutes(routes, added)
        removed = build_removed_routes(envelope, router, reference.policy)
        return PackageRoutes(routes, added, removed=removed)
    forwarded_to = context.forwarded_to
    routes, added, unnamed = build_peer_routes(envelope, forwarded_to, router=router, groups=groups)
    unlisted: tuple[DeliveryRoute, ...] = ()
    if context.is_national:
        named = build_known_routes(envelope.addresses, router=router, groups=groups)
        routes, added, unlisted = keep_listed_routes(
            named, added, forwarded_to, reference.directory, context.now
        )
    # A change may have no route at all, and still concern a local office that has the document.
    if not (routes or unnamed or envelope.is_change):
        raise build_no_local_recipient_error(envelope, context.system_id)
    return PackageRoutes(routes, added, unnamed, unlisted)


@dataclass(frozen=True, slots=True, kw_only=True)
class AddressRouter:
    """A helper that resolves recipient addresses to delivery routes.

    Each instance applies to one point in time and one document type.
    """

    directory: Directory
    now: datetime
    document_type: str | None
    subunits: Mapping[str, str]
    sender_office: str
    vxp_links: Collection[str]

    def find_route(self, address: OrganId) -> DeliveryRoute:
        """Return the delivery route for a recipient address.

        Raises:
            RecipientUnknownError, RecipientNotYetError: no office has this code now.
        """
        directory, now = self.directory, self.now
        resolution = directory.resolve(
            address, now, subunit=self.subunits.get(address), document_type=self.document_type
        )
        if isinstance(resolution, HeldAddress):
            return DeliveryRoute(
                address=address,
                office_id=resolution.office_id,
                served=None,
                system_id=None,
                held_reason=resolution.reason.value,
            )
        system = directory.get_office_system(resolution.office_id, now)
        if system is not None and not system.connected:
            system = None
        redirected = resolution.office_id != resolution.written_office_id
        return DeliveryRoute(
            address=address,
            office_id=resolution.office_id,
            served=resolution.code if redirected else None,
            system_id=system.system_id if system else None,
            held_reason=None if system else NO_SYSTEM,
            to_peer=system is not None and directory.is_peer(system.system_id),
            to_national=system is not None and system.system_id in self.vxp_links,
        )


@keep_former_names(way="router")
def build_routes(
    addresses: Iterable[OrganId], *, router: AddressRouter, groups: OfficeGroups
) -> tuple[DeliveryRoute, ...]:
    """Return one route per addressed office, expanding groups to their current members.

    An office that is addressed both directly and through a group gets one delivery, the direct one.
    The sender gets none through a group.
    """
    all_addresses = tuple(addresses)
    in_groups = {
        address for address in all_addresses if is_group_address(router.directory, groups, address)
    }
    direct = {
        address: router.find_route(address) for address in all_addresses if address not in in_groups
    }
    # An office may be addressed by a different code than the one that the group lists.
    offices = {route.office_id for route in direct.values() if route.served is None}
    offices.add(router.sender_office)
    routes: dict[str, DeliveryRoute] = {}
    for address in all_addresses:
        if address in direct:
            routes[address] = direct[address]
            continue
        for office in expand_group(router.directory, groups, address, router.now):
            if office.code not in routes and office.office_id not in offices:
                routes[office.code] = replace(
                    router.find_route(OrganId(office.code)), group=address
                )
    if not routes:
        raise RecipientUnknownError(code=", ".join(all_addresses))
    return tuple(routes.values())


@keep_former_names(way="router")
def build_peer_routes(
    envelope: Envelope,
    forwarded_to: Sequence[str],
    *,
    router: AddressRouter,
    groups: OfficeGroups,
) -> tuple[tuple[DeliveryRoute, ...], ...]:
    """Return the routes to local offices for a package that was forwarded by a peer.

    Packages from another axis are never forwarded to a third one, nor back: the sender's axis sends
    them to each axis itself, so there are no loops and no duplicates. Offices and groups that only
    the other axis knows are ignored here.

    Returns:
        the routes to the addressees, to the receivers that an update adds, and to the other
        addresses in ``forwarded_to``.
    """
    routes = _build_local_routes(envelope.addresses, router=router, groups=groups)
    added = _build_local_routes(envelope.added, router=router, groups=groups)
    named = {route.address for route in (*routes, *added)}
    others = [OrganId(code) for code in forwarded_to if code not in named]
    unnamed = (
        () if envelope.is_status else _build_local_routes(others, router=router, groups=NO_GROUPS)
    )
    return routes, added, unnamed


def build_no_local_recipient_error(envelope: Envelope, system_id: str) -> AxisError:
    """Return the error for a forwarded package that addresses no local office."""
    addresses = ", ".join(envelope.addresses[:5])
    return AxisError("recipient.not-here", system_id=system_id, addresses=addresses)


def _build_local_routes(
    addresses: Iterable[OrganId], *, router: AddressRouter, groups: OfficeGroups
) -> tuple[DeliveryRoute, ...]:
    """Return the routes for local recipients, ignoring all other addresses."""
    routes = build_known_routes(addresses, router=router, groups=groups)
    return tuple(route for route in routes if not route.to_peer)


@keep_former_names(way="router")
def build_known_routes(
    addresses: Iterable[OrganId], *, router: AddressRouter, groups: OfficeGroups
) -> tuple[DeliveryRoute, ...]:
    known: dict[str, DeliveryRoute] = {}
    for address in addresses:
        with suppress(*_UNKNOWN_ADDRESS_ERRORS):
            known |= {r.address: r for r in build_routes([address], router=router, groups=groups)}
    return tuple(known.values())


@keep_former_names(way="router")
def build_removed_routes(
    envelope: Envelope, router: AddressRouter, policy: SendingPolicy
) -> tuple[DeliveryRoute, ...]:
    """Return the permitted routes to the receivers that an update removes without naming them."""
    listed = envelope.business.receivers if isinstance(envelope, DocumentEnvelope) else ()
    staying, routes = {*envelope.addresses, *envelope.added}, []
    removed = [receiver.organ_id for receiver in listed if receiver.organ_id not in staying]
    for route in build_known_routes(removed, router=router, groups=NO_GROUPS):
        with suppress(AxisError):
            parties = router.sender_office, route.office_id
            enforce_policy(
                policy, *parties, envelope.does, directory=router.directory, at=router.now
            )
            routes.append(route)
    return tuple(routes)


def get_document_type(envelope: Envelope) -> str | None:
    """Return the name of an envelope's document type, such as ``Công văn``.

    The routing rules of a split office can depend on this name.
    """
    return envelope.document_type.type_name if isinstance(envelope, DocumentEnvelope) else None


def describe_addressees(envelope: Envelope) -> dict[str, str]:
    """Return, by address, the fields of a document's ``To`` element that can name a sub-unit."""
    if not isinstance(envelope, DocumentEnvelope):
        return {}
    described = {
        str(to.organ_id): ", ".join(
            filter(None, (to.organ_name, to.organization_in_charge, to.organ_add))
        )
        for to in envelope.recipients
    }
    return {address: text for address, text in described.items() if text}
