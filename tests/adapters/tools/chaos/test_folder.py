"""The chaos commands delete only the folders that they created."""

from __future__ import annotations

import click
import pytest

from adapters.tools.chaos.command import prepare_test_folder


def test_a_folder_with_other_files_is_refused(tmp_path):
    (tmp_path / "report.txt").touch()
    with pytest.raises(click.UsageError):
        prepare_test_folder(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["report.txt"]


def test_the_data_of_an_earlier_run_is_deleted(tmp_path):
    prepare_test_folder(tmp_path)
    (tmp_path / "data").touch()
    prepare_test_folder(tmp_path)
    assert not (tmp_path / "data").exists()
