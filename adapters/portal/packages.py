"""Wrap a call in a package of the type ``portal-call``, and unwrap it again.

The package's attachment is the request body, unchanged. Its payload has the facts that the axis
needs for routing and tracing, and no personal data.
"""

from __future__ import annotations

from datetime import datetime
from typing import Final, NamedTuple
from xml.sax.saxutils import escape

from adapters.portal.requests import SyncRequest
from axis.delivery.dossiers import DossierCall, DossierStep
from axis.envelope.basics import PORTAL_CALL_TYPE
from axis.envelope.reader import iter_attachment_bytes
from axis.envelope.tree import parse_tree
from axis.envelope.types.compose import MessageAttachmentFile, wrap_payload

_NAMESPACE: Final = "urn:axis:type:portal-call:1"
_VERSION: Final = "1"
_CONTENT_ID: Final = "request"


class UnwrappedCall(NamedTuple):
    """A call as its sender made it."""

    destination: str  #: its ``dstcode``
    step: DossierStep
    body: bytes


def describe_call(request: SyncRequest, received_at: datetime) -> DossierCall:
    """Return the facts about a call that the rules for dossiers need."""
    return DossierCall(
        step=request.step,
        codes=request.states.keys(),
        content_id=f"{PORTAL_CALL_TYPE}:{next(iter(request.states))}:{request.content_hash}",
        received_at=received_at,
    )


def wrap_call(
    body: bytes, request: SyncRequest, *, destination: str, recipient: str, received_at: datetime
) -> bytes:
    """Return the package that carries a request body to the office with the code ``recipient``."""
    fields = (
        ("Sender", request.sender),
        ("Recipient", recipient),
        ("Destination", destination),
        ("Id", describe_call(request, received_at).content_id),
        ("ReceivedAt", received_at.isoformat()),
        ("Service", request.service),
        ("Step", request.step.value),
        ("FirstDossier", next(iter(request.states))),
        *(("Dossier", code) for code in request.states),
    )
    elements = "".join(f"<{name}>{escape(text)}</{name}>" for name, text in fields)
    attachment = MessageAttachmentFile(
        content_id=_CONTENT_ID, name="request.json", content_type="application/json", data=body
    )
    payload = f'<Call xmlns="{_NAMESPACE}">{elements}</Call>'.encode()
    return wrap_payload(payload, PORTAL_CALL_TYPE, _VERSION, [attachment])


def unwrap_call(package: bytes) -> UnwrappedCall:
    """Return the call in an accepted package of the type ``portal-call``."""
    tree = parse_tree(package)
    return UnwrappedCall(
        destination=tree.findtext(f".//{{{_NAMESPACE}}}Destination") or "",
        step=DossierStep(tree.findtext(f".//{{{_NAMESPACE}}}Step") or ""),
        body=b"".join(iter_attachment_bytes(tree, _CONTENT_ID)),
    )
