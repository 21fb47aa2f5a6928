"""Read the connector specification, and sign packages by its recipe, without the product's code."""

import base64
import hashlib
import json
import re
from dataclasses import dataclass

from cryptography.hazmat.primitives.asymmetric import ec, padding, utils
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding
from lxml import etree

from tests.support.paths import CHECKOUT

PAGE = (CHECKOUT / "docs/integrate/rest.md").read_text(encoding="utf-8")
_ELEMENT = r"(?s)<({})>.*?</\1>"


@dataclass
class Exchange:
    """A request of the page, and its response. A submission has its package in both forms."""

    method: str
    path: str
    headers: dict[str, str]
    status: int
    response: object  #: JSON, or the name of a file
    file: str | None = None
    xml: str | None = None
    form: dict | None = None


def read_exchanges(page=PAGE):
    exchanges, whole, xml, form = [], {}, None, None
    for language, text in re.findall(r"(?ms)^```(\w+)\n(.*?)\n```", page):
        if language == "xml":
            is_status = "<StatusCode>" in text
            xml = whole.setdefault(is_status, text)
            # A later block has only the elements that differ from the first of its kind.
            for element in () if xml is text else re.finditer(_ELEMENT.format(r"\w+"), text):
                xml = re.sub(_ELEMENT.format(element[1]), element[0], xml, count=1)
        elif language == "json":
            form = json.loads(text)
        elif language == "http":
            request, *body, response = text.split("\n\n")
            (method, path), *headers = (re.split(":? ", line) for line in request.splitlines())
            content = response.partition("\n")[2]
            shown = content[1:] if content.startswith("@") else json.loads(content)
            package = (body[0][1:], xml, form) if body else ()
            status = int(response[:3])
            exchanges.append(Exchange(method, path, dict(headers), status, shown, *package))
    return exchanges


def sign(package, key, certificate, *, is_canonical=True):
    def encode(data):
        return base64.b64encode(data).decode()

    blocks = re.findall(r"(?ms)^   ```xml\n(.*?)   ```", PAGE)
    info, signature = (re.sub(r"(?m)^   |\n", "", block) for block in blocks)
    canonical = package
    if not is_canonical:
        canonical = etree.tostring(etree.fromstring(package), method="c14n", exclusive=True)
    info = info.replace("DIGEST", encode(hashlib.sha256(canonical).digest()))
    if isinstance(key, ec.EllipticCurvePrivateKey):
        info = info.replace("rsa-sha256", "ecdsa-sha256")
        numbers = utils.decode_dss_signature(key.sign(info.encode(), ec.ECDSA(SHA256())))
        value = b"".join(number.to_bytes(32, "big") for number in numbers)
    else:
        value = key.sign(info.encode(), padding.PKCS1v15(), SHA256())
    parts = {"SIGNEDINFO": info, "VALUE": encode(value)}
    parts["CERTIFICATE"] = encode(certificate.public_bytes(Encoding.DER))
    signature = re.sub("|".join(parts), lambda name: parts[name[0]], signature)
    return re.sub(rb"(?=</(\w+:)?edXMLHeader>)", signature.encode(), package)
