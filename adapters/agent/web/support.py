"""The support page: the agent's checks, a file for the support staff, the proxy and the token."""

from __future__ import annotations

import io
import json
import platform
import sqlite3
import zipfile
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import msgspec
from starlette.responses import Response
from starlette.routing import Route

from adapters.agent import get_agent_version
from adapters.agent.daily_backup import load_backup_state
from adapters.agent.doctor import check_running_agent
from adapters.agent.key_change import get_previous_key_file, return_to_previous_key, switch_to_token
from adapters.agent.log_file import iter_public_lines
from adapters.agent.pending_enrollment import ChosenTokenKey, list_usable_certificates
from adapters.agent.settings import AgentSettings, get_proxy_address
from adapters.agent.web.request import MailboxRequest, create_route, redirect, render_page
from axis.addresses import get_server_name
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError
from axis.trust.certificates import get_common_name

_MAX_PROXY_LENGTH: Final = 500
#: Unless they report an error, the texts of these checks consist of numbers and public names.
_PUBLIC_CHECKS: Final = ("folders", "trust", "axis", "clock", "log", "waiting", "files")
_COUNT_QUEUES: Final = """
    select queue, state, json_extract(cast(value as text), '$.told.code'), count(*)
    from (select 'out' as queue, state, value from job
          union all select 'in', state, value from delivery) group by 1, 2, 3"""


def build_support_routes(*, is_enrolled: bool) -> list[Route]:
    """Return the routes of the support page. Before enrollment, there are no settings."""
    routes = [create_route("/support", _show_page), create_route("/support/file", _download)]
    forms = {"proxy": _set_proxy, "search": _show_tokens, "token": _set_token, "undo": _undo_token}
    return routes + [
        create_route(f"/support/{name}", handler, method="POST")
        for name, handler in forms.items()
        if is_enrolled
    ]


def _show_page(request: MailboxRequest, error: AxisError | None = None) -> Response:
    values: dict[str, Any] = {"version": get_agent_version(), "error": error}
    if agent := request.site.agent:
        values |= {
            "checks": [] if error else check_running_agent(agent, request.lang),
            "proxy": get_proxy_address(agent.settings.proxy),
            "backup": load_backup_state(agent, request.spool),
            "has_previous_key": get_previous_key_file(agent).exists(),
        }
    return render_page(request, "support.html", status=422 if error else 200, **values)


def _set_proxy(request: MailboxRequest) -> Response:
    proxy = request.fields.get("proxy", [""])[0].strip()
    try:
        if len(proxy) > _MAX_PROXY_LENGTH or not proxy.isprintable():
            raise AxisError("client.proxy-invalid", source="proxy")
        # The form shows the address without its password, which must survive saving it unchanged.
        if proxy != get_proxy_address(request.agent.settings.proxy):
            request.agent.change_settings(proxy=proxy)
    except AxisError as error:
        return _show_page(request, error)
    return redirect("/support?saved=1")


def _show_tokens(request: MailboxRequest, error: AxisError | None = None) -> Response:
    """List the tokens. This ends their logins, so no link or reload may cause it."""
    values = {"certificates": list_usable_certificates(), "common_name": get_common_name}
    status = 422 if error else 200
    return render_page(request, "support_token.html", status=status, error=error, **values)


def _set_token(request: MailboxRequest) -> Response:
    choice = ChosenTokenKey(id=request.text("token"), pin=request.fields.get("pin", [""])[0])
    try:
        switch_to_token(request.agent, choice, request.files.get("bundle"))
    except AxisError as error:
        return _show_tokens(request, error)
    return redirect("/support?saved=1")


def _undo_token(request: MailboxRequest) -> Response:
    try:
        return_to_previous_key(request.agent)
    except AxisError as error:
        return _show_page(request, error)
    return redirect("/support?saved=1")


def _download(request: MailboxRequest) -> Response:
    """Return the support file. It contains only values that are selected here by name or type."""
    now, buffer = datetime.now(UTC), io.BytesIO()
    report: dict[str, Any] = {"version": get_agent_version(), "at": now.isoformat()}
    report |= {"platform": platform.platform(), "python": platform.python_version()}
    if agent := request.site.agent:
        report["settings"] = _select_settings(agent.settings)
        report["checks"] = [
            {"check": each.check, "outcome": each.outcome, "codes": each.codes}
            | ({"text": each.text} if each.check in _PUBLIC_CHECKS and not each.codes else {})
            for each in check_running_agent(agent, "en")
        ]
        with suppress(sqlite3.Error, OSError, AxisError):  # the check of the spool reports it
            rows = request.spool.connection.execute(_COUNT_QUEUES)
            names = ("queue", "state", "code", "count")
            report["queues"] = [dict(zip(names, row, strict=True)) for row in rows]
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("report.json", json.dumps(report, indent=2))
        archive.writestr("agent.log", "\n".join(iter_public_lines(request.site.places)))
    headers = {"content-disposition": format_content_disposition(f"ho-tro-{now:%Y%m%d-%H%M}.zip")}
    return Response(buffer.getvalue(), media_type="application/zip", headers=headers)


def _select_settings(settings: AgentSettings) -> dict[str, object]:
    token, values = settings.pkcs11, msgspec.structs.asdict(settings)
    return {name: value for name, value in values.items() if isinstance(value, int | float)} | {
        **{name: values[name] for name in ("office", "lang", "weak")},
        "axis": get_server_name(settings.url),
        "proxy": get_proxy_address(settings.proxy),
        "pkcs11": token and {"module": Path(token.module).name, "pin_file": bool(token.pin_file)},
        "vxp": settings.vxp.listen,
    }
