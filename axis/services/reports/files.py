"""Write report files atomically and durably."""

from __future__ import annotations

import os
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Final

from axis.errors import AxisError

_FILE_MODE: Final = 0o640


def write_report_file(path: Path, content: bytes) -> None:
    """Write a report file atomically, so that readers never see an incomplete file.

    Raises:
        AxisError: ``report.file-unwritable``: no disk space or no permission; an existing file is
            unchanged.
    """
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with NamedTemporaryFile(dir=path.parent, prefix=f".{path.name}.", delete=False) as file:
            try:
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
                os.fchmod(file.fileno(), _FILE_MODE)
                Path(file.name).replace(path)
            except BaseException:
                Path(file.name).unlink(missing_ok=True)
                raise
        folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
    except OSError as error:
        raise AxisError(
            "report.file-unwritable", path=str(path), reason=error.strerror or str(error)
        ) from error
