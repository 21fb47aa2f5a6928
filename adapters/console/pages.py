"""The console's routing table, with the path, permitted roles and handler of each page."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from adapters.console import (
    certificates,
    checklist,
    document,
    evidence,
    ledger,
    link,
    offices,
    openid,
    overview,
    reach,
    reports,
    search,
    signin,
    stuck,
    systems,
    tasks,
)
from adapters.console.admin import approvals, enrollments, list_pages
from adapters.console.admin.catalogue import ADMIN_FORMS
from adapters.console.admin.directory import groups, imports
from adapters.console.admin.forms import OPERATORS
from adapters.console.admin.index import show_admin_index
from adapters.console.admin.office_fields import OFFICE_LOOKUP, suggest_offices
from adapters.console.admin.workflow import handle_admin_form
from adapters.console.downloads.page import handle_downloads_page
from adapters.console.installer import download_installer
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse, FileDownload
from axis.services.accounts.console_accounts import ConsoleAccountKind

_GET_METHODS: Final = frozenset({"GET", "HEAD"})
_POST_METHODS: Final = frozenset({"POST"})
_STAFF: Final = tuple(kind for kind in ConsoleAccountKind if kind is not ConsoleAccountKind.VIEWER)


@dataclass(frozen=True, slots=True)
class PageRoute:
    """A URL route to a console page.

    If ``kinds`` is empty, every signed-in user may see the page. An account that is limited to
    a province is refused unless ``is_scoped`` says that the handler applies ``request.scope``.
    """

    path: str
    make: Callable[[ConsoleRequest], ConsoleResponse | FileDownload]
    methods: frozenset[str] = _GET_METHODS
    kinds: tuple[ConsoleAccountKind, ...] = ()
    is_public: bool = False
    is_scoped: bool = False
    has_files: bool = False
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
    PageRoute("/signout", signin.handle_sign_out, _POST_METHODS, is_scoped=True),
    PageRoute("/session", signin.show_session, is_scoped=True),
    PageRoute("/account", signin.handle_account_page, _GET_METHODS | _POST_METHODS, is_scoped=True),
    PageRoute("/", overview.show_overview, is_scoped=True),
    PageRoute(
        "/alerts/ack",
        overview.handle_acknowledgement,
        _POST_METHODS,
        kinds=OPERATORS,
    ),
    PageRoute("/wall", overview.show_wall_display, kinds=_STAFF, is_scoped=True),
    PageRoute("/link", link.show_link, kinds=_STAFF),
    PageRoute("/start", checklist.show_checklist, kinds=_STAFF),
    PageRoute("/search", search.show_search_page, is_scoped=True),
    PageRoute("/search/download", search.download_results, is_scoped=True),
    PageRoute("/document/{package_id}", document.show_document, is_scoped=True),
    # The account's kind is the permission. The keeper role would also let an auditor delete data.
    PageRoute(
        "/document/{package_id}/evidence",
        evidence.download_evidence,
        _POST_METHODS,
        kinds=(ConsoleAccountKind.AUDITOR,),
        is_scoped=True,
    ),
    PageRoute("/proof/{entry_id}", document.download_proof, kinds=_STAFF, is_scoped=True),
    PageRoute("/stuck", stuck.show_stuck_deliveries, kinds=_STAFF, is_scoped=True),
    PageRoute("/stuck/contacts", stuck.download_contacts, kinds=_STAFF, is_scoped=True),
    PageRoute(
        "/stuck/preview",
        stuck.show_action_preview,
        _GET_METHODS | _POST_METHODS,
        kinds=OPERATORS,
        is_scoped=True,
    ),
    PageRoute(
        "/stuck/act",
        stuck.handle_operator_action,
        _POST_METHODS,
        kinds=OPERATORS,
        is_scoped=True,
    ),
    PageRoute("/tasks", tasks.show_tasks, is_scoped=True),
    PageRoute("/reach", reach.show_reachability, kinds=_STAFF, is_scoped=True),
    PageRoute("/offices", offices.show_offices, is_scoped=True),
    PageRoute("/offices/{code}", offices.show_office_details, is_scoped=True),
    PageRoute("/systems", systems.show_systems, kinds=_STAFF, is_scoped=True),
    PageRoute("/systems/{system_id}", systems.show_system, kinds=_STAFF, is_scoped=True),
    PageRoute("/certificates", certificates.show_certificates, kinds=_STAFF, is_scoped=True),
    PageRoute("/ledger", ledger.show_ledger_status, kinds=_STAFF, is_scoped=True),
    PageRoute("/ledger/checkpoint", ledger.download_checkpoint, kinds=_STAFF, is_scoped=True),
    PageRoute("/ledger/key", ledger.download_verifier_key, kinds=_STAFF, is_scoped=True),
    # A log cannot be verified in part, and its public entries name no office or document, so the
    # auditor of a province gets all of it. Other accounts do not need this costly download.
    PageRoute(
        "/ledger/copy", ledger.download_copy, kinds=(ConsoleAccountKind.AUDITOR,), is_scoped=True
    ),
    PageRoute("/reports", reports.show_traffic_reports, kinds=_STAFF, is_scoped=True),
    PageRoute(
        "/downloads",
        handle_downloads_page,
        _GET_METHODS | _POST_METHODS,
        kinds=_STAFF,
        is_scoped=True,
        has_files=True,
    ),
    PageRoute("/installer", download_installer, is_scoped=True),
    PageRoute("/admin", show_admin_index, kinds=_STAFF, is_scoped=True),
    PageRoute("/admin/accounts", list_pages.show_accounts, kinds=_STAFF, is_scoped=True),
    PageRoute(groups.LIST_PATH, list_pages.show_groups, kinds=_STAFF, is_scoped=True),
    PageRoute(imports.TEMPLATE_PATH, imports.download_template, kinds=_STAFF, is_scoped=True),
    PageRoute(OFFICE_LOOKUP, suggest_offices, kinds=_STAFF, is_scoped=True),
    PageRoute("/admin/enrollments", list_pages.show_enrollments, kinds=_STAFF, is_scoped=True),
    PageRoute(
        "/admin/enrollments/{enrollment_id}/request",
        enrollments.download_signing_request,
        kinds=_STAFF,
        is_scoped=True,
    ),
    PageRoute("/admin/quarantine", list_pages.show_quarantine, kinds=_STAFF),
    PageRoute(
        "/admin/actions", partial(approvals.show_actions, ADMIN_FORMS), kinds=_STAFF, is_scoped=True
    ),
    PageRoute(
        "/admin/approvals",
        partial(approvals.show_approvals, ADMIN_FORMS),
        kinds=_STAFF,
        is_scoped=True,
    ),
    PageRoute(
        "/admin/approvals/{request_id}",
        approvals.handle_approval_decision,
        _POST_METHODS,
        kinds=(ConsoleAccountKind.OPERATOR, ConsoleAccountKind.REGISTRAR),
        is_scoped=True,
    ),
    *(
        PageRoute(
            form.path,
            partial(handle_admin_form, form),
            _GET_METHODS | _POST_METHODS,
            kinds=form.kinds,
            is_scoped=form.is_scoped,
            has_files=form.has_files,
        )
        for form in ADMIN_FORMS
    ),
)
