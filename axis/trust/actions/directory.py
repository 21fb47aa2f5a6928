"""Declare the actions on offices, systems, links and message types."""

from __future__ import annotations

from typing import Final

from axis.trust.actions.values import Action, AdminRole, Approval, Text

ACTIONS: Final = {
    "office import": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Import a list of offices", "Nhập danh sách cơ quan"),
        sentence=Text("imported offices from {source}", "nhập danh sách cơ quan từ {source}"),
        variants={"code": Text("added the office {office}", "thêm cơ quan {office}")},
    ),
    "office merge": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Merge offices", "Sáp nhập cơ quan"),
        sentence=Text("merged {office} into {into}", "sáp nhập {office} vào {into}"),
    ),
    "office split": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Divide an office", "Chia tách cơ quan"),
        sentence=Text("divided {office}", "chia tách {office}"),
    ),
    "office rename": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Rename an office", "Đổi tên cơ quan"),
        sentence=Text("renamed {office} to {name}", "đổi tên {office} thành {name}"),
    ),
    "office recode": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Change an office's code", "Đổi mã định danh"),
        sentence=Text(
            "changed the code of {office} to {new_code}", "đổi mã của {office} thành {new_code}"
        ),
    ),
    "office move": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Move offices", "Thay đổi cơ quan cấp trên"),
        sentence=Text("moved {office}", "thay đổi cấp trên hoặc cấp của {office}"),
    ),
    "office close": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Close offices", "Giải thể cơ quan"),
        sentence=Text("closed {office}", "giải thể {office}"),
    ),
    "office apply": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Import a reorganisation plan", "Nhập phương án sắp xếp"),
        sentence=Text("applied the reorganisation plan {plan}", "áp dụng phương án sắp xếp {plan}"),
    ),
    "office revoke": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Revoke a directory change", "Hủy một thay đổi của danh mục"),
        sentence=Text(
            "revoked the directory change {version}", "hủy thay đổi số {version} của danh mục"
        ),
    ),
    "office rule": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Set the rules for a divided office", "Đặt quy tắc cho cơ quan đã chia tách"),
        sentence=Text(
            "set the routing rules of {office}", "đặt quy tắc chuyển văn bản của {office}"
        ),
    ),
    "office suspend": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Suspend an office", "Tạm ngừng cơ quan"),
        sentence=Text("suspended {office}", "tạm ngừng {office}"),
    ),
    "office resume": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Resume an office", "Cho cơ quan hoạt động trở lại"),
        sentence=Text("resumed {office}", "cho {office} hoạt động trở lại"),
    ),
    "office contact": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Set contact details", "Cập nhật thông tin liên hệ"),
        sentence=Text(
            "set the contact details of {office}", "cập nhật thông tin liên hệ của {office}"
        ),
    ),
    "group set": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Create or change a group", "Tạo hoặc sửa nhóm"),
        sentence=Text("set the group {group_id}", "tạo hoặc sửa nhóm {group_id}"),
    ),
    "system add": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Add a system", "Thêm hệ thống"),
        sentence=Text("added the system {system}", "thêm hệ thống {system}"),
    ),
    "system assign": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Assign offices to a system", "Gán cơ quan cho hệ thống"),
        sentence=Text(
            "assigned {office} to the system {system}", "gán {office} cho hệ thống {system}"
        ),
    ),
    "system set": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Change or suspend a system", "Sửa hoặc tạm ngừng hệ thống"),
        sentence=Text("changed the system {system}", "sửa hệ thống {system}"),
    ),
    "system dossiers grant": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Let a system synchronize dossiers", "Cấp quyền đồng bộ hồ sơ"),
        sentence=Text("let {system} synchronize dossiers", "cấp quyền đồng bộ hồ sơ cho {system}"),
    ),
    "system dossiers revoke": Action(
        role=AdminRole.REGISTRAR,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        title=Text("End a grant to synchronize dossiers", "Thu hồi quyền đồng bộ hồ sơ"),
        sentence=Text(
            "ended dossier grants of {system}", "thu hồi quyền đồng bộ hồ sơ của {system}"
        ),
    ),
    "peer add": Action(
        role=AdminRole.KEEPER,
        is_reviewed=True,
        address_error="peer.url",
        title=Text("Connect to the national axis", "Kết nối Trục quốc gia"),
        sentence=Text("set up the link {system}", "thiết lập liên kết {system}"),
    ),
    "peer sync": Action(
        role=AdminRole.REGISTRAR,
        title=Text("Synchronise the offices", "Đồng bộ danh mục cơ quan"),
        sentence=Text(
            "synchronised the directory with {system}", "đồng bộ danh mục cơ quan với {system}"
        ),
    ),
    "peer move": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Move offices between the axes", "Chuyển cơ quan giữa hai trục"),
        sentence=Text("moved offices from the link {link}", "chuyển cơ quan khỏi liên kết {link}"),
        variants={
            "back": Text(
                "moved offices back to the link {link}", "chuyển cơ quan về lại liên kết {link}"
            )
        },
    ),
    "peer check": Action(
        role=AdminRole.OPERATOR,
        includes=("send",),
        title=Text("Check the national axis", "Kiểm tra Trục quốc gia"),
        sentence=Text("checked the link {system}", "kiểm tra liên kết {system}"),
    ),
    "peer refuse": Action(
        role=AdminRole.OPERATOR,
        title=Text("Refuse a held package", "Từ chối gói tin đang tạm giữ"),
        sentence=Text("refused the held package {doc_id}", "từ chối gói tin đang tạm giữ {doc_id}"),
    ),
    "peer retry": Action(
        role=AdminRole.OPERATOR,
        title=Text("Retry held packages", "Thử lại gói tin đang tạm giữ"),
        sentence=Text(
            "retried held packages of {system}", "thử lại gói tin đang tạm giữ của {system}"
        ),
    ),
    "type add": Action(
        role=AdminRole.REGISTRAR,
        title=Text("Add a message type", "Thêm loại thông điệp"),
        sentence=Text("added a message type from {folder}", "thêm loại thông điệp từ {folder}"),
    ),
    "type activate": Action(
        role=AdminRole.REGISTRAR,
        title=Text("Activate a message type", "Kích hoạt loại thông điệp"),
        sentence=Text(
            "activated the message type {type_id}", "kích hoạt loại thông điệp {type_id}"
        ),
    ),
    "type retire": Action(
        role=AdminRole.REGISTRAR,
        title=Text("Retire a message type", "Ngừng dùng loại thông điệp"),
        sentence=Text("retired the message type {type_id}", "ngừng dùng loại thông điệp {type_id}"),
    ),
    "type accept": Action(
        role=AdminRole.REGISTRAR,
        title=Text("Subscribe to a message type", "Đăng ký nhận loại thông điệp"),
        sentence=Text(
            "added a subscription to {type_id}", "đăng ký nhận loại thông điệp {type_id}"
        ),
    ),
    "type decline": Action(
        role=AdminRole.REGISTRAR,
        title=Text("Unsubscribe from a message type", "Thôi nhận loại thông điệp"),
        sentence=Text(
            "ended a subscription to {type_id}", "hủy đăng ký nhận loại thông điệp {type_id}"
        ),
    ),
    "peer held": Action(read_role=AdminRole.READER, records_answer=True),
    "type unsynced": Action(read_role=AdminRole.READER, records_answer=True),
    "type league": Action(read_role=AdminRole.READER),
}
