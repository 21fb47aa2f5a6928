"""Isolate the copy that ``axis restore --drill`` has made from production and from everyone else.

A marker in the home overrides the settings whenever they are loaded. Servers that only the database
names, such as links and webhooks, are refused where connections are opened.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import parse_qs, quote, urlsplit

import msgspec
from msgspec.structs import replace

from axis.errors import AxisError
from axis.privileges import act_as_owner
from axis.proxy import ISOLATION, is_loopback_host

if TYPE_CHECKING:
    from axis.settings import Settings

MARKER_FILE: Final = "drill.json"
BROKER_NAME: Final = "axis-drill"  #: of its account and its virtual host
ORIGIN_PREFIX: Final = "drill.invalid/"
#: A drill continues the ledger in this segment. Earlier logs keep production's origin and key.
DRILL_SEGMENT: Final = 70
#: The database record that lists the credentials of production.
DRILL_RECORD: Final = "drill"
_NOTICE: Final = (
    "BẢN DIỄN TẬP KHÔI PHỤC, không phải Trục chính thức. RESTORE DRILL, not production."
)


class DrillMarker(msgspec.Struct, frozen=True):
    """The content of the file that makes a home a drill."""

    production_broker: str = ""
    broker_password: str = ""  #: for the drill's own account on this machine's RabbitMQ


def isolate_if_drill(settings: Settings) -> Settings:
    """Return the settings that apply to a home, and isolate this process if it is a drill."""
    if not os.path.lexists(path := settings.path(MARKER_FILE)):
        ISOLATION.clear()
        return settings
    ISOLATION.set()
    try:
        with act_as_owner(path):
            marker = msgspec.json.decode(path.read_bytes())
        return build_drill_settings(settings, DrillMarker(**marker))
    except (OSError, TypeError, ValueError) as error:
        raise AxisError("settings.invalid", source=str(path), reason=str(error)) from error


def build_drill_settings(settings: Settings, marker: DrillMarker) -> Settings:
    """Replace production's signing keys, its servers, and the folders that it may share."""
    broker, management = settings.amqp.url, settings.hub.management
    if broker == marker.production_broker or not _is_local(broker):
        password = quote(marker.broker_password, safe="")
        broker = f"amqp://{BROKER_NAME}:{password}@127.0.0.1:5672/{BROKER_NAME}"
        management = ""
    clamd, schedule = settings.attachments.clamd, settings.reports.schedule
    changes: dict[str, dict[str, Any]] = {
        "database": {"url": _localize_database(settings.database.url)},
        "amqp": {"url": broker},
        "hub": {"management": management if _is_local(management) else "", "prefix": "drill-"},
        "bodies": {"path": "bodies", "url": "", "credentials": ""},
        "backup": {"path": ""},
        "notary": {
            "origin": ORIGIN_PREFIX + settings.notary.origin.removeprefix(ORIGIN_PREFIX),
            "key": "drill.key",
            "previous_key": "",
            "tiles": "ledger",
            "witnesses": (),
            "witness_quorum": 0,
            "tsa_url": "",
        },
        "courier": {"key": "drill-courier.key"},
        "witness": {"key": "drill-witness.key", "records": "witness.db"},
        "evidence": {"key": "", "certificate": ""},
        "audit": {"key": "", "database_url": "", "role": ""},
        "trust": {"authority": "", "crl_urls": (), "ocsp_urls": ()},
        "attachments": {"clamd": clamd if _is_local(f"//{clamd}") else ""},
        "gateway": {"limits_store": "memory://"},
        "alerts": {"webhooks": (), "heartbeat": ""},
        "telemetry": {"endpoint": ""},
        "metrics": {"folder": "metrics"},
        "reports": {"schedule": tuple(replace(r, folder="reports", mail_to=()) for r in schedule)},
        "console": {"notice": _NOTICE, "openid_issuer": ""},
    }
    sections = {name: replace(getattr(settings, name), **new) for name, new in changes.items()}
    return replace(settings, **sections)


def _is_local(url: str) -> bool:
    """Return whether a URL names only this machine, by a loopback address or a socket."""
    parts = urlsplit(url)
    query = parse_qs(parts.query)
    named = [parts.netloc.rpartition("@")[2], *query.get("host", ()), *query.get("hostaddr", ())]
    hosts = (urlsplit(f"//{host}").hostname for host in ",".join(named).split(","))
    return "service" not in query and all(not host or is_loopback_host(host) for host in hosts)


def _localize_database(url: str) -> str:
    if url.startswith("sqlite"):
        return "sqlite:///axis.db"
    parts = urlsplit(url)
    account = "".join(parts.netloc.rpartition("@")[:2])
    return url if _is_local(url) else f"postgresql://{account}127.0.0.1:5432{parts.path}"
