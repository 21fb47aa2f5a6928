"""Find a Go toolchain that can build the example verifier."""

from __future__ import annotations

import shutil
import subprocess

from tests.support.paths import CHECKOUT


def find_go() -> str | None:
    """Return the first ``go`` that accepts the verifier's module. Debian 12's is too old."""
    folder = CHECKOUT / "examples/verifiers/go"
    for go in filter(None, map(shutil.which, ("go", "/usr/local/go/bin/go"))):
        listed = subprocess.run([go, "list", "-m"], cwd=folder, capture_output=True, check=False)
        if listed.returncode == 0:
            return go
    return None
