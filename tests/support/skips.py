"""Report each reason to skip tests. With ``TEST_STRICT_SKIPS=1``, an unexpected one is an error."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

import pytest

#: The beginnings of the reasons that CI accepts, because it cannot provide what these tests need.
EXPECTED_REASONS = (
    "needs root",  # .ci/run leaves these tests to its run as root
    "needs the file locks of Windows",
    "needs the right to mount a file system",  # root in a container may lack it
    "needs Go 1.27",
    "needs PowerShell 7",
    "needs the .NET SDK",
    "needs the Government's EdXML102 library",
    "needs the external test data",
)
_MAX_LISTED_FILES = 2


class SkipPlugin:
    """Collects the skips of all workers, including those of whole modules."""

    def __init__(self, *, is_strict: bool) -> None:
        self._is_strict = is_strict
        self._files_by_reason: dict[str, list[str]] = defaultdict(list)

    def pytest_runtest_logreport(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        if report.skipped and not hasattr(report, "wasxfail"):
            reason = " ".join(report.longrepr[2].removeprefix("Skipped: ").split())
            self._files_by_reason[reason].append(report.fspath)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        self.pytest_runtest_logreport(report)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if not session.exitstatus and any(map(self._is_refused, self._files_by_reason)):
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> Iterator[None]:
        yield
        for reason, files in sorted(self._files_by_reason.items()):
            names = sorted(set(files))
            place = ", ".join(names) if len(names) <= _MAX_LISTED_FILES else f"{len(names)} files"
            line = f"skipped {len(files)}: {reason} (in {place})"
            if self._is_refused(reason):
                terminalreporter.write_line(f"ERROR: unexpectedly {line}", red=True)
            else:
                terminalreporter.write_line(line, yellow=True)

    def _is_refused(self, reason: str) -> bool:
        return self._is_strict and not reason.startswith(EXPECTED_REASONS)
