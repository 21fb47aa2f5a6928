"""Types and layers are right; here they are checked beside the other tests of a whole run."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT


@pytest.mark.timeout(900)
@pytest.mark.parametrize("words", [("python", "-m", "mypy"), ("lint-imports",)], ids=" ".join)
def test_a_checker_finds_nothing(words: tuple[str, ...]) -> None:
    program, *rest = words
    done = subprocess.run(
        [Path(sys.executable).with_name(program), *rest],
        cwd=CHECKOUT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
