"""Write signed PDF files in unusual forms, and change their structure without changing content."""

from __future__ import annotations

import base64
import hashlib
import io
import re
import zlib

from asn1crypto import algos, cms, x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding
from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.reader import PdfFileReader

from axis.trust.der import encode_element, read_children, read_content

RSA, SHA1_RSA, SHA256_RSA = (bytes.fromhex(f"06092a864886f70d0101{n:02x}") for n in (1, 5, 11))
PSS_PARAMETERS = algos.RSASSAPSSParams({"hash_algorithm": {"algorithm": "sha256"}}).dump()
SIGNATURE = (
    b"<</Type/Sig/Filter/Adobe.PPKLite/SubFilter/adbe.pkcs7.detached"
    b"/ByteRange [%s]/Contents <%s>>>" % (b"*" * 40, b"0" * 6000)
)
FIELD = b"<</Subtype/Widget/FT/Sig/T(S)/F 4/Rect[9 9 40 30]/AP<</N 8 0 R>>/P 3 0 R/V %s>>"


def write_stream(data, entries=b""):
    return b"<<%s/Length %d>>\nstream\n%s\nendstream" % (entries, len(data), data)


#: A page with text, an image and a form.
UNSIGNED = {
    1: b"<</Type/Catalog/Pages 2 0 R>>",
    2: b"<</Type/Pages/Kids[3 0 R]/Count 1/MediaBox[0 0 200 200]>>",
    3: b"<</Type/Page/Parent 2 0 R/Contents 4 0 R/Annots[6 0 R]"
    b"/Resources<</Font<</F1 5 0 R>>/XObject<</Im 9 0 R/Fm 8 0 R>>>>>>",
    4: write_stream(b"BT /F1 20 Tf 20 160 Td (Pay 100) Tj ET /Fm Do 20 0 0 20 90 90 cm /Im Do"),
    5: b"<</Type/Font/Subtype/Type1/BaseFont/Helvetica/Encoding/WinAnsiEncoding>>",
    6: b"<</Subtype/Square/Rect[120 40 160 70]/F 4/C[1 0 0]>>",
    8: write_stream(b"0 0 5 5 re f", b"/Subtype/Form/BBox[0 0 9 9]"),
    9: write_stream(
        b"\x80", b"/Subtype/Image/Width 1/Height 1/BitsPerComponent 8/ColorSpace/DeviceGray"
    ),
}
INDIRECT = UNSIGNED | {
    1: b"<</Type/Catalog/Pages 2 0 R/AcroForm<</Fields[6 0 R]/SigFlags 3>>>>",
    6: FIELD % b"7 0 R",
    7: SIGNATURE,
}
DIRECT = INDIRECT | {6: FIELD % SIGNATURE, 7: b"null"}


def write_revision(objects, before=b"%PDF-1.7\n", *, form="table", trailer=b"/Root 1 0 R", size=0):
    """Append objects and a ``table``, a ``stream``, or a stream with ``packed`` objects."""
    size = max(size, max(objects) + 1)
    objects, rows, data = dict(objects), {}, before
    if previous := re.findall(rb"startxref\s+(\d+)", before):
        trailer += b"/Prev " + previous[-1]
    if form == "packed":
        index, body = b"", b""
        for number, text in list(objects.items()):
            if not text.endswith(b"endstream") and b"*" * 40 not in text:
                rows[number] = 2, size, len(rows)
                index, body = index + b"%d %d " % (number, len(body)), body + text + b"\n"
                del objects[number]
        entries = b"/Type/ObjStm/N %d/First %d/Filter/FlateDecode" % (len(rows), len(index))
        objects[size] = write_stream(zlib.compress(index + body), entries)
    for number, text in objects.items():
        rows[number] = 1, len(data), 0
        data += b"%d 0 obj\n%s\nendobj\n" % (number, text)
    trailer += b"/Size %d" % (size + 2)
    if form == "table":
        lines = b"".join(b"%d 1\n%010d 00000 n \n" % (n, rows[n][1]) for n in sorted(rows))
        table = b"xref\n0 1\n0000000000 65535 f \n%strailer\n<<%s>>" % (lines, trailer)
    else:
        rows[size + 1] = 1, len(data), 0
        listed = [rows[number] for number in sorted(rows)]
        lines = b"".join(bytes([a]) + b.to_bytes(4) + c.to_bytes(2) for a, b, c in listed)
        index = b" ".join(b"%d 1" % number for number in sorted(rows))
        entries = b"/Type/XRef/W[1 4 2]/Index[%s]%s" % (index, trailer)
        table = b"%d 0 obj\n%s\nendobj" % (size + 1, write_stream(lines, entries))
    return data + table + b"\nstartxref\n%d\n%%%%EOF\n" % len(data)


def sign_placeholder(pdf, key, certificate, *, ranges=lambda *numbers: numbers):
    """Fill in the last ``SIGNATURE`` with an RSA key. ``ranges`` may change its byte range."""
    gap = pdf.rindex(b"<" + b"0" * 6000)
    numbers = ranges(0, gap, gap + 6002, len(pdf) - gap - 6002)
    pdf = pdf.replace(b"*" * 40, " ".join(map(str, numbers)).encode().ljust(40))
    covered = (pdf[at : at + size] for at, size in zip(numbers[::2], numbers[1::2], strict=True))
    digest = hashlib.sha256(b"".join(covered)).digest()
    attributes = cms.CMSAttributes(
        [
            {"type": "content_type", "values": ["data"]},
            {"type": "message_digest", "values": [digest]},
        ]
    )
    parsed = x509.Certificate.load(certificate.der)
    name = {"issuer": parsed.issuer, "serial_number": parsed.serial_number}
    signer = {
        "version": "v1",
        "sid": {"issuer_and_serial_number": name},
        "digest_algorithm": {"algorithm": "sha256"},
        "signed_attrs": attributes,
        "signature_algorithm": {"algorithm": "rsassa_pkcs1v15"},
        "signature": key.sign(attributes.dump(), padding.PKCS1v15(), hashes.SHA256()),
    }
    content = {
        "version": "v1",
        "digest_algorithms": [{"algorithm": "sha256"}],
        "encap_content_info": {"content_type": "data"},
        "certificates": [parsed],
        "signer_infos": [signer],
    }
    value = cms.ContentInfo({"content_type": "signed_data", "content": content}).dump()
    return pdf[: gap + 1] + value.hex().encode().ljust(6000, b"0") + pdf[gap + 6001 :]


#: Places in CMS data, as the indexes of nested elements.
SIGNED_DATA = (1, 0)
SIGNER = (*SIGNED_DATA, -1, 0)
DIGEST_ALGORITHM, ATTRIBUTES, ALGORITHM, VALUE = ((*SIGNER, index) for index in (2, 3, 4, 5))


def change_cms(pdf, path, change):
    """Replace one element of the last signature's CMS data, which no signature covers."""

    def replace(element, path):
        if not path:
            return change(element)
        children = read_children(element)
        children[path[0]] = replace(children[path[0]], path[1:])
        return encode_element(element[0], *children)

    *_, last = re.finditer(rb"/Contents\s*<(30[0-9A-Fa-f]{999,})>", pdf)
    gap, rest = last.span(1)
    old = bytes.fromhex(pdf[gap:rest].decode())
    new = replace(cms.ContentInfo.load(old).dump(), path)
    digits = new.hex().encode().ljust(rest - gap, b"0")
    return pdf[:gap] + digits + pdf[rest:] if len(digits) == rest - gap else pdf


def set_algorithm(*parts):
    return lambda _: encode_element(0x30, *parts)


def make_indefinite(element):
    return bytes([element[0], 0x80]) + read_content(element) + b"\0\0"


def make_long(element):
    content = read_content(element)
    return bytes([element[0], 0x84]) + len(content).to_bytes(4) + content


CMS_CHANGES = [
    *(
        (path, form)
        for path in ((), SIGNED_DATA, SIGNER, ATTRIBUTES, (*ATTRIBUTES, 0), ALGORITHM)
        for form in (make_indefinite, make_long)
    ),
    *(
        (ALGORITHM, set_algorithm(name, value))
        for name in (RSA, SHA256_RSA, SHA1_RSA)
        for value in (b"", b"\x30\0", PSS_PARAMETERS)
    ),
    (DIGEST_ALGORITHM, lambda old: encode_element(0x30, read_children(old)[0])),
    (DIGEST_ALGORITHM, lambda old: encode_element(0x30, read_children(old)[0], b"\x30\0")),
    (DIGEST_ALGORITHM, set_algorithm(SHA256_RSA)),
    (VALUE, lambda old: b"\x24\x80" + old + b"\0\0"),
    (SIGNER, lambda old: old * 2),
    ((*SIGNED_DATA, 3, 0), lambda old: old * 2),
]
_FILTERS = {
    "/FlateDecode": zlib.compress,
    "/ASCIIHexDecode": lambda data: data.hex().encode() + b">",
    "/ASCII85Decode": lambda data: base64.a85encode(data) + b"~>",
    "/RunLengthDecode": lambda data: (
        b"".join(
            bytes([len(data[at : at + 128]) - 1]) + data[at : at + 128]
            for at in range(0, len(data), 128)
        )
        + b"\x80"
    ),
}


class Rewriter:
    """An incremental update that writes some objects again, with the same meaning."""

    def __init__(self, pdf, rng):
        self.pdf, self.rng, self.objects = pdf, rng, {}
        self.reader = PdfFileReader(io.BytesIO(pdf), strict=False)
        self.size = self.reader.trailer["/Size"] + 1
        self.space = rng.choice((b" ", b" ", b"\r\n", b"\t\x0c", b" %note\n"))
        self.quirk = rng.choice(("", "indirect", "direct", "escape", "twice", "null", "length"))

    def write(self):
        root = self.reader.trailer.raw_get("/Root")
        known = self._list_references(root)
        for reference in self.rng.sample(known, self.rng.randint(1, 5)):
            self.objects[reference.idnum] = self._write_value(reference.get_object())
        if self.rng.random() < 0.1:
            self._add(SIGNATURE.replace(b"*" * 40, b"0 10 20 30"))  # an unused placeholder
        form, trailer = self.rng.choice(("table", "stream", "packed")), b"/Root %d 0 R" % root.idnum
        return write_revision(
            self.objects, self.pdf + b"\n", form=form, trailer=trailer, size=self.size
        )

    def _list_references(self, root):
        """Return the objects that are closest to the catalog, the first page and its signatures."""
        found, pending = {}, [root]
        while pending and len(found) < 60:
            value = pending.pop(0)
            if isinstance(value, generic.IndirectObject):
                if value.idnum not in found and value.generation == 0:
                    found[value.idnum] = value
                    pending.append(value.get_object())
            elif isinstance(value, dict):
                pending += (item for key, item in dict.items(value) if key != "/StructTreeRoot")
            elif isinstance(value, list):
                pending += list(list.__iter__(value))[:3]
        return list(found.values())

    def _has(self, quirk):
        return self.quirk == quirk and self.rng.random() < 0.4

    def _add(self, text):
        self.objects[self.size] = text
        self.size += 1
        return b"%d 0 R" % (self.size - 1)

    def _write_entry(self, key, value):
        if isinstance(value, generic.IndirectObject) and key not in ("/P", "/Parent", "/Pages"):
            target = value.get_object()
            if self._has("direct") and not isinstance(target, generic.StreamObject):
                value = target
        text, name = self._write_value(value), self._write_value(generic.NameObject(key))
        if not isinstance(value, generic.IndirectObject) and self._has("indirect"):
            text = self._add(text)
        return [*([name, b"null"] if self._has("twice") else []), name, text]

    def _write_value(self, value):
        if isinstance(value, list):
            return self.space.join((b"[", *map(self._write_value, list.__iter__(value)), b"]"))
        if not isinstance(value, dict):
            value.write_to_stream(written := io.BytesIO())
            text = written.getvalue()
            is_escaped = text[:1] == b"/" and text[1:2].isalpha() and self._has("escape")
            return b"/#%x%s" % (text[1], text[2:]) if is_escaped else text
        entries, tail = dict(dict.items(value)), b""
        if isinstance(value, generic.StreamObject):
            data = value.encoded_data
            if "/DecodeParms" not in value and len(data) < 50_000:
                name, old = self.rng.choice(list(_FILTERS)), entries.get("/Filter", [])
                names = [generic.NameObject(name), *(old if isinstance(old, list) else [old])]
                data, entries["/Filter"] = _FILTERS[name](data), generic.ArrayObject(names)
            error = self.rng.choice((-3, 1, 40)) * self._has("length")
            entries["/Length"] = generic.NumberObject(len(data) + error)
            tail = b"\nstream\r\n%s\nendstream" % data
        for key in ("/Rotate", "/CropBox", "/Kids", "/Mask", "/AP"):
            entries.setdefault(key, generic.NullObject()) if self._has("null") else None
        parts = (part for entry in entries.items() for part in self._write_entry(*entry))
        return self.space.join((b"<<", *parts, b">>")) + tail


def replace_last(pdf, pattern, text):
    start, end = [(len(pdf), len(pdf)), *(each.span() for each in re.finditer(pattern, pdf))][-1]
    return pdf[:start] + text + pdf[end:]


#: Flaws of the last revision that readers repair or ignore.
FLAWS = {
    "wrong startxref": lambda pdf: replace_last(pdf, rb"(?<=startxref\n)\d+", b"17"),
    "no startxref": lambda pdf: pdf[: pdf.rindex(b"startxref")],
    "no end marker": lambda pdf: pdf[: pdf.rindex(b"%%EOF")],
    "no table": lambda pdf: replace_last(pdf, rb"\nxref\n[\dfn \n]+", b"\n"),
    "wrong offset": lambda pdf: replace_last(pdf, rb"\d{10}(?= 00000 n)", b"0000000012"),
    "wrong first number": lambda pdf: replace_last(pdf, rb"xref\n0 1", b"xref\n1 1"),
    "shifted objects": lambda pdf: replace_last(pdf, rb"endobj\n", b"endobj\n" + b"\n" * 30),
    "no previous table": lambda pdf: replace_last(pdf, rb"/Prev \d+", b""),
    "wrong previous table": lambda pdf: replace_last(pdf, rb"/Prev \d+", b"/Prev 17"),
    "junk before": lambda pdf: b"HTTP/1.1 200 OK\r\n\r\n" + pdf,
    "long junk before": lambda pdf: b"Warning\n" * 300 + pdf,
    "padding before": lambda pdf: b"\n" + pdf,
    "junk after": lambda pdf: pdf + b"<html>%%EOF</html>" * 99,
    "padding after": lambda pdf: pdf + bytes(2000),
    "twice": lambda pdf: pdf * 2,
}
