"""The console page that lists the registered certificates by expiry date."""

from __future__ import annotations

from datetime import datetime, timedelta
from functools import partial
from typing import Final

from adapters.console.admin.system_access import (
    list_visible_certificates,
    normalize_fingerprint,
)
from adapters.console.naming import OfficeLabel, get_current_directory, make_office_lookup_by_id
from adapters.console.paging import read_search, select_page, sort_rows
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse
from axis.trust.certificates import get_common_name
from axis.trust.registry import RegisteredCertificate, find_last_signing_times, find_renewal

#: Maximum number of certificates on one page.
MAX_CERTIFICATES_SHOWN: Final = 50
#: An expired certificate stays in the list of current certificates for this long.
_RECENT_EXPIRY: Final = timedelta(days=31)
_EXPIRY_WARNING_DAYS: Final = (7, 30, 60)


def show_certificates(visit: ConsoleRequest) -> ConsoleResponse:
    """List the current certificates by expiry date, or else the revoked and expired ones."""
    now, scope = visit.now, visit.scope
    office_of = make_office_lookup_by_id(get_current_directory(visit), now)

    def list_offices(certificate: RegisteredCertificate) -> list[OfficeLabel]:
        office_ids = {
            binding.office_id
            for binding in certificate.bindings
            if (binding.valid_to is None or binding.valid_to > now)
            and (scope is None or binding.office_id in scope)
        }
        return sorted(map(office_of, office_ids))

    known = list_visible_certificates(visit)
    current = [certificate for certificate in known if _is_current(certificate, now)]
    is_past = visit.get_choice("show", ("current", "past")) == "past"
    shown = [c for c in reversed(known) if not _is_current(c, now)] if is_past else current
    if matches := read_search(visit):
        prefix = normalize_fingerprint(visit.text("q"))
        shown = [
            certificate
            for certificate in shown
            if (prefix and certificate.sha256.hex().startswith(prefix))
            or matches(certificate.subject, *map(str, list_offices(certificate)))
        ]

    def list_values(each: RegisteredCertificate) -> tuple[object, ...]:
        offices = " ".join(office.name for office in list_offices(each))
        return each.not_after, offices, get_common_name(each.subject), get_common_name(each.issuer)

    renewal_of = partial(find_renewal, times=find_last_signing_times(known))
    ends = [renewal_of(certificate) or certificate.not_after for certificate in current]
    page = select_page(visit, sort_rows(visit, shown, list_values), MAX_CERTIFICATES_SHOWN)
    return render_page(
        visit,
        "certificates.html",
        page=page,
        is_past=is_past,
        soon=[
            (days, sum(now <= end < now + timedelta(days=days) for end in ends))
            for days in _EXPIRY_WARNING_DAYS
        ],
        holder=get_common_name,
        renewal_of=renewal_of,
        offices_of=list_offices,
    )


def _is_current(certificate: RegisteredCertificate, now: datetime) -> bool:
    return certificate.revoked_at is None and certificate.not_after > now - _RECENT_EXPIRY
