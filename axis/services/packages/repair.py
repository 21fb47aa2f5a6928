"""Repair refused packages, using the directory to correct office codes."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

from axis.delivery.model.values import Package
from axis.directory.grace import list_signing_offices
from axis.directory.snapshot import Directory
from axis.envelope import repair as envelope_repair
from axis.envelope.diagnosis import diagnose_package
from axis.envelope.limits import PackageLimits
from axis.envelope.repair import PackageRepair, RepairedPackage, is_repairable
from axis.errors import AxisError, FaultCategory
from axis.formats.spelling import clean_up_text
from axis.services.offices.queries import load_current_directory
from axis.settings import Settings
from axis.store.engine import open_engine

__all__ = ["RepairedPackage", "find_local_directory", "list_possible_repairs", "repair_package"]

_LEGACY_CODE_PREFIX: Final = "000.00.00."  #: former prefix of the codes of provinces and ministries
_MAX_REPAIR_BYTES: Final = 8 * 1024 * 1024  #: no repairs are suggested for larger packages


def repair_package(
    body: bytes,
    directory: Directory | None,
    settings: Settings,
    *,
    now: datetime,
    reason: str | None = None,
) -> RepairedPackage:
    """Apply every safe repair to a refused package and return the result.

    The sender's code is replaced by that of its only successor once the old office may no longer
    sign. Old recipient codes are kept, because the axis resolves their successors itself.

    Args:
        body: the refused package.
        directory: the offices; None leaves their codes as they are.
        settings: the settings of the installation.
        now: the time at which the package will be sent.
        reason: the reason for a recall, update or replacement, if the package gives none.

    Raises:
        AxisError: the package cannot be read, and no safe repair would change that.
    """
    grace = timedelta(days=settings.directory.grace_days)

    def current_code(code: str, is_sender: bool) -> str:
        if directory is None:
            return code
        known = _normalize_office_code(directory, code)
        if not is_sender:
            return known
        try:
            list_signing_offices(directory, known, now, grace)
        except AxisError as error:
            successor = str(error.facts.get("successor"))
            return successor if directory.find(successor, now) else known
        return known

    limits = PackageLimits(package_bytes=settings.limits.package_bytes)
    return envelope_repair.repair_package(
        body, current_code=current_code, reason=reason, limits=limits
    )


def list_possible_repairs(
    package: Package,
    read: Callable[[], bytes],
    directory: Directory,
    settings: Settings,
    *,
    now: datetime,
) -> tuple[PackageRepair, ...]:
    """Return the repairs that would remove all envelope errors from a refused package.

    The result is empty if no repairs achieve that or the package is large. ``read`` returns the
    body of the package.
    """
    refusal = package.refusal
    if refusal is None or not is_repairable(refusal.code):
        return ()
    if package.size_bytes > _MAX_REPAIR_BYTES:
        return ()
    try:
        repaired = repair_package(read(), directory, settings, now=now)
    except AxisError:
        return ()
    limits = PackageLimits(package_bytes=settings.limits.package_bytes)
    return () if diagnose_package(repaired.body, limits) else repaired.repairs


def find_local_directory(settings: Settings) -> Directory | None:
    """Return the local office directory, or None if this machine has none."""
    file = settings.database_url.partition("sqlite:///")[2]
    if file and not Path(file).exists():
        return None
    engine = open_engine(settings.database_url)
    try:
        return load_current_directory(engine)
    except AxisError as error:
        if error.fault is not FaultCategory.OUTAGE:
            raise
        return None
    finally:
        engine.dispose()


def _normalize_office_code(directory: Directory, code: str) -> str:
    """Normalize an office code to its spelling in the directory.

    An unknown code is returned unchanged.
    """
    plain = clean_up_text(code).upper()
    spellings = (
        code,
        plain,
        plain.removeprefix(_LEGACY_CODE_PREFIX),
        f"{_LEGACY_CODE_PREFIX}{plain}",
    )
    return next((spelling for spelling in spellings if directory.get_code_holders(spelling)), code)
