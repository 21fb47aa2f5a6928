"""The console page that lists certificates by the month in which they expire."""

from __future__ import annotations

from datetime import timedelta
from itertools import groupby
from typing import Final

from adapters.console.naming import get_current_directory, make_office_lookup_by_id
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.response import ConsoleResponse
from axis import VIETNAM_TIMEZONE
from axis.services.certificates.registry import list_certificates
from axis.trust.certificates import get_common_name
from axis.trust.registry import RegisteredCertificate

#: Maximum number of certificates on the page. The earliest to expire are shown.
MAX_CERTIFICATES_SHOWN: Final = 300
_EXPIRY_HORIZON: Final = timedelta(days=400)
_EXPIRY_THRESHOLDS: Final = ((7, "bad"), (30, "bad"), (60, "warn"))


def show_certificates(visit: ConsoleRequest) -> ConsoleResponse:
    """List the certificates by expiry date, including those that expired in the past month."""
    now = visit.now
    known, directory = list_certificates(
        visit.installation.engine,
        now,
        expiring_before=now + _EXPIRY_HORIZON,
        directory=get_current_directory(visit),
    )
    valid = [certificate for certificate in known if certificate.revoked_at is None]
    shown = [
        certificate for certificate in valid if certificate.not_after > now - timedelta(days=31)
    ]

    def month(certificate: RegisteredCertificate) -> str:
        return certificate.not_after.astimezone(VIETNAM_TIMEZONE).strftime("%m/%Y")

    def alarm(certificate: RegisteredCertificate) -> str:
        left = certificate.not_after - now
        if left < timedelta(0):
            return "over"
        return next((name for days, name in _EXPIRY_THRESHOLDS if left < timedelta(days=days)), "")

    name = make_office_lookup_by_id(directory, now)
    soon = [
        (
            days,
            sum(
                1
                for certificate in shown
                if timedelta(0) <= certificate.not_after - now < timedelta(days=days)
            ),
        )
        for days, _ in _EXPIRY_THRESHOLDS
    ]
    return render_page(
        visit,
        "certificates.html",
        months=[
            (key, list(group)) for key, group in groupby(shown[:MAX_CERTIFICATES_SHOWN], key=month)
        ],
        more=max(0, len(shown) - MAX_CERTIFICATES_SHOWN),
        soon=soon,
        alarm=alarm,
        holder=get_common_name,
        offices_of=lambda certificate: [
            name(binding.office_id)
            for binding in certificate.bindings
            if binding.valid_to is None or binding.valid_to > now
        ],
    )
