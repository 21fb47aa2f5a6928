"""Guessable passwords are refused in every spelling, and passphrases are accepted."""

from unicodedata import normalize

import pytest

from axis.services.accounts.passwords import generate_password, hash_password, verify_password
from axis.trust.password_rules import is_guessable_password

NAMES = ("vu.thi.quyen", "Sở Khoa học Mường Khương")
GUESSABLE = (
    *("123456789012", "aaaabbbbcccc", "qwertyuiopasdfghjkl", "1qaz@WSX3edc$RFV", "!@#$%^&*()_+"),
    *("Password@1234", "P@ssw0rd123456!", "matkhau123456", "Mật khẩu 123456", "Vietnam@2026"),
    *("Việt Nam@2026", "anh yêu em nhiều lắm", "Độc lập - Tự do - Hạnh phúc", " " * 12),
    *("Vinhphuc@123", "Kiên Giang@2027"),
    *("VuThiQuyen@1990", "muongkhuong@123", "matkhau123456" * 19, "a\n" * 20),
)
PASSPHRASES = ("con mèo đi ngủ", "another long password", "Quyên ngắm lá vàng ở Hà Nội")


@pytest.mark.parametrize("password", [*GUESSABLE, *PASSPHRASES])
def test_the_verdict_does_not_depend_on_case_or_keyboard(password):
    for spelling in (password, password.upper(), normalize("NFD", password)):
        assert is_guessable_password(spelling, NAMES) == (password in GUESSABLE)


def test_generated_passwords_satisfy_every_minimum_length():
    for length in range(12, 129):
        password = generate_password(length)
        assert len(password) >= length
        assert not is_guessable_password(password, NAMES)


def test_a_password_works_on_a_keyboard_that_composes_letters_differently():
    composed, decomposed = (normalize(form, PASSPHRASES[0]) for form in ("NFC", "NFD"))
    assert verify_password(hash_password(composed), decomposed)
    assert verify_password(hash_password(decomposed), composed)
