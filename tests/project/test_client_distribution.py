"""The Python client's own distribution contains every module that the client imports."""

import subprocess
import sys
import tomllib
from pathlib import Path

from tests.support.paths import CHECKOUT

LIST_LOADED_FILES = """
import sys, adapters.client
for name, module in sys.modules.items():
    if name.partition(".")[0] in ("axis", "adapters"):
        print(module.__file__)
"""


def test_the_client_imports_only_modules_of_its_distribution():
    folder = CHECKOUT / "clients/python"
    project = tomllib.loads((folder / "pyproject.toml").read_text())
    sources = project["tool"]["hatch"]["build"]["targets"]["wheel"]["force-include"]
    included = {(folder / source).resolve() for source in sources}
    output = subprocess.check_output(
        [sys.executable, "-c", LIST_LOADED_FILES], cwd=CHECKOUT, text=True
    )
    loaded = [Path(line).resolve() for line in output.splitlines()]
    assert CHECKOUT.resolve() / "adapters/client/flows.py" in loaded
    assert [file for file in loaded if included.isdisjoint({file, *file.parents})] == []
