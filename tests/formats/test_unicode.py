"""Sorting long runs of marks beforehand does not change the result of normalisation."""

import random
import unicodedata

import pytest

from axis.formats.unicode import normalize_unicode

LETTERS = "aơế—ｅ각\u1100\u1161ｶ"
MARKS = "\u0301\u0323\u0302\u0344\u0f73\uff9e"


@pytest.mark.parametrize("form", ["NFC", "NFD", "NFKC"])
def test_the_result_is_that_of_the_standard_library(form):
    chance = random.Random(form)
    for _ in range(100):
        runs = (chance.choices(chance.choice((LETTERS, MARKS)), k=n) for n in range(0, 80, 7))
        text = "".join(map("".join, runs))
        assert normalize_unicode(form, text) == unicodedata.normalize(form, text)
