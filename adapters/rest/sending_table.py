"""The route and OpenAPI definitions of the REST operations for sending packages."""

from __future__ import annotations

from typing import Final

from adapters.gateway.response import EDXML_MEDIA_TYPE
from adapters.rest.operation import (
    BINARY_MEDIA_TYPE,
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
                "The request body must be the signed package, unmodified and uncompressed. "
                "Submitting identical content again does not create a new package and "
                "returns the same result."
            ),
            handler=submitting.submit,
            scope=AccessScope.SEND,
            headers=(
                ApiParameter(
                    name="Content-Digest",
                    meaning="SHA-256 or SHA-512 digest that the axis checks against the request "
                    "body (RFC 9530)",
                ),
                ApiParameter(
                    name="Idempotency-Key",
                    meaning="Prevents a duplicate submission if the client signs the package again "
                    "after a lost response",
                ),
                ApiParameter(
                    name="Axis-Repair",
                    meaning="Use `true` to submit a package again after a restore of the axis. "
                    "A repair never reopens a delivery.",
                ),
                ApiParameter(
                    name="Axis-Relayed",
                    meaning="Set by a peer that forwards a package. Identifies the peer's ledger "
                    "and ledger entry.",
                ),
                ApiParameter(
                    name="Axis-Recipients",
                    meaning="Set by a peer that forwards a package. Lists the percent-encoded "
                    "addresses for which it is forwarded, separated by commas.",
                ),
                ApiParameter(
                    name="Axis-Routed-At",
                    meaning="Set by a peer that forwards a package. States when the peer last "
                    "routed the package, which distinguishes a resubmission from a retry.",
                ),
                ApiParameter(
                    name="Axis-Reports-For",
                    meaning="Set by a peer that forwards a status. States the percent-encoded "
                    "address of the delivery to which the peer has applied the status.",
                ),
                ApiParameter(
                    name="Prefer",
                    meaning="Use `wait=20` to wait up to 20 seconds for the validation result, or "
                    "`respond-async` not to wait. Add `receipts` to include the signed "
                    "receipts in the response.",
                ),
            ),
            body=ApiContent(
                meaning="The signed package",
                media=(EDXML_MEDIA_TYPE, XML_MEDIA_TYPE, BINARY_MEDIA_TYPE),
            ),
            answers={
                201: ApiContent(
                    meaning="Accepted",
                    shape=Package,
                    headers={"Location": "URL for tracking the package"},
                ),
                202: ApiContent(
                    meaning="The package was received and is waiting for validation",
                    shape=Package,
                    headers={"Location": "URL to poll for the validation result"},
                ),
                422: ApiContent(
                    meaning="The package was refused. Submitting the same content again will also "
                    "fail.",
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
            summary="List sent packages, newest first, with the delivery state of each recipient",
            handler=list_sent_packages,
            scope=AccessScope.SEND,
            query=(
                make_integer_parameter(
                    "limit", "Maximum number of packages per page", least=1, most=500, default=100
                ),
                ApiParameter(name="cursor", meaning="The `cursor` value from the previous page"),
                make_boolean_parameter("open", "Return only packages that have pending deliveries"),
            ),
            answers={200: ApiContent(meaning="A page", shape=PackageList)},
        ),
        ApiOperation(
            method="GET",
            path="/packages/{package_id}",
            name="showPackage",
            group="Sending",
            summary="Get a package's validation result and the delivery state of each recipient",
            handler=get_package,
            scope=AccessScope.SEND,
            path_examples=_PATH_EXAMPLE,
            query=(
                ApiParameter(
                    name="sha256",
                    meaning="SHA-256 digest of the package, as given in the Location header. "
                    "Required to find a package that has not been validated yet.",
                ),
                make_integer_parameter(
                    "wait",
                    "Maximum number of seconds to wait for the validation result",
                    most=3600,
                    default=0,
                ),
            ),
            answers={200: ApiContent(meaning="The package", shape=Package)},
        ),
        ApiOperation(
            method="GET",
            path="/packages/{package_id}/body",
            name="showSentBody",
            group="Sending",
            summary="Download the content of a sent package",
            handler=download_package_body,
            scope=AccessScope.SEND,
            path_examples=_PATH_EXAMPLE,
            answers=BODY_RESPONSES,
        ),
    )


BODY_RESPONSES: Final = {
    200: ApiContent(
        meaning="The content, exactly as it was submitted",
        media=(EDXML_MEDIA_TYPE,),
        headers={
            "ETag": "SHA-256 digest of the content",
            "Content-Digest": "SHA-256 digest of the content in RFC 9530 format",
        },
    ),
    206: ApiContent(
        meaning="The requested byte range",
        media=(EDXML_MEDIA_TYPE,),
        headers={
            "Content-Range": "Byte range of the returned content",
            "Repr-Digest": "SHA-256 digest of the complete content",
        },
    ),
    304: ApiContent(meaning="The caller already has this content", media=()),
    416: ApiContent(meaning="The requested range is outside the content", media=()),
}
