"""The requests of the connector specification get its responses from a trial installation."""

import re
import runpy

import httpx
import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from jsonschema_rs import Draft202012Validator

from tests.support.mailbox import wait_for
from tests.support.paths import CHECKOUT
from tests.support.specification import PAGE, read_exchanges, sign
from tests.system.manual.test_readme import Checkout

pytestmark = pytest.mark.rabbitmq

verify_receipt = runpy.run_path(str(CHECKOUT / "docs/verify_receipt.py"))["verify"]


def compare(shown, got, ids):
    """Require that a response has what the page shows, and remember the IDs that it names."""
    if isinstance(shown, dict):
        assert shown.keys() <= got.keys()
        for key, value in shown.items():
            compare(value, got[key], ids)
    elif isinstance(shown, list):
        for pair in zip(shown, got, strict=True):
            compare(*pair, ids)
    elif isinstance(shown, str) and re.fullmatch(r"\{.*\}", shown):
        assert ids.setdefault(shown[1:-1], got) == got
    elif isinstance(shown, str) and shown.endswith("…"):
        assert got is not None
        assert str(got).startswith(shown[:-1])
    else:
        assert got == (shown.format_map(ids) if isinstance(shown, str) else shown)


class Connector:
    """Makes the page's requests. It does the rest of what the page demands without an example."""

    def __init__(self, http, folder):
        self.http, self.ids, self.files, self.keys = http, {}, {}, {}
        self.description = http.get("/v1/openapi.json").json()
        for code, name in (("P01", "sender"), ("P02", "receiver")):
            key = load_pem_private_key((folder / f"{name}.key").read_bytes(), None)
            self.keys[code] = (
                key,
                x509.load_pem_x509_certificate((folder / f"{name}.pem").read_bytes()),
            )

    def follow(self, exchange, uses_forms):
        if exchange.file:
            self.empty_mailbox()
            package = exchange.xml.encode()
            if uses_forms:
                package = (
                    self.http.post("/v1/compose", json=exchange.form).raise_for_status().content
                )
            keys = self.keys[exchange.form["form"]["sender"]]
            self.files[exchange.file] = sign(package, *keys, is_canonical=not uses_forms)
        path, body = exchange.path.format_map(self.ids), self.files.get(exchange.file)

        def request_until_final():
            got = self.http.request(exchange.method, path, headers=exchange.headers, content=body)
            is_pending = got.status_code == 202 or '"receipt":null' in got.text
            return None if is_pending else got

        got = wait_for(request_until_final)
        assert got.status_code == exchange.status, got.text
        if isinstance(exchange.response, str):
            assert got.content == self.files[exchange.response]
            return
        compare(exchange.response, got.json(), self.ids)
        self.validate(exchange.method, path, got)

    def validate(self, method, path, got):
        (operation,) = (
            methods[method.lower()]
            for route, methods in self.description["paths"].items()
            if re.fullmatch("/v1" + re.sub(r"\{\w+\}", "[^/]+", route), path.partition("?")[0])
        )
        responses = operation["responses"]
        (media,) = responses.get(str(got.status_code), responses["default"])["content"].values()
        Draft202012Validator(self.description | media["schema"]).validate(got.json())

    def empty_mailbox(self):
        for item in self.http.get("/v1/mailbox").json()["items"]:
            self.http.get(f"/v1/deliveries/{item['delivery_id']}/body").raise_for_status()
            self.http.post(f"/v1/deliveries/{item['delivery_id']}/confirm").raise_for_status()


def test_the_letter_lives_as_specified_in_xml_and_in_json(tmp_path):
    checkout, folder = Checkout(tmp_path), tmp_path / "var/practice"
    start = (CHECKOUT / "docs/start/vendor.md").read_text(encoding="utf-8")
    try:
        for command in start.split("```")[1].strip().splitlines()[1:]:
            checkout.run(command)
        assert all((folder / name).exists() for name in re.findall(r"`(\w+\.\w+)`", start))
        url, token, key = ((folder / n).read_text() for n in ("url.txt", "token.txt", "axis.vkey"))
        headers = {"authorization": f"Bearer {token.strip()}"}
        with httpx.Client(base_url=url, headers=headers, trust_env=False, timeout=120) as http:
            for uses_forms, page in ((False, PAGE), (True, re.sub(r"\b10(?=[12]\b)", "20", PAGE))):
                connector = Connector(http, folder)
                for exchange in read_exchanges(page):
                    connector.follow(exchange, uses_forms)
                first = http.get(f"/v1/packages/{connector.ids['letter']}/receipts").json()[
                    "items"
                ][0]
                verify_receipt(first["receipt"].encode(), key, connector.files["document.edxml"])
    finally:
        checkout.run("./run stop")
