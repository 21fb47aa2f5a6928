"""A directory change cannot be revoked after its data has changed again."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from axis.directory.values import ReceiveMethod
from axis.errors import AxisError
from axis.services.systems.registry import add_system, update_system
from axis.store.directory_changes import revert_directory_change


def test_adding_a_system_cannot_be_revoked_after_the_system_was_renamed(engine):
    now = datetime(2026, 1, 1, tzinfo=UTC)
    _, version = add_system(
        engine, "eoffice", name="A", receives_by=ReceiveMethod.POLL, connected=True, by="t", now=now
    )
    update_system(engine, "eoffice", name="B", by="t", now=now)
    with pytest.raises(AxisError) as caught:
        revert_directory_change(engine, version, by="t", at=now, basis="")
    assert caught.value.code == "directory.built-upon"
    assert caught.value.facts["problem"] == "directory.changed-again"
