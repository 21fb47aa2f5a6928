"""Setup changes single settings, and keeps what an administrator has written."""

from __future__ import annotations

from axis.operations.setup import settings_file
from axis.settings import parse_settings


def test_publication_is_switched_without_other_changes(tmp_path, monkeypatch):
    text = '# Nghệ An\n[gateway]\nport = 8041  # behind nginx\n\n[backup]\npath = "/srv/backup"\n'
    (config := tmp_path / "axis.toml").write_text(text)
    monkeypatch.setattr(settings_file, "CONFIG", config)
    monkeypatch.setattr(settings_file, "_save", config.write_bytes)  # it needs the account `axis`
    for wanted in (True, True, False):
        settings_file.save_ledger_publication(is_published=wanted)
        assert parse_settings(config.read_bytes(), {}, source="").gateway.publish_ledger is wanted
    assert config.read_text().replace("publish_ledger = false\n", "") == text
