"""A list of names means the same with every usual separator."""

import pytest

from axis.formats.lists import split_document_names, split_names

SEPARATORS = [",", ", ", " ,", ";", "; ", " ", "\t", "\n", "\r\n", "\r", " | ", " và ", ",\r\n"]
NUMBERS = ["15/BC-UBND", "77/2026/QĐ-TTg", "6f1f7a8e-35b0-4d0c-9c0a-5f7b1f6f3a10"]


@pytest.mark.parametrize("separator", SEPARATORS)
@pytest.mark.parametrize("frame", ["{}", "\ufeff{}\r\n", "{}.", '"{}"'])
def test_numbers_and_codes_are_split_whether_or_not_the_shell_has_split_them(separator, frame):
    text, codes = frame.format(separator.join(NUMBERS)), ["H41.1", "000.00.00.G22"]
    assert split_document_names([text]) == split_document_names(text.split(" ")) == NUMBERS
    assert split_names([frame.format(separator.join(codes))]) == codes


@pytest.mark.parametrize(
    "text",
    [
        "000.00.00.G22,2015/09/30,7816/VPCP-TTĐT",
        "15/BC-UBND 04/01/2027",
        "Công văn số 15/BC-UBND, 16/BC-UBND",
        "15/BC - UBND",
        "",
    ],
)
def test_a_name_or_a_citation_stays_one_text(text):
    assert split_document_names([text]) == split_document_names(text.split()) == [text]
