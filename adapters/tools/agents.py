"""Set up the folder of an office agent for a test installation."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

import msgspec

from axis.services.ledger.signing import load_log_signer
from axis.settings import Settings


def write_agent_folder(
    settings: Settings,
    system_id: str,
    offices: Sequence[str],
    *,
    token: str,
    files: tuple[Path, Path],
    **agent_settings: object,
) -> Path:
    """Write the files that enrollment would produce, and return the agent's folder.

    ``files`` are the PEM files of the office's certificate and key.
    """
    home, authority = settings.path(f"agents/{system_id}"), settings.path("certs")
    (home / "keys").mkdir(parents=True)
    shutil.copy(files[0], home / "keys/office.pem")
    shutil.copy(files[1], home / "keys/office.key")
    (home / "keys/token").write_text(token, encoding="ascii")
    for name in ("anchors", "intermediates", "crls"):
        shutil.copytree(authority / name, home / "trust" / name)
    verifier = load_log_signer(settings, datetime.now(UTC).year).verifier
    (home / "trust/axis.vkey").write_text(f"{verifier}\n", encoding="utf-8")
    values = {"office": offices[0], "former": offices[1:], **agent_settings}
    (home / "agent.toml").write_bytes(msgspec.toml.encode(values))
    return home
