"""Find the test data that is kept outside the repository."""

from __future__ import annotations

import os
from pathlib import Path

import pytest


@pytest.fixture(scope="session")
def shared() -> Path:
    """The folder of external test data, by default beside the checkout."""
    folder = Path(os.environ["TEST_SHARED"])
    if not folder.is_dir():
        pytest.skip(f"needs the external test data in {folder}, or in the folder AXIS_SHARED")
    return folder
