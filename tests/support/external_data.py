"""Find the test data that is kept outside the repository, and skip tests whose set is missing."""

from __future__ import annotations

import os
import re
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT

PAGE = CHECKOUT / "tests" / "external-data.md"
#: The place of each set, from the first column of the page's tables. A set may contain another.
PLACES = re.findall(r"(?m)^\| `((?:data|cases|tools)/[^`]+)` \|", PAGE.read_text("utf-8"))


class ExternalDataPath(type(Path())):  # Python 3.11 cannot subclass Path itself
    """A folder of external test data. Entering a missing set with ``/`` skips the test."""

    def __truediv__(self, name: str | os.PathLike[str]) -> Path:
        root, path = Path(os.environ["TEST_SHARED"]), Path(self, name)
        entered = [place for place in PLACES if path.is_relative_to(root / place)]
        for place in entered:
            if not (root / place).is_file() and not any((root / place).glob("*")):
                pytest.skip(f"needs the external test data {place}; see tests/{PAGE.name}")
        if any(path in (root / place).parents for place in PLACES):
            return ExternalDataPath(path)
        if not entered:
            pytest.fail(f"{path} belongs to no set; add it to tests/{PAGE.name}")
        return path


@pytest.fixture(scope="session")
def shared() -> Path:
    """The folder of external test data, by default beside the checkout.

    Enter a set with ``/`` before searching it, because ``glob`` does not notice a missing set.
    """
    folder = ExternalDataPath(os.environ["TEST_SHARED"])
    if not folder.is_dir():
        pytest.skip(f"needs the external test data in {folder}, or in the folder AXIS_SHARED")
    return folder
