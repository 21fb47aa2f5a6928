"""The console marks the sender of a weak package wherever it names that sender."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.engine import transaction
from axis.store.tables.delivery import PACKAGE
from tests.adapters.console.troubles import Troubles
from tests.support.documents import G22


def test_lists_and_the_document_page_mark_an_unsigned_package(own_troubles: Troubles) -> None:
    user, circular = own_troubles.users["national"], own_troubles.packages["circular"]

    def list_marks() -> list[set[str]]:
        pages = (
            user.get(f"/document/{circular}"),
            user.get("/search", office=G22),
            user.get("/stuck"),
            user.get("/tasks", state="overdue"),
        )
        return [set(page.find("//*[@data-weak]/text()")) for page in pages]

    assert list_marks() == [set()] * 4
    with transaction(own_troubles.world.axis.engine) as connection:
        connection.execute(sa.update(PACKAGE).values(weak="legacy-unsigned"))
    assert list_marks() == [{"not signed"}] * 4
