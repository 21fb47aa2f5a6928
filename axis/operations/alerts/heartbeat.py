"""Tell an outside monitor that the axis is still able to raise alerts."""

from __future__ import annotations

from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.addresses import get_server_name
from axis.errors import AxisError
from axis.operations.alerts.recipients import list_latest_notifications
from axis.services.installation.alarms import replace_alarms
from axis.services.installation.http import RequestFailedError, send_request
from axis.settings import Settings
from axis.trust.tls import create_client_context

_FAILURE_CODE: Final = "alert.heartbeat-failed"


def send_heartbeat(engine: sa.Engine, settings: Settings, now: datetime) -> None:
    """Request ``[alerts] heartbeat``, unless no recipient has received its latest alert."""
    problems = []
    if url := settings.alerts.heartbeat:
        latest = list_latest_notifications(engine, settings).values()
        if latest and all(message and not message.sent_at for message in latest):
            return
        try:
            _request(url, settings)
        except (RequestFailedError, AxisError) as error:
            host = get_server_name(url)  # the path is the monitor's secret
            reason = str(error).replace(url, host)
            problems = [(AxisError(_FAILURE_CODE, host=host, reason=reason), host)]
    replace_alarms(engine, [_FAILURE_CODE], problems, now=now)


def _request(url: str, settings: Settings) -> None:
    ca, timeout_s = settings.courier.ca, settings.courier.timeout_s
    tls = create_client_context(settings.path(ca), with_system=True) if ca else None
    response = send_request(url, proxy=settings.proxy, max_bytes=0, timeout_s=timeout_s, tls=tls)
    if not response.is_success:
        raise RequestFailedError(f"the server returned HTTP status {response.status}")
