"""The route and OpenAPI definitions of the REST operations for sending packages."""

from __future__ import annotations

from typing import Final

from adapters.rest.operation import (
    BINARY_MEDIA_TYPE,
    EDXML_MEDIA_TYPE,
    XML_MEDIA_TYPE,
    ApiContent,
    ApiOperation,
    ApiParameter,
    make_boolean_parameter,
    make_integer_parameter,
)
from adapters.rest.schemas import Package, PackageList, Problem
from adapters.rest.sending import (
    RestSubmissionHandler,
    download_package_body,
    get_package,
    list_sent_packages,
)
from axis.trust.access.values import AccessScope

_PATH_EXAMPLE: Final = {"package_id": "5d0c4f5e-0f0a-5d0e-9a44-1c7d0b5e2f10"}
_PACKAGE_EXAMPLE: Final = {
    "package_id": _PATH_EXAMPLE["package_id"],
    "state": "accepted",
    "sha256": "9f2c" + "0" * 60,
    "size_bytes": 31044,
    "links": {"self": f"/v1/packages/{_PATH_EXAMPLE['package_id']}"},
    "received_at": "2026-03-02T01:00:00.120Z",
    "decided_at": "2026-03-02T01:00:00.190Z",
    "kind": "document",
    "document_id": "000.00.00.G22,2015/09/30,7816/VPCP-TTĐT",
    "sign": "7816/VPCP-TTĐT",
    "recipient_count": 1,
    "recipient_states": {"routed": 1},
}


def build_sending_operations(submitting: RestSubmissionHandler) -> tuple[ApiOperation, ...]:
    """Define the REST operations for sending packages."""
    return (
        ApiOperation(
            method="POST",
            path="/packages",
            name="submitPackage",
            group="Sending",
            summary="Submit a signed package",
            description=(
                "The body is the exact bytes that were signed, never compressed. The same bytes "
                "again are the same package, with the same answer."
            ),
            handler=submitting.submit,
            scope=AccessScope.SEND,
            headers=(
                ApiParameter(
                    name="Content-Digest",
                    meaning="SHA-256 or SHA-512 of the body, which the axis compares (RFC 9530)",
                ),
                ApiParameter(
                    name="Idempotency-Key",
                    meaning="Protects who signs anew after a lost answer from sending twice",
                ),
                ApiParameter(
                    name="Axis-Relayed",
                    meaning="Of another axis that sends a package on: its log and its entry",
                ),
                ApiParameter(
                    name="Prefer",
                    meaning="`wait=20` or `respond-async`: how long to wait for the verdict;"
                    " `receipts`: put the signed receipts into the answer",
                ),
            ),
            body=ApiContent(
                meaning="The package", media=(EDXML_MEDIA_TYPE, XML_MEDIA_TYPE, BINARY_MEDIA_TYPE)
            ),
            answers={
                201: ApiContent(
                    meaning="Accepted",
                    shape=Package,
                    example=_PACKAGE_EXAMPLE,
                    headers={"Location": "where the package is followed"},
                ),
                202: ApiContent(
                    meaning="Taken, not yet judged",
                    shape=Package,
                    example={**_PACKAGE_EXAMPLE, "state": "waiting"},
                    headers={"Location": "where the verdict is asked for"},
                ),
                422: ApiContent(
                    meaning="Refused: these bytes can never pass",
                    shape=Problem,
                    media=("application/problem+json",),
                ),
            },
        ),
        ApiOperation(
            method="GET",
            path="/packages",
            name="listSent",
            group="Sending",
            summary="List what was sent, the newest first, with the state of each recipient",
            handler=list_sent_packages,
            scope=AccessScope.SEND,
            query=(
                make_integer_parameter(
                    "limit", "Packages on a page", least=1, most=500, default=100
                ),
                ApiParameter(name="cursor", meaning="`cursor` of the page before"),
                make_boolean_parameter("open", "Only packages that somebody has still to take"),
            ),
            answers={200: ApiContent(meaning="A page", shape=PackageList)},
        ),
        ApiOperation(
            method="GET",
            path="/packages/{package_id}",
            name="showPackage",
            group="Sending",
            summary="Show the verdict on a package and how far each recipient is",
            handler=get_package,
            scope=AccessScope.SEND,
            path_examples=_PATH_EXAMPLE,
            query=(
                ApiParameter(
                    name="sha256",
                    meaning="SHA-256 of the bytes, as in Location: knows packages not yet judged",
                ),
                make_integer_parameter(
                    "wait", "Seconds to wait for the verdict", most=3600, default=0
                ),
            ),
            answers={
                200: ApiContent(meaning="The package", shape=Package, example=_PACKAGE_EXAMPLE)
            },
        ),
        ApiOperation(
            method="GET",
            path="/packages/{package_id}/body",
            name="showSentBody",
            group="Sending",
            summary="Give back the bytes that were sent",
            handler=download_package_body,
            scope=AccessScope.SEND,
            path_examples=_PATH_EXAMPLE,
            answers=BODY_RESPONSES,
        ),
    )


BODY_RESPONSES: Final = {
    200: ApiContent(
        meaning="The exact bytes",
        media=(EDXML_MEDIA_TYPE,),
        headers={
            "ETag": "the SHA-256 of the bytes",
            "Content-Digest": "the same, as RFC 9530 writes it",
        },
    ),
    206: ApiContent(
        meaning="A range of them",
        media=(EDXML_MEDIA_TYPE,),
        headers={"Content-Range": "which", "Repr-Digest": "the SHA-256 of the whole"},
    ),
    304: ApiContent(meaning="The caller has them already", media=()),
    416: ApiContent(meaning="There is no such range", media=()),
}
