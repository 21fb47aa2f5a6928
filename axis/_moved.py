"""Keep the module paths and names of earlier releases working, with a deprecation warning.

``_moved.toml`` lists them. It is read only when a module or an attribute is not found. Its lines
form chains, so a move needs one new line, and no change to those that lead to the module.
"""

from __future__ import annotations

import importlib
import os
import sys
import warnings
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache, wraps
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import TYPE_CHECKING, Any, TypeVar, cast

if TYPE_CHECKING:
    from importlib.abc import Loader

_Target = TypeVar("_Target", bound=Callable[..., Any])

#: The beginnings of our modules' names. Beside the client's wheel, ``adapters`` is a vendor's.
_PREFIXES = {"axis."}


@cache
def load_alias_table() -> dict[str, dict[str, Any]]:
    """Load the table that maps former names to current names.

    Its sections are ``modules``, ``names`` and ``errors``.
    """
    import tomllib
    from pathlib import Path

    return tomllib.loads(Path(__file__).with_name("_moved.toml").read_text(encoding="utf-8"))


def find_current_path(name: str) -> str:
    """Return the path that a module has now, however often it has been moved."""
    moved: dict[str, str] = load_alias_table()["modules"]
    former = name
    while former not in moved and "." in former:
        former = former.rpartition(".")[0]
    current = moved[former] + name.removeprefix(former) if former in moved else name
    # A module may have moved into a package that has taken over a former path.
    return current if current == name or _exists(current) else find_current_path(current)


def _exists(name: str) -> bool:
    """Return whether a module has this path, without importing anything below its top package."""
    top, *parts = name.split(".")
    folders = importlib.import_module(top).__path__
    paths = (os.path.join(folder, *parts) for folder in folders)  # noqa: PTH118
    return any(os.path.isfile(path + end) for path in paths for end in (".py", "/__init__.py"))  # noqa: PTH113


@cache
def _index_by_current_path(section: str, top: str) -> dict[str, dict[str, str]]:
    """Return a package's part of a section by current path. Its lines keep their former paths."""
    index: dict[str, dict[str, str]] = {}
    for path, names in load_alias_table()[section].items():
        if path.partition(".")[0] == top:
            index.setdefault(path if _exists(path) else find_current_path(path), {}).update(names)
    return index


def _get_former_attribute(module: ModuleType, name: str) -> object:
    """Look up a renamed module attribute by its former name.

    This function is installed as the ``__getattr__`` of each module.
    """
    path = module.__name__
    top = path.partition(".")[0]
    if not (name.startswith("_") or PathFinder.find_spec(name, vars(module).get("__path__", []))):
        if target := _index_by_current_path("names", top).get(path, {}).get(name):
            home, _, current = target.rpartition(":")
            home = home if _exists(home or path) else find_current_path(home)
            message = f"{path}.{name} has been renamed to {home or path}.{current}"
            warnings.warn(message, DeprecationWarning, stacklevel=3)
            return getattr(importlib.import_module(home or path), current)
        if code := _index_by_current_path("errors", top).get(path, {}).get(name):
            from axis.errors import get_error_class

            message = f"{path}.{name} has been replaced by AxisError with the code {code}"
            warnings.warn(message, DeprecationWarning, stacklevel=3)
            return get_error_class(code)
    raise AttributeError(f"module {path!r} has no attribute {name!r}", name=name, obj=module)


class _FormerNamesLoader(SourceFileLoader):
    """A module loader that keeps renamed attributes available under their former names."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        own = vars(module).get("__getattr__")

        def get_attribute(name: str) -> object:
            if own is not None:
                with suppress(AttributeError):
                    return own(name)
            return _get_former_attribute(module, name)

        vars(module)["__getattr__"] = get_attribute


class MovedModuleFinder:
    """An import finder that keeps moved modules importable under their former paths.

    It does not derive from ``importlib.abc``, whose import would slow down every command.
    """

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return the module spec for an axis module, or None for any other module."""
        if not fullname.startswith(tuple(_PREFIXES)):
            return None
        parent = fullname.rpartition(".")[0]
        # Below a former path, the file would be found and loaded a second time.
        if getattr(sys.modules.get(parent), "__name__", parent) == parent:
            spec = PathFinder.find_spec(fullname, path, target)
            # A folder that only holds stale bytecode has no origin.
            if spec is not None and spec.origin is not None:
                if type(spec.loader) is SourceFileLoader:
                    spec.loader = _FormerNamesLoader(fullname, spec.origin)
                return spec
        current = find_current_path(fullname)
        if current == fullname or not _exists(current):
            return None
        return ModuleSpec(fullname, cast("Loader", self), origin=current)

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        """Import the module from its new path and return it.

        The old and new paths therefore share the same class objects.
        """
        current = str(spec.origin)
        warnings.warn(
            f"{spec.name} has been renamed to {current}", DeprecationWarning, stacklevel=2
        )
        module = importlib.import_module(current)
        spec.loader_state = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        """Restore the module's original ``__spec__`` after the import system replaced it."""
        if module.__spec__ is not None:
            module.__spec__ = module.__spec__.loader_state


def keep_former_names(**renamed: str) -> Callable[[_Target], _Target]:
    """Let a function or class accept the former names of its arguments, given as ``former="new"``.

    A class also keeps them as attributes.
    """

    def rename(name: str) -> str:
        if name in renamed:
            message = f"{name} has been renamed to {renamed[name]}"
            warnings.warn(message, DeprecationWarning, stacklevel=3)
        return renamed.get(name, name)

    def forward(former: str) -> property:
        return property(
            lambda self: getattr(self, rename(former)),
            lambda self, value: setattr(self, rename(former), value),
        )

    def decorate(target: Any) -> Any:
        if isinstance(target, type):
            target.__init__ = decorate(target.__init__)  # type: ignore[misc]
            for former in renamed:
                setattr(target, former, forward(former))
            return target

        @wraps(target)
        def call(*args: Any, **keywords: Any) -> Any:
            for former in renamed.keys() & keywords.keys():
                keywords[rename(former)] = keywords.pop(former)
            return target(*args, **keywords)

        return call

    return decorate


def alias_package(alias: str, name: str) -> None:
    """Make a package and its modules available under a second name, without a warning."""
    import pkgutil

    package = sys.modules[alias] = importlib.import_module(name)
    for module in pkgutil.iter_modules(package.__path__):
        sys.modules[f"{alias}.{module.name}"] = importlib.import_module(f"{name}.{module.name}")
    install_aliases(alias)


def install_aliases(package: str = "axis") -> None:
    """Install the import hook for a package's moved modules ahead of Python's standard finders."""
    _PREFIXES.add(f"{package}.")
    if not any(isinstance(finder, MovedModuleFinder) for finder in sys.meta_path):
        sys.meta_path.insert(0, MovedModuleFinder())
