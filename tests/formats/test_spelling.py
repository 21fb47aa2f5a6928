"""Vietnamese names are compared as people read them."""

from __future__ import annotations

from pathlib import Path

import pytest

from axis.formats.decoding import read_text
from axis.formats.spelling import (
    fold_diacritics,
    is_same_name,
    list_number_spellings,
    list_spelling_variants,
)

ETH = "\u00d0"


@pytest.mark.parametrize("letter", ["Đ", "đ", ETH, "\u00f0"])
def test_eth_is_read_as_d_with_stroke(letter: str) -> None:
    assert fold_diacritics(f"Xã {letter}ông Bến") == "xa dong ben"
    assert is_same_name(f"Xã {letter}ông Bến", "xã Đông Bến")
    assert not is_same_name(f"Xã {letter}ông Bến", "Xã Dông Bến")


def test_a_number_is_found_however_it_is_typed() -> None:
    for typed in ("12/QĐ-UBND", "số 12/qđ-ubnd", "12 / QĐ – UBND", "12/QD-UBND", "12/qd-ubnd"):
        assert "12/QĐ-UBND" in list_number_spellings(typed)
    assert "H1,2026/12/22,1/TTr-UBND" in list_number_spellings(" H1,2026/12/22,1/TTr-UBND ")
    assert len(list_number_spellings("1/" + "D" * 40)) < 20


def test_spellings_are_bounded() -> None:
    assert set(list_spelling_variants("1/QĐ")) == {"1/QĐ", "1/Qđ", f"1/Q{ETH}", "1/Q\u00f0"}
    assert list_spelling_variants("1/CV") == ("1/CV",)
    assert len(list_spelling_variants("Đ" * 4)) == 256
    mixed = f"{ETH}Đ" * 20
    assert set(list_spelling_variants(mixed)) == {
        mixed,
        *(letter * 40 for letter in "Đđ\u00d0\u00f0"),
    }


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_token_is_read_however_notepad_saved_it(tmp_path: Path, encoding: str) -> None:
    file = tmp_path / "token"
    file.write_bytes("axs_4f1c9a20b7d3\r\n".encode(encoding))
    assert read_text(file) == "axs_4f1c9a20b7d3"
