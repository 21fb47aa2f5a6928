"""The work for a text grows no faster than its length, in every field of every route and form.

The fields come from the descriptions of routes and forms, so that new ones are covered. Where a
route has no description, they are the fields that its handler asks for.
"""

from __future__ import annotations

import asyncio
import copy
import json
import re
from contextlib import contextmanager, suppress
from functools import partial
from urllib.parse import quote
from uuid import uuid4

import httpx
import msgspec
import pytest
from lxml import etree

from adapters.agent.web.request import MailboxRequest
from adapters.agent.web.routes import build_mailbox_routes
from adapters.apis import API_FACTORIES
from adapters.console.admin.catalogue import ADMIN_FORMS
from adapters.console.admin.forms import FieldKind
from adapters.console.admin.workflow import REASON_FIELD
from adapters.console.pages import PAGE_ROUTES
from adapters.console.request import ConsoleRequest
from adapters.enrollment.app import EnrollmentRequestBody
from adapters.gateway.limits import GatewayRateLimiter
from adapters.gateway.router import GatewayRouter
from adapters.vxp.offices import RegisterAgencyRequest
from adapters.vxp.operations import VXP_OPERATION_NAMES
from adapters.vxp.signature import SignedParameters
from axis.envelope import form as package_form
from axis.envelope.diagnosis import diagnose_package
from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.meaning import compute_meaning_digest
from axis.envelope.values import BusinessType
from axis.errors import AxisError
from axis.services.accounts.sessions import derive_csrf_token
from axis.trust.pem import read_pem_blocks
from tests.support import edxml, portal
from tests.support.admin_console import build_admin_console
from tests.support.documents import H41
from tests.support.gateway import issue_token
from tests.support.mailbox import serve_offline, sign_in
from tests.support.text_cost import TextField, list_costly_fields
from tests.support.vxp_client import signed_headers

SYSTEM = "nghean"
#: Headers that the gateway reads without describing them as parameters.
COMMON_HEADERS = ("accept-language", "authorization", "content-type", "cookie", "origin", "range")

pytestmark = pytest.mark.timeout(1800)


@pytest.fixture(params=["sample", pytest.param("all", marks=pytest.mark.slow)])
def check(request):
    """Return the check. Of the fields that several routes share, the sample takes only one."""

    def check_fields(fields, *, at_least):
        is_sample = request.param == "sample"
        named = {each.name.rpartition(": ")[2] if is_sample else each.name: each for each in fields}
        assert len(named) >= at_least
        assert list_costly_fields(named.values(), is_sample=is_sample) == []

    return check_fields


@pytest.fixture
def console(tmp_path, sqlite_engine):
    return build_admin_console(tmp_path, sqlite_engine)


@pytest.fixture
def call(console):
    """Return a function that calls a gateway in this process. It has no broker."""
    portal.allow_calls(console.axis)
    rates = {"rate": "1000000/minute", "anonymous_rate": "1000000/minute"}
    settings = console.services.settings
    gateway = msgspec.structs.replace(settings.gateway, **rates)
    signin = msgspec.structs.replace(settings.console, signin_rate=rates["rate"])
    console.services.settings = msgspec.structs.replace(settings, gateway=gateway, console=signin)
    limits = GatewayRateLimiter(gateway)
    apis = {path: create(console.services, limits) for path, create in API_FACTORIES.items()}
    transport = httpx.ASGITransport(GatewayRouter(apis, gateway, int))
    client = httpx.AsyncClient(transport=transport, base_url="http://gateway")

    def request(method, path, *, headers=None, **options):
        encoded = {name: value.encode() for name, value in (headers or {}).items()}
        response = runner.run(client.request(method, path, headers=encoded, **options))
        assert response.status_code not in (429, 500), (method, path[:100], response.text[:500])
        return response

    with asyncio.Runner() as runner:
        yield request


@contextmanager
def record_names(owner, method):
    """Collect the names of the fields that handlers read."""
    names, read = {}, getattr(owner, method)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            owner, method, lambda it, name, **k: names.update({name: 1}) or read(it, name, **k)
        )
        yield names


def list_text_paths(schema, components, path=()):
    """Yield the path of every string that a JSON schema allows."""
    if "$ref" in schema:
        schema = components[schema["$ref"].rpartition("/")[2]]
    for member in (*schema.get("anyOf", ()), *schema.get("oneOf", ())):
        yield from list_text_paths(member, components, path)
    for name, member in schema.get("properties", {}).items():
        yield from list_text_paths(member, components, (*path, name))
    if isinstance(schema.get("items"), dict):
        yield from list_text_paths(schema["items"], components, (*path, 0))
    if schema.get("type") == "string" or "enum" in schema:
        yield path
    if "properties" in schema:
        yield (*path, None)  # the name of an unknown field


def put(value, path, text):
    """Return a JSON value with a text at a path. A code becomes an office with that code."""
    if not path:
        return text
    key, rest = path[0], path[1:]
    if key == 0:
        return [put(value[0] if isinstance(value, list) and value else None, rest, text)]
    fields = {"organ_id": value} if isinstance(value, str) else value or {}
    return fields | ({text: "a"} if key is None else {key: put(fields.get(key), rest, text)})


def list_json_fields(name, send, example, schema, components):
    for path in list_text_paths(schema, components):
        yield TextField(f"{name} {path}", lambda text, p=path: send(put(example, p, text)))


def list_struct_fields(name, send, example, kind):
    schema = msgspec.json.schema(kind)
    return list_json_fields(name, send, example, schema, schema["$defs"])


def list_rest_fields(console, call):
    token = {"authorization": f"Bearer {issue_token(console.axis, SYSTEM)}"}
    description = call("GET", "/v1/openapi.json").json()

    def list_operation_fields(method, template, operation):
        usual = {"path": {}, "query": {}, "header": dict(token)}
        for each in operation["parameters"]:
            if each.get("required"):
                usual[each["in"]][each["name"]] = str(each.get("example", "1"))
        media, content = next(
            iter(operation.get("requestBody", {}).get("content", {"": {}}).items())
        )
        usual["header"] |= {"content-type": media}

        def send(body, place="query", name="", text=""):
            given = usual | {place: usual[place] | {name: text}}
            path = template.format_map({k: quote(v, safe="") for k, v in given["path"].items()})
            options = {"params": given["query"], "headers": given["header"]}
            return call(method, f"/v1{path}", content=json.dumps(body), **options)

        examples = [each["value"] for each in content.get("examples", {}).values()]
        example, name = next(iter(examples), content.get("example")), operation["operationId"]
        status = send(example).status_code
        assert status not in (401, 403), name
        assert status == 200 or name != "composePackage"
        for each in operation["parameters"]:
            submit = partial(send, example, each["in"], each["name"])
            yield TextField(f"{name}: {each['name']}", submit, 5_000)
        if media == "application/json":
            components = description["components"]["schemas"]
            yield from list_json_fields(name, send, example, content["schema"], components)

    for template, operations in description["paths"].items():
        for method, operation in operations.items():
            yield from list_operation_fields(method.upper(), template, operation)


@pytest.mark.slow
def test_no_field_of_the_rest_api_is_costly(console, call, check):
    check(list_rest_fields(console, call), at_least=70)


@pytest.mark.slow
def test_a_quadratic_pattern_is_found(console, call, monkeypatch):
    monkeypatch.setattr(package_form, "_SPACED_SEPARATOR", re.compile(r"\s*([-/])\s*"))
    fields = list_rest_fields(console, call)
    number = next(field for field in fields if field.name.endswith("('form', 'number')"))
    assert len(list_costly_fields([TextField("number", number.submit, 6_000)], is_sample=True)) == 1


def test_no_common_header_or_enrollment_field_is_costly(call, check):
    def send(path, name, text):
        call("POST", path, headers={name: text})

    fields = [
        TextField(f"{path} {name}", partial(send, path, name))
        for path in ("/v1/compose", "/console/signin")
        for name in COMMON_HEADERS
    ]
    example = dict.fromkeys(("code", "at", "proof", "algorithm"), "a")
    enroll = partial(call, "POST", "/enroll")
    fields += list_struct_fields("", lambda body: enroll(json=body), example, EnrollmentRequestBody)
    check(fields, at_least=15)


def test_no_field_of_the_vxp_api_is_costly(call, check):
    office = {"code": H41, "name": "a", "mail": "a@example.vn"}

    def send(operation, body, name="from", text=H41):
        given = {"systemid": SYSTEM, "docId": str(uuid4()), "status": "fail", name: text}
        headers = dict(signed_headers(given, portal.PASSWORD.encode()))
        return call("POST", f"/vxp/{operation}", headers=headers, json=body)

    fields = []
    for operation in VXP_OPERATION_NAMES:
        with record_names(SignedParameters, "get_optional") as names:
            send(operation, office)
        fields += [
            TextField(f"{operation}: {name}", partial(send, operation, office, name))
            for name in (*names, "description")
        ]
    assert send("getReceivedEdocList", office).json()["status"] == "OK"
    register = partial(send, "registerAgency")
    body_fields = list_struct_fields("body", register, office, RegisterAgencyRequest)
    check([*fields, *body_fields], at_least=15)


def test_no_field_of_the_portal_api_is_costly(call, check):
    def send(name, body):
        headers = {"dstcode": portal.DSTCODE}
        return call("POST", f"{portal.PATH}/{name}", headers=headers, json=body).json()

    login, code = {"username": SYSTEM, "password": portal.PASSWORD}, portal.code_of(1)
    common = {"session": send("login", login)["session"], "madonvi": H41, "isUpdating": "True"}
    examples = [
        ("login", login),
        ("g", common | {"service": "TraCuuHoSo", "mahoso": code}),
        ("g", common | {"service": "DongBoHoSoMC", "data": [portal.dossier(code)]}),
        ("g", common | {"service": "CapNhatTienDoHoSoMC", "data": [portal.step(code)]}),
    ]
    assert send(*examples[1])["error_code"] == "0"
    fields = [
        TextField(str(path), lambda text, n=name, e=example, p=path: send(n, put(e, p, text)))
        for name, example in examples
        for path in (
            *((key,) for key in (*example, None)),
            *(("data", 0, key) for key in (*example.get("data", [{}])[0], None)),
        )
    ]
    check(fields, at_least=25)


def choose_value(field):
    """Return a value with which a form gets past a field."""
    if field.choices:
        return field.choices[0][0]
    by_kind = {FieldKind.DATE: "01/01/2100", FieldKind.NUMBER: "1"}
    return by_kind.get(field.kind) or (H41 if field.lookup else SYSTEM if field.suggest else "a1")


@pytest.mark.slow
def test_no_field_of_the_console_is_costly(console, call, check):
    sessions = {
        kind: console.sign_in(kind, kind).session for kind in ("registrar", "operator", "auditor")
    }

    def send(page, method, usual, name, text):
        session = sessions[page.kinds[0].value if page.kinds else "operator"]
        cookie = {"cookie": f"axis-console={session}"}
        path = "/console" + re.sub(r"\{\w+\}", str(uuid4()), page.path)
        values = usual | {"form": derive_csrf_token(session), name: text}
        files = {key: ("a", values.pop(key).encode()) for key in list(values) if key.endswith("*")}
        options = {"params": values} if method == "GET" else {"data": values}
        files = {key.removesuffix("*"): file for key, file in files.items()}
        response = call(method, path, headers=cookie, files=files or None, **options)
        # The exceptions refuse a wrong password or CSRF token.
        if not page.is_public and page.path != "/account" and name != "form":
            assert response.status_code not in (401, 403), path

    fields, forms = [], {form.path: form for form in ADMIN_FORMS}
    for page in PAGE_ROUTES:
        if form := forms.get(page.path):
            # Tables are parsed in a process of their own, and have their own tests.
            named = {
                each.name + "*" * (each.kind is FieldKind.FILE): each
                for each in form.fields
                if ".csv" not in each.accept
            }
            usual = {name: choose_value(each) for name, each in named.items() if each.required}
            usual |= {REASON_FIELD.name: "a", "step": "preview"}
            for name, each in named.items():
                size = each.max_length if 1_000 < each.max_length < 8_000 else 8_000
                submit = partial(send, page, "POST", usual, name)
                fields.append(TextField(f"{page.path}: {name} {each.max_length}", submit, size))
        elif page.path != "/signout":
            for method in page.methods - {"HEAD"}:
                with record_names(ConsoleRequest, "text") as names:
                    send(page, method, {}, "a", "")
                for name in names:
                    submit = partial(send, page, method, {}, name)
                    fields.append(TextField(f"{method} {page.path}: {name}", submit, 5_000))
    check(fields, at_least=60)


@pytest.mark.slow
def test_no_field_of_the_agents_mailbox_is_costly(tmp_path, check):
    with serve_offline(tmp_path), sign_in(tmp_path) as clerk:
        draft = uuid4().hex
        clerk.upload(f"/drafts/{draft}", "a.txt", b"a").raise_for_status()
        usual = {"sign": "1/BC", "subject": "a", "signer": "a", "recipients": H41}

        def send(method, path, name, text):
            if method == "GET":
                response = clerk.http.get(path, params={name: text})
            else:
                response = clerk.post(path, **usual | {name: text})
            assert response.status_code != 500, (path, name)

        fields = []
        for route in build_mailbox_routes():
            method, path = max(route.methods - {"HEAD"}), route.path.format(id=draft, name="a")
            if not path.endswith(("/delete", "/save")):
                with record_names(MailboxRequest, "text") as names:
                    send(method, path, "a", "")
                fields += [
                    TextField(f"{route.path}: {name}", partial(send, method, path, name), 5_000)
                    for name in names
                    if name != "form"
                ]
        check(fields, at_least=20)


@pytest.mark.slow
def test_no_text_of_a_package_is_costly(check):
    """The gateway diagnoses refused packages, and a VXP link converts and identifies them."""

    def read(tree, path, text):
        tree = copy.deepcopy(tree)
        for element in tree.iterfind(path):
            element.text = text
        diagnose_package(body := etree.tostring(tree, encoding="UTF-8"))
        with suppress(AxisError):
            compute_meaning_digest(body, DEFAULT_LIMITS)

    bodies = [*map(edxml.document_bytes, BusinessType), edxml.status_bytes()]
    assert [diagnose_package(body) for body in bodies] == [[]] * len(bodies)
    fields = [
        TextField(element.tag, partial(read, tree, f".//{element.tag}"))
        for tree in map(etree.fromstring, reversed(bodies))
        for element in tree.iter()
        if not len(element)
    ]
    check(fields, at_least=40)


def test_no_hand_edited_file_is_costly(check):
    def read_form(template, text):
        with suppress(AxisError):
            package_form.parse_form(template.replace("TEXT", text), {}, source="form")

    forms = ('subject = "đTEXT"', "subject = TEXT", '{"subject": "TEXT}', 'a = "TEXT"\npages = "a"')
    fields = [TextField(form, partial(read_form, form)) for form in forms]
    check([*fields, TextField("PEM", lambda text: read_pem_blocks(text.encode()))], at_least=5)
