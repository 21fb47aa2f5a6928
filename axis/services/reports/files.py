"""Write report files atomically and durably."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from axis.durable import write_durably
from axis.errors import AxisError

_FILE_MODE: Final = 0o640


def write_report_file(path: Path, content: bytes) -> None:
    """Write a report file atomically, so that readers never see an incomplete file.

    Raises:
        AxisError: ``report.file-unwritable``: no disk space or no permission; an existing file is
            unchanged.
    """
    try:
        write_durably(path, content, mode=_FILE_MODE)
    except OSError as error:
        raise AxisError(
            "report.file-unwritable", path=str(path), reason=error.strerror or str(error)
        ) from error
