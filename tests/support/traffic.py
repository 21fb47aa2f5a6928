"""Generate seeded national traffic, and read its fields and files, without the product's code."""

from __future__ import annotations

import base64
import io
import random
import zipfile
from collections.abc import Iterator
from dataclasses import dataclass
from xml.etree import ElementTree as ET
from xml.sax.saxutils import escape

NAMESPACE = "http://www.mic.gov.vn/TBT/QCVN_102_2016"
KINDS = ("new", "recall", "update", "replace", "status")

_WORDS = ("báo cáo", "Ủy ban", "kế hoạch", "A & B", "<gấp>", '"số"', "Đắk Lắk", "一", "😀", "a\nb")
_FILE_NAMES = (
    *("công văn.pdf", "BẢN CHÍNH.PDF", "dự thảo.doc", "dự thảo.docx", "bảng.xlsx", "ảnh.jpg"),
    *("ghi chú.txt", "hồ sơ.zip", "không đuôi", "a.b.lạ"),
)
#: What the library writes for an absent element, which therefore says nothing.
_DEFAULTS = {
    *("OtherInfo/Priority=0", "OtherInfo/PromulgationAmount=1", "OtherInfo/PageAmount=1"),
    *("OtherInfo/Direction=false", "MessageHeader/SteeringType=0", "DocumentType/Type=2"),
}


@dataclass(frozen=True, kw_only=True)
class Letter:
    """An unsigned package, with the files that its sender attached."""

    kind: str
    sender: str
    recipient: str
    document_id: str  #: for a status, that of the document
    body: bytes
    files: list[tuple[str, bytes]]


def generate_story(seed: int, sender: str, recipient: str) -> tuple[Letter, Letter]:
    """Return a document and a later package about it. Consecutive seeds give every kind."""
    writer = _Writer(random.Random(seed), seed, sender, recipient)
    first, kind = writer.write_document("new", ""), KINDS[1 + seed % 4]
    write = writer.write_status if kind == "status" else writer.write_document
    return first, write(kind, first.document_id)


def read_fields(body: bytes) -> list[object]:
    """Return the header and business fields of a package, whatever the order of their names."""

    def read(parent: ET.Element) -> list[object]:
        found = []
        for child in sorted(parent, key=_get_name):
            value = read(child) or (child.text or "").strip()
            if value and f"{_get_name(parent)}/{_get_name(child)}={value}" not in _DEFAULTS:
                found.append((_get_name(child), value))
        return list(found)

    root = ET.fromstring(body)
    parts = [*root.iterfind(".//{*}MessageHeader"), *root.iterfind(".//{*}Bussiness")]
    return [field for part in parts for field in read(part)]


def read_files(body: bytes) -> list[tuple[str, bytes]]:
    """Return the names and contents of a package's files, without the library's wrappers."""
    files = []
    for attachment in ET.fromstring(body).iterfind("{*}AttachmentEncoded/{*}Attachment"):
        name = attachment.findtext("{*}AttachmentName", "")
        content = base64.b64decode(attachment.findtext("{*}ContentTransferEncoded", ""))
        is_archive = attachment.findtext("{*}ContentType") == "application/zip"
        if is_archive and not name.lower().endswith(".zip"):
            with zipfile.ZipFile(io.BytesIO(content)) as archive:
                [entry] = archive.namelist()
                content = archive.read(entry)
        files.append((name, content))
    return files


def build_archive(**files: bytes) -> bytes:
    """Return a ZIP archive with the given files."""
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        for name, content in files.items():
            archive.writestr(zipfile.ZipInfo(name), content, zipfile.ZIP_DEFLATED)
    return file.getvalue()


def _get_name(element: ET.Element) -> str:
    return element.tag.rpartition("}")[2]


def _leaf(name: str, value: object) -> str:
    return f"<{name}>{escape(str(value))}</{name}>"


@dataclass
class _Writer:
    rng: random.Random
    seed: int
    sender: str
    recipient: str

    def write_document(self, kind: str, about: str) -> Letter:
        rng, document_id = self.rng, f"{self.sender},{self.seed},{kind}"
        number = self.maybe("CodeNumber", f"{self.seed}{KINDS.index(kind)}")
        header = self.group(
            "MessageHeader",
            self.office("From", self.sender),
            self.office("To", self.recipient),
            _leaf("DocumentId", document_id),
            self.maybe_group("Code", number, self.maybe("CodeNotation", "UBND-VP")),
            self.maybe_group("PromulgationInfo", self.texts("Place"), self.day("PromulgationDate")),
            self.maybe_group(
                "DocumentType", self.numbers("Type TypeDetail", 30), self.texts("TypeName")
            ),
            self.texts("Subject Content ApplicationType"),
            self.maybe_group("SignerInfo", self.texts("Competence Position FullName")),
            self.day("DueDate"),
            self.maybe_group("ToPlaces", self.texts("Place Place")),
            self.maybe_group(
                "OtherInfo",
                self.numbers("Priority PromulgationAmount PageAmount", 4),
                self.texts("SphereOfPromulgation TyperNotation ReplyFors ReferenceCodes"),
                self.maybe("Direction", rng.choice(("true", "false"))),
                self.maybe_group("Appendixes", self.texts("Appendix Appendix")),
            ),
            *(
                self.group("ResponseFor", self.texts("OrganId"), self.day("PromulgationDate"))
                for _ in range(rng.randrange(3))
            ),
            _leaf("SteeringType", rng.randrange(3)) * rng.randrange(2),
            self.maybe_group("ResponseForTask", self.maybe("TaskCode", f"NV{self.seed}")),
        )
        trace = self.group("TraceHeaderList", self.business(kind, about), self.hop())
        names = rng.sample(_FILE_NAMES, rng.randrange(4))
        files = [(name, self.content(name)) for name in names]
        references, attachments = "", ""
        for reference, attachment in self.attach(files):
            references, attachments = references + reference, attachments + attachment
        body = self.package(
            header + trace,
            f"<edXMLBody><edXMLManifest>{references}</edXMLManifest></edXMLBody>",
            f"<AttachmentEncoded>{attachments}</AttachmentEncoded>",
        )
        offices = {"sender": self.sender, "recipient": self.recipient}
        return Letter(kind=kind, document_id=document_id, body=body, files=files, **offices)

    def write_status(self, kind: str, about: str) -> Letter:
        header = self.group(
            "MessageHeader",
            self.office("From", self.recipient),
            self.group("ResponseFor", _leaf("OrganId", self.sender), _leaf("DocumentId", about)),
            _leaf("StatusCode", self.rng.choice(("01", "02", "03"))),
            self.texts("Description"),
            self.staff(),
            self.maybe("Timestamp", "2026/03/02 08:15:00"),
        )
        body = self.package(header + self.maybe_group("TraceHeaderList", self.hop()), "", "")
        offices = {"sender": self.recipient, "recipient": self.sender}
        return Letter(kind=kind, document_id=about, body=body, files=[], **offices)

    def package(self, header: str, body: str, attachments: str) -> bytes:
        transport = _leaf("Boundary", "TWF1") + _leaf("ContentType", "text/xml")
        return (
            f'<edXML xmlns="{NAMESPACE}">{transport * (self.rng.random() < 0.2)}<edXMLEnvelope>'
            f"<edXMLHeader>{header}</edXMLHeader>{body}</edXMLEnvelope>{attachments}</edXML>"
        ).encode()

    def business(self, kind: str, about: str) -> str:
        parts = [self.texts("BussinessDocReason"), self.numbers("Paper", 1), self.staff()]
        if kind == "new":
            return self.maybe_group("Bussiness", self.maybe("BussinessDocType", 0), *parts)
        named = _leaf("DocumentId", about)
        if kind == "update":
            named += self.maybe_group("BussinessDocumentInfo", self.maybe("DocumentInfo", 1))
        if kind == "replace":
            offices = self.group("OrganIdList", _leaf("OrganId", self.recipient))
            replaced = self.group("ReplacementInfo", named, offices * self.rng.randrange(2))
            named = self.group("ReplacementInfoList", replaced)
        return self.group("Bussiness", _leaf("BussinessDocType", KINDS.index(kind)), named, *parts)

    def content(self, name: str) -> bytes:
        data = b"text " + self.rng.randbytes(self.rng.choice((1, 50, 6000)))
        if name.endswith((".docx", ".xlsx", ".zip")):
            return build_archive(**dict.fromkeys("abc"[: self.rng.randint(1, 3)], data))
        return data

    def attach(self, files: list[tuple[str, bytes]]) -> Iterator[tuple[str, str]]:
        for number, (name, content) in enumerate(files):
            is_wrapped = not name.endswith(".zip") and self.rng.random() < 0.3
            entry = f"file.{name.rpartition('.')[2]}"
            data = build_archive(**{entry: content}) if is_wrapped else content
            encode = self.rng.choice((base64.b64encode, base64.encodebytes))
            fields = (
                _leaf("ContentId", f"cid:{number}"),
                _leaf("AttachmentName", name),
                _leaf("ContentType", "application/zip" if is_wrapped else "application/x-any"),
                self.texts("Description"),
            )
            text = _leaf("ContentTransferEncoded", encode(data).decode())
            yield self.group("Reference", *fields), self.group("Attachment", *fields, text)

    def office(self, name: str, code: str) -> str:
        details = "OrganizationInCharge OrganName OrganAdd Email Telephone Fax Website"
        return self.group(name, _leaf("OrganId", code), self.texts(details))

    def staff(self) -> str:
        fields = self.texts("Department DepartmentId Staff StaffId Email Mobile")
        return self.maybe_group("StaffInfo", fields)

    def hop(self) -> str:
        stamp = self.maybe("Timestamp", "2026/03/02 08:00:00")
        return self.maybe_group("TraceHeader", self.maybe("OrganId", self.sender), stamp)

    def day(self, name: str) -> str:
        return self.maybe(name, f"2026/{self.rng.randint(1, 12):02}/{self.rng.randint(1, 28):02}")

    def numbers(self, names: str, maximum: int) -> str:
        return "".join(self.maybe(name, self.rng.randint(0, maximum)) for name in names.split())

    def texts(self, names: str) -> str:
        return "".join(self.maybe(n, " ".join(self.rng.sample(_WORDS, 2))) for n in names.split())

    def maybe(self, name: str, value: object) -> str:
        """Return an element that is filled, absent, empty or blank."""
        forms = (_leaf(name, value), "", f"<{name}/>", _leaf(name, " "))
        return self.rng.choices(forms, (6, 2, 1, 1))[0]

    def maybe_group(self, name: str, *children: str) -> str:
        return self.group(name, *children) if self.rng.random() < 0.8 else ""

    def group(self, name: str, *children: str) -> str:
        return f"<{name}>{''.join(self.rng.sample(children, len(children)))}</{name}>"
