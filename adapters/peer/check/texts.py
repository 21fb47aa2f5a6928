"""The sentences of the report of ``axis peer check``."""

from __future__ import annotations

from typing import Final

from axis.bilingual import BilingualText

#: The behaviour that the link assumes, by question.
ASSUMPTIONS: Final = {
    "own-packages": BilingualText(
        en="A package between our own offices comes back in the received list.",
        vi="Gói tin giữa các cơ quan của tỉnh xuất hiện trong danh sách nhận.",
    ),
    "downloads": BilingualText(
        en="Both downloadEdoc and getEdoc return a package.",
        vi="Cả downloadEdoc và getEdoc đều trả về gói tin.",
    ),
    "rebuilding": BilingualText(
        en="Packages are rebuilt on the way.",
        vi="Gói tin được đóng gói lại khi đi qua Trục quốc gia.",
    ),
    "meaning": BilingualText(
        en="Fields and attachments arrive unchanged.",
        vi="Các trường thông tin và tệp đính kèm không bị thay đổi.",
    ),
    "signature": BilingualText(
        en="A signed package is accepted, and its signature is destroyed.",
        vi="Gói tin có chữ ký số được chấp nhận nhưng chữ ký bị mất hiệu lực.",
    ),
    "statuses": BilingualText(
        en="A status reaches the sender of its document.",
        vi="Gói tin trạng thái đến được nơi gửi văn bản.",
    ),
    "duplicates": BilingualText(
        en="Sending the same bytes twice creates two packages.",
        vi="Gửi cùng một gói tin hai lần sẽ tạo ra hai gói tin.",
    ),
    "to-header": BilingualText(
        en="The header to does not limit the recipients.", vi="Tham số to không giới hạn nơi nhận."
    ),
    "unknown-recipient": BilingualText(
        en="A package with one unknown recipient is refused as a whole.",
        vi="Gói tin có một nơi nhận không tồn tại bị từ chối toàn bộ.",
    ),
    "refusal-status": BilingualText(
        en="A refusal has the HTTP status 200.", vi="Phản hồi từ chối có mã HTTP 200."
    ),
    "error-numbers": BilingualText(
        en="The errors are 18 (unknown recipient), 19 (unregistered sender) and 22 or 10 "
        "(invalid format).",
        vi="Mã lỗi là 18 (nơi nhận không tồn tại), 19 (nơi gửi chưa đăng ký) và 22 hoặc 10 (sai "
        "định dạng).",
    ),
    "confirmed-rows": BilingualText(
        en="A confirmed package leaves the received list.",
        vi="Gói tin đã xác nhận không còn trong danh sách nhận.",
    ),
    "received-codes": BilingualText(
        en="The received list has office codes in from and to.",
        vi="Trường from và to của danh sách nhận là mã định danh cơ quan.",
    ),
    "received-times": BilingualText(
        en="The received list has Vietnamese times.", vi="Danh sách nhận dùng giờ Việt Nam."
    ),
    "sent-list": BilingualText(
        en="The sent list shows a package, with and without a docId.",
        vi="Danh sách đã gửi hiển thị gói tin, dù có hay không có tham số docId.",
    ),
    "sent-words": BilingualText(
        en="The sent list reports receipt and failure with the known words.",
        vi="Danh sách đã gửi báo nhận thành công và thất bại bằng các giá trị đã biết.",
    ),
    "sent-times": BilingualText(
        en="The sent list has Vietnamese times.", vi="Danh sách đã gửi dùng giờ Việt Nam."
    ),
    "count": BilingualText(
        en="The operation countReceiveEdoc exists.",
        vi="Trục quốc gia có thao tác countReceiveEdoc.",
    ),
    "office-codes": BilingualText(
        en="The office list has each office under one code.",
        vi="Mỗi cơ quan chỉ có một dòng trong danh sách cơ quan.",
    ),
    "size-limit": BilingualText(
        en="Packages up to our own size limit are accepted.",
        vi="Gói tin không vượt quá giới hạn dung lượng của tỉnh đều được chấp nhận.",
    ),
    "wrong-secret": BilingualText(
        en="A wrong secret causes error 15.", vi="Sai khóa bí mật sẽ nhận mã lỗi 15."
    ),
}

#: Templates for the facts of a finding, by its reason.
REASONS: Final = {
    # How the behaviour differs.
    "refused": BilingualText(
        en="The request was refused ({answer}).", vi="Yêu cầu bị từ chối ({answer})."
    ),
    "not-returned": BilingualText(
        en="The package was accepted, but no copy was listed in time.",
        vi="Gói tin được chấp nhận nhưng không xuất hiện trong danh sách nhận trong thời gian chờ.",
    ),
    "download-failed": BilingualText(
        en="No readable test package came from {operations}.",
        vi="{operations} không trả về gói tin thử đọc được.",
    ),
    "bytes-kept": BilingualText(en="The bytes are kept.", vi="Gói tin được giữ nguyên từng byte."),
    "fields-changed": BilingualText(
        en="These fields changed: {fields}.", vi="Các trường bị thay đổi: {fields}."
    ),
    "signature-kept": BilingualText(en="The signature is still valid.", vi="Chữ ký số vẫn hợp lệ."),
    "duplicate-merged": BilingualText(
        en="The second upload created no copy.", vi="Lần gửi thứ hai không tạo thêm gói tin."
    ),
    "to-obeyed": BilingualText(
        en="Only the office in the header got the package.",
        vi="Chỉ cơ quan nêu trong tham số to nhận được gói tin.",
    ),
    "others-reached": BilingualText(
        en="The package reached the other recipient.", vi="Gói tin vẫn đến nơi nhận còn lại."
    ),
    "status-with-number": BilingualText(
        en="Refusals have the status {status} and an error number.",
        vi="Phản hồi từ chối có mã HTTP {status} kèm mã lỗi.",
    ),
    "status-without-number": BilingualText(
        en="Refusals have the status {status} and no error number.",
        vi="Phản hồi từ chối có mã HTTP {status} và không có mã lỗi.",
    ),
    "other-numbers": BilingualText(
        en="The answers were {recipient} (recipient), {sender} (sender) and {format} (format).",
        vi="Kết quả là {recipient} (nơi nhận), {sender} (nơi gửi) và {format} (định dạng).",
    ),
    "still-listed": BilingualText(
        en="Confirmed packages stay listed, with these states: {states}.",
        vi="Gói tin đã xác nhận vẫn còn trong danh sách, với trạng thái: {states}.",
    ),
    "other-fields": BilingualText(
        en="These fields are missing or have other values: {fields}.",
        vi="Các trường bị thiếu hoặc có giá trị khác: {fields}.",
    ),
    "time-unreadable": BilingualText(
        en="The time is missing or has an unknown format ({pattern}).",
        vi="Thời gian bị thiếu hoặc có định dạng lạ ({pattern}).",
    ),
    "time-shifted": BilingualText(
        en="The time differs from ours by {minutes} minutes.",
        vi="Thời gian lệch {minutes} phút so với đồng hồ của tỉnh.",
    ),
    "absent-without-id": BilingualText(
        en="The list without a docId lacks the package.",
        vi="Khi không có tham số docId, danh sách không có gói tin.",
    ),
    "absent-with-id": BilingualText(
        en="The list for the package's docId lacks it.",
        vi="Khi có tham số docId, danh sách không có gói tin.",
    ),
    "other-words": BilingualText(
        en="The words are {before} before a confirmation, {done} after done and {fail} after fail.",
        vi="Giá trị là {before} khi chưa xác nhận, {done} sau done và {fail} sau fail.",
    ),
    "both-codes": BilingualText(
        en="Offices that are listed under two codes: {count}.",
        vi="Số cơ quan có hai dòng với hai mã: {count}.",
    ),
    # Why a question was not testable.
    "not-accepted": BilingualText(
        en="No ordinary test document was accepted ({answer}). Check that the offices are "
        "registered for this system.",
        vi="Văn bản thử thông thường không được chấp nhận ({answer}). Hãy kiểm tra các cơ quan "
        "đã được đăng ký cho hệ thống này chưa.",
    ),
    "no-answer": BilingualText(
        en="The request got no usable answer ({answer}).",
        vi="Yêu cầu không nhận được phản hồi hợp lệ ({answer}).",
    ),
    "no-copy": BilingualText(
        en="No test document came back. Try a longer --timeout.",
        vi="Không nhận lại được văn bản thử nào. Hãy tăng --timeout.",
    ),
    "not-read": BilingualText(
        en="Some test packages could not be listed or downloaded.",
        vi="Không liệt kê hoặc không tải được một số gói tin thử.",
    ),
    "real-traffic": BilingualText(
        en="The test packages could not be told from real ones without downloading those. Choose"
        " idle offices with --office.",
        vi="Không phân biệt được gói tin thử với gói tin thật nếu không tải về. Hãy dùng "
        "--office để chọn các cơ quan không đang gửi văn bản.",
    ),
    "one-office": BilingualText(
        en="This needs two local offices that are registered for this system.",
        vi="Cần hai cơ quan của tỉnh đã được đăng ký cho hệ thống này.",
    ),
    "recipients-unclear": BilingualText(
        en="The received list does not show both recipients of a package.",
        vi="Danh sách nhận không thể hiện đủ hai nơi nhận của gói tin.",
    ),
    "no-unknown-code": BilingualText(
        en="Without the office list, no code is known to be unused.",
        vi="Không có danh sách cơ quan nên không chọn được mã chắc chắn chưa sử dụng.",
    ),
    "no-office-list": BilingualText(
        en="The office list is empty or could not be read.",
        vi="Danh sách cơ quan trống hoặc không đọc được.",
    ),
    "nothing-refused": BilingualText(
        en="No test package was refused.", vi="Không có gói tin thử nào bị từ chối."
    ),
    "no-numbers": BilingualText(
        en="The refusals have no error numbers.", vi="Phản hồi từ chối không có mã lỗi."
    ),
    "not-confirmed": BilingualText(
        en="The test packages could not be confirmed.", vi="Không xác nhận được các gói tin thử."
    ),
    "no-sent-list": BilingualText(
        en="The sent list does not show the test document.",
        vi="Danh sách đã gửi không hiển thị văn bản thử.",
    ),
    "not-harmless": BilingualText(
        en="A test could disturb the other axis or lock the account. Ask its operator.",
        vi="Việc thử có thể ảnh hưởng đến Trục quốc gia hoặc làm khóa tài khoản. Hãy hỏi đơn vị "
        "vận hành.",
    ),
}
