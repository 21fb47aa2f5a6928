"""Let root's tests continue as another account, which may be unable to read the checkout.

The axis imports modules and reads its migrations after it has changed the account. The permissions
of the caller's folders are never changed, so these tests load the program from a copy.
"""

from __future__ import annotations

import os
import shutil
import stat
import sys
import sysconfig
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from axis import errors, translations
from tests.support.paths import CHECKOUT

_PROGRAM = {"adapters", "axis", "cli.py", "migrations", "xsd"}
#: The largest folders of Python and the libraries that the program does not need.
_UNUSED = {"playwright", "pyarrow", "site-packages", "test"}


@pytest.fixture(scope="session")
def program_copies() -> Iterator[dict[str, str]]:
    """The folders of the checkout, the libraries and Python, each with a copy that all can read."""
    folders = (CHECKOUT, sysconfig.get_path("purelib"), sysconfig.get_path("stdlib"))
    with tempfile.TemporaryDirectory(prefix="axis-program-") as top:
        copies = {os.path.realpath(folder): f"{top}/{n}" for n, folder in enumerate(folders)}
        for folder, copy in copies.items():
            shutil.copytree(folder, copy, True, ignore=_list_unused, copy_function=_copy_file)
        for folder, _, _ in os.walk(top):
            Path(folder).chmod(0o755)
        yield copies


@pytest.fixture
def readable_program(request: pytest.FixtureRequest) -> Iterator[str]:
    """Load further modules and package data from the copies. Yields a child's ``PYTHONPATH``."""
    copies = request.getfixturevalue("program_copies") if os.getuid() == 0 else {}
    _redirect_imports(copies)
    yield os.pathsep.join(sys.path)
    _redirect_imports({copy: folder for folder, copy in copies.items()})


def _list_unused(folder: str, names: list[str]) -> set[str]:
    return set(names) - _PROGRAM if CHECKOUT.samefile(folder) else _UNUSED


def _copy_file(source: str, target: str) -> None:
    with suppress(FileNotFoundError):  # the temporary file of a worker that writes bytecode
        if Path(source).stat().st_mode & stat.S_IROTH:
            with suppress(OSError):  # the target is on another file system
                os.link(source, target)
                return
        Path(shutil.copy2(source, target)).chmod(0o755)


def _redirect_imports(targets: dict[str, str]) -> None:
    def redirect(path: str) -> str:
        real = os.path.realpath(path)
        for folder in sorted(targets, reverse=True):  # the libraries may be within the checkout
            if f"{real}/".startswith(f"{folder}/"):
                return targets[folder] + real.removeprefix(folder)
        return path

    sys.path[:] = map(redirect, sys.path)
    # The catalogues are read when a message is first needed, so earlier tests may not have done so.
    errors.__file__ = redirect(errors.__file__)
    translations.LOCALE_FOLDER = Path(redirect(str(translations.LOCALE_FOLDER)))
    errors._CATALOGUE_FILES[:] = (Path(redirect(str(file))) for file in errors._CATALOGUE_FILES)
    for name, module in list(sys.modules.items()):
        spec = getattr(module, "__dict__", {}).get("__spec__")
        is_package = spec and isinstance(spec.submodule_search_locations, list)
        if is_package and hasattr(spec.loader, "path") and not name.startswith("tests"):
            module.__path__[:] = map(redirect, module.__path__)
            spec.loader.path = redirect(spec.loader.path)  # where importlib.resources looks
