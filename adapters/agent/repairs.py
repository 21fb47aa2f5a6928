"""Suggest a fix for a refused document, such as a repaired package or office codes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from adapters.agent import staff_notes
from adapters.agent.compose import PARSE_LIMITS
from adapters.agent.outbox import PACKAGE_SUFFIXES
from adapters.agent.settings import AgentSettings
from adapters.agent.spool import StaffNote
from adapters.client import Client
from adapters.client.errors import ProblemError
from axis.envelope.diagnosis import diagnose_package
from axis.envelope.package import parse_package
from axis.envelope.repair import is_repairable, repair_package
from axis.envelope.values import DocumentEnvelope
from axis.errors import AxisError
from axis.formats.bounded import read_package
from axis.trust.sign import Signer, sign_modified_package

#: File name of the repaired package, which staff may copy into ``outbox``.
REPAIRED_PACKAGE_NAME: Final = "da-sua.edxml"
#: Maximum number of offices shown for one name, since many communes share a name.
_MAX_NAME_MATCHES: Final = 10


def suggest_office_codes(error: AxisError, package: bytes, client: Client) -> AxisError:
    """Replace an unknown-recipient error with one that lists matching office codes.

    This applies when staff wrote office names instead of codes. Any other error is returned
    unchanged.
    """
    if error.code != "recipient.unknown":
        return error
    envelope = parse_package(package, PARSE_LIMITS, attachments_apart=True).envelope
    recipients = envelope.recipients if isinstance(envelope, DocumentEnvelope) else ()
    found = []
    for name in (office.organ_id for office in recipients if " " in office.organ_id):
        try:
            offices = client.search(name, limit=_MAX_NAME_MATCHES)
        except ProblemError:
            return error
        found += [f"{office['name']}: {office['code']}" for office in offices]
    return AxisError("agent.names-for-codes", found="; ".join(found)) if found else error


def offer_repair(
    files: Mapping[str, bytes | Path],
    told: StaffNote,
    settings: AgentSettings,
    open_signer: Callable[[], Signer],
) -> dict[str, bytes | Path]:
    """Return a repaired copy of a refused package and an explanation, if a safe fix exists.

    Args:
        files: the files of the refused document, by name.
        told: the reason for the refusal.
        settings: the agent's settings.
        open_signer: returns the office's key.
    """
    packages = [
        file
        for name, file in files.items()
        if isinstance(file, Path) and Path(name).suffix.lower() in PACKAGE_SUFFIXES
    ]
    if len(packages) != 1 or not is_repairable(told.code):
        return {}

    def current_code(code: str, is_sender: bool) -> str:
        return settings.office if is_sender and code in settings.former else code

    try:
        repaired = repair_package(
            read_package(packages[0]), current_code=current_code, limits=PARSE_LIMITS
        )
        if not repaired.repairs or diagnose_package(repaired.body, PARSE_LIMITS):
            return {}
        package = sign_modified_package(repaired.body, open_signer())
    except (AxisError, OSError):
        return {}  # the original refusal and its hint still apply
    changes = "; ".join(f"{repair.before} → {repair.after or '–'}" for repair in repaired.repairs)
    offer = AxisError("agent.repaired", name=REPAIRED_PACKAGE_NAME, changes=changes[:2000]).refusal
    text = f"{offer.text(settings.lang)} → {offer.hint(settings.lang)}"
    note = staff_notes.render_refusal_note(replace(told, more=(*told.more, text)), settings.lang)
    return {REPAIRED_PACKAGE_NAME: package, "ly-do.txt": note}
