"""Read the files of ``deploy/cluster``, so that the cluster runs what operators install."""

from __future__ import annotations

import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from adapters.tools.chaos.errors import ClusterError

#: A link to ``deploy/cluster``, through which the files also become part of the wheel.
_FOLDER: Final = Path(__file__).with_name("cluster_files")


def read_shipped_file(name: str, replacements: Mapping[str, str]) -> str:
    """Return a shipped file with its example addresses, paths and secrets replaced.

    Raises:
        ClusterError: the file no longer contains one of the examples.
    """
    text = (_FOLDER / name).read_text("utf-8")
    for example, value in replacements.items():
        if example not in text:
            raise ClusterError(what=name, machine="m1", reason=f"{example} was not found")
        text = text.replace(example, value)
    return text


def find_haproxy() -> str:
    """Return the path of HAProxy.

    Raises:
        ClusterError: it is not installed.
    """
    path = shutil.which("haproxy") or shutil.which("haproxy", path="/usr/sbin:/usr/local/sbin")
    if path is None:
        raise ClusterError(what="HAProxy", machine="m1", reason="haproxy is not installed")
    return path
