"""Store each address with the sender's decisions at the offices where its deliveries are."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from msgspec import structs

from axis.delivery.model.document import RecipientAddress
from axis.delivery.planning.history import DocumentRows


def write_addresses(rows: DocumentRows, codes: Iterable[str]) -> None:
    """Bring the recipient rows of some addresses up to date."""
    documents, document = rows.documents, rows.document
    stored: dict[str, dict[str, RecipientAddress]] = defaultdict(dict)  #: by code and office
    for office_id, recipient in document.recipients.items():
        for address in recipient.addresses:
            stored[address.code][office_id] = address
    for code in codes:
        own = rows.list_deliveries(code)
        offices = {
            d.office_id for d in own if d.package_id in document.package_ids or document.is_stub
        }
        known = next(iter(stored[code].values()), RecipientAddress(code))
        known = known.replay(rows.find_wish(code).decisions)
        for office_id in sorted(offices.union(stored[code])):
            fetches = document.get_address(office_id, code).former_fetches
            if office_id in offices or fetches:
                address = structs.replace(known, former_fetches=fetches)
                documents.put_address(document, office_id, address)
            else:
                documents.remove_address(document, office_id, code)
