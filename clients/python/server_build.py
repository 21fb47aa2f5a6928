"""Add the name ``axis_client`` to the server's wheel. Only a package can carry type information."""

import runpy
from pathlib import Path

from setuptools.command.build_py import build_py

_SOURCES = ("clients/python/aliases.py", "clients/python/server_build.py", "axis_client.py")


class BuildWithClientAlias(build_py):
    """The ``build_py`` command that ``setup.cfg`` selects."""

    def run(self) -> None:
        super().run()
        if not self.editable_mode:  # an editable installation finds axis_client.py
            write = runpy.run_path(str(Path(_SOURCES[0]).absolute()))["write_alias_package"]
            write(Path(self.build_lib, "axis_client"), "adapters.client")

    def get_source_files(self) -> list[str]:
        return [*super().get_source_files(), *_SOURCES]
