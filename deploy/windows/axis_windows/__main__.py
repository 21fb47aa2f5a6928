"""Run a step of the installer. Usage: python -m axis_windows prepare|install|remove.

If the step fails, the installer shows the registry value ``error``.
"""

import os
import sys
import traceback
from contextlib import suppress
from datetime import UTC, datetime

from axis_windows.messages import SetupError
from axis_windows.record import PROGRAM_FOLDER, write_values


def _log(text: str) -> None:
    with suppress(OSError), (PROGRAM_FOLDER / "install.log").open("a", encoding="utf-8") as log:
        print(datetime.now(UTC).isoformat(timespec="seconds"), text, file=log)


def main(step: str) -> int:
    """Run a step, and return its exit code."""
    try:
        from adapters.agent import get_agent_version
        from axis_windows import setup

        _log(f"{get_agent_version()} {step}")
        getattr(setup, step)()
    except SetupError as error:
        failure = error
    except Exception as error:
        _log(traceback.format_exc())
        failure = SetupError("failed", error)
    else:
        return 0
    _log(failure.format("en"))
    write_values(error=failure.format(os.environ.get("AXIS_SETUP_LANGUAGE", "vi"))[:1000])
    return 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
