"""Find the settings with which a process cannot work, without contacting any server."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from urllib.parse import urlsplit

from axis.broker.connection import split_node_urls
from axis.delivery.admission.policy import parse_policy
from axis.delivery.workdays import WorkdayCalendar
from axis.errors import AxisError
from axis.services.installation.resources import open_body_store
from axis.services.ledger.cosigning import parse_witness
from axis.services.systems.webhooks.transport import parse_networks
from axis.settings import Settings
from axis.store.bodies.errors import BodyStoreFullError
from axis.store.engine import parse_database_url
from axis.workers.serve.logs import check_log_settings
from axis.workers.serve.processes import AdapterProcesses


def validate_settings(settings: Settings, adapters: AdapterProcesses, process: str) -> None:
    """Raise an ``AxisError`` for the first invalid setting. ``serve`` stands for all processes."""
    parsers: dict[str, Callable[[], object]] = {
        "[logs]": lambda: check_log_settings(settings.logs),
        "[database] url": lambda: parse_database_url(settings.database_url),
        "[audit] database_url": lambda: parse_database_url(settings.audit_database_url),
        "[amqp] url": lambda: [urlsplit(url).port for url in split_node_urls(settings.amqp.url)],
        "[workdays]": lambda: WorkdayCalendar.from_settings(settings.workdays),
        "[policy] rules": lambda: parse_policy(settings.policy.rules),
        "[peer]": lambda: settings.peer.move_date,
        "[notary] witnesses": lambda: list(map(parse_witness, settings.notary.witnesses)),
        "[courier] allow": lambda: parse_networks(settings.courier.allow),
        "[gateway] proxies": lambda: parse_networks(settings.gateway.proxies),
    }
    for source, parse in parsers.items():
        try:
            parse()
        except ValueError:  # its message can quote a password
            reason = "a value has the wrong format"
            raise AxisError("settings.invalid", source=source, reason=reason) from None
    if settings.bodies.url:
        with suppress(BodyStoreFullError):
            open_body_store(settings)
    if process in ("serve", "gateway"):
        adapters.check_gateway_settings(settings)
