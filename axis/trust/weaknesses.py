"""Name the weaknesses of a package's signature for every reader, and permit them for a system."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from axis.bilingual import BilingualText, localize
from axis.errors import Lang
from axis.trust.values import SignaturePolicy

#: The mark beside the sender, by the value of :class:`axis.trust.values.SignatureWeakness`.
WEAKNESS_LABELS: Final[Mapping[str, BilingualText]] = {
    "legacy-sha1": localize("signed with SHA-1"),
    "legacy-unsigned": localize("not signed"),
    "legacy-unregistered": localize("signer not verified"),
    "legacy-authority": localize("first-generation (G1) certificate"),
}
#: With these weaknesses, nothing in a package proves who sent it.
UNPROVEN_SENDER: Final = frozenset({"legacy-unsigned", "legacy-unregistered"})
UNPROVEN_SENDER_TEXT: Final = localize(
    "No signature on the package proves who sent it or that it is unchanged. A valid signature "
    "inside an attached PDF still proves who signed that file."
)


def describe_weakness(weak: str | None, lang: Lang) -> str:
    """Return the mark for a weakness, or an empty text. An unknown value is shown as it is."""
    label = WEAKNESS_LABELS.get(weak or "")
    return label.in_language(lang) if label else weak or ""


def mark_sender(sender: str, weak: str | None, lang: Lang) -> str:
    """Return a sender's name or code, followed by the mark of its package if that is weak."""
    return f"{sender} [{describe_weakness(weak, lang)}]" if weak else sender


def explain_weakness(weak: str | None, lang: Lang) -> str:
    """Return what is and is not proven, or an empty text if the signature proves the sender."""
    return UNPROVEN_SENDER_TEXT.in_language(lang) if weak in UNPROVEN_SENDER else ""


def describe_package_weakness(weak: str | None, lang: Lang) -> str:
    """Return the mark for a place where it could be taken to describe an attachment."""
    noun = localize("Package", context="signature").in_language(lang)
    return f"{noun}: {describe_weakness(weak, lang)}" if weak else ""


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemSignaturePolicy:
    """A temporary permission for a system to send weakly signed packages."""

    system_id: str
    policy: SignaturePolicy
    until: datetime  #: exclusive; from then on the policy is strict again
    reason: str
