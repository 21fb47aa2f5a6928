"""A wrong PIN is tried only once, and a lost session is opened again; with SoftHSM2."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from axis.errors import AxisError
from axis.trust.errors import TokenUnavailableError
from axis.trust.token import TokenKey, _TokenConnection, open_token_key
from tests.support.paths import CHECKOUT
from tests.support.softhsm import (
    KIND,
    PIN,
    Token,
    close_sessions,
    count_failed_login,
    find_slot,
    token,
)

__all__ = ["token"]
OPEN_KEY = """
import sys
from pathlib import Path
from axis.trust.token import open_token_key
module, token, pin, state = sys.argv[1:]
open_token_key(Path(module), token=token, label="x", pin_file=Path(pin), state_folder=Path(state))
"""


def find_problem(token: Token, key: TokenKey | None = None) -> object:
    with pytest.raises(TokenUnavailableError) as caught:
        key.sign(b"data") if key else token.open(KIND)
    return caught.value.facts.get("problem")


def assert_signs(key: TokenKey) -> None:
    public: Any = key.public
    public.verify(key.sign(b"data"), b"data")


def test_a_wrong_pin_is_not_tried_again_until_it_changes(fresh: Token) -> None:
    fresh.pin.write_text("000000")
    assert (find_problem(fresh), count_failed_login(fresh)) == ("key.pin-wrong", True)
    fresh.pin.write_text("000000\r\n")  # saved again
    assert (find_problem(fresh), count_failed_login(fresh)) == ("key.pin-wrong", False)
    fresh.pin.write_text("111111")
    assert (find_problem(fresh), count_failed_login(fresh)) == ("key.pin-wrong", True)
    fresh.pin.write_text("000000")
    assert (find_problem(fresh), count_failed_login(fresh)) == ("key.pin-wrong", False)
    record = fresh.pin.with_name("pin.rejected")
    assert record.stat().st_mode & 0o077 == 0
    assert "000000" not in record.read_text().split()
    fresh.pin.write_text(PIN)
    assert_signs(fresh.open(KIND))
    assert not record.exists()


def test_another_process_does_not_try_it_either_if_only_the_state_folder_has_the_record(
    fresh: Token, tmp_path: Path
) -> None:
    state = tmp_path / "state"
    state.mkdir()
    fresh.pin.write_text("000000")
    with pytest.raises(AxisError):
        open_token_key(
            fresh.module, token=fresh.label, label="x", pin_file=fresh.pin, state_folder=state
        )
    assert count_failed_login(fresh)
    fresh.pin.with_name("pin.rejected").unlink()  # as if that folder were read-only
    words = [sys.executable, "-c", OPEN_KEY, fresh.module, fresh.label, fresh.pin, state]
    done = subprocess.run(words, cwd=CHECKOUT, capture_output=True, text=True, check=False)
    assert "key.token-unavailable" in done.stderr
    assert not count_failed_login(fresh)


@pytest.mark.parametrize(
    ("flag", "problem"),
    [("USER_PIN_FINAL_TRY", "key.pin-at-risk"), ("USER_PIN_LOCKED", "key.pin-locked")],
)
def test_no_login_is_tried_on_a_token_that_is_or_could_be_locked(
    fresh: Token, monkeypatch: pytest.MonkeyPatch, flag: str, problem: str
) -> None:
    from pkcs11 import TokenFlag

    # SoftHSM never sets these flags, so they are added to what it reports.
    real = find_slot(fresh)
    flagged = SimpleNamespace(
        serial=real.serial, open=real.open, flags=real.flags | TokenFlag[flag]
    )
    flagged.slot = SimpleNamespace(get_token=lambda: flagged)
    monkeypatch.setattr(_TokenConnection, "_find_token", lambda _: flagged)
    fresh.pin.write_text("000000")
    assert (find_problem(fresh), count_failed_login(fresh)) == (problem, False)


def test_a_lost_session_is_opened_again_but_not_with_a_wrong_pin(fresh: Token) -> None:
    key = fresh.open(KIND)
    close_sessions(fresh)
    assert_signs(key)
    close_sessions(fresh)
    fresh.pin.write_text("000000")
    assert (find_problem(fresh, key), count_failed_login(fresh)) == ("key.pin-wrong", True)
    assert (find_problem(fresh, key), count_failed_login(fresh)) == ("key.pin-wrong", False)
    fresh.pin.write_text(PIN)
    assert_signs(key)


@pytest.mark.disk
def test_a_token_signs_again_after_it_was_unplugged(
    token: Token, fresh: Token, tmp_path: Path
) -> None:
    import pkcs11

    key = fresh.open(KIND)
    files = (token.folder / "tokens").glob("*/token.object")
    (folder,) = (file.parent for file in files if fresh.label.encode() in file.read_bytes())
    folder.rename(tmp_path / "unplugged")
    pkcs11.lib(str(token.module)).reinitialize()
    assert find_problem(fresh, key) == "key.token-absent"
    (tmp_path / "unplugged").rename(folder)
    assert_signs(key)
