"""Name administrative commands and their arguments in the words of the console."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING, Final

from adapters.console.labels import get_label
from axis.delivery.operator_actions import OperatorAction
from axis.errors import Lang

if TYPE_CHECKING:
    from adapters.console.admin.forms import AdminForm

#: The Vietnamese and English titles of the commands that have no form.
_TITLES: Final = {
    "send": ("Gửi gói tin", "Send packages"),
    "fetch": ("Tải gói tin về", "Download a package"),
    "confirm": ("Xác nhận đã nhận gói tin", "Confirm deliveries"),
    "requeue": ("Dựng lại hàng đợi", "Rebuild the queues"),
    "attachment recheck": ("Kiểm tra lại tệp đính kèm", "Check attachments again"),
    "report correct": ("Tính lại báo cáo đã chốt", "Correct a closed report"),
    "alert ack": ("Tiếp nhận cảnh báo", "Acknowledge an alert"),
    "alert silence": ("Tạm tắt cảnh báo", "Silence alerts"),
    "alert end": ("Kết thúc cảnh báo", "Resolve an alert"),
    "alert test": ("Gửi cảnh báo thử", "Send a test alert"),
    "policy signing": ("Đặt chính sách ký số", "Set a signature policy"),
    "system provision": ("Thiết lập tài khoản AMQP", "Set up an AMQP account"),
    "system webhook set": ("Đặt địa chỉ webhook", "Set a webhook"),
    "system webhook remove": ("Gỡ webhook", "Remove a webhook"),
    "system webhook replay": ("Gửi lại thông báo webhook", "Repeat webhook notifications"),
    "peer add": ("Thêm hoặc sửa trục liên kết", "Add or change a link"),
    "peer sync": ("Đồng bộ danh mục cơ quan", "Synchronise the offices"),
    "peer check": ("Kiểm tra trục liên kết", "Check a link"),
    "peer refuse": ("Từ chối gói tin đang tạm giữ", "Refuse a held package"),
    "peer retry": ("Thử lại gói tin đang tạm giữ", "Retry held packages"),
    "type add": ("Thêm loại thông điệp", "Add a message type"),
    "type activate": ("Kích hoạt loại thông điệp", "Activate a message type"),
    "type retire": ("Ngừng dùng loại thông điệp", "Retire a message type"),
    "type accept": ("Đăng ký nhận loại thông điệp", "Subscribe to a message type"),
    "type decline": ("Thôi nhận loại thông điệp", "Unsubscribe from a message type"),
    "hold": ("Đặt hoặc gỡ lệnh lưu giữ văn bản", "Place or lift a legal hold"),
    "purge": ("Xóa nội dung hết thời hạn lưu trữ", "Delete expired content"),
    "notary rotate": ("Thay khóa ký sổ cái", "Replace the ledger's signing key"),
    "recovery resume": ("Hoạt động lại sau khôi phục", "Resume service after a restore"),
    "recovery close": ("Đóng mục cần xử lý sau khôi phục", "Close recovery entries"),
    "admin add": ("Cấp thêm quyền", "Grant roles"),
    "admin approve": ("Phê duyệt yêu cầu", "Approve a request"),
    "admin refuse": ("Từ chối yêu cầu", "Refuse a request"),
}


def find_form(command: str, names: Collection[str] = ()) -> AdminForm | None:
    """Return the form of a command that fits the given arguments, or else its most general one."""
    from adapters.console.admin.index import ADMIN_FORMS  # its pages import this module

    forms = [form for form in ADMIN_FORMS if form.command == command]
    return next((form for form in forms if form.accepts(names)), forms[-1] if forms else None)


def get_command_title(command: str, lang: Lang, names: Collection[str] = ()) -> str:
    """Return a command's title. The names of its arguments choose among several forms."""
    if form := find_form(command, names):
        return form.title.in_language(lang)
    if command in list(OperatorAction):
        return get_label(OperatorAction(command), lang)
    return _TITLES.get(command, (command, command))[lang == "en"]
