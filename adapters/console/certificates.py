"""The console page that lists certificates by the month in which they expire."""

from __future__ import annotations

from datetime import timedelta
from itertools import groupby
from typing import Final

from adapters.console.naming import by_id, directory_of
from adapters.console.render import page
from adapters.console.request import Visit
from adapters.console.response import Answer
from axis.delivery.workdays import VIETNAM
from axis.services.certificates.registry import list_certificates
from axis.trust.certificates import holder_of
from axis.trust.registry import RegisteredCertificate

#: Maximum number of certificates on the page. The earliest to expire are shown.
SHOWN: Final = 300
_AHEAD: Final = timedelta(days=400)
_SOON: Final = ((7, "bad"), (30, "bad"), (60, "warn"))


def certificates(visit: Visit) -> Answer:
    """Show the certificates by expiry date, including any that expired in the past month."""
    now = visit.now
    known, directory = list_certificates(
        visit.installation.engine, now, expiring_before=now + _AHEAD, directory=directory_of(visit)
    )
    valid = [certificate for certificate in known if certificate.revoked_at is None]
    shown = [
        certificate for certificate in valid if certificate.not_after > now - timedelta(days=31)
    ]

    def month(certificate: RegisteredCertificate) -> str:
        return certificate.not_after.astimezone(VIETNAM).strftime("%m/%Y")

    def alarm(certificate: RegisteredCertificate) -> str:
        left = certificate.not_after - now
        if left < timedelta(0):
            return "over"
        return next((name for days, name in _SOON if left < timedelta(days=days)), "")

    name = by_id(directory, now)
    soon = [
        (
            days,
            sum(
                1
                for certificate in shown
                if timedelta(0) <= certificate.not_after - now < timedelta(days=days)
            ),
        )
        for days, _ in _SOON
    ]
    return page(
        visit,
        "certificates.html",
        months=[(key, list(group)) for key, group in groupby(shown[:SHOWN], key=month)],
        more=max(0, len(shown) - SHOWN),
        soon=soon,
        alarm=alarm,
        holder=holder_of,
        offices_of=lambda certificate: [
            name(binding.office_id)
            for binding in certificate.bindings
            if binding.valid_to is None or binding.valid_to > now
        ],
    )
