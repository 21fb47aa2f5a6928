"""Declare the actions on certificates, credentials and enrollments."""

from __future__ import annotations

from typing import Final

from axis.trust.actions.values import Action, AdminRole, Approval, Text

ACTIONS: Final = {
    "policy signing": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Set a signature policy", "Đặt chính sách ký số"),
        sentence=Text("set the signature policy of {system}", "đặt chính sách ký số của {system}"),
    ),
    "cert trust": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title=Text("Install CA certificates", "Cài đặt chứng thư số của CA"),
        sentence=Text("installed CA certificates", "cài đặt chứng thư số của tổ chức chứng thực"),
    ),
    "cert register": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        was_redacted=True,
        title=Text("Register a signing certificate", "Đăng ký chứng thư số"),
        sentence=Text("registered certificates", "đăng ký chứng thư số"),
    ),
    "cert revoke": Action(
        role=AdminRole.REGISTRAR,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Certificate {digest} will be revoked immediately and permanently.",
        title=Text("Revoke a certificate", "Thu hồi chứng thư số"),
        sentence=Text("revoked the certificate {digest}", "thu hồi chứng thư số {digest}"),
    ),
    "system provision": Action(
        role=AdminRole.KEEPER,
        includes=("system secret new",),
        title=Text("Set up an AMQP account", "Thiết lập tài khoản AMQP"),
        sentence=Text(
            "set up the AMQP account of {system}", "thiết lập tài khoản AMQP của {system}"
        ),
        variants={
            "remove": Text(
                "removed the AMQP account of {system}", "xóa tài khoản AMQP của {system}"
            )
        },
    ),
    "system webhook set": Action(
        role=AdminRole.REGISTRAR,
        was_redacted=True,
        title=Text("Set a webhook", "Đặt địa chỉ webhook"),
        sentence=Text("set the webhook of {system}", "đặt địa chỉ webhook của {system}"),
    ),
    "system webhook remove": Action(
        role=AdminRole.REGISTRAR,
        warning="The webhook of {system_id} will be removed, and no more notifications will be "
        "sent to it.",
        title=Text("Remove a webhook", "Gỡ webhook"),
        sentence=Text("removed the webhook of {system}", "gỡ webhook của {system}"),
    ),
    "system webhook replay": Action(
        role=AdminRole.OPERATOR,
        title=Text("Repeat webhook notifications", "Gửi lại thông báo webhook"),
        sentence=Text("notified {system} again", "gửi lại thông báo webhook cho {system}"),
    ),
    "system token new": Action(
        role=AdminRole.KEEPER,
        issues_credential=True,
        is_reviewed=True,
        title=Text("Issue an access token", "Cấp mã truy cập"),
        sentence=Text("issued an access token to {system}", "cấp mã truy cập cho {system}"),
    ),
    "system token revoke": Action(
        role=AdminRole.KEEPER,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Access token {token_id} will be revoked immediately, and its system will no "
        "longer be able to authenticate with it.",
        title=Text("Revoke an access token", "Thu hồi mã truy cập"),
        sentence=Text("revoked the access token {token_id}", "thu hồi mã truy cập {token_id}"),
    ),
    "system secret new": Action(
        role=AdminRole.KEEPER,
        issues_credential=True,
        is_reviewed=True,
        was_redacted=True,
        title=Text("Issue a shared secret", "Cấp khóa bí mật dùng chung"),
        sentence=Text(
            "issued a shared secret to {system}", "cấp khóa bí mật dùng chung cho {system}"
        ),
    ),
    "system secret revoke": Action(
        role=AdminRole.KEEPER,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Shared secret {secret_id} will be revoked immediately, and its system will no "
        "longer be able to authenticate with it.",
        title=Text("Revoke a shared secret", "Thu hồi khóa bí mật dùng chung"),
        sentence=Text("revoked the shared secret {secret_id}", "thu hồi khóa bí mật {secret_id}"),
    ),
    "system certificate bind": Action(
        role=AdminRole.KEEPER,
        is_reviewed=True,
        title=Text("Bind a TLS client certificate", "Gán chứng thư số kết nối (TLS)"),
        sentence=Text("bound a TLS certificate to {system}", "gán chứng thư số TLS cho {system}"),
    ),
    "system certificate release": Action(
        role=AdminRole.KEEPER,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        title=Text("Release a TLS client certificate", "Gỡ chứng thư số kết nối (TLS)"),
        sentence=Text("unbound a TLS certificate of {system}", "gỡ chứng thư số TLS của {system}"),
    ),
    "enrollment new": Action(
        role=AdminRole.KEEPER,
        issues_credential=True,
        is_reviewed=True,
        address_error="enrollment.bad-url",
        title=Text("Create an enrollment", "Tạo gói đăng ký kết nối"),
        sentence=Text("created an enrollment for {office}", "tạo gói đăng ký kết nối cho {office}"),
    ),
    "enrollment approve": Action(
        role=AdminRole.KEEPER,
        is_reviewed=True,
        title=Text("Approve an enrollment", "Phê duyệt đăng ký kết nối"),
        sentence=Text(
            "approved the enrollment {enrollment_id}", "duyệt đăng ký kết nối {enrollment_id}"
        ),
    ),
    "enrollment reject": Action(
        role=AdminRole.KEEPER,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        warning="Enrollment request {enrollment_id} will be rejected, and its bundle and access "
        "token will become invalid.",
        title=Text("Reject or revoke an enrollment", "Từ chối hoặc thu hồi đăng ký kết nối"),
        sentence=Text(
            "rejected or revoked the enrollment {enrollment_id}",
            "từ chối hoặc thu hồi đăng ký kết nối {enrollment_id}",
        ),
    ),
    "system webhook show": Action(read_role=AdminRole.READER),
    "system webhook test": Action(read_role=AdminRole.READER),
}
