"""Decide whether a console account that is limited to a province may have an evidence file."""

from __future__ import annotations

from axis.directory.scope import ProvinceScope
from axis.errors import AxisError
from axis.services.documents.history import DocumentHistory


def require_history_in_scope(history: DocumentHistory, scope: ProvinceScope) -> None:
    """Check that the evidence of a document has no data about recipients outside a province.

    The signed package names all its recipients, so a file cannot be reduced to one province. The
    sender may be anywhere, and so may the office to which the province's statuses return.

    Raises:
        AxisError: ``signin.other-province``: a recipient is outside the province, or a package was
            neither sent by nor delivered to the province.
    """
    own_statuses = {
        package.id
        for package in history.packages
        if package.about_delivery_id is not None and package.sender_office in scope
    }
    scope.require_offices(
        delivery.office_id
        for delivery in history.deliveries
        if delivery.package_id not in own_statuses
    )
    delivered = {delivery.package_id for delivery in history.deliveries}
    if any(p.id not in delivered and p.sender_office not in scope for p in history.packages):
        raise AxisError("signin.other-province", province=scope.province.name)
