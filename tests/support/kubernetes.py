"""Imitate the changes that the kubelet makes to a pod's environment and volumes."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path


def build_service_variables(name: str, address: str, ports: Mapping[str, int]) -> dict[str, str]:
    """Return the variables that pods get for a Service with the given named TCP ports."""
    first = next(iter(ports.values()))
    values = {
        "SERVICE_HOST": address,
        "SERVICE_PORT": str(first),
        "PORT": f"tcp://{address}:{first}",
    }
    for port_name, port in ports.items():
        values |= {
            f"SERVICE_PORT_{port_name}": str(port),
            f"PORT_{port}_TCP": f"tcp://{address}:{port}",
            f"PORT_{port}_TCP_PROTO": "tcp",
            f"PORT_{port}_TCP_PORT": str(port),
            f"PORT_{port}_TCP_ADDR": address,
        }
    return {f"{name}_{key}".upper().replace("-", "_"): value for key, value in values.items()}


def apply_fs_group(volume: Path, group: int) -> None:
    """Give a group read and write access to everything in a volume, as ``fsGroup`` does."""
    for path in (volume, *volume.rglob("*")):
        if not path.is_symlink():
            os.chown(path, -1, group)
            path.chmod(path.stat().st_mode | (0o2770 if path.is_dir() else 0o660))
