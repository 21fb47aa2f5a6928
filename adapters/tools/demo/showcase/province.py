"""Set up a province's own installation, for which the national showcase plays VDXP."""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from random import Random
from typing import Final

import sqlalchemy as sa

from adapters.peer.process import create_vxp_client
from adapters.peer.vxp_office_list import VxpOfficeListReceiver
from adapters.tools.country import bind_certificates
from adapters.tools.demo.showcase import country, registration
from adapters.tools.demo.showcase.country import LINKED_PROVINCE, MINISTRIES, OFFICES
from adapters.tools.demo.showcase.documents import DocumentRoute, DocumentWriter, OutgoingPackage
from adapters.tools.demo.showcase.history import HOUR
from adapters.tools.demo.showcase.processes import START_TIMEOUT_S, build_start_error
from adapters.tools.demo.showcase.replay import ReplayedAxis
from adapters.tools.demo.showcase.subjects import CENTRAL_TOPICS, PROVINCIAL_TOPICS, UPWARD_TOPICS
from adapters.tools.demo.showcase.traffic import DocumentSource
from axis.delivery.transport.states import DeliveryEvent
from axis.services.accounts.admin_actions import set_roles
from axis.services.accounts.os_account import get_os_account
from axis.services.installation.key_files import write_key_file
from axis.services.offices.changes import import_offices
from axis.services.peers.links import PeerRecord, add_peer, list_peer_links
from axis.services.peers.office_moves import OfficeMove, move_offices
from axis.services.peers.vxp_held import list_held_items
from axis.services.systems.credentials import add_shared_secret
from axis.services.systems.policies import set_signature_policy
from axis.services.systems.registry import assign_offices
from axis.settings import Settings
from axis.trust.registry import SignaturePolicy
from axis.trust.roles import AdminRole

#: The province's folder, inside the showcase's folder.
PROVINCE_FOLDER: Final = "province"
LINK_ID: Final = "vdxp"
#: The province's system ID at the national installation.
VXP_SYSTEM_ID: Final = "truc-ha-tinh"
_CODES: Final = [c for c, office in OFFICES.items() if LINKED_PROVINCE in (c, office.parent)]
#: The offices that have moved to each of the province's systems. The first one operates it.
MOVED_OFFICES: Final = {
    "eoffice": (LINKED_PROVINCE, "H27.11", "H27.12", *(f"H27.{n}" for n in range(101, 110))),
    "so-y-te": ("H27.13",),
    "xa-vu-quang": ("H27.111",),
    "xa-huong-khe": ("H27.112",),
}
#: The hours since the last request of the systems that are disconnected.
SILENT_SYSTEMS: Final = {"xa-vu-quang": 30, "xa-huong-khe": 7}
_SYSTEM_IDS: Final = {code: name for name, codes in MOVED_OFFICES.items() for code in codes}
#: The departments and communes that can send, and those that are reached through the link.
_WORKING: Final = [c for c in MOVED_OFFICES["eoffice"][1:] if c != country.UNREGISTERED_OFFICE]
_OUTSIDE: Final = [code for code in _CODES if code not in {*_SYSTEM_IDS, country.UNMOVED_OFFICE}]
_HISTORY_HOURS: Final = (52, 47, 30, 26, 23, 7, 4, 2)
_SETUP_AGE: Final = timedelta(days=3)
_RANDOM: Final = Random()  # noqa: S311  it only chooses documents


def register_link(engine: sa.Engine, national: Settings) -> bytes:
    """Do the part of VDXP's operator, and return the province's secret."""
    by, now, key = registration.REGISTRAR.name, datetime.now(UTC), secrets.token_hex(32).encode()
    registration.register_system(engine, VXP_SYSTEM_ID, "Trục tỉnh Hà Tĩnh", by=by, at=now)
    codes = sorted({*_SYSTEM_IDS, country.UNMOVED_OFFICE} - {country.UNREGISTERED_OFFICE})
    assign_offices(engine, VXP_SYSTEM_ID, codes, start=None, by=by, now=now)
    add_shared_secret(
        engine, national, VXP_SYSTEM_ID, key, days=None, rotate=False, note="", by=by, now=now
    )
    _allow_unsigned(engine, VXP_SYSTEM_ID, "gói tin thử kết nối", now)  # of `axis peer check`
    return key


def create_province_data(
    engine: sa.Engine, settings: Settings, national: Settings, writer: DocumentWriter, key: bytes
) -> None:
    """Follow the guide for a province, and add local history. The national gateway must run."""
    by, end = registration.ADMINISTRATOR.name, datetime.now(UTC)
    certified_at = writer.get_seal(LINKED_PROVINCE).certificate.x509.not_valid_before_utc
    at = max(end - _SETUP_AGE, certified_at + HOUR)
    offices = country.format_office_list(OFFICES[code] for code in _CODES).encode()
    import_offices(engine, offices, source="showcase", by=by, now=at)
    for name in (get_os_account(), by):  # as after `axis setup`, but commands need no other login
        set_roles(engine, name, set(AdminRole), by=by, now=at)
    registration.add_accounts(engine, registration.PROVINCE_ACCOUNTS.values(), by=by, at=at)
    registration.trust_authority(settings, national.path(registration.AUTHORITY_FOLDER))
    bind_certificates(engine, [(writer.get_seal(c).certificate, [c]) for c in _CODES], now=at)
    secret_file = settings.path(f"{LINK_ID}.secret")
    write_key_file(secret_file, key)
    link = PeerRecord(
        system_id=LINK_ID,
        url=f"http://{national.gateway.host}:{national.gateway.port}/vxp",
        token_file=str(secret_file),
        ca_file=None,
        added_at=at,
        vxp_system_id=VXP_SYSTEM_ID,
    )
    add_peer(engine, link, name="Trục liên thông văn bản quốc gia (mô phỏng)", by=by)
    _allow_unsigned(engine, LINK_ID, "gói tin từ Trục quốc gia", at)
    receiver = VxpOfficeListReceiver(
        engine=engine, settings=settings, system_id=LINK_ID, clock=lambda: at
    )

    async def synchronise() -> None:
        async with create_vxp_client(settings, link) as client:
            await receiver.sync_offices(client, by=by)

    asyncio.run(synchronise())
    for system_id, codes in MOVED_OFFICES.items():
        registration.register_system(engine, system_id, country.name_system(codes[0]), by=by, at=at)
        move_offices(engine, OfficeMove(LINK_ID, system_id, codes=codes), by=by, now=at + HOUR)
    with closing(ReplayedAxis(engine, settings, at + HOUR)) as axis:
        _replay_local_documents(axis, writer, end)


def iter_incoming_documents(writer: DocumentWriter) -> DocumentSource:
    """Yield what outside offices send to the province. The first batch has the held package."""
    routes = [("H27.14", [country.UNMOVED_OFFICE], PROVINCIAL_TOPICS[3:4])]
    routes += [(ministry, [LINKED_PROVINCE], CENTRAL_TOPICS) for ministry in MINISTRIES[:3]]
    while True:
        routes.append((_RANDOM.choice(_OUTSIDE), [LINKED_PROVINCE], UPWARD_TOPICS))
        yield _write_documents(writer, routes, datetime.now(UTC))
        routes = [(_RANDOM.choice(MINISTRIES), [LINKED_PROVINCE], CENTRAL_TOPICS)]


def iter_outgoing_documents(writer: DocumentWriter) -> DocumentSource:
    """Yield what the moved offices send. The first batch has the document that VDXP refuses."""
    routes = [(country.UNREGISTERED_OFFICE, ["H27.14"], UPWARD_TOPICS[7:8])]
    routes += [(LINKED_PROVINCE, [ministry], UPWARD_TOPICS) for ministry in MINISTRIES[:3]]
    while True:
        recipients = [*_RANDOM.sample(_WORKING, 2), *_RANDOM.sample(_OUTSIDE, 2)]
        routes.append((LINKED_PROVINCE, recipients, PROVINCIAL_TOPICS))
        yield _write_documents(writer, routes, datetime.now(UTC))
        routes = [(_RANDOM.choice(_WORKING), [_RANDOM.choice(MINISTRIES)], UPWARD_TOPICS)]


def wait_for_link(engine: sa.Engine, settings: Settings) -> None:
    """Wait until the link has had its document refused, and holds its package.

    Raises:
        AxisError: ``sandbox.not-started``: the link does not work.
    """
    deadline = time.monotonic() + START_TIMEOUT_S
    while not (list_peer_links(engine)[0][1].refused and list_held_items(engine)):
        if time.monotonic() > deadline:
            raise build_start_error(settings, "peers", "no packages have crossed the link")
        time.sleep(0.2)


def _replay_local_documents(axis: ReplayedAxis, writer: DocumentWriter, end: datetime) -> None:
    """Exchange documents between the moved offices, until some wait for the silent systems."""
    for hours in [each for each in _HISTORY_HOURS if end - HOUR * each > axis.now]:
        while axis.now < end - HOUR * (hours + 1):  # a longer pause would look like a wrong clock
            axis.now += HOUR
            axis.run_hourly_jobs()
        axis.now = end - HOUR * hours
        online = [name for name in MOVED_OFFICES if SILENT_SYSTEMS.get(name, 0) <= hours]
        routes = [(LINKED_PROVINCE, list(_SYSTEM_IDS)[1:], PROVINCIAL_TOPICS)]
        routes += [(c, [LINKED_PROVINCE], UPWARD_TOPICS) for c in _RANDOM.sample(_WORKING, 3)]
        deliveries = axis.submit(_write_documents(writer, routes, axis.now)).deliveries
        received = [(name, each.delivery_id) for name, each in deliveries if name in online]
        for step in (DeliveryEvent.FETCH, DeliveryEvent.CONFIRM):
            axis.now += timedelta(seconds=_RANDOM.uniform(0.5, 2))
            axis.apply_step(received, step)
        axis.record_activity(online)
        axis.run_hourly_jobs()
    axis.now = end
    axis.record_activity(MOVED_OFFICES.keys() - SILENT_SYSTEMS)
    axis.catch_up()


def _write_documents(
    writer: DocumentWriter, routes: Sequence[DocumentRoute], now: datetime
) -> list[OutgoingPackage]:
    """Write a document for each route. A moved office submits it through its new system."""
    written = [(c, writer.write(c, to, _RANDOM.choice(topics), now)) for c, to, topics in routes]
    return [replace(each, system_id=_SYSTEM_IDS.get(c, each.system_id)) for c, each in written]


def _allow_unsigned(engine: sa.Engine, system_id: str, reason: str, now: datetime) -> None:
    policy, until = SignaturePolicy.LEGACY_UNSIGNED, now + timedelta(days=365)
    set_signature_policy(engine, system_id, policy, until=until, reason=reason, now=now)
