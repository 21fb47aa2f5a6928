"""A note counts as a form only if it has a line for the recipients."""

from __future__ import annotations

import pytest

from adapters.agent.notes import NOTE_SUFFIX, is_note, sync_outbox_notes


def test_a_note_that_mentions_recipients_is_updated_and_removed(tmp_path):
    path = tmp_path / f"a.pdf{NOTE_SUFFIX}"
    sync_outbox_notes(tmp_path, {"a.pdf": b"Check the recipients."})
    sync_outbox_notes(tmp_path, {"a.pdf": b"Try again."})
    assert path.read_bytes() == b"Try again."
    sync_outbox_notes(tmp_path, {})
    assert not path.exists()


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_completed_form_is_not_a_note(tmp_path, encoding):
    path = tmp_path / f"a.pdf{NOTE_SUFFIX}"
    path.write_text('recipients = ["H41"]\n', encoding=encoding)
    assert not is_note(path)
