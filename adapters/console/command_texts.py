"""Name administrative commands and their arguments in the words of the console."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any, Final
from uuid import UUID

from adapters.console.admin.catalogue import ADMIN_FORMS
from adapters.console.admin.forms import AdminForm
from adapters.console.admin.system_access import (
    list_visible_certificates,
    list_visible_systems,
    normalize_fingerprint,
)
from adapters.console.labels import get_label
from adapters.console.naming import (
    get_current_directory,
    make_office_lookup_by_code,
    make_office_lookup_by_id,
)
from adapters.console.request import ConsoleRequest
from adapters.console.visibility import get_recipient_limit
from axis.delivery.states import OperatorAction
from axis.errors import Lang
from axis.services.accounts.action_texts import ARGUMENT_LABELS, OFFICE_ARGUMENTS
from axis.services.deliveries.stuck import DeliveryFilter, DeliveryMatch, find_deliveries
from axis.trust.certificates import get_common_name

#: The Vietnamese and English titles of the commands that have no form.
_TITLES: Final = {
    "send": ("Gửi gói tin", "Send packages"),
    "fetch": ("Tải gói tin về", "Download a package"),
    "confirm": ("Xác nhận đã nhận gói tin", "Confirm deliveries"),
    "requeue": ("Dựng lại hàng đợi", "Rebuild the queues"),
    "attachment recheck": ("Kiểm tra lại tệp đính kèm", "Check attachments again"),
    "report correct": ("Tính lại báo cáo đã chốt", "Correct a closed report"),
    "alert ack": ("Tiếp nhận xử lý cảnh báo", "Acknowledge an alert"),
    "alert silence": ("Tạm tắt cảnh báo", "Silence alerts"),
    "alert end": ("Kết thúc cảnh báo", "Resolve an alert"),
    "system provision": ("Thiết lập tài khoản AMQP", "Set up an AMQP account"),
    "system webhook set": ("Đặt địa chỉ webhook", "Set a webhook"),
    "system webhook remove": ("Gỡ webhook", "Remove a webhook"),
    "system webhook replay": ("Gửi lại thông báo webhook", "Repeat webhook notifications"),
    "type add": ("Thêm loại thông điệp", "Add a message type"),
    "type activate": ("Kích hoạt loại thông điệp", "Activate a message type"),
    "type retire": ("Ngừng dùng loại thông điệp", "Retire a message type"),
    "type accept": ("Đăng ký nhận loại thông điệp", "Subscribe to a message type"),
    "type decline": ("Thôi nhận loại thông điệp", "Unsubscribe from a message type"),
    "hold": ("Bảo lưu hoặc thôi bảo lưu văn bản", "Place or lift a legal hold"),
    "purge": ("Xóa nội dung hết thời hạn lưu trữ", "Delete expired content"),
    "cert trust": ("Cài đặt chứng thư số của CA", "Install CA certificates"),
    "clock confirm": ("Xác nhận giờ hệ thống", "Confirm the system time"),
    "notary rotate": ("Thay khóa ký sổ cái", "Replace the ledger's signing key"),
    "recovery resume": ("Hoạt động lại sau khôi phục", "Resume service after a restore"),
    "recovery dismiss": ("Gỡ bỏ tạm dừng do bản sao gây ra", "Dismiss a stop that a copy caused"),
    "recovery reapply": ("Thu hồi lại quyền sau khôi phục", "Revoke access again after a restore"),
    "recovery close": ("Đóng mục cần xử lý sau khôi phục", "Close recovery entries"),
    "admin add": ("Cấp thêm quyền", "Grant roles"),
    "admin approve": ("Phê duyệt yêu cầu", "Approve a request"),
    "admin refuse": ("Từ chối yêu cầu", "Refuse a request"),
}


def find_form(command: str, names: Collection[str] = ()) -> AdminForm | None:
    """Return the form of a command that fits the given arguments, or else its most general one."""
    forms = [form for form in ADMIN_FORMS if form.command == command]
    if command in _TITLES:  # the forms do only a part of what the command can do
        forms = [form for form in forms if names and form.accepts(names)]
    return next((form for form in forms if form.accepts(names)), forms[-1] if forms else None)


def get_command_title(command: str, lang: Lang, names: Collection[str] = ()) -> str:
    """Return a command's title. The names of its arguments choose among several forms."""
    if form := find_form(command, names):
        return form.title.in_language(lang)
    if command in list(OperatorAction):
        return get_label(OperatorAction(command), lang)
    return _TITLES.get(command, (command, command))[lang == "en"]


def describe_arguments(
    request: ConsoleRequest, command: str, arguments: Mapping[str, Any], labels: Mapping[str, str]
) -> list[tuple[str, str]]:
    """Return the label and text of each argument. ``labels`` has the command line's help."""
    form = find_form(command, arguments)
    known = {
        name: pair[request.lang == "en"]
        for key, pair in ARGUMENT_LABELS.items()
        for name in key.split()
    }
    known |= {field.name: request.say(field.label) for field in (form.fields if form else ())}
    if command.startswith(("cert", "system certificate")):
        known["digest"] = request.say("Chứng thư số", "Certificate")
    if command.startswith("alert"):
        known["code"] = request.say("Cảnh báo", "Alert")
    described = []
    for name, value in arguments.items():
        values = value if isinstance(value, list) else [value]
        texts = [_name_value(request, name, each) for each in values[:20]]
        if name.startswith("delivery_id"):
            chosen = DeliveryFilter(
                ids=tuple(map(UUID, texts)), within=get_recipient_limit(request)
            )
            found = find_deliveries(request.installation.engine, chosen, limit=20)
            texts = [name_delivery(request, each) for each in found] or texts
        label = known.get(name) or labels.get(name) or name.replace("_", " ").capitalize()
        described.append((label, "; ".join(texts) + (f" … ({len(values)})" if values[20:] else "")))
    return described


def name_delivery(request: ConsoleRequest, found: DeliveryMatch) -> str:
    """Return the number of a delivery's document and the name of its recipient."""
    office = _name_value(request, "office", found.delivery.address)
    return f"{found.sign or found.delivery.id} → {office}"


def _name_value(request: ConsoleRequest, name: str, value: Any) -> str:
    """Return a value with the name of what it identifies, if the user may see that."""
    if isinstance(value, Mapping) and "path" in value:
        return f"{value['path']} {value.get('sha256') or ''}"
    directory, text = get_current_directory(request), str(value)
    within = get_recipient_limit(request)
    if OFFICE_ARGUMENTS.fullmatch(name):
        holders = {fact.office_id for fact in directory.get_code_holders(text)}
        office = make_office_lookup_by_code(directory, request.now)(text)
        return str(office) if within is None or holders <= within else text
    system = directory.get_system(text) if name.startswith("system") else None
    if system and system.name and (within is None or text in list_visible_systems(request)):
        return f"{system.name} ({text})"
    for each in list_visible_certificates(request) if name == "digest" else ():
        if each.sha256.hex().startswith(normalize_fingerprint(text) or "-"):
            ids = {b.office_id for b in each.bindings if within is None or b.office_id in within}
            offices = map(make_office_lookup_by_id(directory, request.now), sorted(ids)[:10])
            return f"{', '.join(map(str, offices)) or get_common_name(each.subject)}, {text[:12]}…"
    return request.say("có", "yes") if value is True else text
