"""Classifies another axis's refusals: whether the same bytes can ever pass."""

from __future__ import annotations

from typing import Final

from adapters.client.errors import ProblemError, words
from axis.errors import AxisError
from axis.services.peers.forwarding import PeerRefusal

#: The only answer that proves that the other axis no longer has a package. A 404 without an axis's
#: error code comes from a proxy and proves nothing.
UNKNOWN: Final = "package.unknown"
#: Refusals caused by the bytes themselves, by code or by prefix of codes. All others depend on
#: something that can be corrected: the directory, the certificate registry, trust, policy, a
#: setting, the time, an earlier package, a separate attachment.
_FINAL: Final = frozenset(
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
#: Exceptions from those prefixes: not caused by the bytes.
_MENDABLE: Final = frozenset({"attachment.missing", "signature.verifiers-disagree"})


def is_final(error: Exception) -> bool:
    """Return whether the other axis itself stated that these bytes can never pass there.

    An answer without an axis's error code, such as a proxy's page, proves nothing.
    """
    return isinstance(error, ProblemError) and is_about_bytes(error.problem.code)


def is_about_bytes(code: str) -> bool:
    """Return whether a refusal with this code always applies to the same bytes."""
    return code not in _MENDABLE and (code in _FINAL or code.partition(".")[0] in _FINAL)


def refusal_of(error: Exception) -> PeerRefusal:
    """Return why a package was not forwarded, in the words of the other axis if they are its own.

    Only an axis's error code proves that the other axis does not have the package.
    """
    known = error if isinstance(error, AxisError) else AxisError()
    title, hint = words(known, "en")
    absent = isinstance(error, ProblemError) and (
        error.problem.code == UNKNOWN or (error.problem.status == 422 and error.problem.code != "")
    )
    return PeerRefusal(code=known.code, title=title, hint=hint, absent=absent)
