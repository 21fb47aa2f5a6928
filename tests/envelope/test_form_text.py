"""A package has the text and the dates that its form was given, or the form is refused."""

import json
from datetime import UTC, date, datetime, timedelta, timezone
from random import Random

import pytest

from axis.envelope.composing import compose_package
from axis.envelope.dates import parse_date
from axis.envelope.form import PackageForm, describe_repairs, parse_form
from axis.envelope.limits import DEFAULT_LIMITS
from axis.errors import AxisError
from tests.support.random_text import compose_letters, make_text, read_element

NOW = datetime(2026, 1, 10, tzinfo=UTC)
USUAL = {"sender": "G22", "recipients": ["H41"], "number": "1/CV", "subject": "A", "signer": "B"}


def to_toml(fields) -> bytes:
    lines = (f"{key} = {json.dumps(value, ensure_ascii=False)}" for key, value in fields.items())
    return "\r\n".join(lines).encode()


def compose(data, overrides=None, repairs=None) -> bytes:
    form = parse_form(data, overrides or {}, source="form", defaults=USUAL, repairs=repairs)
    return compose_package(form, [], DEFAULT_LIMITS, now=NOW)


def refuse(**fields):
    with pytest.raises(AxisError) as caught:
        compose(json.dumps(fields))
    return caught.value.facts


WAYS = {
    "toml": lambda fields: (to_toml(fields), {}),
    "json": lambda fields: (json.dumps(fields, ensure_ascii=False).encode("utf-16"), {}),
    "escaped-json": lambda fields: (json.dumps(fields), {}),
    "options": lambda fields: (b"", fields),
}


@pytest.mark.parametrize("way", WAYS)
def test_correct_unicode_is_only_normalised(way):
    chance = Random(way)
    for _ in range(250):
        fields = {"subject": make_text(chance), "signer": make_text(chance)}
        fields["content"] = f"I:\n{make_text(chance)}"
        package = compose(*WAYS[way](fields), repairs := [])
        read = [read_element(package, name) for name in ("Subject", "FullName", "Content")]
        assert (read, repairs) == (list(map(compose_letters, fields.values())), [])


@pytest.mark.parametrize(
    "text", ["Céng hßa x· héi", "a\u00a0b\u200b  c\u2028d", 'A:"x"', "D:\\new"]
)
@pytest.mark.parametrize("way", ["json", "escaped-json", "options"])
def test_json_and_options_are_never_converted(way, text):
    assert read_element(compose(*WAYS[way]({"subject": text})), "Subject") == text


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252"])
@pytest.mark.parametrize("quotes", ['"{}"', "“{}”"])
@pytest.mark.parametrize(
    "written",
    ["V/v söa ch÷a tr\u00adêng häc", "V/v söûa chöõa tröôøng hoïc"],
    ids=["TCVN3", "VNI"],
)
def test_a_legacy_font_is_converted_and_reported(written, quotes, encoding):
    data = f'subject = {quotes.format(written)}\ncontent = "120 × 60"\nsigner = "Hà"'.encode(
        encoding
    )
    package = compose(
        data + (b"" if encoding != "utf-8" else '\nplace = "Phó Mẫu"'.encode()), {}, repairs := []
    )
    assert read_element(package, "Subject") == "V/v sửa chữa trường học"
    assert ("subject", written, "V/v sửa chữa trường học") in repairs
    if encoding == "utf-8":  # this file also has Unicode text
        read = [read_element(package, name) for name in ("Content", "FullName", "Place")]
        assert read == ["120 × 60", "Hà", "Phó Mẫu"]


@pytest.mark.parametrize(
    ("subject", "signer", "problem"),
    [
        ("B¸o c¸o th¸ng 11 Kr«ng P¾k", "Y Thanh Niª K®¨m", "form.legacy-font"),
        ("V/v phoøng Covid Kroâng", "Y Nieâ Kñaêm Ñuh", "form.legacy-font"),
        ("V/v ?? ngh? h? tr?", "A", "form.letters-lost"),
        ("A", "Lê Th? Hà", "form.letters-lost"),
    ],
)
def test_garbled_text_without_a_certain_repair_is_refused(subject, signer, problem):
    with pytest.raises(AxisError) as caught:
        compose(to_toml({"subject": subject, "signer": signer}))
    assert caught.value.facts["problem"] == problem


@pytest.mark.parametrize(
    "subject", ["Xem dichvucong.gov.vn/tthc?ma=12", "Ai? Khi nào?", "Loïc Lê", 'V/v "Xanh" #2 A']
)
def test_unusual_text_in_a_typed_form_is_kept(subject):
    package = compose(f'subject = "{subject}"\nsigner = "Đỗ"\nto_places = "a@b.vn, c@d.vn"')
    assert read_element(package, "Subject") == subject
    assert read_element(package, "ToPlaces/{*}Place") == "a@b.vn, c@d.vn"


def test_a_symbol_in_a_windows_code_page_is_not_taken_for_a_legacy_font():
    data = 'subject = "mua bàn ghê\u0301 120 × 60"'.encode("cp1258")
    assert read_element(compose(data), "Subject") == "mua bàn ghế 120 × 60"


@pytest.mark.parametrize("data", [json.dumps({"content": "một\vhai"}), 'content = """một\vhai"""'])
def test_a_line_break_from_word_becomes_a_space_and_is_reported(data):
    package = compose(data, {}, repairs := [])
    assert read_element(package, "Content") == "một hai"
    (warning,) = describe_repairs(repairs)
    assert (warning.code, warning.facts["key"]) == ("form.repaired", "content")
    assert refuse(content="một\x1bhai")["problem"] == "form.character"


@pytest.mark.parametrize("key", sorted({*PackageForm.__struct_fields__} - {"number"}))
def test_every_refusal_names_its_field(key):
    refusals = []
    for value in ("x" * 20_000, "\x1b", "\ud83d", -1, 10**12, True, {"a": 1}, [None], ["\0"]):
        try:
            compose(json.dumps({key: value} | ({"about": [{}]} if key == "status_code" else {})))
        except AxisError as error:
            refusals.append(error.facts)
    assert refusals
    assert all(key in each["key"] or each["problem"] == "form.unknown-key" for each in refusals)


def test_an_instant_is_dated_in_vietnam():
    chance = Random(7)
    for _ in range(300):
        seconds = chance.randrange(1_600_000_000, 1_760_000_000)
        expected = date(1970, 1, 1) + timedelta((seconds + 7 * 3600) // 86400)
        zone = timezone(timedelta(minutes=chance.choice([0, 0, 420, -300, 330, 840])))
        at = datetime.fromtimestamp(seconds, zone)
        text = at.isoformat(chance.choice("T "), chance.choice(["seconds", "milliseconds"]))
        text = text.replace("+00:00", "Z")
        assert parse_date(text).date == expected
        written = (json.dumps({"date": text}), f"date = {text}", f'date = "{text}[Asia/Saigon]"')
        package = compose(chance.choice(written))
        assert read_element(package, "PromulgationDate") == f"{expected:%Y/%m/%d}"


@pytest.mark.parametrize(
    "text",
    [
        "0001-01-01T00:00:00",
        "0001-01-01T00:00:00+07:00",
        "1753-01-01",
        "30/12/1899",
        "1970-01-01T00:00:00Z",
        "9999-12-31T23:59:59-05:00",
    ],
)
def test_a_date_that_was_never_set_is_refused_with_its_field(text):
    for key, fields in (
        ("date", {"date": text}),
        ("due_date", {"dueDate": text}),
        ("about.promulgation_date", {"about": [{"code": "1/CV", "promulgation_date": text}]}),
    ):
        assert {"problem": "form.implausible-date", "key": key}.items() <= refuse(**fields).items()


def test_mistyped_years_are_refused_but_a_misdated_document_can_be_recalled():
    assert refuse(date="26/12/01")["problem"] == "form.implausible-date"
    assert refuse(date="1/2/2026 12:00:00 AM")["problem"] == "form.date"
    assert refuse(date="10/01/2027")["problem"] == "form.implausible-date"
    assert refuse(date="10/01/2026", due_date="20/01/2025")["problem"] == "form.early-due-date"
    assert refuse(type="update", due_date="0001-01-01")["problem"] == "form.implausible-date"
    about = {"document_id": "G22,0001/01/01,1/CV", "promulgation_date": "0001-01-01"}
    for kind in ("recall", "update"):
        fields = {
            "type": kind,
            "reason": "x",
            "about": [about],
            "date": "0001-01-01",
            "due_date": "",
        }
        assert read_element(compose(json.dumps(fields)), "PromulgationDate") == "0001/01/01"
