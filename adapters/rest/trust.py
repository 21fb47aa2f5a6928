"""Operations that give agents the trust anchors and the revocation data of the axis."""

from __future__ import annotations

import re
from functools import partial
from typing import Final

from adapters.gateway.parameters import parse_uuid_parameter
from adapters.gateway.request import RestRequest, parse_sha256_parameter
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest.operation import ApiContent, ApiOperation, ApiParameter
from axis.errors import AxisError
from axis.services.certificates.trust_statement import (
    build_package_statement,
    build_trust_statement,
    find_current_crl,
)
from axis.services.deliveries.mailbox_batch import DeliveryBodyRequest
from axis.trust.statement import AcceptedPackage, SignedStatement

_CRL_MEDIA_TYPE: Final = "application/pkix-crl"
_NONCE_PATTERN: Final = "[0-9a-f]{32}"


async def get_trust_statement(call: RestRequest) -> ApiResponse:
    """Return the signed trust statement."""
    nonce = call.get_query_text("nonce") or ""
    if not re.fullmatch(_NONCE_PATTERN, nonce):
        raise AxisError(
            "http.parameter", name="nonce", reason="expected 32 lower-case hexadecimal digits"
        )
    office, certificate = call.get_query_text("office") or "", call.get_query_text("certificate")
    digest = None if certificate is None else parse_sha256_parameter("certificate", certificate)
    installation = call.installation
    if delivery := call.get_query_text("delivery"):
        request = DeliveryBodyRequest(
            delivery_id=parse_uuid_parameter("delivery", delivery), system_id=call.caller.system_id
        )
        found = await installation.own_deliveries.submit(request)
        package = AcceptedPackage(sha256=found.digest.hex(), weak=found.weak)
        sign = partial(build_package_statement, office=office, nonce=nonce, now=call.now)
        return make_json_response(
            await installation.in_thread(sign, installation.engine, installation.settings, package)
        )

    def build() -> SignedStatement:
        # An agent may ask because of a delivery to a group that was changed a moment ago.
        installation.offices.expire()
        return build_trust_statement(
            installation.trust,
            installation.settings,
            installation.offices.current().directory,
            installation.offices.get_groups(),
            office=office,
            certificate_sha256=digest,
            nonce=nonce,
            now=call.now,
        )

    return make_json_response(await installation.in_thread(build))


async def download_crl(call: RestRequest) -> ApiResponse:
    """Return a certificate revocation list (CRL) that is named in the trust statement."""
    installation = call.installation
    der = await installation.in_thread(
        find_current_crl, installation.trust, call.get_path_digest("sha256")
    )
    if der is None:
        raise AxisError("http.not-found")
    return ApiResponse(body=der, headers={"content-type": _CRL_MEDIA_TYPE})


OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/trust",
        name="showTrustStatement",
        group="Trust",
        summary="Get a signed statement of the trusted CAs, revocation data and an office's codes",
        handler=get_trust_statement,
        query=(
            ApiParameter(
                name="nonce",
                meaning="A fresh random value that the axis includes in the signed statement",
                schema={"type": "string", "pattern": f"^{_NONCE_PATTERN}$"},
                required=True,
                example="9f2c41d07b8e4a6c8d3e5f1a2b4c6d70",
            ),
            ApiParameter(
                name="office",
                meaning="Include the other codes and the groups of the office with this code",
            ),
            ApiParameter(
                name="certificate",
                meaning="Include the OCSP responses for the registered certificate with this "
                "SHA-256 fingerprint",
                schema={"type": "string", "pattern": "^[0-9a-fA-F]{64}$"},
            ),
            ApiParameter(
                name="delivery",
                meaning="State only the digest and the signature weakness of this delivery's "
                "package",
                schema={"type": "string", "format": "uuid"},
            ),
        ),
        answers={200: ApiContent(meaning="The statement and its signature", shape=SignedStatement)},
    ),
    ApiOperation(
        method="GET",
        path="/trust/crls/{sha256}",
        name="downloadCrl",
        group="Trust",
        summary="Download a CRL that the trust statement lists",
        handler=download_crl,
        path_examples={
            "sha256": "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
        },
        answers={200: ApiContent(meaning="The CRL in DER format", media=(_CRL_MEDIA_TYPE,))},
    ),
)
