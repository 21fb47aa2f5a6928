"""``axis init`` repairs key files that are open to its own group, and refuses any wider access."""

from __future__ import annotations

import os
import stat
from pathlib import Path

import pytest

from axis.errors import AxisError
from axis.services.installation.key_files import create_salt_key, read_key_file
from axis.settings import Settings
from axis.workers.serve.key_modes import repair_key_modes
from tests.support.kubernetes import apply_fs_group


@pytest.fixture
def key(tmp_path: Path) -> Path:
    create_salt_key(tmp_path / "salt.key")
    return tmp_path / "salt.key"


def test_a_key_is_usable_again_after_fs_group(key: Path) -> None:
    content, settings = read_key_file(key), Settings(home=str(key.parent))
    apply_fs_group(key.parent, os.getegid())
    assert repair_key_modes(settings) == [key]
    assert read_key_file(key) == content
    assert repair_key_modes(settings) == []


@pytest.mark.parametrize("mode", [0o644, 0o664, 0o602])
def test_a_key_that_is_open_to_everyone_is_refused_and_not_changed(key: Path, mode: int) -> None:
    key.chmod(mode)
    with pytest.raises(AxisError, match=r"^ledger\.key-open:"):
        repair_key_modes(Settings(home=str(key.parent)))
    assert stat.S_IMODE(key.stat().st_mode) == mode


def test_a_key_that_is_open_to_a_foreign_group_is_refused(
    key: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    key.chmod(0o640)
    monkeypatch.setattr(os, "getegid", lambda: key.stat().st_gid + 1)
    monkeypatch.setattr(os, "getgroups", list)
    with pytest.raises(AxisError, match=r"^ledger\.key-open:"):
        repair_key_modes(Settings(home=str(key.parent)))
