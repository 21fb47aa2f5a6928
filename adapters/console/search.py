"""The search page for documents."""

from __future__ import annotations

import base64
import binascii
import json
from datetime import datetime
from uuid import UUID

from adapters.console.naming import by_code, directory_of, system_names
from adapters.console.render import page
from adapters.console.request import Visit
from adapters.console.response import Answer, redirect
from axis.errors import AxisError
from axis.services.accounts.console_accounts import Kind
from axis.services.search.queries import Found, Place, Standing, Wanted, find, offices_like

ON_A_PAGE = 20


def search(visit: Visit) -> Answer:
    """Show the search form and the documents that match."""
    text, office = visit.text("q"), visit.text("office")
    status = visit.choice("state", [state.value for state in Standing])
    user = visit.person
    snapshot = visit.installation.offices.current()
    office_ids = offices_like(snapshot.names, office, visit.now) if office else ()
    query = Wanted(
        text=text,
        office_ids=office_ids,
        since=visit.instant("from"),
        until=visit.instant("to", after=True),
        standing=Standing(status) if status else None,
        only_of=user.office_id if user.kind is Kind.VIEWER else None,
    )
    has_criteria = not query.says_nothing or bool(office)
    found: Found | None = None
    # Without this check, an unknown office name would match the documents of all offices.
    if (has_criteria and (office_ids or not office)) or (not has_criteria and user.kind is Kind.VIEWER):
        visit.shows(text=text)
        found = find(
            visit.installation.engine,
            query,
            after=_place(visit.text("after")),
            limit=ON_A_PAGE,
            also_words=visit.text("all") == "1",
        )
    only_match = found.only if found else None
    if only_match is not None and text and not visit.text("all"):
        return redirect(visit.link(f"/document/{only_match}"))
    return page(
        visit,
        "search.html",
        asked=has_criteria,
        found=found,
        office_count=len(office_ids),
        standings=list(Standing),
        system_name=system_names(directory_of(visit)),
        name_of=by_code(directory_of(visit), visit.now),
        next_page=visit.here(after=_written(found.after)) if found and found.after else None,
    )


def _written(cursor: Place) -> str:
    text = json.dumps([cursor[0].isoformat(), str(cursor[1])])
    return base64.urlsafe_b64encode(text.encode()).decode().rstrip("=")


def _place(text: str) -> Place | None:
    if not text:
        return None
    try:
        at, package_id = json.loads(base64.urlsafe_b64decode(text + "=" * (-len(text) % 4)))
        cursor = (datetime.fromisoformat(at), UUID(package_id))
    except (ValueError, TypeError, binascii.Error) as error:
        raise AxisError("http.parameter", name="after", reason="it is from no page") from error
    if cursor[0].tzinfo is None:
        raise AxisError("http.parameter", name="after", reason="it is from no page")
    return cursor
