"""Change the model's directory through reorganisations, system assignments and groups."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from adapters.tools.chaos.model.country import SimulatedAxis
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.succession import plan_reorganisation
from axis.directory.systems import plan_office_assignment, plan_system_registration
from axis.directory.values import ReceiveMethod, SuccessionKind, to_micros
from axis.store.directory_changes import revert_directory_change, update_directory
from axis.store.directory_groups import save_office_group


def merge_offices(axis: SimulatedAxis, old: str, new: str, *, now: datetime) -> int:
    """Merge one office into another with immediate effect, and return the directory's version."""
    return _reorganise(axis, SuccessionKind.MERGE, old, (new,), now=now)


def split_office(
    axis: SimulatedAxis,
    old: str,
    new: Sequence[str],
    *,
    document_types: Mapping[str, str],
    now: datetime,
) -> None:
    """Split an office into several successors with immediate effect.

    Documents are routed by ``document_types``, and all others go to the first new office.
    """
    facts = {"default": new[0], "document_types": document_types}
    _reorganise(axis, SuccessionKind.SPLIT, old, new, now=now, **facts)


def _reorganise(
    axis: SimulatedAxis,
    kind: SuccessionKind,
    old: str,
    new: Sequence[str],
    *,
    now: datetime,
    **facts: Any,
) -> int:
    act = OfficeReorganisation(
        kind=kind,
        old=(old,),
        at=to_micros(now),
        legal_basis="model",
        new=tuple(SuccessorOffice(code=code) for code in new),
        **facts,
    )
    _, version = update_directory(
        axis.engine,
        lambda directory: plan_reorganisation(directory, [act], source="model"),
        kind="succession",
        by="model",
        at=now,
    )
    return version


def assign_system(axis: SimulatedAxis, system_id: str, code: str, *, now: datetime) -> None:
    """Assign an office to a system with immediate effect.

    An unknown system is registered first.
    """
    update_directory(
        axis.engine,
        lambda directory: plan_system_registration(
            directory, system_id, name=system_id, receives_by=ReceiveMethod.POLL, connected=True
        ),
        kind="system",
        by="model",
        at=now,
    )
    assign_office(axis, system_id, code, now=now)


def assign_office(
    axis: SimulatedAxis, system_id: str, code: str, *, now: datetime, by: str = "model"
) -> None:
    """Assign an office to a known system or link with immediate effect."""
    update_directory(
        axis.engine,
        lambda directory: plan_office_assignment(directory, system_id, [code], start=None, now=now),
        kind="system",
        by=by,
        at=now,
    )


def set_group_members(
    axis: SimulatedAxis, group: str, members: Sequence[str], *, now: datetime
) -> None:
    """Set the members of an office group with immediate effect."""
    save_office_group(
        axis.engine,
        group,
        start=now,
        by="model",
        at=now,
        name="Các tỉnh",
        rule="",
        members=list(members),
    )


def revoke_merger(axis: SimulatedAxis, version: int, *, now: datetime) -> None:
    """Revoke the merger that created the given version of the directory."""
    revert_directory_change(axis.engine, version, by="model", at=now, basis="model")
