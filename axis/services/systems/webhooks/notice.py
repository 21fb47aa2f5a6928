"""Build webhook notifications and sign them as specified in RFC 9421.

The signature covers the method, the URL, the digest of the body and its content type. It includes
the time of signing, and the id of the notification as nonce. The Ed25519 key is used for nothing
else.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import msgspec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from http_message_signatures import HTTPMessageSigner, MappingKeyResolver
from http_message_signatures.algorithms import ED25519

from axis.delivery.model.values import ListedDelivery

#: The ``tag`` that receivers must check, so that no other signature by the same key is mistaken for
#: a notification.
WEBHOOK_SIGNATURE_TAG: Final = "axis-notice"
SIGNED_COMPONENTS: Final = ("@method", "@target-uri", "content-digest", "content-type")
SIGNATURE_LIFETIME: Final = timedelta(minutes=5)
MEDIA_TYPE: Final = "application/json"


class WebhookDeliverySummary(msgspec.Struct, frozen=True, kw_only=True):
    """A summary of a pending delivery in a webhook notification.

    It has no content, but enough data for the receiver to decide what to fetch first.
    """

    delivery_id: UUID
    package_id: UUID
    address: str
    sender: str = msgspec.field(name="from")
    kind: str
    lane: str
    sha256: str
    size_bytes: int
    routed_at: datetime
    weak: str | None = None  #: the weakness of its package's signature, such as ``legacy-unsigned``


class WebhookNotification(msgspec.Struct, frozen=True, kw_only=True):
    """The body of a webhook request.

    Notifications may be repeated and may arrive in any order.
    """

    notice_id: UUID
    type: str  #: ``deliveries.waiting``, or ``test``
    system_id: str
    sent_at: datetime
    deliveries: list[WebhookDeliverySummary]


@dataclass(slots=True)
class SignedWebhookRequest:
    """A signed HTTP request."""

    url: str
    body: bytes
    method: str = "POST"
    headers: dict[str, str] = field(default_factory=dict)


def compute_webhook_key_id(public: bytes) -> str:
    """Return the key id used in webhook signatures.

    It is the first 16 hex digits of the SHA-256 digest of the 32-byte public key.
    """
    return hashlib.sha256(public).hexdigest()[:16]


def build_delivery_summary(waiting: ListedDelivery) -> WebhookDeliverySummary:
    """Convert a pending delivery to its summary in a webhook notification."""
    delivery = waiting.delivery
    return WebhookDeliverySummary(
        delivery_id=delivery.id,
        package_id=delivery.package_id,
        address=delivery.address,
        sender=waiting.sender or "",
        kind=waiting.kind or "",
        lane=delivery.lane.value,
        sha256=waiting.digest.hex(),
        size_bytes=waiting.size_bytes,
        routed_at=delivery.routed_at,
        weak=waiting.weak,
    )


def sign_notification(
    notice: WebhookNotification, url: str, key: Ed25519PrivateKey, *, now: datetime
) -> SignedWebhookRequest:
    """Build the signed HTTP request for a webhook notification."""
    return sign_webhook_request(
        msgspec.json.encode(notice), url, key, now=now, nonce=notice.notice_id
    )


def sign_webhook_request(
    body: bytes,
    url: str,
    key: Ed25519PrivateKey,
    *,
    now: datetime,
    nonce: UUID,
    tag: str = WEBHOOK_SIGNATURE_TAG,
) -> SignedWebhookRequest:
    """Build a signed HTTP request that posts JSON to an endpoint.

    ``tag`` names the payload type.
    """
    request = SignedWebhookRequest(url=url, body=body)
    request.headers = {"Content-Type": MEDIA_TYPE, "User-Agent": "axis-courier"}
    key_id = compute_webhook_key_id(key.public_key().public_bytes_raw())
    keys = MappingKeyResolver(public_keys={}, private_keys={key_id: key})
    signer = HTTPMessageSigner(signature_algorithm=ED25519, key_resolver=keys)
    signer.sign(
        request,
        key_id=key_id,
        created=now,
        expires=now + SIGNATURE_LIFETIME,
        nonce=nonce.hex,
        label="axis",
        tag=tag,
        covered_component_ids=SIGNED_COMPONENTS,
        body=request.body,
    )
    return request
