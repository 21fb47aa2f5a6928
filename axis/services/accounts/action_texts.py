"""Describe an administrative action in a sentence, in English or Vietnamese."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from axis.directory.snapshot import Directory
    from axis.errors import Lang
    from axis.store.administrators import AdminAction

#: Command | English | Vietnamese. A command followed by ``+name`` applies if it has that argument.
#: Arguments without a placeholder are listed after the text. An indented line continues a row.
_TABLE: Final = """\
send | sent packages | gửi gói tin
fetch | downloaded the delivery {delivery_id} | tải gói tin của lượt chuyển phát {delivery_id}
confirm | confirmed deliveries | xác nhận đã nhận gói tin
retry | retried deliveries | yêu cầu chuyển phát lại
release | released deliveries | cho tiếp tục chuyển phát
park | parked deliveries | tạm dừng chuyển phát
redirect | redirected deliveries to {to} | chuyển hướng văn bản đến {to}
give-up | abandoned deliveries | hủy chuyển phát
requeue | rebuilt the queues | dựng lại hàng đợi
attachment block | blocked a file | chặn một tệp
attachment unblock | unblocked the file {sha256} | bỏ chặn tệp {sha256}
attachment recheck | checked attachments again | kiểm tra lại tệp đính kèm
report correct | corrected the report for {period} | tính lại báo cáo kỳ {period}
alert ack | acknowledged the alert {code} | tiếp nhận xử lý cảnh báo {code}
alert silence | silenced the alert {code} | tạm tắt cảnh báo {code}
alert end | resolved the alert {code} | kết thúc cảnh báo {code}
alert test | sent a test alert | gửi cảnh báo thử
alert set | configured alerts by email | thiết lập cảnh báo qua thư điện tử
keys confirm | confirmed the copies of the keys | xác nhận đã cất giữ khóa
office import | imported offices from {source} | nhập danh sách cơ quan từ {source}
office import+code | added the office {office} | thêm cơ quan {office}
office merge | merged {office} into {into} | sáp nhập {office} vào {into}
office split | divided {office} | chia tách {office}
office rename | renamed {office} to {name} | đổi tên {office} thành {name}
office recode | changed the code of {office} to {new_code} | đổi mã của {office} thành {new_code}
office move | moved {office} | thay đổi cấp trên hoặc cấp của {office}
office close | closed {office} | giải thể {office}
office apply | applied the reorganisation plan {plan} | áp dụng phương án sắp xếp {plan}
office revoke | revoked the directory change {version} | hủy thay đổi số {version} của danh mục
office rule | set the routing rules of {office} | đặt quy tắc chuyển văn bản của {office}
office suspend | suspended {office} | tạm ngừng {office}
office resume | resumed {office} | cho {office} hoạt động trở lại
office contact | set the contact details of {office} | cập nhật thông tin liên hệ của {office}
group set | set the group {group_id} | tạo hoặc sửa nhóm {group_id}
system add | added the system {system} | thêm hệ thống {system}
system assign | assigned {office} to the system {system} | gán {office} cho hệ thống {system}
system set | changed the system {system} | sửa hệ thống {system}
system dossiers grant | let {system} synchronize dossiers | cấp quyền đồng bộ hồ sơ cho {system}
system dossiers revoke | ended dossier grants of {system} | thu hồi quyền đồng bộ hồ sơ của {system}
system provision | set up the AMQP account of {system} | thiết lập tài khoản AMQP của {system}
system provision+remove | removed the AMQP account of {system} | xóa tài khoản AMQP của {system}
system webhook set | set the webhook of {system} | đặt địa chỉ webhook của {system}
system webhook remove | removed the webhook of {system} | gỡ webhook của {system}
system webhook replay | notified {system} again | gửi lại thông báo webhook cho {system}
system token new | issued an access token to {system} | cấp mã truy cập cho {system}
system token revoke | revoked the access token {token_id} | thu hồi mã truy cập {token_id}
system secret new | issued a shared secret to {system} | cấp khóa bí mật dùng chung cho {system}
system secret revoke | revoked the shared secret {secret_id} | thu hồi khóa bí mật {secret_id}
system certificate bind | bound a TLS certificate to {system} | gán chứng thư số TLS cho {system}
system certificate release | unbound a TLS certificate of {system}
    | gỡ chứng thư số TLS của {system}
policy signing | set the signature policy of {system} | đặt chính sách ký số của {system}
cert trust | installed CA certificates | cài đặt chứng thư số của tổ chức chứng thực
cert register | registered certificates | đăng ký chứng thư số
cert revoke | revoked the certificate {digest} | thu hồi chứng thư số {digest}
enrollment new | created an enrollment for {office} | tạo gói đăng ký kết nối cho {office}
enrollment approve | approved the enrollment {enrollment_id} | duyệt đăng ký kết nối {enrollment_id}
enrollment reject | rejected or revoked the enrollment {enrollment_id}
    | từ chối hoặc thu hồi đăng ký kết nối {enrollment_id}
peer add | set up the link {system} | thiết lập liên kết {system}
peer sync | synchronised the directory with {system} | đồng bộ danh mục cơ quan với {system}
peer move | moved offices from the link {link} | chuyển cơ quan khỏi liên kết {link}
peer move+back | moved offices back to the link {link} | chuyển cơ quan về lại liên kết {link}
peer check | checked the link {system} | kiểm tra liên kết {system}
peer refuse | refused the held package {doc_id} | từ chối gói tin đang tạm giữ {doc_id}
peer retry | retried held packages of {system} | thử lại gói tin đang tạm giữ của {system}
type add | added a message type from {folder} | thêm loại thông điệp từ {folder}
type activate | activated the message type {type_id} | kích hoạt loại thông điệp {type_id}
type retire | retired the message type {type_id} | ngừng dùng loại thông điệp {type_id}
type accept | added a subscription to {type_id} | đăng ký nhận loại thông điệp {type_id}
type decline | ended a subscription to {type_id} | hủy đăng ký nhận loại thông điệp {type_id}
hold | placed a legal hold on {document} | bảo lưu văn bản {document}
hold+lifted | lifted the legal hold on {document} | thôi bảo lưu văn bản {document}
purge | deleted expired content | xóa nội dung hết thời hạn lưu trữ
console account add | created the console account {name} | tạo tài khoản {name}
console account remove | removed the console account {name} | xóa tài khoản {name}
console account reset | reset the password and second factor of {name}
    | cấp lại mật khẩu và mã xác thực cho {name}
clock confirm | confirmed the system time | xác nhận giờ hệ thống
notary rotate | replaced the ledger's signing key | thay khóa ký sổ cái
recovery resume | resumed service after a restore | cho trục hoạt động lại sau khôi phục
recovery dismiss | dismissed a stop that a copy caused | gỡ bỏ việc tạm dừng do bản sao gây ra
recovery reapply | revoked access again after a restore | thu hồi lại quyền sau khôi phục
recovery close | closed recovery entries | đóng mục cần xử lý sau khôi phục
admin add | granted the role {roles} to {account} | cấp quyền {roles} cho {account}
admin add+all_roles | granted all roles to {account} | cấp mọi quyền cho {account}
admin role | set the roles of {account} to {roles} | đặt quyền của {account} thành {roles}
admin remove | revoked all roles of {account} | thu hồi mọi quyền của {account}
admin approve+digest | approved the request {request} | phê duyệt yêu cầu {request}
admin refuse+digest | refused the request {request} | từ chối yêu cầu {request}"""
ACTION_TEXTS: Final = {
    command: (vi, en)
    for command, en, vi in (re.split(r"\s+\| ", row) for row in re.split(r"\n(?! )", _TABLE))
}
#: The Vietnamese and English labels of frequent arguments.
ARGUMENT_LABELS: Final = {
    "address code codes office receiver": ("Cơ quan", "Office"),
    "cause": ("Nguyên nhân", "Cause"),
    "delivery_id delivery_ids": ("Lượt chuyển phát", "Deliveries"),
    "document doc_id package": ("Văn bản", "Document"),
    "file files folder": ("Tệp", "Files"),
    "from_text on on_text": ("Hiệu lực từ", "Valid from"),
    "limit": ("Số lượng tối đa", "Limit"),
    "province within": ("Tỉnh, thành phố", "Province"),
    "request": ("Yêu cầu", "Request"),
    "state states": ("Trạng thái", "State"),
    "system system_id system_ids": ("Hệ thống", "System"),
    "timeout_s": ("Thời gian chờ (giây)", "Timeout in seconds"),
    "to": ("Nơi nhận mới", "New recipient"),
    "basis": ("Căn cứ", "Legal basis"),
    "kind": ("Loại", "Kind"),
    "name": ("Tên", "Name"),
    "parent parent_code": ("Cơ quan cấp trên", "Parent office"),
    "recipient": ("Nơi nhận", "Recipient"),
    "scopes scope_words": ("Phạm vi", "Scopes"),
    "sender": ("Nơi gửi", "Sender"),
}
OFFICE_ARGUMENTS: Final = re.compile(
    r"address|branch|codes?|communes|default|hold|into|left_out|member|office|parent.*|province"
    r"|receiver|recipient|sender|to|within"
)
#: The arguments that can fill a placeholder, if there are several.
_ALIASES: Final = {"office": ("code", "codes", "office"), "system": ("system_id", "system")}
_OUTPUT_OPTIONS: Final = frozenset({"csv", "table", "no_pager"})
_MAX_VALUES: Final = 10


def describe_admin_action(
    action: AdminAction, directory: Directory, lang: Lang, named: str = "{} ({})"
) -> str:
    """Return who did what to which object, followed by the reason and the approver, if any.

    Offices and systems of every province are named, in the format ``named`` of a name and a code.
    An action that ended with an error is described as an attempt.
    """

    def name_office(code: str) -> str:
        holders = directory.get_code_holders(code)
        office = directory.find(code, action.at) or (
            directory.get_office(holders[-1].office_id, action.at) if holders else None
        )
        return named.format(office.name, code) if office else code

    def name_system(key: str) -> str:
        system = directory.get_system(key)
        return named.format(system.name, key) if system and system.name else key

    return format_admin_action(action, lang, name_office, name_system)


def format_admin_action(
    action: AdminAction,
    lang: Lang,
    name_office: Callable[[str], str],
    name_system: Callable[[str], str],
) -> str:
    """Return the same sentence, with functions that add a name to a code or a system's ID.

    The verifier page of audit files repeats this in ``wording.js``.
    """

    def describe(name: str, value: object) -> str:
        """Return an argument's value. A flag has no text."""
        if isinstance(value, Mapping):
            pairs = (f"{key} {describe('', each)}" for key, each in sorted(value.items()))
            value = value.get("path") or list(pairs)
        if isinstance(value, list | tuple):
            texts = [describe(name, each) for each in value[:_MAX_VALUES]]
            return ", ".join(texts) + (f" … ({len(value)})" if value[_MAX_VALUES:] else "")
        text = "" if value is True else str(value)
        if name.startswith(("system", "link")) and re.fullmatch(r"[\w.-]+", text):
            return name_system(text)
        is_office = OFFICE_ARGUMENTS.fullmatch(name)
        return re.sub(r"[\w.-]+", lambda code: name_office(code[0]), text) if is_office else text

    side, command = lang == "en", action.command
    values = {
        name: describe(name, value)
        for name, value in action.arguments.items()
        if name not in _OUTPUT_OPTIONS and (name, value) != ("recorded_by", action.who)
    }
    key = next(filter(ACTION_TEXTS.get, (f"{command}+{name}" for name in values)), command)
    template = ACTION_TEXTS.get(key, ("chạy lệnh {command}", "ran the command {command}"))[side]

    def fill(match: re.Match[str]) -> str:
        names = [name for name in _ALIASES.get(match[1], (match[1],)) if name in values]
        return values.pop(names[0]) if names else command if match[1] == "command" else ""

    text = re.sub(r"\{(\w+)\}", fill, template).strip()
    values.pop(key.partition("+")[2], None)
    details = "; ".join(
        get_argument_label(name, lang) + (value and f": {value}") for name, value in values.items()
    )
    parts = [f"{action.who} {('đã ', '')[side]}{text}" + (details and f" ({details})")]
    if action.failure:
        attempt = ("KHÔNG HOÀN TẤT ({}). Thao tác đã thử", "NOT COMPLETED ({}). The attempt was")[
            side
        ]
        parts[0] = f"{attempt.format(action.failure)}: {parts[0]}"
    if action.why:
        parts.append(f"{('Lý do', 'Reason')[side]}: {action.why.strip().removesuffix('.')}")
    if action.approved_by:
        parts.append(f"{('Người phê duyệt:', 'Approved by')[side]} {action.approved_by}")
    return " ".join(f"{'. '.join(parts)}.".split())


def get_argument_label(name: str, lang: Lang) -> str:
    """Return the words that introduce an argument in a sentence."""
    labels = (
        pair[lang == "en"] for names, pair in ARGUMENT_LABELS.items() if name in names.split()
    )
    return next(labels, name.replace("_", " ")).lower()
