"""Add the client's code and its former name to the client's wheel."""

import runpy
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class ClientBuildHook(BuildHookInterface):
    """The hook that ``pyproject.toml`` enables."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._folder = TemporaryDirectory()
        site = Path(self._folder.name)
        runpy.run_path(f"{self.root}/aliases.py")["write_client_packages"](site)
        for file in filter(Path.is_file, site.rglob("*")):
            build_data["force_include"][str(file)] = file.relative_to(site).as_posix()

    def finalize(self, *_: object) -> None:
        self._folder.cleanup()
