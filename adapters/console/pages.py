"""The console's routing table, with the path, permitted roles and handler of each page."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from adapters.console import (
    certificates,
    document,
    ledger,
    offices,
    openid,
    overview,
    reach,
    reports,
    search,
    signin,
    stuck,
    systems,
)
from adapters.console.request import ConsoleRequest
from adapters.console.response import ConsoleResponse
from axis.services.accounts.console_accounts import ConsoleAccountKind

_GET_METHODS: Final = frozenset({"GET", "HEAD"})
_POST_METHODS: Final = frozenset({"POST"})
_OPERATOR_AND_AUDITOR: Final = (ConsoleAccountKind.OPERATOR, ConsoleAccountKind.AUDITOR)


@dataclass(frozen=True, slots=True)
class PageRoute:
    """A URL route to a console page.

    If ``kinds`` is empty, every signed-in user may see the page.
    """

    path: str
    make: Callable[[ConsoleRequest], ConsoleResponse]
    methods: frozenset[str] = _GET_METHODS
    kinds: tuple[ConsoleAccountKind, ...] = ()
    is_public: bool = False
    _pattern: re.Pattern[str] = field(init=False, repr=False)

    def __post_init__(self) -> None:
        """Compile the path template to a regular expression."""
        pattern = re.sub(r"\{(\w+)\}", r"(?P<\1>[^/]{1,200})", self.path)
        object.__setattr__(self, "_pattern", re.compile(pattern))

    def match_path(self, path: str) -> dict[str, str] | None:
        """Return the parameters in a URL path, or None if it does not match this route."""
        found = self._pattern.fullmatch(path)
        return found.groupdict() if found else None


PAGE_ROUTES: Final = (
    PageRoute("/signin", signin.handle_sign_in, _GET_METHODS | _POST_METHODS, is_public=True),
    PageRoute("/openid", openid.start_openid_signin, is_public=True),
    PageRoute("/openid/callback", openid.handle_openid_callback, is_public=True),
    PageRoute("/signout", signin.handle_sign_out, _POST_METHODS),
    PageRoute("/account", signin.handle_account_page, _GET_METHODS | _POST_METHODS),
    PageRoute("/", overview.show_overview),
    PageRoute("/wall", overview.show_wall_display, kinds=_OPERATOR_AND_AUDITOR),
    PageRoute("/search", search.show_search_page),
    PageRoute("/document/{package_id}", document.show_document),
    PageRoute("/proof/{entry_id}", document.download_proof, kinds=_OPERATOR_AND_AUDITOR),
    PageRoute("/stuck", stuck.show_stuck_deliveries, kinds=_OPERATOR_AND_AUDITOR),
    PageRoute("/stuck/contacts", stuck.download_contacts, kinds=_OPERATOR_AND_AUDITOR),
    PageRoute(
        "/stuck/preview",
        stuck.show_action_preview,
        _GET_METHODS | _POST_METHODS,
        kinds=(ConsoleAccountKind.OPERATOR,),
    ),
    PageRoute(
        "/stuck/act",
        stuck.handle_operator_action,
        _POST_METHODS,
        kinds=(ConsoleAccountKind.OPERATOR,),
    ),
    PageRoute("/offices", offices.show_offices),
    PageRoute("/offices/{code}", offices.show_office_details),
    PageRoute("/reach", reach.show_reachability, kinds=_OPERATOR_AND_AUDITOR),
    PageRoute("/systems", systems.show_systems, kinds=_OPERATOR_AND_AUDITOR),
    PageRoute("/certificates", certificates.show_certificates, kinds=_OPERATOR_AND_AUDITOR),
    PageRoute("/ledger", ledger.show_ledger_status, kinds=_OPERATOR_AND_AUDITOR),
    PageRoute("/reports", reports.show_traffic_reports, kinds=_OPERATOR_AND_AUDITOR),
)
