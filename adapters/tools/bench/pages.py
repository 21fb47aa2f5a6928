"""Measure the response times of the web console's pages.

A separate gateway is started, and a signed-in user requests the pages over HTTP. The time runs from
the first byte of the request to the last byte of the response, on the same machine; images, styles
and scripts are not fetched.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Final

import httpx
import sqlalchemy as sa

from adapters.processes import serve_gateway
from axis.operations.embedded.ports import find_free_ports
from axis.services.accounts.console_accounts import ConsoleAccountKind, create_openid_account
from axis.services.accounts.sessions import SessionTimeouts, begin_session
from axis.services.reports.statistics.counting import truncate_to_hour
from axis.settings import AmqpSettings, DatabaseSettings, GatewaySettings, Settings
from axis.store.engine import transaction
from axis.store.statistics import save_hourly_traffic
from axis.workers.serve.prepare import prepare_installation
from axis.workers.serve.supervise import ProcessSupervisor

#: Time limit for the first response of the gateway.
START_TIMEOUT_S: Final = 60.0
#: Days for which the hourly statistics are computed, as the scheduler does in operation.
_STATISTICS_DAYS: Final = 2
#: The id of the first province in the generated directory.
FIRST_PROVINCE_ID: Final = f"{0:020x}"
_SESSION_TIMEOUTS: Final = SessionTimeouts(idle=timedelta(hours=1), whole=timedelta(hours=1))


def measure_pages(
    engine: sa.Engine,
    home: Path,
    paths: Mapping[str, Callable[[int], str]],
    *,
    province_paths: Mapping[str, Callable[[int], str]],
    asked: int,
    measure: Callable[[Callable[[int], object], int], Mapping[str, float]],
    say: Callable[..., None],
) -> dict[str, Any]:
    """Return the response time percentiles of each console page.

    The key ``wrong`` lists the pages that were not served.

    Args:
        engine: the database with the documents.
        home: folder for keys and settings.
        paths: name of a page → function that returns path and query below ``/console`` for the
            n-th request.
        province_paths: the same for an account that is limited to the first province.
        asked: number of requests for each page.
        measure: calls a function that often and returns percentiles in milliseconds.
        say: reports progress.

    Raises:
        TimeoutError: the gateway did not answer.
    """
    now = datetime.now(UTC)
    settings = Settings(
        home=str(home),
        database=DatabaseSettings(url=engine.url.render_as_string(hide_password=False)),
        amqp=AmqpSettings(url="amqp://nobody:nobody@127.0.0.1:1/"),  # pages need no broker
        gateway=GatewaySettings(port=find_free_ports(1)[0], rate="100000000/minute"),
    )
    prepare_installation(settings)
    say("computing hourly statistics for {days} days …", days=_STATISTICS_DAYS)
    hour = truncate_to_hour(now)
    with transaction(engine) as connection:
        for back in range(_STATISTICS_DAYS * 24):
            save_hourly_traffic(connection, hour - timedelta(hours=back), now=now)
    national = _sign_in(engine, "bench", None, now)
    provincial = _sign_in(engine, "bench-province", FIRST_PROVINCE_ID, now)
    pages = [(name, path, national) for name, path in paths.items()]
    pages += [(f"{name}, province", path, provincial) for name, path in province_paths.items()]
    supervisor = ProcessSupervisor(settings, {"gateway": serve_gateway})
    supervisor.start()
    try:
        with httpx.Client(
            base_url=f"http://127.0.0.1:{settings.gateway.port}/console",
            timeout=START_TIMEOUT_S,
            trust_env=False,
        ) as client:
            _wait_for_gateway(client)
            wrong: list[str] = []
            results: dict[str, Any] = {}
            for name, path, secret in pages:
                client.cookies.set("axis-console", secret)
                say("measuring console page: {name}", name=name)

                def ask(number: int, name: str = name, path: Callable[[int], str] = path) -> None:
                    answer = client.get(path(number))
                    if answer.status_code != httpx.codes.OK:
                        wrong.append(
                            f"unexpected response for page {name}: HTTP {answer.status_code} "
                            f"from {answer.url}"
                        )

                results[f"page, {name}"] = measure(ask, asked)
            return results | ({"wrong": wrong[:10]} if wrong else {})
    finally:
        supervisor.stop()


def _sign_in(engine: sa.Engine, name: str, province_id: str | None, now: datetime) -> str:
    """Create an operator's account and return the secret of a session for it."""
    with transaction(engine) as connection:
        create_openid_account(
            connection, name, ConsoleAccountKind.OPERATOR, office_id=province_id, by=name, now=now
        )
    return begin_session(engine, name, terms=_SESSION_TIMEOUTS, now=now)


def _wait_for_gateway(client: httpx.Client) -> None:
    until = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            client.get("/signin")
            return
        except httpx.TransportError:
            if time.monotonic() > until:
                raise TimeoutError("timed out waiting for the gateway to respond") from None
            time.sleep(0.1)
