"""Forms and settings are read as people save them, or refused with the line and the cause."""

from __future__ import annotations

import json
import unicodedata
from datetime import date
from typing import Literal

import msgspec
import pytest

from axis.errors import AxisError
from axis.formats.forms import MAX_FORM_BYTES, read_form
from tests.support.cpu_time import QUICK, assert_bounded_cost


class Office(msgspec.Struct, forbid_unknown_fields=True):
    organ_id: str
    name: str = ""


class Letter(msgspec.Struct, forbid_unknown_fields=True):
    subject: str = ""
    number: str = ""
    date: str = ""
    recipients: list[Office | str] = []
    pages: int = 1
    scale: float = 1.0
    paper: bool = False
    kind: Literal["new", "recall"] = "new"
    office: Office | None = None
    off: tuple[date, ...] = ()
    mail_to: tuple[str, ...] = ()


SUBJECT = "V/v báo cáo tuần, ẫ đ Ư"
TOML = f'subject = "{SUBJECT}"\nnumber = "42"\nrecipients = ["H71", "H72"]\n'
JSON = json.dumps({"subject": SUBJECT, "number": "42", "recipients": ["H71", "H72"]}, indent=1)


def read(data: bytes | str) -> Letter:
    return read_form(Letter, data, code="settings.invalid", source="thu.toml")


def refused(data: bytes | str) -> AxisError:
    with pytest.raises(AxisError) as caught:
        read(data)
    assert caught.value.code == "settings.invalid"
    return caught.value


def windows_1258(text: str) -> bytes:
    """Return text as an old Notepad saves it: a letter that the code page lacks, then its tone."""
    data = b""
    for letter in text:
        try:
            data += letter.encode("cp1258")
        except UnicodeEncodeError:
            first, *marks = unicodedata.normalize("NFD", letter)
            tone = next(mark for mark in marks if mark in "\u0300\u0301\u0303\u0309\u0323")
            marks.remove(tone)
            data += unicodedata.normalize("NFC", first + "".join(marks)).encode("cp1258")
            data += tone.encode("cp1258")
    return data


@pytest.mark.parametrize("text", [TOML, JSON], ids=["toml", "json"])
@pytest.mark.parametrize(
    "saved",
    [
        str.encode,
        lambda text: text.encode("utf-8-sig"),
        lambda text: text.encode("utf-16"),
        lambda text: b"\xfe\xff" + text.encode("utf-16-be"),
        lambda text: text.encode("utf-16-le"),
        windows_1258,
        lambda text: text.replace("\n", "\r\n").encode("utf-16"),
        lambda text: text.replace("\n", "\r").encode(),
    ],
    ids=["utf-8", "bom", "unicode", "big-endian", "no-mark", "ansi", "crlf", "old-mac"],
)
def test_a_form_is_read_in_every_encoding_of_notepad(text, saved):
    assert read(saved(text)) == Letter(SUBJECT, "42", recipients=["H71", "H72"])


@pytest.mark.parametrize(
    "data",
    [
        b'subject = "C\xe9ng h\xdfa x\xb7 h\xe9i"\nrecipients = ["H71"]\nnumber = "\xd4"',
        "subject = “Cá»™ng hÃ²a xÃ£ há»™i”\nrecipients = H71\nnumber = ễ".encode(),
    ],
    ids=["TCVN3", "misread UTF-8"],
)
def test_text_of_an_old_font_or_misread_is_converted(data):
    assert read(data) == Letter("Cộng hòa xã hội", "ễ", recipients=["H71"])


def test_text_in_another_language_stays_as_it_is():
    assert read('subject = "Größe über Çà"').subject == "Größe über Çà"


@pytest.mark.parametrize(
    "data", [b'subject = "Vi\x81t"', f'subject = "{SUBJECT}'.encode() + b'\x92"']
)
def test_letters_of_an_unknown_encoding_are_named_and_not_guessed(data):
    assert refused(data).facts["problem"] == "form.encoding"


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("subject = “V/v báo cáo”", {"subject": "V/v báo cáo"}),
        ('subject = “V/v báo cáo"  # ghi chú', {"subject": "V/v báo cáo"}),
        ("subject = ‘V/v báo cáo’", {"subject": "V/v báo cáo"}),
        ("subject = “UBND xã M’Drắk”", {"subject": "UBND xã M’Drắk"}),
        ('subject = "V/v "Đề án 06" của xã"', {"subject": 'V/v "Đề án 06" của xã'}),
        ("subject = “V/v “Đề án 06””", {"subject": "V/v “Đề án 06”"}),
        (r'subject = "C:\Users\xa"', {"subject": r"C:\Users\xa"}),
        (r'subject = "D:\truc\new"', {"subject": r"D:\truc\new"}),
        (r'subject = "\\may\truc\new\"', {"subject": "\\\\may\\truc\\new\\"}),
        (r'subject = "D:\\truc\\new"', {"subject": r"D:\truc\new"}),
        (r'subject = "\\d+\\.\t"', {"subject": "\\d+\\.\t"}),
        ('subject = "V/v báo cáo\ntuần 3"', {"subject": "V/v báo cáo tuần 3"}),
        ('subject = "V/v báo cáo\nnumber = "1"', {"subject": "V/v báo cáo", "number": "1"}),
        ('; ghi chú\nsubject = "a"', {"subject": "a"}),
        ('```toml\nsubject = "a"\n```', {"subject": "a"}),
        ("number = 1.000", {"number": "1.000"}),
        ('pages = ""\nscale = 2,5', {"scale": 2.5}),
        ("paper = có", {"paper": True}),
        ("off = 2/9/2026; 01/01/2027", {"off": (date(2026, 9, 2), date(2027, 1, 1))}),
        (
            'off = ["từ 30/04/2026 đến 02/05/2026"]',
            {"off": (date(2026, 4, 30), date(2026, 5, 1), date(2026, 5, 2))},
        ),
        ('mail_to = ["a@b.vn; c@b.vn"]', {"mail_to": ("a@b.vn", "c@b.vn")}),
        ('mail_to = "Phòng A, B"', {"mail_to": ("Phòng A, B",)}),
        ("subject = V/v báo cáo", {"subject": "V/v báo cáo"}),
        ('subject: "V/v báo cáo"', {"subject": "V/v báo cáo"}),
        ('Subject = "V/v báo cáo"', {"subject": "V/v báo cáo"}),
        ('subject\u00a0=\u00a0"V/v báo cáo"', {"subject": "V/v báo cáo"}),
        ("number = 42", {"number": "42"}),
        ("number = 0042", {"number": "0042"}),
        ("number = 1.10", {"number": "1.10"}),
        ("date = 2025-07-01", {"date": "2025-07-01"}),
        ("date = 01/07/2025", {"date": "01/07/2025"}),
        ('recipients = "H71"', {"recipients": ["H71"]}),
        ("recipients = H71", {"recipients": ["H71"]}),
        ('recipients = "H71", "H72"', {"recipients": ["H71", "H72"]}),
        ("recipients = [“H71”, “H72”]", {"recipients": ["H71", "H72"]}),
        ("recipients = [\n  “H71”,\n  “H72”,\n]", {"recipients": ["H71", "H72"]}),
        ("recipients = [“H71”,\n  “H72”]", {"recipients": ["H71", "H72"]}),
        ("recipients = [H71; H72]", {"recipients": ["H71", "H72"]}),
        ('recipients = {organ_id = "H71"}', {"recipients": [Office("H71")]}),
        ('pages = "3"', {"pages": 3}),
        ("scale = 2.5", {"scale": 2.5}),
        ("paper = True", {"paper": True}),
        ('kind = "Recall"', {"kind": "recall"}),
    ],
)
def test_what_people_type_is_understood(line, expected):
    assert read(f'{line}\noffice = {{organ_id = "G71"}}\n') == Letter(
        **expected, office=Office("G71")
    )


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("{“subject”: “V/v báo cáo”, “recipients”: [“H71”]}", ("V/v báo cáo", "", ["H71"])),
        ("{\n“subject”: “V/v báo cáo”,\n“number”: 0042\n}", ("V/v báo cáo", "0042", [])),
        ('{"number": 1.10, "recipients": "H71"}', ("", "1.10", ["H71"])),
        ('{\n"subject": "a,]", // ghi chú\n"recipients": ["H71",],\n}', ("a,]", "", ["H71"])),
        ('{"subject": "http://a", "pages": null}', ("http://a", "", [])),
    ],
)
def test_json_from_a_word_processor_is_understood(text, expected):
    letter = read(text)
    assert (letter.subject, letter.number, letter.recipients) == expected


@pytest.mark.parametrize(
    ("text", "problem", "facts"),
    [
        ('number = "1"\nsubjct = "x"', "form.unknown-key", {"line": 2, "expected": "subject"}),
        ('[office]\norgan_id = "x"\nnam = "y"', "form.unknown-key", {"line": 3, "key": "nam"}),
        ('number = "1"\npages = "ba"', "form.wrong-value", {"line": 2, "got": "ba"}),
        ("pages = 1.000", "form.wrong-value", {"line": 1}),  # a thousand, or one
        ('off = ["30/02/2026"]', "form.wrong-value", {"expected": '"2026-01-31"'}),
        ('number = "1"\nkind = "old"', "form.wrong-value", {"expected": "new | recall"}),
        ('office = {name = "x"}', "form.missing-key", {"key": "office.organ_id"}),
        ('number = "1"\nnumber = "2"\npages = 2', "form.repeated-key", {"line": 2}),
        ('number = "1"\n\nKính gửi tỉnh', "form.line", {"line": 3, "start": "Kính"}),
        ('number = "1"\nsubject =\npages = 2', "form.line", {"line": 2, "start": "subject"}),
        ('{\n"number": "1"\n"pages": 2}', "form.line", {"line": 3, "start": "pages"}),
        ("pages = " + "[" * 50_000, "form.line", {}),
        ("pages = " + "9" * 5_000, "form.line", {"line": 1}),
        (" " * (MAX_FORM_BYTES + 1), "form.too-large", {}),
    ],
    ids=range(14),
)
def test_a_fault_is_named_with_its_line_and_without_words_of_a_parser(text, problem, facts):
    error = refused(text.encode())
    assert error.facts["problem"] == problem
    assert facts.items() <= error.facts.items()
    assert error.refusal.text("vi") != error.refusal.text("en")
    assert "thu.toml" in error.refusal.text("vi")


def test_letters_in_two_parts_and_unseen_ones_are_tidied_where_asked():
    text = unicodedata.normalize("NFD", 'subject = "UBND\u00a0xã\u200b Mẫu"')
    letter = read_form(Letter, text, code="settings.invalid", source="thu.toml", tidy=True)
    assert letter.subject == unicodedata.normalize("NFC", "UBND xã Mẫu")


def test_a_secret_in_a_faulty_line_is_not_shown():
    error = refused('subject = "amqp://axis:geheim@127.0.0.1/" /\n')
    assert "geheim" not in str(error.facts)


LARGE_FAULTY_FILES = {
    "no-equals-sign": lambda: "“a” “b”\n" * 100_000,
    "repeated-key": lambda: "pages = 1\n" * 90_000,
    "faults-after-comments": lambda: (
        "# valid\n" * 100_000 + "".join(f"a{number} = “b”\n" for number in range(5_000))
    ),
    "unclosed-quote": lambda: "subject = “a" + " " * 1_000_000 + "b",
    "only-quotes": lambda: "subject = " + '"' * 1_000_000,
    "only-commas": lambda: "{" + ", " * 500_000,
}


@pytest.mark.parametrize("name", LARGE_FAULTY_FILES)
def test_a_large_file_of_faulty_lines_is_refused_quickly(name):
    text = LARGE_FAULTY_FILES[name]()
    assert_bounded_cost(lambda: refused(text), max_ratio=3 * QUICK)


@pytest.mark.parametrize(
    "value",
    ['"' + "đ" * (128 * 1024 + 1) + '"', "[" + "1, " * 50_000 + "]", "[" * 17 + "]" * 17],
    ids=["characters", "items", "levels"],
)
def test_an_oversized_value_is_refused_with_its_key(value):
    with pytest.raises(AxisError) as refused:
        read_form(dict, f"subject = {value}", code="envelope.form-invalid", source="form.toml")
    facts = refused.value.refusal.facts
    assert (facts["problem"], facts["key"]) == ("form.value-too-large", "subject")
