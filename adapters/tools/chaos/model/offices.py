"""Change the model's directory through reorganisations, system assignments and groups."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from adapters.tools.chaos.model.country import Axis
from axis.directory.reorganisations import Act, Successor
from axis.directory.snapshot import Directory
from axis.directory.succession import plan_reorganisation
from axis.directory.systems import plan_add, plan_assign
from axis.directory.values import Held, ReceivesBy, State, SuccessionKind, micros
from axis.envelope.values import Envelope
from axis.store.directory_changes import change_directory
from axis.store.directory_groups import set_group


def merge(axis: Axis, old: str, new: str, *, now: datetime) -> None:
    """Merge an office into another, effective now."""
    _reorganise(axis, SuccessionKind.MERGE, old, (new,), now=now)


def divide(
    axis: Axis, old: str, new: Sequence[str], *, document_types: Mapping[str, str], now: datetime
) -> None:
    """Split an office into several successors, effective now.

    Documents are routed by ``document_types``, and all others go to the first new office.
    """
    facts = {"default": new[0], "document_types": document_types}
    _reorganise(axis, SuccessionKind.SPLIT, old, new, now=now, **facts)


def _reorganise(
    axis: Axis, kind: SuccessionKind, old: str, new: Sequence[str], *, now: datetime, **facts: Any
) -> None:
    act = Act(
        kind=kind,
        old=(old,),
        at=micros(now),
        legal_basis="model",
        new=tuple(Successor(code=code) for code in new),
        **facts,
    )
    change_directory(
        axis.engine,
        lambda directory: plan_reorganisation(directory, [act], source="model"),
        kind="succession",
        by="model",
        at=now,
    )


def assign(axis: Axis, system_id: str, code: str, *, now: datetime) -> None:
    """Assign an office to a system from now on, adding the system if it is unknown."""
    change_directory(
        axis.engine,
        lambda directory: plan_add(
            directory, system_id, name=system_id, receives_by=ReceivesBy.POLL, connected=True
        ),
        kind="system",
        by="model",
        at=now,
    )
    change_directory(
        axis.engine,
        lambda directory: plan_assign(directory, system_id, [code], start=None, now=now),
        kind="system",
        by="model",
        at=now,
    )


def set_members(axis: Axis, group: str, members: Sequence[str], *, now: datetime) -> None:
    """Set the members of a group, effective now."""
    set_group(
        axis.engine,
        group,
        start=now,
        by="model",
        at=now,
        name="Các tỉnh",
        rule="",
        members=list(members),
    )


def office_for(
    directory: Directory, address: str, envelope: Envelope, *, now: datetime
) -> str | None:
    """Return the id of the office that now receives a package for an address, or None."""
    document_type = getattr(getattr(envelope, "document_type", None), "type_name", None)
    receiver = directory.resolve(address, now, document_type=document_type)
    return None if isinstance(receiver, Held) else receiver.office_id


def system_for(
    directory: Directory, address: str, envelope: Envelope, *, now: datetime
) -> str | None:
    """Return the system that now receives a package for an address, or None."""
    office_id = office_for(directory, address, envelope, now=now)
    system = directory.system_of(office_id, now) if office_id is not None else None
    return system.system_id if system is not None and system.connected else None


def serves(directory: Directory, system_id: str | None, office_id: str, *, now: datetime) -> bool:
    """Return whether the office is active and the system receives its packages."""
    office, system = directory.office(office_id, now), directory.system_of(office_id, now)
    works = office is not None and office.state == State.ACTIVE
    return works and system is not None and system.system_id == system_id
