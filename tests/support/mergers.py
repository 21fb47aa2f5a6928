"""Merge offices of an installation."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.succession import plan_reorganisation
from axis.directory.values import SuccessionKind, to_micros
from axis.store.directory_changes import update_directory
from tests.support.documents import H14, H41
from tests.support.installation import Installation

MERGED = datetime.now(UTC).replace(microsecond=0) - timedelta(days=1)


def merge(axis: Installation) -> None:
    """H41 was merged into H14 yesterday."""
    act = OfficeReorganisation(
        kind=SuccessionKind.MERGE,
        old=(H41,),
        new=(SuccessorOffice(code=H14),),
        at=to_micros(MERGED),
        legal_basis="NQ 1/2026",
    )
    update_directory(
        axis.engine,
        lambda directory: plan_reorganisation(directory, [act], source="test"),
        kind="act",
        by="test",
        at=datetime.now(UTC),
    )
