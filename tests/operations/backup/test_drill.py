"""A drill contacts nobody, leaves production's backup alone, and cannot sign as production."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from copy import copy
from datetime import UTC, datetime
from urllib.parse import urlsplit

import httpx
import pytest
from msgspec.structs import replace

from axis.errors import AxisError
from axis.http_transport import build_connection_options, guard_pool
from axis.operations.alerts.send import AlertSender
from axis.operations.doctor.runner import run_checks
from axis.services.installation.http import RequestFailedError, send_request
from axis.services.recovery.systems import present_checkpoint
from axis.services.systems.webhooks.notice import SignedWebhookRequest
from axis.services.systems.webhooks.transport import WebhookClient
from axis.settings import load_settings, parse_settings
from axis.workers.serve.prepare import prepare_installation
from tests.support.backup_site import Site, read_tree, site

__all__ = ["site"]


@pytest.fixture
def drill(site: Site) -> Iterator[Site]:
    """A drill beside its production axis, whose key has been changed once."""
    site.rotate()
    site.work()
    assert site.run("backup") == "ok"
    made = copy(site)
    made.home = site.root / "drill"
    made.environment = site.environment | {"AXIS_HOME": str(made.home)}
    watched = [*site.backup.rglob("*"), *site.home.rglob("*")]
    before = [path.stat().st_ctime_ns for path in watched]
    assert made.run("restore", site.backup, "--drill", "--yes") == "ok"
    assert [path.stat().st_ctime_ns for path in watched] == before
    made.settings = parse_settings(
        site.config.read_text(), {"AXIS_HOME": str(made.home)}, source=""
    )
    yield made
    load_settings(site.config)  # this ends the isolation of the process


def test_a_drill_signs_with_its_own_key_and_cannot_stop_production(site: Site, drill: Site) -> None:
    assert drill.inspect() == (2, True)
    prepare_installation(drill.settings)
    drill.resume()
    drill.work()
    keys = {data for data in read_tree(site.home).values() if b"PRIVATE KEY" in data}
    assert len(keys) == 3
    assert keys.isdisjoint(read_tree(drill.home).values())
    old, new = sorted(drill.home.glob("ledger/*/checkpoint"))
    assert new.read_text().startswith("drill.invalid/")
    for path in (old, new):
        assert drill.run("ledger", "verify", "--log", path.parent.name) == "ok"
        with site.connect() as engine:
            present_checkpoint(engine, site.settings, "a", path.read_text(), datetime.now(UTC))
    assert site.inspect() == (2, False)
    assert drill.run("restore", site.backup, "--drill", "--yes") == "ok"
    drill.resume()
    assert drill.inspect() == (2, False)


def test_a_drill_and_production_are_never_mixed(site: Site, drill: Site) -> None:
    assert site.run("restore", site.backup, "--drill", "--yes") == "backup.drill-on-production"
    assert drill.run("restore", site.backup, "--yes") == "backup.drill-home"
    assert drill.run("backup") == drill.run("backup", "files") == "backup.unconfigured"
    (outcome,) = run_checks(drill.settings, ["settings"])
    assert "doctor.drill" in [trouble.code for trouble in outcome.troubles]


def test_no_setting_leads_a_drill_to_the_servers_of_production(site: Site, drill: Site) -> None:
    assert urlsplit(drill.settings.amqp.url).path == "/axis-drill"
    for database in ("db.test/axis", "127.0.0.1:1,db.test:2/axis", "/axis?host=db.test:1"):
        variables = {
            "AXIS_HOME": str(drill.home),
            "AXIS_DATABASE_URL": f"postgresql://axis:secret@{database}",
            "AXIS_AUDIT_DATABASE_URL": "postgresql://db.test/axis",
            "AXIS_AMQP_URL": "amqp://a:b@127.0.0.1:1,mq.test:2/axis",
            "AXIS_HUB_MANAGEMENT": "https://mq.test",
            "AXIS_BODIES_URL": "s3://bucket.test/axis",
            "AXIS_BODIES_PATH": "/mnt/share.test",
            "AXIS_ATTACHMENTS_CLAMD": "scanner.test:3310",
            "AXIS_GATEWAY_LIMITS_STORE": "redis://redis.test",
            "AXIS_TELEMETRY_ENDPOINT": "http://traces.test",
            "AXIS_NOTARY_KEY": "pkcs11:token=hsm.test",
        }
        settings = parse_settings("", variables, source="")
        assert ".test" not in repr(settings)
        assert settings.database.url == "postgresql://axis:secret@127.0.0.1:5432/axis"


async def test_a_drill_opens_no_connection_for_requests_webhooks_or_mail(drill: Site) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        url = f"https://127.0.0.1:{(port := server.getsockname()[1])}/"
        for proxy in ("none", url):
            with pytest.raises(RequestFailedError):
                send_request(url, proxy=proxy, max_bytes=1, timeout_s=1)
        async with guard_pool(httpx.AsyncClient(**build_connection_options(None, False))) as link:
            with pytest.raises(httpx.ConnectError):
                await link.get(url)
        webhooks = WebhookClient(allow=["127.0.0.0/8"], timeout_s=1)
        with pytest.raises(AxisError):
            await webhooks.push(SignedWebhookRequest(url=url, body=b""))
        alerts = replace(drill.settings.alerts, smtp_host="127.0.0.1", smtp_port=port)
        sender = AlertSender(replace(drill.settings, alerts=alerts))
        with pytest.raises(OSError, match="drill"), sender.connect_to_mail_server():
            pass
        with pytest.raises(BlockingIOError):
            server.accept()
