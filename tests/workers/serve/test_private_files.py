"""No other account of the machine reads what the axis writes."""

from __future__ import annotations

from pathlib import Path

import pytest

from adapters.agent.folders import AgentFolders
from axis.services.installation.key_files import replace_private_file
from axis.store.bodies import DiskBodyStore
from axis.store.engine import open_engine, transaction
from axis.store.tables import METADATA
from axis.workers.process import restrict_file_permissions


def _mode(path: Path) -> int:
    return path.stat().st_mode & 0o777


def test_a_new_database_is_for_its_owner_alone(tmp_path: Path) -> None:
    engine = open_engine(f"sqlite:///{tmp_path / 'axis.db'}")
    METADATA.create_all(engine)
    with transaction(engine):
        assert {_mode(path) for path in tmp_path.iterdir()} == {0o600}
        (tmp_path / "axis.db").chmod(0o644)  # as earlier versions made it
        (tmp_path / "axis.db-wal").chmod(0o644)
        other = open_engine(f"sqlite:///{tmp_path / 'axis.db'}")
        with other.connect():
            assert {_mode(path) for path in tmp_path.iterdir()} == {0o600}
        other.dispose()
    engine.dispose()


def test_contents_are_for_their_owner_alone(tmp_path: Path) -> None:
    (tmp_path / "bodies").mkdir(mode=0o755)
    DiskBodyStore(tmp_path / "bodies")
    assert _mode(tmp_path / "bodies") == 0o700


def test_documents_at_an_office_are_for_its_group_alone(tmp_path: Path) -> None:
    places = AgentFolders(tmp_path)
    places.inbox.mkdir(mode=0o755)  # as earlier versions made it
    places.outbox.mkdir()
    places.outbox.chmod(0o1777)  # where everybody is to put files
    places.prepare()
    modes = {path.name: _mode(path) for path in tmp_path.iterdir()}
    assert modes.pop("outbox") == 0o777
    assert modes.pop(".agent") == 0o700
    assert set(modes.values()) == {0o750}


@pytest.mark.parametrize(("mask", "mode"), [(0o077, 0o600), (0o027, 0o640)])
def test_a_process_opens_its_files_to_nobody_else(tmp_path: Path, mask: int, mode: int) -> None:
    restrict_file_permissions(mask)
    (tmp_path / "new").touch()
    assert _mode(tmp_path / "new") == mode


def test_a_secret_closes_a_file_that_was_open(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("old")
    assert _mode(tmp_path / "token") == 0o644
    replace_private_file(tmp_path / "token", b"new")
    assert (_mode(tmp_path / "token"), (tmp_path / "token").read_bytes()) == (0o600, b"new")
