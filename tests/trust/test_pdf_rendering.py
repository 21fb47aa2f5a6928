"""Verdicts on updated PDF files agree with what Poppler draws.

``PDF_SEEDS=0-199`` tries ten updated files for each of these seeds.
"""

import io
import os
import random
import shutil
import subprocess
import zlib
from decimal import Decimal

import pytest
from asn1crypto import x509
from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.incremental_writer import IncrementalPdfFileWriter
from pyhanko.pdf_utils.writer import PdfFileWriter
from pyhanko.sign import fields, signers
from pyhanko.sign.validation.dss import DocumentSecurityStore

from adapters.tools.signed_pdfs import sign_pdf
from tests.support.pdf_authority import Authority

pytestmark = pytest.mark.skipif(not shutil.which("pdftoppm"), reason="needs poppler-utils")

FIRST, LAST = map(int, os.environ.get("PDF_SEEDS", "0-11").split("-"))
#: Authors choose the names of resources, and some of these mean something elsewhere.
NAMES = ("Fm1", "Reference", "Metadata", "PieceInfo", "Annots", "Tabs", "LastModified", "N", "V")
WIDTH = Decimal("199.34997559")
SIGNATURE_STRIP = 20  #: the points at the bottom of a page in which later signatures appear


def to_pdf(value):
    """Convert Python values. A string that starts with a slash is a name."""
    match value:
        case generic.PdfObject():
            return value
        case dict():
            return generic.DictionaryObject({to_pdf(f"/{k}"): to_pdf(v) for k, v in value.items()})
        case list():
            return generic.ArrayObject(map(to_pdf, value))
        case bool():
            return generic.BooleanObject(value)
        case int():
            return generic.NumberObject(value)
        case str():
            return (
                generic.NameObject(value) if value[:1] == "/" else generic.TextStringObject(value)
            )
    return generic.FloatObject(str(value))


def stream(content, **entries):
    return generic.StreamObject(to_pdf(entries), stream_data=content.encode("latin-1"))


def form(content, **entries):
    return stream(content, Type="/XObject", Subtype="/Form", BBox=[0, 0, 200, 200], **entries)


class Document:
    """A generated file, and the objects that updates can change."""

    def __init__(self, rng):
        writer = PdfFileWriter(stream_xrefs=(is_packed := rng.random() < 0.5))
        container = writer.prepare_object_stream() if is_packed else None
        self.form_name, self.font_name, self.state_name = rng.choices(NAMES, k=3)
        self.refs = refs = {}

        def add(key, value, *, may_share=False):
            value = to_pdf(value)
            place = None if isinstance(value, generic.StreamObject) else container
            refs[key] = writer.add_object(value, obj_stream=place)
            return value if may_share and rng.random() < 0.5 else refs[key]

        font = add("font", {"Type": "/Font", "Subtype": "/Type1", "BaseFont": "/Helvetica"})
        fonts = add("fonts", {self.font_name: font}, may_share=True)
        text = f"BT /{self.font_name} 20 Tf 20 %d Td (%s) Tj ET"
        image = stream(
            "\x80",
            Subtype="/Image",
            Width=1,
            Height=1,
            BitsPerComponent=8,
            ColorSpace="/DeviceGray",
        )
        inner = {"Font": fonts, "XObject": {self.form_name: add("image", image)}}
        drawing = f"{text % (100, 'Pay 100')} 20 0 0 20 150 90 cm /{self.form_name} Do"
        forms = {self.form_name: add("form", form(drawing, Resources=inner))}
        resources = {
            "Font": fonts,
            "XObject": add("forms", forms, may_share=True),
            "ExtGState": {self.state_name: add("state", {"ca": 0.9})},
        }
        self.content = f"/{self.state_name} gs {text % (160, 'Decision')} /{self.form_name} Do"
        note = {"Subtype": "/Square", "Rect": [120, 40, 160, 70], "F": 4}
        add("look", form("0 0 200 200 re f"))
        annotations = [
            add(
                "note",
                note | {"AP": {"N": {self.form_name: refs["look"]}}, "AS": f"/{self.form_name}"},
            )
        ]
        if rng.random() < 0.5:
            field = {"Subtype": "/Widget", "FT": "/Tx", "T": "sum", "V": "100", "F": 4}
            annotations.append(add("field", field | {"Rect": [20, 40, 100, 70]}))
            defaults = {"DA": f"/{self.font_name} 14 Tf 0 g", "DR": {"Font": fonts}}
            writer.root["/AcroForm"] = add("acroform", {"Fields": [refs["field"]], **defaults})
        for number, content in enumerate((self.content, text % (160, "Annex"))):
            page = {"Type": "/Page", "MediaBox": [0, 0, WIDTH, 200], "Resources": resources}
            page["Contents"] = add(f"content{number}", stream(content))
            page |= {"Annots": add("annots", annotations, may_share=True)} if number == 0 else {}
            refs[f"page{number}"] = writer.insert_page(to_pdf(page))
        self.password = "" if rng.random() < 0.15 else None
        if self.password is not None:
            writer.encrypt("owner", "", pdf_mac=False)
        writer.write(written := io.BytesIO())
        self.data = written.getvalue()

    def open(self, pdf):
        writer = IncrementalPdfFileWriter(io.BytesIO(pdf), strict=False)
        if self.password is not None:
            writer.encrypt(self.password)
        return writer


class Update:
    """An incremental update. Methods that start with ``keep`` leave the pages as they are."""

    def __init__(self, document, pdf, rng):
        self.document, self.rng, self.writer = document, rng, document.open(pdf)
        self.page, self.catalog = self.edit("page0"), self.writer.root
        self.writer.update_root()

    def edit(self, key):
        reference = generic.Reference(self.document.refs[key].idnum, 0, self.writer)
        value = self.writer.get_object(reference)
        self.writer.objects[0, reference.idnum] = value
        return value

    def replace(self, key, value):
        self.writer.objects[0, self.document.refs[key].idnum] = to_pdf(value)

    def add(self, value):
        return self.writer.add_object(to_pdf(value))

    def annotate(self, **entries):
        self.page["/Annots"] = to_pdf([*list.__iter__(self.page["/Annots"]), self.add(entries)])

    def keep_information(self):
        self.writer.set_info(to_pdf({"Title": "Another title"}))

    def keep_metadata(self):
        owner = self.rng.choice((self.page, self.catalog))
        owner["/Metadata"] = self.add(stream("<x/>", Type="/Metadata", Subtype="/XML"))
        self.page["/PieceInfo"] = to_pdf({"Editor": {"LastModified": "D:20270101"}})

    def keep_rounded_size(self):
        self.page["/MediaBox"] = to_pdf([0, 0, round(WIDTH, self.rng.randint(2, 5)), 200])

    def keep_compressed_content(self):
        data = zlib.compress(self.document.content.encode())
        packed = generic.StreamObject(to_pdf({"Filter": "/FlateDecode"}), encoded_data=data)
        self.replace("content0", packed)

    def keep_wrapped_content(self):
        before = self.page["/Contents"]
        parts = (
            list(list.__iter__(before))
            if isinstance(before, list)
            else [self.page.raw_get("/Contents")]
        )
        self.page["/Contents"] = to_pdf([self.add(stream("q")), *parts, self.add(stream("Q"))])

    def keep_with_unused_font(self):
        self.edit("fonts")["/Unused"] = to_pdf({"Type": "/Font", "BaseFont": "/Courier"})

    def keep_with_hidden_note(self):
        self.annotate(Subtype="/Text", Rect=[20, 120, 60, 150], F=2)

    def keep_with_link(self):
        self.annotate(Subtype="/Link", Rect=[20, 120, 60, 150], Border=[0, 0, 0])

    def keep_with_empty_signature_field(self):
        self.annotate(Subtype="/Widget", FT="/Sig", T="later", Rect=[20, 120, 60, 150])

    def keep_in_deeper_tree(self):
        root = self.catalog["/Pages"]
        node = {"Type": "/Pages", "Kids": root["/Kids"], "Count": root["/Count"]}
        root["/Kids"] = to_pdf([self.add(node | {"Parent": self.catalog.raw_get("/Pages")})])
        self.writer.mark_update(self.catalog.raw_get("/Pages"))

    def change_content(self):
        self.replace("content0", stream(self.document.content.replace("Decision", "Draft")))

    def change_form(self):
        self.replace("form", form("20 90 90 30 re f"))

    def change_form_name(self):
        self.edit("forms")[f"/{self.document.form_name}"] = self.add(form("0 90 50 9 re f"))

    def change_form_matrix(self):
        self.edit("form")["/Matrix"] = to_pdf([1, 0, 0, 1, 0, self.rng.choice((0.001, 20))])

    def change_image(self):
        self.replace("image", generic.StreamObject(dict(self.edit("image")), stream_data=b"\x00"))

    def change_font(self):
        self.edit("font")["/BaseFont"] = to_pdf("/Courier-Bold")

    def change_encoding(self):
        self.edit("font")["/Encoding"] = to_pdf({"Differences": [49, "/nine"]})

    def change_opacity(self):
        self.edit("state")["/ca"] = to_pdf(0.1)

    def change_note(self):
        key, value = self.rng.choice((("/F", 2), ("/AS", "/Off"), ("/Rect", [9, 140, 99, 190])))
        self.edit("note")[key] = to_pdf(value)

    def change_note_appearance(self):
        self.replace("look", form("0 0 50 50 re f"))

    def change_by_new_note(self):
        subtype = self.rng.choice(("/Stamp", "/Widget", "/Link", "/Square"))
        cover = self.add(form("0 0 200 200 re f"))
        self.annotate(Subtype=subtype, Rect=[20, 90, 120, 130], F=4, AP={"N": cover})

    def change_field(self):
        if "field" in self.document.refs:
            self.edit("field")["/V"] = to_pdf("900")

    def change_field_defaults(self):
        if "field" in self.document.refs:
            self.edit("acroform")["/DA"] = to_pdf(f"/{self.document.font_name} 14 Tf 1 g")

    def change_size(self):
        key, value = self.rng.choice((("/CropBox", [0, 0, 99, 130]), ("/Rotate", 180)))
        self.page[key] = to_pdf(value)

    def change_page_order(self):
        root = self.catalog["/Pages"]
        root["/Kids"] = to_pdf(list(list.__iter__(root["/Kids"]))[::-1])
        self.writer.mark_update(self.catalog.raw_get("/Pages"))

    def change_layers(self):
        layer = self.add({"Type": "/OCG", "Name": "Sum"})
        self.catalog["/OCProperties"] = to_pdf({"OCGs": [layer], "D": {"OFF": [layer]}})
        self.edit("form")["/OC"] = layer


HARMLESS = [name for name in vars(Update) if name.startswith("keep")]
HARMFUL = [name for name in vars(Update) if name.startswith("change")]
#: After these, a further signature or validation data must leave the file valid.
NEUTRAL = {"keep_information", "keep_metadata", "keep_rounded_size", "keep_compressed_content"}


def render(pdf):
    """Return the size and the pixels of each page, without the strip for signatures."""
    output = subprocess.run(
        ["pdftoppm", "-r", "72", "-gray", "-"], input=pdf, capture_output=True, check=True
    ).stdout
    pages = []
    while output:
        _, size, _, output = output.split(b"\n", 3)
        width, height = map(int, size.split())
        pages.append((size, output[: width * (height - SIGNATURE_STRIP)]))
        output = output[width * height :]
    return pages


def finish(document, pdf, ending, authority):
    """Add what a file may get after its signature."""
    if ending == "signature":
        return sign_pdf(pdf, *authority.signer, box=(100, 2, 150, 15), password=document.password)
    if ending == "timestamp":
        stamper = signers.PdfTimeStamper(authority.stamper)
        return stamper.timestamp_pdf(document.open(pdf), "sha256").getvalue()
    if ending == "validation data":
        writer, certificate = document.open(pdf), x509.Certificate.load(authority.signer[1].der)
        DocumentSecurityStore.supply_dss_in_writer(writer, None, certs=[certificate])
        writer.write(written := io.BytesIO())
        return written.getvalue()
    return pdf


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    made = Authority(tmp_path_factory.mktemp("rendering") / "ca")
    made.stamper = made.timestamper(made.now)
    return made


@pytest.mark.slow_after(1)
@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
@pytest.mark.system
def test_the_verdict_agrees_with_the_rendered_pages(authority, seed):
    rng = random.Random(seed)
    document, level = Document(rng), rng.choice((None, None, *fields.MDPPerm))
    options = {"certify": True, "docmdp_permissions": level} if level else {}
    signed = sign_pdf(
        document.data, *authority.signer, box=(9, 2, 60, 15), password=document.password, **options
    )
    original, differing = render(signed), 0
    assert authority.reason(signed) == "pdf.valid"
    for number in range(10):
        names = rng.sample(HARMLESS, rng.randint(number % 3 == 0, 2))
        names += rng.sample(HARMFUL, rng.randint(1, 2)) if number % 3 else []
        update = Update(document, signed, rng)
        for name in names:
            getattr(update, name)()
        update.writer.write(written := io.BytesIO())
        endings = ["nothing", "timestamp", "validation data"]
        ending = rng.choice(endings + ["signature"] * (level is not fields.MDPPerm.NO_CHANGES))
        final = finish(document, written.getvalue(), ending, authority)
        report = authority.validate(final).report
        context = (names, ending, level, report.reason)
        assert report.reason != "pdf.unreadable", context
        if render(final) != original:
            differing += 1
            assert report.status != "valid", context
            assert not set(names) <= set(HARMLESS), context
        elif set(names) <= set(HARMLESS):
            assert report.status != "invalid", context
            assert report.status == "valid" or ending == "nothing" or set(names) - NEUTRAL, context
    assert differing


@pytest.mark.parametrize("name", ["change_form", "change_image", "change_encoding", "change_size"])
@pytest.mark.parametrize("seed", range(3))
def test_a_changed_page_is_invalid_under_any_resource_name(authority, name, seed):
    document = Document(rng := random.Random(seed))
    signed = sign_pdf(document.data, *authority.signer, password=document.password)
    getattr(update := Update(document, signed, rng), name)()
    update.writer.write(written := io.BytesIO())
    final = finish(document, written.getvalue(), "validation data", authority)
    assert authority.reason(final) == "pdf.modified-after-signing"


@pytest.mark.parametrize(
    ("level", "name", "reason"),
    [
        (fields.MDPPerm.FILL_FORMS, "change_field", "pdf.permitted-changes"),
        (fields.MDPPerm.ANNOTATE, "change_note", "pdf.permitted-changes"),
        (fields.MDPPerm.FILL_FORMS, "change_note", "pdf.modified-after-signing"),
        (fields.MDPPerm.ANNOTATE, "change_content", "pdf.modified-after-signing"),
        (fields.MDPPerm.NO_CHANGES, "change_field", "pdf.modified-after-signing"),
    ],
)
def test_a_certification_decides_which_changes_are_permitted(authority, level, name, reason):
    documents = (Document(random.Random(seed)) for seed in range(20))
    document = next(each for each in documents if "field" in each.refs and each.password is None)
    signed = sign_pdf(document.data, *authority.signer, certify=True, docmdp_permissions=level)
    getattr(update := Update(document, signed, random.Random(1)), name)()
    update.writer.write(written := io.BytesIO())
    assert authority.reason(written.getvalue()) == reason


def test_a_timestamp_cannot_bring_a_visible_widget(authority):
    document = next(d for s in range(9) if (d := Document(random.Random(s))).password is None)
    stamped = finish(document, sign_pdf(document.data, *authority.signer), "timestamp", authority)
    update = Update(document, stamped, random.Random(1))
    stamp = update.writer.prev.embedded_signatures[-1].sig_field.raw_get("/V")
    cover = {"N": update.add(form("0 0 200 200 re f"))}
    update.annotate(Subtype="/Widget", FT="/Sig", V=stamp, Rect=[20, 90, 120, 130], AP=cover)
    DocumentSecurityStore.supply_dss_in_writer(update.writer, None, certs=[])
    update.writer.write(written := io.BytesIO())
    assert render(written.getvalue()) != render(stamped)
    assert authority.validate(written.getvalue()).report.status == "invalid"
