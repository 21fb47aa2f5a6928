"""Change the model's directory through reorganisations, system assignments and groups."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from adapters.tools.chaos.model.country import SimulatedAxis
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.snapshot import Directory
from axis.directory.succession import plan_reorganisation
from axis.directory.systems import plan_office_assignment, plan_system_registration
from axis.directory.values import HeldAddress, OfficeState, ReceiveMethod, SuccessionKind, to_micros
from axis.envelope.values import Envelope
from axis.store.directory_changes import update_directory
from axis.store.directory_groups import save_office_group


def merge_offices(axis: SimulatedAxis, old: str, new: str, *, now: datetime) -> None:
    """Merge one office into another with immediate effect."""
    _reorganise(axis, SuccessionKind.MERGE, old, (new,), now=now)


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
) -> None:
    act = OfficeReorganisation(
        kind=kind,
        old=(old,),
        at=to_micros(now),
        legal_basis="model",
        new=tuple(SuccessorOffice(code=code) for code in new),
        **facts,
    )
    update_directory(
        axis.engine,
        lambda directory: plan_reorganisation(directory, [act], source="model"),
        kind="succession",
        by="model",
        at=now,
    )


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
    update_directory(
        axis.engine,
        lambda directory: plan_office_assignment(directory, system_id, [code], start=None, now=now),
        kind="system",
        by="model",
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


def resolve_office(
    directory: Directory, address: str, envelope: Envelope, *, now: datetime
) -> str | None:
    """Return the id of the office that an address currently resolves to, or None."""
    document_type = getattr(getattr(envelope, "document_type", None), "type_name", None)
    receiver = directory.resolve(address, now, document_type=document_type)
    return None if isinstance(receiver, HeldAddress) else receiver.office_id


def resolve_system(
    directory: Directory, address: str, envelope: Envelope, *, now: datetime
) -> str | None:
    """Return the system that currently serves an address, or None."""
    office_id = resolve_office(directory, address, envelope, now=now)
    system = directory.get_office_system(office_id, now) if office_id is not None else None
    return system.system_id if system is not None and system.connected else None


def is_served_by(
    directory: Directory, system_id: str | None, office_id: str, *, now: datetime
) -> bool:
    """Return whether an office is active and is served by the given system."""
    office, system = (
        directory.get_office(office_id, now),
        directory.get_office_system(office_id, now),
    )
    works = office is not None and office.state == OfficeState.ACTIVE
    return works and system is not None and system.system_id == system_id
