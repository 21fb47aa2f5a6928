"""The definitions of all tables, which the migrations must reproduce.

There is one module for each group of tables. A module is loaded when it is used, and reading
``METADATA`` from this package loads them all.
"""

from __future__ import annotations

from importlib import import_module
from pkgutil import iter_modules
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from axis.store.tables.base import METADATA

__all__ = ["METADATA"]


def __getattr__(name: str) -> Any:
    if name != "METADATA":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    for module in iter_modules(__path__, f"{__name__}."):
        import_module(module.name)
    return import_module(f"{__name__}.base").add_deferred_indexes()
