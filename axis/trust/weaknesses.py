"""Name the weaknesses of a package's signature for every reader, and permit them for a system."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from axis.bilingual import BilingualText
from axis.errors import Lang
from axis.trust.values import SignaturePolicy

#: The mark beside the sender, by the value of :class:`axis.trust.values.SignatureWeakness`.
WEAKNESS_LABELS: Final[Mapping[str, BilingualText]] = {
    "legacy-sha1": BilingualText(en="signed with SHA-1", vi="chữ ký số dùng SHA-1"),
    "legacy-unsigned": BilingualText(en="not signed", vi="chưa ký số"),
    "legacy-unregistered": BilingualText(
        en="signer not verified", vi="chưa xác minh được bên ký số"
    ),
    "legacy-authority": BilingualText(
        en="first-generation (G1) certificate", vi="chứng thư số thế hệ thứ nhất (G1)"
    ),
}
#: With these weaknesses, nothing in a package proves who sent it.
UNPROVEN_SENDER: Final = frozenset({"legacy-unsigned", "legacy-unregistered"})
UNPROVEN_SENDER_TEXT: Final = BilingualText(
    en="No signature on the package proves who sent it or that it is unchanged. A valid signature "
    "inside an attached PDF still proves who signed that file.",
    vi="Gói tin không có chữ ký số chứng minh nơi gửi và tính toàn vẹn. Chữ ký số hợp lệ trong tệp "
    "PDF đính kèm vẫn chứng minh được ai đã ký tệp đó.",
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
    noun = "Gói tin" if lang == "vi" else "Package"
    return f"{noun}: {describe_weakness(weak, lang)}" if weak else ""


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemSignaturePolicy:
    """A temporary permission for a system to send weakly signed packages."""

    system_id: str
    policy: SignaturePolicy
    until: datetime  #: exclusive; from then on the policy is strict again
    reason: str
