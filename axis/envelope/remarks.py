"""Lint warnings about valid packages, in English and Vietnamese."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from lxml import etree

from axis.bilingual import BilingualText
from axis.envelope.quoting import quote_untrusted
from axis.envelope.tree import get_element_position
from axis.errors import ErrorLocation, Fact, Lang

#: Zero-width and soft characters, direction marks, embeddings, overrides, isolates.
INVISIBLE_CHARACTERS: Final = re.compile(
    "[\u00ad\u061c\u200b-\u200f\u202a-\u202e\u2060-\u206f\ufeff]"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class LintWarning:
    """A warning about a problem that does not make a package invalid."""

    code: str
    facts: Mapping[str, Fact] = field(default_factory=dict)
    place: ErrorLocation | None = None

    def text(self, lang: Lang = "en") -> str:
        """Return the warning message in the given language."""
        return LINT_MESSAGES[self.code].in_language(lang).format_map(self.facts)


def build_lint_warning(code: str, at: etree._Element | None, **facts: Fact) -> LintWarning:
    """Create a lint warning with the given code at the position of an element."""
    quoted = {
        name: quote_untrusted(fact) if isinstance(fact, str) else fact
        for name, fact in facts.items()
    }
    return LintWarning(
        code=code, facts=quoted, place=None if at is None else get_element_position(at)
    )


#: Every warning in English and Vietnamese; ``{got}`` is the value in the package.
LINT_MESSAGES: Final[Mapping[str, BilingualText]] = {
    "lint.attachment-apart": BilingualText(
        en="attachment {got} is listed in the manifest but is not in the package; it must be "
        "uploaded separately",
        vi="tệp đính kèm {got} được khai báo trong manifest nhưng không có trong gói tin; cần "
        "tải lên riêng tệp này",
    ),
    "lint.attachment-at-risk": BilingualText(
        en="the national axis and the Java SDK damage or cannot read {got}; write its name, "
        "content and own ContentType in Attachment, and end an archive's name with .zip",
        vi="Trục quốc gia và Java SDK làm hỏng hoặc không đọc được tệp {got}; hãy ghi đủ tên, nội "
        "dung và ContentType đúng loại tệp trong Attachment, và đặt đuôi .zip cho tệp nén",
    ),
    "lint.attachment-empty": BilingualText(
        en="attachment {got} is empty", vi="tệp đính kèm {got} không có nội dung"
    ),
    "lint.attachment-executable": BilingualText(
        en="attachment {got} is or contains an executable file; the axis may quarantine the "
        "package",
        vi="tệp đính kèm {got} là tệp thực thi hoặc có chứa tệp thực thi; Trục có thể cách ly "
        "gói tin",
    ),
    "lint.attachment-zipped": BilingualText(
        en="attachment {got} is ZIP-compressed, but its name indicates another file type; "
        "recipients may save an unreadable file",
        vi="tệp đính kèm {got} được nén ZIP nhưng tên tệp lại thuộc định dạng khác; nơi nhận "
        "có thể không mở được tệp",
    ),
    "lint.base64-line-breaks": BilingualText(
        en="the Base64 text contains line breaks or spaces, which some decoders reject",
        vi="chuỗi Base64 chứa ký tự xuống dòng hoặc khoảng trắng; một số bộ giải mã không "
        "chấp nhận các ký tự này",
    ),
    "lint.business-missing": BilingualText(
        en="the Bussiness element is missing, so the package is treated as a new document",
        vi="thiếu phần tử Bussiness nên gói tin được coi là văn bản mới",
    ),
    "lint.business-extra": BilingualText(
        en="{got} is ignored because it does not apply to the package's BussinessDocType",
        vi="{got} bị bỏ qua vì không áp dụng cho loại nghiệp vụ (BussinessDocType) của gói tin",
    ),
    "lint.byte-order-mark": BilingualText(
        en="the package begins with a byte order mark, which some parsers cannot handle",
        vi="gói tin bắt đầu bằng ký tự BOM; một số bộ phân tích XML có thể báo lỗi",
    ),
    "lint.cdata": BilingualText(
        en="the package contains CDATA sections, which canonicalisation converts to plain text",
        vi="gói tin có đoạn CDATA; khi chuẩn hóa XML, đoạn này sẽ được chuyển thành chuỗi ký "
        "tự thông thường",
    ),
    "lint.content-id-mixed": BilingualText(
        en="ContentId {got} is written both with and without the cid: prefix",
        vi="ContentId {got} được ghi không thống nhất: chỗ có, chỗ không có tiền tố cid:",
    ),
    "lint.content-type": BilingualText(
        en="the declared content type {got} does not match the type detected in the "
        "attachment ({expected})",
        vi="định dạng khai báo {got} không khớp với định dạng thực tế của tệp đính kèm "
        "({expected})",
    ),
    "lint.date-form": BilingualText(
        en="the date {got} is not in the format {expected}",
        vi="ngày {got} không đúng định dạng {expected}",
    ),
    "lint.date-impossible": BilingualText(
        en="{got} is not a valid calendar date; the value is kept as written but is not used "
        "in calculations",
        vi="ngày {got} không tồn tại; giá trị này được giữ nguyên nhưng không dùng để tính toán",
    ),
    "lint.document-id-differs": BilingualText(
        en="the value {got} in DocumentId does not match the value {expected} in the header",
        vi="giá trị {got} trong DocumentId không khớp với giá trị {expected} trong phần thông "
        "tin văn bản",
    ),
    "lint.document-id-form": BilingualText(
        en="DocumentId {got} is not in the format OrganId,yyyy/MM/dd,Number/Notation",
        vi="DocumentId {got} không đúng định dạng OrganId,yyyy/MM/dd,Số/Ký hiệu",
    ),
    "lint.due-before-issue": BilingualText(
        en="the due date ({got}) is earlier than the date of issue ({expected})",
        vi="hạn xử lý ({got}) sớm hơn ngày ban hành ({expected})",
    ),
    "lint.field-missing": BilingualText(
        en="{got} is missing or empty, although the standard requires it",
        vi="phần tử {got} bị thiếu hoặc để trống, trong khi quy chuẩn yêu cầu phải có",
    ),
    "lint.name-invisible": BilingualText(
        en="the file name {got} contains invisible characters", vi="tên tệp {got} chứa ký tự ẩn"
    ),
    "lint.name-not-nfc": BilingualText(
        en="the file name {got} is not normalised to Unicode NFC, so other systems may fail "
        "to match it",
        vi="tên tệp {got} chưa được chuẩn hóa theo Unicode NFC nên hệ thống khác có thể so khớp "
        "sai",
    ),
    "lint.name-slash": BilingualText(
        en="the file name {got} contains a slash, which causes errors in systems that use the "
        "name as a path",
        vi="tên tệp {got} chứa dấu gạch chéo, sẽ gây lỗi ở những hệ thống dùng tên tệp làm đường "
        "dẫn",
    ),
    "lint.name-unlisted": BilingualText(
        en="the manifest does not give the name of attachment {got}, so a manifest signature "
        "will not cover the name",
        vi="manifest không ghi tên của tệp đính kèm {got} nên chữ ký số trên manifest sẽ "
        "không bảo vệ tên tệp",
    ),
    "lint.name-zip-case": BilingualText(
        en="systems that use the Java SDK keep only the first file of the archive {got}; write "
        "the extension as .zip",
        vi="các hệ thống dùng Java SDK chỉ giữ lại tệp đầu tiên trong tệp nén {got}; hãy viết "
        "phần mở rộng là .zip",
    ),
    "lint.organ-id-form": BilingualText(
        en="the office code {got} does not follow the format of QCVN 102:2016 or QĐ 20/2020",
        vi="mã định danh {got} không đúng cấu trúc theo QCVN 102:2016 hoặc QĐ 20/2020",
    ),
    "lint.organ-id-null": BilingualText(
        en="the office code {got} comes from an unset variable in the sending software and "
        "will not be found in the directory",
        vi="mã định danh {got} là giá trị rỗng do phần mềm gửi tạo ra nên không có trong danh "
        "mục cơ quan",
    ),
    "lint.organ-name-missing": BilingualText(
        en="the name of office {got} is missing, so clerks will see only the office code",
        vi="thiếu tên của cơ quan {got} nên văn thư chỉ thấy mã định danh",
    ),
    "lint.reason-missing": BilingualText(
        en="{got} is missing or empty, so no reason is given",
        vi="chưa ghi lý do trong phần tử {got}",
    ),
    "lint.recipient-repeated": BilingualText(
        en="recipient {got} is listed more than once but will receive the package only once",
        vi="nơi nhận {got} bị ghi trùng; cơ quan này chỉ nhận gói tin một lần",
    ),
    "lint.response-for-empty": BilingualText(
        en="ResponseFor is empty; some systems expect it to refer to a document",
        vi="phần tử ResponseFor để trống; một số hệ thống vẫn tìm văn bản được trả lời theo "
        "phần tử này",
    ),
    "lint.signature-missing": BilingualText(
        en="the package is not signed and will be refused under the strict signing policy",
        vi="gói tin chưa được ký số nên sẽ bị từ chối nếu áp dụng chính sách ký số nghiêm ngặt",
    ),
    "lint.signature-placeholder": BilingualText(
        en="the Signature element is not in the XML-DSig namespace, so the package is treated "
        "as unsigned",
        vi="phần tử Signature không thuộc không gian tên XML-DSig nên gói tin được coi là chưa "
        "ký số",
    ),
    "lint.signature-weak": BilingualText(
        en="the signature uses {got}, which is accepted only under a time-limited legacy "
        "signing policy",
        vi="chữ ký số dùng {got} nên chỉ được chấp nhận theo chính sách chuyển tiếp có thời hạn",
    ),
    "lint.size": BilingualText(
        en="the package is {got} bytes long; several eOffice systems accept at most {expected}",
        vi="gói tin có dung lượng {got} byte; nhiều hệ thống eOffice chỉ nhận tối đa {expected}",
    ),
    "lint.steering-type": BilingualText(
        en="systems interpret SteeringType {got} in different ways",
        vi="giá trị SteeringType {got} không được hiểu thống nhất giữa các hệ thống",
    ),
    "lint.text-invisible": BilingualText(
        en="the text contains invisible or bidirectional control characters: {got}",
        vi="nội dung chứa ký tự ẩn hoặc ký tự điều khiển chiều viết: {got}",
    ),
    "lint.text-not-nfc": BilingualText(
        en="the text is not normalised to Unicode NFC, so searches may miss it",
        vi="nội dung chưa được chuẩn hóa theo Unicode NFC nên có thể bị bỏ sót khi tìm kiếm",
    ),
    "lint.trace-missing": BilingualText(
        en="TraceHeader is missing; some recipients read the sending time from this element",
        vi="thiếu phần tử TraceHeader; một số hệ thống lấy thời điểm gửi từ phần tử này",
    ),
    "lint.trace-organ-missing": BilingualText(
        en="a TraceHeader element is missing its OrganId", vi="có phần tử TraceHeader thiếu OrganId"
    ),
}
