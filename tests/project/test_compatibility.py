"""Programs that import from the paths of an earlier version keep working."""

from __future__ import annotations

import importlib
import subprocess
import sys
import warnings

import pytest

from axis._moved import MOVED
from tests.support.paths import CHECKOUT


@pytest.mark.parametrize("old", MOVED)
def test_an_old_path_gives_the_module_and_names_the_new_path(old):
    sys.modules.pop(old, None)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        module = importlib.import_module(old)
    assert str(caught[-1].message) == f"{old} is now {MOVED[old]}"
    assert caught[-1].category is DeprecationWarning
    assert module is importlib.import_module(MOVED[old])
    assert module.__spec__.name == MOVED[old]


@pytest.mark.parametrize("first", ["axis.types.compose", "axis.envelope.types.compose"])
def test_both_paths_give_the_same_class_in_either_order(first):
    code = (
        f"import {first}, pickle\n"
        "from axis.types.registry import TypeRegistry as old\n"
        "from axis.envelope.types.registry import TypeRegistry as new\n"
        "assert old is new\n"
        "assert pickle.loads(pickle.dumps(old)) is new\n"
    )
    subprocess.run([sys.executable, "-c", code], cwd=CHECKOUT, check=True)


def test_a_path_that_never_existed_is_not_found():
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("axis.types.nothing")
