"""Create many active message types for a benchmark, as copies of the dossier type."""

from __future__ import annotations

from collections.abc import Mapping

from axis.envelope.types.check import read_payload
from axis.envelope.types.compose import wrap_payload
from axis.envelope.types.folder import get_bundled_type_folder, read_type_files
from axis.envelope.types.reader import MessageType
from axis.envelope.types.registry import TypeRegistry, TypeRegistryEntry, TypeVersionState


def build_type_registry(types: int, versions: int) -> TypeRegistry:
    """Build a message type registry for the benchmark.

    It contains the dossier type and renamed copies of it. Each copy has several versions.
    """
    entries = {("dossier", "1"): TypeRegistryEntry(TypeVersionState.ACTIVE, _load_dossier_files())}
    for number in range(types):
        for version in range(1, versions + 1):
            name = f"t{number}"
            entries[name, str(version)] = TypeRegistryEntry(
                TypeVersionState.ACTIVE, _copy_dossier_type(name, str(version))
            )
    return TypeRegistry(entries)


def build_dossier_package() -> bytes:
    """Return an unsigned package that contains a valid dossier."""
    files = _load_dossier_files()
    payload = files["examples/submission.xml"]
    read_payload(MessageType(files), payload)
    return wrap_payload(payload, "dossier", "1")


def _copy_dossier_type(name: str, version: str) -> Mapping[str, bytes]:
    old, new = b"urn:axis:type:dossier:1", f"urn:axis:type:{name}:{version}".encode()
    files = {file: data.replace(old, new) for file, data in _load_dossier_files().items()}
    rules = files["type.toml"].replace(b'type = "dossier"', f'type = "{name}"'.encode())
    files["type.toml"] = rules.replace(b'version = "1"', f'version = "{version}"'.encode())
    return files


def _load_dossier_files() -> dict[str, bytes]:
    return read_type_files(get_bundled_type_folder("dossier", "1"))
