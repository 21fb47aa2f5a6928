"""Classify the refusals of a peer axis as permanent or retryable."""

from __future__ import annotations

from typing import Final

from adapters.client.errors import ProblemError, get_message_and_hint
from axis.errors import AxisError
from axis.services.peers.forwarding import PeerRefusal

#: The only response that proves that the peer no longer has a package. A 404 without an axis error
#: code comes from a proxy and proves nothing.
PACKAGE_UNKNOWN_CODE: Final = "package.unknown"
#: Refusals caused by the bytes themselves, by code or by prefix of codes. All others depend on
#: something that can be corrected: the directory, the certificate registry, trust, policy, a
#: setting, the time, an earlier package, a separate attachment.
_PERMANENT_CODES: Final = frozenset(
    {
        "attachment",
        "business",
        "envelope",
        "schema",
        "signature",
        "certificate.key-usage",
        "certificate.unreadable",
        "certificate.weak-key",
        "http.body-too-large",
        "order.revision-known",
        "order.revision-taken",
        "part.too-large",
        "status.answered-before",
        "status.code-14",
        "status.refused-before",
        "status.registered-before",
        "type.over-limit",
        "type.status-not-used",
        "type.wrong-payload",
    }
)
#: Codes under those prefixes that are not caused by the bytes.
_RETRYABLE_CODES: Final = frozenset({"attachment.missing", "signature.verifiers-disagree"})


def is_permanent_peer_refusal(error: Exception) -> bool:
    """Return whether a peer has permanently refused a package because of its content.

    A response without an axis error code, such as a proxy's page, proves nothing.
    """
    return isinstance(error, ProblemError) and is_permanent_refusal_code(error.problem.code)


def is_permanent_refusal_code(code: str) -> bool:
    """Return whether a refusal code indicates a permanent problem with the package itself."""
    return code not in _RETRYABLE_CODES and (
        code in _PERMANENT_CODES or code.partition(".")[0] in _PERMANENT_CODES
    )


def to_peer_refusal(error: Exception) -> PeerRefusal:
    """Convert a forwarding error to a refusal, using the peer's own texts if available.

    Only an axis's error code proves that the other axis does not have the package.
    """
    known = error if isinstance(error, AxisError) else AxisError()
    title, hint = get_message_and_hint(known, "en")
    absent = isinstance(error, ProblemError) and (
        error.problem.code == PACKAGE_UNKNOWN_CODE
        or (error.problem.status == 422 and error.problem.code != "")
    )
    return PeerRefusal(code=known.code, title=title, hint=hint, absent=absent)
