"""Operations that give agents the trust anchors and the revocation data of the axis."""

from __future__ import annotations

import re
from typing import Final

from adapters.rest.operation import Content, Operation, Parameter
from adapters.rest.request import Call, digest_of
from adapters.rest.response import Answer, as_json
from axis.errors import AxisError
from axis.services.certificates.trust_statement import build_statement, find_crl
from axis.trust.statement import SignedStatement

_CRL: Final = "application/pkix-crl"
_NONCE: Final = "[0-9a-f]{32}"


async def show_statement(call: Call) -> Answer:
    """Return the signed trust statement."""
    nonce = call.text("nonce") or ""
    if not re.fullmatch(_NONCE, nonce):
        raise AxisError("http.parameter", name="nonce", reason="32 lowercase hexadecimal digits")
    office, certificate = call.text("office") or "", call.text("certificate")
    digest = None if certificate is None else digest_of("certificate", certificate)
    installation = call.installation

    def build() -> SignedStatement:
        return build_statement(
            installation.trust,
            installation.settings,
            installation.offices.current().directory,
            office=office,
            certificate_sha256=digest,
            nonce=nonce,
            now=call.now,
        )

    return as_json(await installation.in_thread(build))


async def download_crl(call: Call) -> Answer:
    """Return a CRL that the trust statement lists."""
    installation = call.installation
    der = await installation.in_thread(find_crl, installation.trust, call.digest("sha256"))
    if der is None:
        raise AxisError("http.not-found")
    return Answer(body=der, headers={"content-type": _CRL})


OPERATIONS: Final = (
    Operation(
        method="GET",
        path="/trust",
        name="showTrustStatement",
        group="Trust",
        summary="Get the trusted authorities, revocation data and an office's codes, signed",
        handler=show_statement,
        query=(
            Parameter(
                name="nonce",
                meaning="A new random value, which the signed note repeats",
                schema={"type": "string", "pattern": f"^{_NONCE}$"},
                required=True,
                example="9f2c41d07b8e4a6c8d3e5f1a2b4c6d70",
            ),
            Parameter(name="office", meaning="Code of the office whose other codes are wanted"),
            Parameter(
                name="certificate",
                meaning="SHA-256 of the registered certificate whose OCSP responses are wanted",
                schema={"type": "string", "pattern": "^[0-9a-fA-F]{64}$"},
            ),
        ),
        answers={200: Content(meaning="The statement and its signature", shape=SignedStatement)},
    ),
    Operation(
        method="GET",
        path="/trust/crls/{sha256}",
        name="downloadCrl",
        group="Trust",
        summary="Download a CRL that the trust statement lists",
        handler=download_crl,
        path_examples={
            "sha256": "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
        },
        answers={200: Content(meaning="The CRL in DER", media=(_CRL,))},
    ),
)
