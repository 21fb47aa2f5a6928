"""Declare the actions that show or change documents and their deliveries."""

from __future__ import annotations

from typing import Final

from axis.trust.actions.values import Action, AdminRole, Approval, Text

ACTIONS: Final = {
    "send": Action(
        role=AdminRole.OPERATOR,
        approval=Approval.WITH_VALID_RULE,
        title=Text("Send packages", "Gửi gói tin"),
        sentence=Text("sent packages", "gửi gói tin"),
    ),
    "fetch": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        approval=Approval.WITH_VALID_RULE,
        title=Text("Download a package", "Tải gói tin về"),
        sentence=Text(
            "downloaded the delivery {delivery_id}",
            "tải gói tin của lượt chuyển phát {delivery_id}",
        ),
        variants={
            "recipients": Text(
                "downloaded {documents} for {recipients}",
                "tải văn bản {documents} của {recipients}",
            )
        },
    ),
    "confirm": Action(
        role=AdminRole.OPERATOR,
        approval=Approval.WITH_VALID_RULE,
        title=Text("Confirm deliveries", "Xác nhận đã nhận gói tin"),
        sentence=Text("confirmed deliveries", "xác nhận đã nhận gói tin"),
        variants={
            "recipients": Text(
                "confirmed the receipt of {documents} for {recipients}",
                "xác nhận {recipients} nhận được văn bản {documents}",
            )
        },
    ),
    "retry": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        includes=("release",),
        marks_entries=True,
        title=Text("Retry", "Thử lại"),
        sentence=Text("retried deliveries", "yêu cầu chuyển phát lại"),
        variants={
            "recipients": Text(
                "retried the delivery of {documents} to {recipients}",
                "yêu cầu chuyển phát lại văn bản {documents} đến {recipients}",
            )
        },
    ),
    "release": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        marks_entries=True,
        title=Text("Release", "Cho gửi tiếp"),
        sentence=Text("released deliveries", "cho tiếp tục chuyển phát"),
        variants={
            "recipients": Text(
                "released the delivery of {documents} to {recipients}",
                "cho tiếp tục chuyển phát văn bản {documents} đến {recipients}",
            )
        },
    ),
    "park": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        marks_entries=True,
        title=Text("Park", "Tạm dừng"),
        sentence=Text("parked deliveries", "tạm dừng chuyển phát"),
        variants={
            "recipients": Text(
                "parked the delivery of {documents} to {recipients}",
                "tạm dừng chuyển phát văn bản {documents} đến {recipients}",
            )
        },
    ),
    "redirect": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        marks_entries=True,
        title=Text("Redirect", "Chuyển hướng"),
        sentence=Text("redirected deliveries to {to}", "chuyển hướng văn bản đến {to}"),
        variants={
            "recipients": Text(
                "redirected {documents} from {recipients} to {to}",
                "chuyển hướng văn bản {documents} từ {recipients} đến {to}",
            )
        },
    ),
    "give-up": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        marks_entries=True,
        title=Text("Give up", "Hủy chuyển phát"),
        sentence=Text("abandoned deliveries", "hủy chuyển phát"),
        variants={
            "recipients": Text(
                "abandoned the delivery of {documents} to {recipients}",
                "hủy chuyển phát văn bản {documents} đến {recipients}",
            )
        },
    ),
    "requeue": Action(
        role=AdminRole.OPERATOR,
        title=Text("Rebuild the queues", "Dựng lại hàng đợi"),
        sentence=Text("rebuilt the queues", "dựng lại hàng đợi"),
    ),
    "attachment block": Action(
        role=AdminRole.OPERATOR,
        read_role=AdminRole.READER,
        records_answer=True,
        includes=("park",),
        marks_entries=True,
        title=Text("Block a harmful file", "Chặn tệp độc hại"),
        sentence=Text("blocked a file", "chặn một tệp"),
    ),
    "attachment unblock": Action(
        role=AdminRole.OPERATOR,
        title=Text("Unblock a file", "Bỏ chặn tệp"),
        sentence=Text("unblocked the file {sha256}", "bỏ chặn tệp {sha256}"),
    ),
    "attachment recheck": Action(
        role=AdminRole.OPERATOR,
        title=Text("Check attachments again", "Kiểm tra lại tệp đính kèm"),
        sentence=Text("checked attachments again", "kiểm tra lại tệp đính kèm"),
    ),
    "report correct": Action(
        role=AdminRole.OPERATOR,
        title=Text("Correct a closed report", "Tính lại báo cáo đã chốt"),
        sentence=Text("corrected the report for {period}", "tính lại báo cáo kỳ {period}"),
    ),
    "hold": Action(
        role=AdminRole.KEEPER,
        marks_entries=True,
        title=Text("Place or lift a legal hold", "Bảo lưu hoặc thôi bảo lưu văn bản"),
        sentence=Text("placed a legal hold on {document}", "bảo lưu văn bản {document}"),
        variants={
            "lifted": Text("lifted the legal hold on {document}", "thôi bảo lưu văn bản {document}")
        },
    ),
    "purge": Action(
        role=AdminRole.KEEPER,
        title=Text("Delete expired content", "Xóa nội dung hết thời hạn lưu trữ"),
        sentence=Text("deleted expired content", "xóa nội dung hết thời hạn lưu trữ"),
    ),
    "inbox": Action(read_role=AdminRole.READER, records_answer=True),
    "status": Action(read_role=AdminRole.READER, records_answer=True),
    "trace": Action(read_role=AdminRole.READER, records_answer=True),
    "search": Action(read_role=AdminRole.READER, records_answer=True),
    "stuck": Action(read_role=AdminRole.READER, records_answer=True),
    "report tasks": Action(read_role=AdminRole.READER, records_answer=True),
    "reconcile": Action(read_role=AdminRole.READER, records_answer=True),
    "receipt get": Action(read_role=AdminRole.READER, records_answer=True),
    "ledger list": Action(read_role=AdminRole.READER, records_answer=True),
    "ledger show": Action(read_role=AdminRole.READER),
    "evidence make": Action(read_role=AdminRole.KEEPER),
}
