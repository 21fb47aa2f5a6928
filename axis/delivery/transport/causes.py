"""Describe the reasons why a delivery is held, parked or ended, and the next steps.

A cause is a code that is stored with the delivery and recorded as ``reason`` in the ledger.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from axis.bilingual import BilingualText
from axis.errors import FaultCategory, Lang, Refusal, load_error_catalogue


class ResponsibleParty(StrEnum):
    """The party that is responsible for the next step of a delivery."""

    AXIS = "axis"  #: the axis, automatically
    OPERATOR = "operator"
    RECEIVER = "receiver"
    SENDER = "sender"
    NOBODY = "nobody"  #: nobody: the delivery has ended


#: Names of the responsible parties, in English and Vietnamese.
RESPONSIBLE_PARTY_NAMES: Final[Mapping[ResponsibleParty, BilingualText]] = {
    ResponsibleParty.AXIS: BilingualText(en="the axis", vi="Trục"),
    ResponsibleParty.OPERATOR: BilingualText(en="the operator", vi="đơn vị vận hành Trục"),
    ResponsibleParty.RECEIVER: BilingualText(en="the recipient", vi="nơi nhận"),
    ResponsibleParty.SENDER: BilingualText(en="the sender", vi="nơi gửi"),
    ResponsibleParty.NOBODY: BilingualText(en="nobody", vi="không có"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryCause:
    """The reason why a delivery stopped, with the responsible party and the next step."""

    owner: ResponsibleParty
    en: str
    vi: str
    next_en: str  #: what happens next automatically, or what the owner can do
    next_vi: str

    def get_text(self, lang: Lang) -> str:
        """Return the reason why the delivery stopped, in the given language."""
        return self.vi if lang == "vi" else self.en

    def get_next_step(self, lang: Lang) -> str:
        """Return the next step in the given language."""
        return self.next_vi if lang == "vi" else self.next_en


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryExplanation:
    """The explanation of a delivery's state."""

    text: str
    owner: ResponsibleParty  #: the party that must act
    next: str  #: what happens automatically, or what the owner can do
    cause: str = ""  #: its code
    summary: str = ""  #: ``text`` without the details of one system, if it has any


class LinkCause(StrEnum):
    """What is known about a delivery over a VXP link, which has no proof from the other axis."""

    WAITING = "national-waiting"
    SENDING = "national-sending"
    REFUSED = "national-refused"  #: the link tries again
    UNKNOWN = "national-unknown"
    HANDED_OVER = "national-axis"
    REPORTED = "reported"
    REPORTED_BY_RECIPIENT = "reported-by-recipient"
    INVALID = "national-invalid"
    UNSENDABLE = "national-unsendable"
    FAILURE_REPORTED = "national-failure"
    MISSED = "national-missed"
    UNCONFIRMED = "national-unconfirmed"
    RETURNED = "national-returned"  #: a national package for an office that has moved back


REPORTED_CAUSE: Final = LinkCause.REPORTED.value  #: kept for programs written against 1.0.0
#: The reasons of the ledger entries about copies that the link may have caused.
DUPLICATE_CAUSE: Final = "possible-duplicate"
UNWANTED_COPY_CAUSE: Final = "possible-copy"
NATIONAL_SENDER_CAUSE: Final = "national-sender"
#: The cause of a recalled delivery whose fetch a restore may have lost.
UNKNOWN_RECEPTION_CAUSE: Final = "reception-unknown"

#: The outcomes in which the package has certainly not reached the office.
UNREACHED_LINK_CAUSES: Final = frozenset(
    {LinkCause.WAITING, LinkCause.REFUSED, LinkCause.INVALID}
    | {LinkCause.UNSENDABLE, LinkCause.MISSED, LinkCause.RETURNED}
)
#: The outcomes that end a delivery as refused.
FAILED_LINK_CAUSES: Final = frozenset(
    {LinkCause.INVALID, LinkCause.UNSENDABLE, LinkCause.FAILURE_REPORTED, LinkCause.MISSED}
)

#: The text of such a cause is also the name of the delivery's state.
LINK_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    LinkCause.WAITING.value: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="waiting for the link to the national axis",
        vi="đang chờ gửi lên Trục quốc gia",
        next_en="the link sends it automatically, after any earlier package of the same document; "
        "if this takes long, the operator should check `axis peer status` and `axis stuck`",
        next_vi="Trục sẽ tự động gửi sau các gói tin trước đó của cùng văn bản; nếu chờ lâu, đơn "
        "vị vận hành Trục cần xem `axis peer status` và `axis stuck`",
    ),
    LinkCause.SENDING.value: DeliveryCause(
        owner=ResponsibleParty.AXIS,
        en="being sent to the national axis",
        vi="đang gửi lên Trục quốc gia",
        next_en="no action is needed; contact the axis operator if this takes more than a few "
        "minutes",
        next_vi="không cần xử lý; nếu sau vài phút vẫn chưa xong, liên hệ đơn vị vận hành Trục",
    ),
    LinkCause.REFUSED.value: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="refused by the national axis",
        vi="bị Trục quốc gia từ chối",
        next_en="correct the reason that the national axis gave, and the link sends it again",
        next_vi="khắc phục nguyên nhân do Trục quốc gia nêu, sau đó Trục sẽ tự động gửi lại",
    ),
    LinkCause.UNKNOWN.value: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="outcome unknown at the national axis",
        vi="chưa rõ Trục quốc gia đã tiếp nhận hay chưa",
        next_en="the link looks for the package there, and otherwise sends it again; if this "
        "lasts, ask the operator of the national axis",
        next_vi="Trục sẽ tự động tra cứu và gửi lại nếu cần; nếu kéo dài, liên hệ đơn vị vận hành "
        "Trục quốc gia",
    ),
    LinkCause.HANDED_OVER.value: DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="handed over to the national axis",
        vi="đã chuyển lên Trục quốc gia",
        next_en="the national axis has not reported receipt yet; if that takes long, ask the "
        "recipient whether the document has arrived",
        next_vi="Trục quốc gia chưa thông báo nơi nhận đã nhận; nếu chờ lâu, liên hệ với nơi nhận "
        "để xác minh",
    ),
    LinkCause.REPORTED.value: DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        en="reported as received by the national axis",
        vi="đã nhận, theo thông báo của Trục quốc gia",
        next_en="no action is needed",
        next_vi="không cần xử lý",
    ),
    LinkCause.REPORTED_BY_RECIPIENT.value: DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        en="reported as received in the recipient's status",
        vi="đã nhận, theo trạng thái do nơi nhận phản hồi",
        next_en="no action is needed",
        next_vi="không cần xử lý",
    ),
    LinkCause.INVALID.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="permanently refused by the national axis",
        vi="bị Trục quốc gia từ chối, không tự gửi lại",
        next_en="the sender should correct the package and send it again",
        next_vi="nơi gửi cần sửa gói tin rồi gửi lại",
    ),
    LinkCause.UNSENDABLE.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="cannot be sent through the national axis",
        vi="không thể gửi qua Trục quốc gia",
        next_en="the sender should follow the given reason, or deliver the content by other means",
        next_vi="nơi gửi cần xử lý theo lý do đã nêu hoặc gửi bằng hình thức khác",
    ),
    LinkCause.FAILURE_REPORTED.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="failed according to the national axis, but the recipient may have a copy",
        vi="Trục quốc gia báo nơi nhận gặp lỗi, nhưng nơi nhận có thể đã có văn bản",
        next_en="the sender should check with the recipient, and resend the document only if it "
        "did not arrive",
        next_vi="nơi gửi cần liên hệ với nơi nhận và chỉ gửi lại nếu nơi nhận chưa có văn bản",
    ),
    LinkCause.MISSED.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="not passed on by the national axis",
        vi="Trục quốc gia không chuyển đến nơi nhận này",
        next_en="the sender should check the office's code, and address to it either the document, "
        "or a recall if the office was removed",
        next_vi="nơi gửi cần kiểm tra mã định danh và gửi văn bản có ghi cơ quan này ở nơi nhận; "
        "nếu muốn loại cơ quan này khỏi nơi nhận, hãy gửi yêu cầu thu hồi đến cơ quan đó",
    ),
    LinkCause.RETURNED.value: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="left to the national axis, which the office uses directly",
        vi="do Trục quốc gia chuyển, vì cơ quan nhận kết nối trực tiếp với Trục quốc gia",
        next_en="no action is needed unless `axis peer held` lists the package",
        next_vi="không cần xử lý, trừ khi `axis peer held` liệt kê gói tin này",
    ),
    LinkCause.UNCONFIRMED.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="sent to the national axis, but never reported as received",
        vi="đã gửi lên Trục quốc gia nhưng không có thông báo nơi nhận đã nhận",
        next_en="the sender should check with the recipient, and resend the document only if it "
        "did not arrive",
        next_vi="nơi gửi cần liên hệ với nơi nhận và chỉ gửi lại nếu nơi nhận chưa có văn bản",
    ),
}

DELIVERY_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    "no-system": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="the recipient's system is not connected yet",
        vi="hệ thống của nơi nhận chưa kết nối",
        next_en="the delivery is released automatically when the recipient's system connects",
        next_vi="văn bản sẽ tự động được chuyển khi hệ thống của nơi nhận kết nối",
    ),
    "sent-again": DeliveryCause(
        owner=ResponsibleParty.AXIS,
        en="the document was resent",
        vi="văn bản được gửi lại",
        next_en="delivery resumes automatically within a few seconds",
        next_vi="văn bản sẽ tự động được gửi tiếp sau vài giây",
    ),
    "divided": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the recipient office has been divided",
        vi="cơ quan nhận đã chia tách",
        next_en="set a routing rule for the divided office, or redirect the delivery",
        next_vi="thiết lập quy tắc chuyển văn bản cho cơ quan đã chia tách hoặc chuyển hướng văn "
        "bản",
    ),
    "rule": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="a routing rule requires a manual decision",
        vi="chờ người có thẩm quyền quyết định nơi nhận",
        next_en="redirect the delivery to the appropriate office",
        next_vi="chuyển hướng văn bản đến cơ quan được chỉ định",
    ),
    "no-successor": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the recipient office has been closed",
        vi="cơ quan nhận đã giải thể",
        next_en="redirect the delivery, or cancel it and give the sender a reason",
        next_vi="chuyển hướng văn bản, hoặc hủy lượt chuyển phát và nêu rõ lý do cho nơi gửi",
    ),
    "suspended": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="the recipient office is suspended",
        vi="cơ quan nhận đang tạm ngừng hoạt động",
        next_en="the delivery is released automatically when the suspension ends",
        next_vi="văn bản sẽ tự động được chuyển khi cơ quan nhận hoạt động trở lại",
    ),
    "not-taken": DeliveryCause(
        owner=ResponsibleParty.AXIS,
        en="repeated attempts to notify the recipient's queue failed",
        vi="không gửi được thông báo đến hàng đợi của nơi nhận sau nhiều lần thử",
        next_en="the delivery is released automatically when the recipient's queue accepts "
        "notifications again",
        next_vi="văn bản sẽ tự động được chuyển khi hàng đợi của nơi nhận hoạt động trở lại",
    ),
    "not-confirmed": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the recipient's system did not confirm receipt after repeated notifications",
        vi="hệ thống của nơi nhận không xác nhận đã nhận dù đã được thông báo nhiều lần",
        next_en="contact the recipient; the delivery will be released automatically",
        next_vi="liên hệ với nơi nhận; văn bản sẽ tự động được chuyển lại",
    ),
    "by-operator": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="parked by the operator",
        vi="đơn vị vận hành Trục đã tạm dừng chuyển phát",
        next_en="the delivery stays parked until it is released manually or expires",
        next_vi="văn bản tạm dừng cho đến khi được cho gửi tiếp hoặc quá hạn chuyển phát",
    ),
    "quarantined": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="quarantined because an attachment may be harmful; the operator can release a safe one",
        vi="bị cách ly vì tệp đính kèm có thể gây hại; nếu tệp an toàn, hãy đề nghị đơn vị vận "
        "hành Trục cho gửi tiếp",
        next_en="check the attachment, then release or cancel the delivery",
        next_vi="kiểm tra tệp đính kèm, sau đó cho gửi tiếp hoặc hủy lượt chuyển phát",
    ),
    "earlier-version": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="waiting for an earlier version of the document, which is held or parked",
        vi="chờ phiên bản trước của văn bản, hiện đang tạm giữ hoặc tạm dừng",
        next_en="release or cancel the earlier version; this delivery then follows automatically",
        next_vi="cho gửi tiếp hoặc hủy phiên bản trước; văn bản này sẽ được chuyển ngay sau đó",
    ),
    "superseded": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        en="the recipient already has a later version of the document",
        vi="nơi nhận đã có phiên bản mới hơn của văn bản",
        next_en="no action is needed; the earlier version will not be delivered",
        next_vi="không cần xử lý; phiên bản cũ sẽ không được chuyển đến nơi nhận",
    ),
    "expired-parked": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="the delivery expired while it was parked",
        vi="đã quá hạn chuyển phát trong thời gian tạm dừng",
        next_en="the sender should ask the operator for the reason, then resend the document",
        next_vi="nơi gửi cần liên hệ đơn vị vận hành Trục để biết lý do, sau đó gửi lại văn bản",
    ),
    "expired": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="the delivery expired before the recipient fetched it",
        vi="đã quá hạn chuyển phát nhưng nơi nhận chưa tải về",
        next_en="the sender should send the same package again, or deliver it by other means",
        next_vi="nơi gửi cần gửi lại chính gói tin này hoặc gửi bằng hình thức khác",
    ),
    "unconfirmed": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="the recipient's system fetched the document but never confirmed receipt",
        vi="hệ thống của nơi nhận đã tải về nhưng không xác nhận đã nhận",
        next_en="the sender should check with the recipient, and resend the document only if it "
        "did not arrive",
        next_vi="nơi gửi cần liên hệ với nơi nhận và chỉ gửi lại nếu nơi nhận chưa có văn bản",
    ),
    "given-up": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="cancelled by the operator",
        vi="đơn vị vận hành Trục đã hủy lượt chuyển phát",
        next_en="the sender should deliver the document by other means",
        next_vi="nơi gửi cần gửi văn bản bằng hình thức khác",
    ),
    "refused-by-system": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="the recipient's system refused the document",
        vi="hệ thống của nơi nhận từ chối nhận văn bản",
        next_en="the sender should ask the recipient for the reason, then resend this package",
        next_vi="nơi gửi cần liên hệ với nơi nhận để biết lý do, sau đó gửi lại gói tin này",
    ),
    "recalled": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        en="the sender recalled the document before it was fetched",
        vi="nơi gửi đã thu hồi văn bản trước khi nơi nhận tải về",
        next_en="no action is needed; the document will not be delivered",
        next_vi="không cần xử lý; văn bản sẽ không được chuyển đến nơi nhận",
    ),
    UNKNOWN_RECEPTION_CAUSE: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="recalled; it is unknown whether the recipient fetched it before the axis was restored",
        vi="đã thu hồi; không rõ nơi nhận đã tải về trước khi Trục được khôi phục hay chưa",
        next_en="unless the recipient answers the recall, ask it whether it has the document",
        next_vi="nếu nơi nhận không trả lời yêu cầu thu hồi, cần hỏi họ đã có văn bản chưa",
    ),
    "same-office": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        en="the office receives the same package under another address",
        vi="cơ quan này nhận cùng văn bản theo một mã định danh khác",
        next_en="no action is needed; track the office's other delivery instead",
        next_vi="không cần xử lý; theo dõi tiếp ở lượt chuyển phát còn lại của cơ quan này",
    ),
    "resubmission-refused": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="the document was resent, but it no longer passes validation",
        vi="văn bản đã được gửi lại nhưng không còn hợp lệ",
        next_en="the sender should upload the attachments again, or sign the package with a valid "
        "certificate, and then resend the document",
        next_vi="nơi gửi cần tải lại tệp đính kèm hoặc ký lại bằng chứng thư số còn hiệu lực, sau "
        "đó gửi lại văn bản",
    ),
    "content-deleted": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="the office needs this package again, but its content has been deleted",
        vi="nơi nhận cần nhận lại gói tin này nhưng nội dung gói tin đã bị xóa",
        next_en="the sender should send the same file again, or a new update",
        next_vi="nơi gửi cần gửi lại chính tệp đó hoặc gửi một văn bản cập nhật mới",
    ),
    "redirected": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        en="redirected to another office",
        vi="đã chuyển hướng đến cơ quan khác",
        next_en="no action is needed; track the new delivery instead",
        next_vi="không cần xử lý; theo dõi tiếp ở lượt chuyển phát mới",
    ),
    **LINK_CAUSES,
}

#: The API of the packages that a VXP link has downloaded. No request can claim it.
VXP_LINK_DOOR: Final = "vxp-link"
#: The API of the local systems that use VXP.
VXP_DOOR: Final = "vxp"

#: The causes whose text replaces the name of a delivery's state.
OUTCOME_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    **LINK_CAUSES,
    UNKNOWN_RECEPTION_CAUSE: DELIVERY_CAUSES[UNKNOWN_RECEPTION_CAUSE],
}

QUARANTINED_CAUSE: Final = "quarantined"
EARLIER_VERSION_CAUSE: Final = "earlier-version"
SUPERSEDED_CAUSE: Final = "superseded"
EXPIRED_PARKED_CAUSE: Final = "expired-parked"
CONTENT_DELETED_CAUSE: Final = "content-deleted"

#: Causes of deliveries that are parked until their system's queue works again.
QUEUE_CAUSES: Final = ("not-taken", "not-confirmed")

#: The cause of a failure that has not been reported to the sender beyond a VXP link.
UNREPORTED_FAILURE_CAUSE: Final = "national-unreported-failure"

#: Causes of deliveries that have ended without reaching their office, although they should have.
FAILURE_CAUSES: Final = frozenset(
    {"expired", "unconfirmed", "given-up", "refused-by-system", "resubmission-refused"}
    | {EXPIRED_PARKED_CAUSE, UNREPORTED_FAILURE_CAUSE, LinkCause.UNCONFIRMED, LinkCause.RETURNED}
    | {CONTENT_DELETED_CAUSE, *FAILED_LINK_CAUSES}
)

#: The cause of deliveries whose system's queue rejects notices.
QUEUE_REJECTS_CAUSE: Final = "queue-takes-nothing"

#: Causes for waiting deliveries. They are not stored, but derived from the delivery's state.
WAITING_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    "waits-routed": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="the recipient's system has not fetched the document",
        vi="hệ thống của nơi nhận chưa tải văn bản về",
        next_en="call the office to check that its system is running and connected; sending the "
        "document again does not help",
        next_vi="gọi nơi nhận để kiểm tra hoạt động và kết nối của hệ thống; gửi lại văn bản "
        "không có tác dụng",
    ),
    "waits-fetched": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="the recipient's system has fetched the document but has not confirmed receipt",
        vi="hệ thống của nơi nhận đã tải về nhưng chưa xác nhận đã nhận",
        next_en="call the office to check whether the document has arrived, and why its "
        "system does not confirm it",
        next_vi="gọi nơi nhận để xác minh đã có văn bản chưa và vì sao hệ thống chưa xác nhận",
    ),
    QUEUE_REJECTS_CAUSE: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the recipient's queue is not accepting notifications",
        vi="không gửi được thông báo đến hàng đợi của nơi nhận",
        next_en="check RabbitMQ and the account of the recipient's system; the axis retries "
        "automatically",
        next_vi="kiểm tra RabbitMQ và tài khoản của hệ thống nhận; Trục sẽ tự động thử lại",
    ),
    UNREPORTED_FAILURE_CAUSE: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="a package from the national axis has not reached its office, and its sender does not "
        "know",
        vi="gói tin từ Trục quốc gia không đến được nơi nhận và nơi gửi chưa được thông báo",
        next_en="find it with `axis peer held`; correct the cause and run `axis peer retry`, or "
        "tell the sender with `axis peer refuse`",
        next_vi="tìm gói tin bằng `axis peer held`; khắc phục nguyên nhân rồi chạy `axis peer "
        "retry`, hoặc báo cho nơi gửi bằng `axis peer refuse`",
    ),
    "waits-held": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the delivery is held",
        vi="văn bản đang bị tạm giữ",
        next_en="release or redirect the delivery",
        next_vi="cho gửi tiếp hoặc chuyển hướng văn bản",
    ),
    "waits-parked": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="the delivery is parked",
        vi="văn bản đang tạm dừng chuyển phát",
        next_en="release the delivery once the problem is resolved",
        next_vi="cho gửi tiếp văn bản sau khi đã khắc phục nguyên nhân",
    ),
}


class UnroutedCause(StrEnum):
    """Why a package that has reached the axis has no delivery to a recipient."""

    PENDING = "validating"
    SET_ASIDE = "set-aside"
    HELD = "link-held"
    GIVEN_UP = "link-refused"
    LEFT = "link-returned"


UNROUTED_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    UnroutedCause.PENDING: DeliveryCause(
        owner=ResponsibleParty.AXIS,
        en="the axis has received the package, and has not validated it yet",
        vi="Trục đã nhận gói tin nhưng chưa kiểm tra xong",
        next_en="no action is needed; if this takes more than a few minutes, run `axis doctor`",
        next_vi="không cần xử lý; nếu sau vài phút vẫn chưa xong, chạy `axis doctor`",
    ),
    UnroutedCause.SET_ASIDE: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="an internal error prevented the axis from validating the package",
        vi="Trục gặp lỗi khi kiểm tra gói tin",
        next_en="fix the problem reported by `axis doctor`, then run `axis requeue` to validate "
        "the packages again",
        next_vi="khắc phục lỗi do `axis doctor` báo, sau đó chạy `axis requeue` để kiểm tra lại "
        "các gói tin",
    ),
    UnroutedCause.HELD: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        en="held by the link to the national axis",
        vi="đang tạm giữ tại liên kết với Trục quốc gia",
        next_en="see each reason and its remedy with `axis peer held`",
        next_vi="xem lý do và cách khắc phục bằng lệnh `axis peer held`",
    ),
    UnroutedCause.GIVEN_UP: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="refused by the operator on the link to the national axis",
        vi="đơn vị vận hành Trục đã từ chối tại liên kết với Trục quốc gia",
        next_en="the sender should send it again or by other means; `axis peer retry` can still "
        "deliver it",
        next_vi="nơi gửi cần gửi lại hoặc gửi bằng hình thức khác; vẫn có thể gửi tiếp bằng "
        "`axis peer retry`",
    ),
    UnroutedCause.LEFT: DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        en="left to the national axis, which the office uses directly",
        vi="do Trục quốc gia chuyển, vì cơ quan nhận kết nối trực tiếp với Trục quốc gia",
        next_en="ask the recipient whether the document has arrived",
        next_vi="liên hệ với nơi nhận để xác minh đã có văn bản chưa",
    ),
}

#: Another installation of the axis has refused the package, which is sent again later.
PEER_REFUSED_CAUSE: Final = "peer-refused"
RETURNED_CAUSE: Final = "returned"
UNANSWERED_CAUSE: Final = "recall-unanswered"
#: Causes that are derived from a recipient's statuses.
RECIPIENT_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    RETURNED_CAUSE: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        en="the recipient refused the document with status 02",
        vi="nơi nhận đã từ chối tiếp nhận văn bản (trạng thái 02)",
        next_en="the sender should correct what the recipient objects to, then resend the document",
        next_vi="nơi gửi cần khắc phục lý do bị từ chối, sau đó gửi lại văn bản",
    ),
    UNANSWERED_CAUSE: DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        en="the recipient has not answered the recall",
        vi="nơi nhận chưa trả lời yêu cầu thu hồi",
        next_en="call the recipient, and ask it to accept or decline the recall",
        next_vi="gọi nơi nhận và đề nghị trả lời đồng ý hoặc không đồng ý thu hồi",
    ),
}

#: The causes by which deliveries and unrouted packages can be selected.
SELECTABLE_CAUSES: Final = (*DELIVERY_CAUSES, *WAITING_CAUSES, *map(str, UNROUTED_CAUSES))


def describe_reason(reason: str, lang: Lang) -> str:
    """Return a readable description of the reason code in a ledger entry.

    The code is either a delivery cause or an error code.
    """
    if reason in DELIVERY_CAUSES:
        return DELIVERY_CAUSES[reason].get_text(lang)
    if reason in load_error_catalogue():
        return Refusal(code=reason, fault=FaultCategory.INPUT).title(lang)
    return reason
