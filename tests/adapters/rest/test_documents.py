"""A system composes and reads documents as JSON, without XML."""

import asyncio
import base64
import hashlib
import io
import json
import random
import re
import zipfile
from itertools import combinations
from xml.etree import ElementTree

import pytest
from jsonschema_rs import Draft202012Validator

from adapters.client import AsyncClient, documents
from adapters.client.exchange import ClientResponse, advance_flow
from adapters.gateway import unpacking
from axis.envelope import composing
from axis.envelope.filenames import format_content_disposition, make_safe_filenames
from axis.envelope.unzip import AttachmentUnwrapper, ZipLimits
from axis.errors import AxisError, load_error_catalogue
from tests.support.attachments import build_package, build_zip
from tests.support.documents import G22, H14, H41, document
from tests.support.edxml import bare_document_bytes
from tests.support.gateway import EDXML
from tests.support.random_text import read_element

JSON = {"content-type": "application/json"}
FORM = {"sender": G22, "recipients": [H14, H41], "number": "12-CV/ĐU", "signer": "Lê Văn B"}
FORM |= {"subject": "Sao?A & <b>", "date": "2026-01-05", "due_date": "2099-05-01", "priority": 2}


async def compose(gateway, form=FORM, **files):
    listed = [{"name": n, "content": base64.b64encode(c).decode()} for n, c in files.items()]
    return await gateway.of("vpcp").post("/v1/compose", json={"form": form, "attachments": listed})


async def send(gateway, form=FORM, **files):
    """Return the paths of a new package and of its delivery to H14."""
    signed = gateway.axis.sign(G22, (await compose(gateway, form, **files)).content)
    sent = (await gateway.of("vpcp").post("/v1/packages", content=signed, headers=EDXML)).json()
    (delivery,) = (each["delivery_id"] for each in sent["recipients"] if each["address"] == H14)
    return f"/v1/packages/{sent['package_id']}", f"/v1/deliveries/{delivery}"


def wrap(content):
    with zipfile.ZipFile(file := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("entry", content)
    return file.getvalue()


async def test_what_is_composed_is_read_and_unpacked_once(gateway, monkeypatch):
    parsed, parse = [], unpacking.parse_package
    monkeypatch.setattr(
        unpacking, "parse_package", lambda *a, **k: parsed.append(1) or parse(*a, **k)
    )
    large = random.Random(1).randbytes(700_000)
    files = {"Phụ lục.html": b"<script>", "scan.tif": wrap(large), "../b.bin": large[:5000]}
    plain = {"Phụ lục.html": b"<script>", "scan.tif": files["scan.tif"], "_b.bin": large[:5000]}
    package, delivery = await send(gateway, **files)
    for system, path in (("khac", delivery), ("vpcp", package)):
        client = gateway.of(system)
        first, *_ = await asyncio.gather(*(client.get(f"{path}/header") for _ in range(4)))
        header = first.json()
        assert header["sender"] == {"code": G22, "name": "Văn phòng Chính phủ"}
        assert [each["code"] for each in header["recipients"] if each["name"]] == [H14, H41]
        keys = ("sign", "subject", "signer", "issued_on", "due_on", "priority")
        expected = ("number", "subject", "signer", "date", "due_date", "priority")
        assert [header[key] for key in keys] == [FORM[key] for key in expected]
        assert [each["report"]["name"] for each in header["attachments"]] == list(files)
        for number, (name, content) in enumerate(plain.items(), 1):
            got = await client.get(f"{path}/files/{number}")
            assert got.content == content
            assert (
                header["attachments"][number - 1]["sha256"] == hashlib.sha256(content).hexdigest()
            )
            assert got.headers["content-disposition"] == format_content_disposition(name)
            assert got.headers["content-type"] == "application/octet-stream"
            assert got.headers["x-content-type-options"] == "nosniff"
        part = await client.get(f"{path}/files/2", headers={"range": "bytes=-10"})
        assert (part.status_code, part.content) == (206, files["scan.tif"][-10:])
        assert (await client.get(f"{path}/files/4")).json()["code"] == "attachment.no-such-number"
    assert parsed == [1]


async def test_a_file_that_stays_wrapped_is_named_as_an_archive(gateway, monkeypatch):
    limits, scan = ZipLimits(compressible_bytes=3_000_000), bytes(2_000_000)
    monkeypatch.setattr(unpacking, "AttachmentUnwrapper", lambda: AttachmentUnwrapper(limits))
    volume, several = wrap(b"volume")[:50], build_zip({"a": b"1", "b": b"2"})
    files = {"1.bmp": wrap(scan), "2.bmp": wrap(scan), "a.zip.001": volume, "b.ofd": several}
    signed = gateway.axis.sign(G22, build_package(document(to=(H14,)), files))
    client = gateway.of("vpcp")
    sent = (await client.post("/v1/packages", content=signed, headers=EDXML)).json()
    header = (await client.get(f"/v1/packages/{sent['package_id']}/header")).json()
    assert [each["name"] for each in header["attachments"]] == list(files)
    got = {f["file_name"]: (await client.get(f["href"])).content for f in header["attachments"]}
    kept = {"2.bmp.zip": files["2.bmp"], "a.zip.001": volume, "b.ofd": several}
    assert got == {"1.bmp": scan, **kept}


async def test_a_document_with_only_the_required_elements_is_read(gateway):
    signed, client = gateway.axis.sign(G22, bare_document_bytes(G22, H14)), gateway.of("khac")
    sent = (await gateway.of("vpcp").post("/v1/packages", content=signed, headers=EDXML)).json()
    path = f"/v1/deliveries/{sent['recipients'][0]['delivery_id']}"
    header = (await client.get(f"{path}/header")).json()
    assert header["document_id"] == "bare"
    assert not any(header.get(key) for key in ("sign", "subject", "signer", "issued_on"))
    file = await client.get(f"{path}/files/1")
    assert (file.status_code, file.content) == (200, b"")


@pytest.mark.parametrize("route", ["header", "files/1"])
async def test_reading_has_the_rules_and_the_effect_of_a_fetch(gateway, route):
    async def compare(system, path):
        client = gateway.of(system)
        ours, body = [await client.get(f"{path}/{end}") for end in (route, "body")]
        assert ours.status_code == body.status_code > 400
        assert ours.json()["code"] == body.json()["code"]

    package, delivery = await send(gateway, a=b"a")
    receiver = gateway.of("khac")
    await receiver.head(f"{delivery}/{route}")
    assert (await receiver.get(delivery)).json()["state"] == "routed"
    await receiver.get(f"{delivery}/{route}")
    assert (await receiver.get(delivery)).json()["state"] == "fetched"
    await compare("nghean", delivery)
    await compare("khac", package)
    await receiver.post(f"{delivery}/refuse", json={"why": "no"})
    await compare("khac", delivery)
    _, held = await send(gateway, FORM | {"number": "13/CV"}, **{"a.exe": b"MZ" + bytes(100)})
    await compare("khac", held)


async def test_composing_names_the_wrong_field_and_stores_nothing(gateway, monkeypatch):
    for change, word in (
        ({"subjet": "x"}, "subjet"),
        ({"due_date": "31/02/2027"}, "due_date"),
        ({"status_code": "03"}, "recipients"),
        ({"signer": None}, "signer"),
        ({"subject": "x" * 10_001}, "Subject"),
    ):
        refused = await compose(gateway, FORM | change)
        assert 400 <= refused.status_code < 500
        assert word in refused.text
    assert (await compose(gateway, a=b"")).json()["code"] == "attachment.empty"
    client = gateway.of("vpcp")
    for listed in ([{"name": "a"}], [{"name": "a", "content": "?"}], [{}] * 30_000):
        refused = await client.post("/v1/compose", json={"form": FORM, "attachments": listed})
        assert refused.json()["code"] == "http.parameter"
    assert (await compose(gateway, a=b"a")).status_code == 200
    assert gateway.axis.count("package") == 0
    monkeypatch.setattr("tempfile.tempdir", "/nonexistent")
    assert (await compose(gateway, a=bytes(300_000))).json()["code"] == "http.no-temporary-space"


@pytest.mark.parametrize("kind", ["new", "recall", "update", "replace", "status"])
async def test_composing_names_all_missing_fields_as_the_description_requires_them(quiet, kind):
    client = quiet.of("vpcp")
    description = (await client.get("/v1/openapi.json")).json()
    schema = Draft202012Validator(description | {"$ref": "#/components/schemas/PackageForm"})
    values = {"sender": G22, "recipients": [H14], "number": "1/CV", "subject": "a", "signer": "b"}
    values |= {"reason": "c", "status_code": "03", "replaces": [{"document_id": "d"}]}
    values["about"] = [{"organ_id": H14, "document_id": "d"}]
    errors = schema.iter_errors({"type": kind, "sender": G22})
    required = ["sender", *(error.kind.property for error in errors)]
    for size in range(len(required) + 1):
        for absent in combinations(required, size):
            form = {"type": kind} | {key: values[key] for key in required if key not in absent}
            answer = await client.post("/v1/compose", json={"form": form})
            assert answer.status_code == (422 if absent else 200), answer.text
            if absent:
                assert set(re.findall(r"form\.(\w+)", answer.json()["title"])) == set(absent)


@pytest.mark.parametrize(
    ("form", "named"),
    [
        ({"status_code": "03", "about": [{}]}, "form.about[0].document_id, form.about[0].organ_id"),
        ({"status_code": "03", "about": [{"code": "1/CV"}]}, "form.about[0].organ_id"),
        (
            {"recipients": [H14], "number": "12", "subject": " "},
            "form.subject, form.signer, form.notation",
        ),
        ({"recipients": [{"organ_name": "a"}]}, "organ_id"),
    ],
)
async def test_composing_names_missing_parts_of_fields(quiet, form, named):
    answer = await quiet.of("vpcp").post("/v1/compose", json={"form": {"sender": G22} | form})
    assert answer.json()["title"].endswith(named)
    assert answer.json()["hint"] == load_error_catalogue()["form.incomplete-json"].hint_en


async def test_composing_accepts_json_as_programs_write_it(quiet):
    client, content = quiet.of("vpcp"), random.Random(2).randbytes(1000)
    lines = base64.encodebytes(content).decode()
    form = FORM | {"number": 1.10, "notation": "CV", "content": "a\vb", "place": None}
    for text in (
        lines,
        lines.replace("\n", "\r\n"),
        base64.urlsafe_b64encode(content).decode().rstrip("="),
        f"data:application/pdf;base64,{base64.b64encode(content).decode()}",
    ):
        request = {"form": form, "attachments": [{"name": "a", "content": text, "sha256": ""}]}
        body = json.dumps(request).replace("1.1,", "1.10,").encode("utf-8-sig")
        composed = await client.post("/v1/compose", content=body, headers=JSON)
        assert composed.headers["axis-corrected"] == "content"
        assert base64.b64decode(read_element(composed.content, "ContentTransferEncoded")) == content
        assert read_element(composed.content, "CodeNumber") == "1.10"
    for request, name in (
        ({"form": FORM, "attachments": [{"name": "a", "content": "Q!"}]}, "attachments[0].content"),
        ({"form": FORM, "attachments": [{"name": "\0", "content": "QQ"}]}, "attachments[0].name"),
        ({"form": FORM | {"signer": "\ud83d"}, "attachments": None}, "signer"),
    ):
        refused = await client.post("/v1/compose", content=json.dumps(request), headers=JSON)
        assert name in refused.json()["title"]


async def test_composing_refuses_oversized_input_before_it_writes_anything(quiet, monkeypatch):
    client, file = quiet.of("vpcp"), {"name": "a", "content": "QUJD"}
    codes = [f"UBND xã Mẫu (H41.{number})" for number in range(3321)]
    for change in (
        {"recipients": codes},
        {"recipients": ["; ".join(codes)]},
        {"recipients": [{"organ_id": f"H41.{n}", "organ_name": "Xã Mẫu"} for n in range(3321)]},
        {"number": "1" + " " * 30_000 + "/BC", "content": "e\u0323\u0302" * 10_000},
    ):
        body = {"form": FORM | change, "attachments": [file] * 500}
        composed = await client.post("/v1/compose", json=body)
        assert composed.status_code == 200, composed.text
    monkeypatch.setattr(composing, "encode_package", None)
    for change, files, code in (
        ({"recipients": list(map(str, range(5001)))}, [], "envelope.too-many-recipients"),
        ({"added": [",".join(map(str, range(20_000)))]}, [], "envelope.too-many-recipients"),
        ({"to_places": ["a"] * 50_001}, [], "envelope.form-invalid"),
        ({"number": " " * (128 * 1024 + 1)}, [], "envelope.form-invalid"),
        ({"content": "a" * 2**20}, [], "http.parameter"),
        ({}, [file] * 501, "attachment.too-many"),
        ({}, [file | {"name": "&" * 2001}], "attachment.name-too-long"),
        ({}, [file | {"name": "&" * 2**21}], "http.parameter"),
        ({}, [file | {"name": '"content":"' + "a" * 2**21}], "http.parameter"),
    ):
        body = {"form": FORM | change, "attachments": files}
        refused = await client.post("/v1/compose", json=body)
        assert refused.json()["code"] == code
        assert len(refused.content) < 2000


async def test_the_real_packages_can_be_read(gateway, shared):
    folder = shared / "data/edxml"
    files = set(folder.glob("*.edxml")) - {folder / "edoc.edxml"}  # malformed
    assert len(files) == 14
    client = gateway.of("vpcp")
    for file in files:
        sent = await client.post("/v1/packages", content=file.read_bytes(), headers=EDXML)
        path, tree = f"/v1/packages/{sent.json()['package_id']}", ElementTree.parse(file)
        header = (await client.get(f"{path}/header")).json()
        assert header["sender"]["code"] == tree.findtext(".//{*}From/{*}OrganId").strip()
        assert header["status_code"] == tree.findtext(".//{*}StatusCode")
        encoded = [each.text for each in tree.iterfind(".//{*}ContentTransferEncoded")]
        assert len(header["attachments"]) == len(encoded)
        for number, content in enumerate(map(base64.b64decode, encoded), 1):
            if content.startswith(b"PK"):
                archive = zipfile.ZipFile(io.BytesIO(content))
                content = archive.read(archive.namelist()[0])  # noqa: PLW2901
            assert (await client.get(f"{path}/files/{number}")).content == content


async def test_the_client_detaches_large_files_and_reads_them(gateway, tmp_path, monkeypatch):
    monkeypatch.setattr(documents, "MAX_INLINE_BYTES", 10)
    files = {tmp_path / "a.txt": b"plain text", tmp_path / "b.txt": wrap(b"wrapped")}
    for path, content in files.items():
        path.write_bytes(content)
    async with AsyncClient(gateway.url, token=gateway.tokens["vpcp"]) as client:
        signed = await client.compose(FORM, list(files), signer=gateway.axis.signers[G22])
        letter = await client.read(await client.submit(signed), tmp_path / "in")
    assert b"ContentTransferEncoded" not in signed
    assert [each.file.read_bytes() for each in letter.attachments] == list(files.values())


@pytest.mark.parametrize(
    ("change", "content", "key"),
    [
        ({"recipients": [H14]}, b"a", "recipients"),
        (
            {"type": "update", "reason": "x", "added": ["X1"], "about": [{"document_id": "1"}]},
            b"a",
            "recipients",
        ),
        ({"number": "13-CV/ĐU"}, b"a", "number"),
        ({}, b"b", "attachments"),
    ],
)
async def test_the_client_signs_only_what_it_asked_for(gateway, tmp_path, change, content, key):
    (file := tmp_path / "a").write_bytes(b"a")
    flow = documents.compose_document(FORM, [file], gateway.axis.signers[G22], None)
    advance_flow(flow).sink.write((await compose(gateway, FORM | change, a=content)).content)
    with pytest.raises(AxisError) as refused:
        advance_flow(flow, ClientResponse(status=200, headers={}, content=b"", call=""))
    assert (refused.value.code, refused.value.facts["key"]) == ("client.compose-mismatch", key)


def test_file_names_are_numbered_only_if_they_could_collide():
    assert make_safe_filenames(["a.pdf", None, "NUL"]) == ["a.pdf", "attachment", "_NUL"]
    assert make_safe_filenames(["a.pdf", "A.PDF"]) == ["001-a.pdf", "002-A.PDF"]
    assert make_safe_filenames(["a.part", "a"]) == ["001-a.part", "002-a"]
