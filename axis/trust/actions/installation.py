"""Declare the actions on accounts, alerts, the ledger's key and recoveries."""

from __future__ import annotations

from typing import Final

from axis.trust.actions.values import Action, AdminRole, Approval, Text

ACTIONS: Final = {
    "alert ack": Action(
        role=AdminRole.OPERATOR,
        title=Text("Acknowledge an alert", "Tiếp nhận xử lý cảnh báo"),
        sentence=Text("acknowledged the alert {code}", "tiếp nhận xử lý cảnh báo {code}"),
    ),
    "alert silence": Action(
        role=AdminRole.OPERATOR,
        title=Text("Silence alerts", "Tạm tắt cảnh báo"),
        sentence=Text("silenced the alert {code}", "tạm tắt cảnh báo {code}"),
    ),
    "alert end": Action(
        role=AdminRole.OPERATOR,
        title=Text("Resolve an alert", "Kết thúc cảnh báo"),
        sentence=Text("resolved the alert {code}", "kết thúc cảnh báo {code}"),
    ),
    "alert test": Action(
        role=AdminRole.OPERATOR,
        title=Text("Send a test alert", "Gửi cảnh báo thử"),
        sentence=Text("sent a test alert", "gửi cảnh báo thử"),
    ),
    "clock confirm": Action(
        role=AdminRole.ADMINISTRATOR,
        title=Text("Confirm the system time", "Xác nhận giờ hệ thống"),
        sentence=Text("confirmed the system time", "xác nhận giờ hệ thống"),
    ),
    "console account add": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.WITH_ANY_RULE,
        is_reviewed=True,
        grants_access=True,
        title=Text("Add an account", "Thêm tài khoản"),
        sentence=Text("created the console account {name}", "tạo tài khoản {name}"),
    ),
    "console account remove": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Account {name} will no longer be able to sign in, and all its sessions will end "
        "immediately.",
        title=Text("Remove an account", "Xóa tài khoản"),
        sentence=Text("removed the console account {name}", "xóa tài khoản {name}"),
    ),
    "console account reset": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.WITH_ANY_RULE,
        is_reviewed=True,
        grants_access=True,
        warning="The password and authenticator codes of account {name} will stop working "
        "immediately, and all its sessions will end.",
        title=Text("Reset an account", "Cấp lại mật khẩu"),
        sentence=Text(
            "reset the password and second factor of {name}",
            "cấp lại mật khẩu và mã xác thực cho {name}",
        ),
    ),
    "notary rotate": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.ALWAYS,
        title=Text("Replace the ledger's signing key", "Thay khóa ký sổ cái"),
        sentence=Text("replaced the ledger's signing key", "thay khóa ký sổ cái"),
    ),
    "recovery resume": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.ALWAYS,
        title=Text("Resume service after a restore", "Hoạt động lại sau khôi phục"),
        sentence=Text("resumed service after a restore", "cho trục hoạt động lại sau khôi phục"),
    ),
    "recovery dismiss": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.ALWAYS,
        title=Text("Dismiss a stop that a copy caused", "Gỡ bỏ tạm dừng do bản sao gây ra"),
        sentence=Text(
            "dismissed a stop that a copy caused", "gỡ bỏ việc tạm dừng do bản sao gây ra"
        ),
    ),
    "recovery close": Action(
        role=AdminRole.OPERATOR,
        marks_entries=True,
        title=Text("Close recovery entries", "Đóng mục cần xử lý sau khôi phục"),
        sentence=Text("closed recovery entries", "đóng mục cần xử lý sau khôi phục"),
    ),
    "admin add": Action(
        role=AdminRole.ADMINISTRATOR,
        is_reviewed=True,
        grants_access=True,
        title=Text("Grant roles", "Cấp thêm quyền"),
        sentence=Text("granted the role {roles} to {account}", "cấp quyền {roles} cho {account}"),
        variants={
            "all_roles": Text("granted all roles to {account}", "cấp mọi quyền cho {account}")
        },
    ),
    "admin role": Action(
        role=AdminRole.ADMINISTRATOR,
        is_reviewed=True,
        grants_access=True,
        title=Text("Set roles", "Phân quyền"),
        sentence=Text(
            "set the roles of {account} to {roles}", "đặt quyền của {account} thành {roles}"
        ),
    ),
    "admin remove": Action(
        role=AdminRole.ADMINISTRATOR,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Account {account} will lose all access: its roles, console account, sessions and "
        "open requests.",
        title=Text("End a person’s access", "Chấm dứt quyền truy cập"),
        sentence=Text("revoked all roles of {account}", "thu hồi mọi quyền của {account}"),
    ),
    "alert set": Action(
        role=AdminRole.KEEPER,
        includes=("alert test",),
        has_command=False,
        title=Text("Send alerts by email", "Gửi cảnh báo qua thư điện tử"),
        sentence=Text("configured alerts by email", "thiết lập cảnh báo qua thư điện tử"),
    ),
    "keys confirm": Action(
        role=AdminRole.KEEPER,
        has_command=False,
        title=Text("Confirm the copies of the keys", "Xác nhận đã cất giữ khóa"),
        sentence=Text("confirmed the copies of the keys", "xác nhận đã cất giữ khóa"),
    ),
    "recovery status": Action(read_role=AdminRole.READER, records_answer=True),
    "admin acts": Action(read_role=AdminRole.READER),
    "admin requests": Action(read_role=AdminRole.READER),
    "admin personal-data": Action(read_role=AdminRole.KEEPER),
    "recovery reapply": Action(
        has_command=False,
        title=Text("Revoke access again after a restore", "Thu hồi lại quyền sau khôi phục"),
        sentence=Text("revoked access again after a restore", "thu hồi lại quyền sau khôi phục"),
    ),
    "admin approve": Action(
        was_redacted=True,
        title=Text("Approve a request", "Phê duyệt yêu cầu"),
        variants={
            "digest": Text("approved the request {request}", "phê duyệt yêu cầu {request}"),
            "requested": Text(
                "approved the request of {requester} to run {requested}",
                "phê duyệt yêu cầu chạy lệnh {requested} của {requester}",
            ),
        },
    ),
    "admin refuse": Action(
        was_redacted=True,
        title=Text("Refuse a request", "Từ chối yêu cầu"),
        variants={
            "digest": Text("refused the request {request}", "từ chối yêu cầu {request}"),
            "requested": Text(
                "refused the request of {requester} to run {requested}",
                "từ chối yêu cầu chạy lệnh {requested} của {requester}",
            ),
        },
    ),
}
