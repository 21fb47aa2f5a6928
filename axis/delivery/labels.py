"""Names of delivery states, business statuses and request outcomes in both languages."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from axis.bilingual import BilingualText
from axis.delivery.model.status_rules import ChangeOutcome
from axis.delivery.transport.states import DeliveryState
from axis.envelope.types.rules import BilingualLabel

#: Names of the transport states, for officials.
DELIVERY_STATE_LABELS: Final[Mapping[DeliveryState, BilingualText]] = {
    DeliveryState.HELD: BilingualText(en="held", vi="đang tạm giữ"),
    DeliveryState.ROUTED: BilingualText(en="in transit", vi="đang chuyển"),
    DeliveryState.OFFERED: BilingualText(en="notified", vi="đã thông báo cho hệ thống nhận"),
    DeliveryState.FETCHED: BilingualText(
        en="fetched but not yet confirmed", vi="đã tải về nhưng chưa xác nhận"
    ),
    DeliveryState.CONFIRMED: BilingualText(en="confirmed", vi="đã xác nhận"),
    DeliveryState.REFUSED: BilingualText(
        en="refused by the recipient's system", vi="bị hệ thống nhận từ chối"
    ),
    DeliveryState.EXPIRED: BilingualText(en="expired", vi="quá hạn chuyển phát"),
    DeliveryState.RECALLED: BilingualText(en="recalled", vi="đã thu hồi"),
    DeliveryState.UNDELIVERABLE: BilingualText(en="undeliverable", vi="không chuyển phát được"),
    DeliveryState.REDIRECTED: BilingualText(en="redirected", vi="đã chuyển hướng"),
    DeliveryState.PARKED: BilingualText(en="parked", vi="đang tạm dừng"),
}


#: Names of the business statuses of QCVN 102, for officials.
BUSINESS_STATUS_LABELS: Final[Mapping[str, BilingualText]] = {
    "01": BilingualText(en="01, arrived", vi="01, đã đến"),
    "02": BilingualText(en="02, refused", vi="02, từ chối tiếp nhận"),
    "03": BilingualText(en="03, registered", vi="03, đã tiếp nhận, vào sổ"),
    "04": BilingualText(en="04, assigned", vi="04, đã phân công"),
    "05": BilingualText(en="05, in progress", vi="05, đang xử lý"),
    "06": BilingualText(en="06, completed", vi="06, hoàn thành"),
    "13": BilingualText(en="13, recall requested", vi="13, yêu cầu thu hồi"),
    "15": BilingualText(en="15, update or recall accepted", vi="15, đồng ý cập nhật hoặc thu hồi"),
    "16": BilingualText(en="16, update or recall refused", vi="16, từ chối cập nhật hoặc thu hồi"),
}

REQUEST_OUTCOME_LABELS: Final[Mapping[ChangeOutcome, BilingualLabel]] = {
    ChangeOutcome.PENDING: BilingualLabel(en="not answered yet", vi="chưa trả lời"),
    ChangeOutcome.STOPPED: BilingualLabel(en="stopped before delivery", vi="đã dừng trước khi đến"),
    ChangeOutcome.AGREED: BilingualLabel(en="agreed (15)", vi="đã đồng ý (15)"),
    ChangeOutcome.REFUSED: BilingualLabel(en="declined (16)", vi="không đồng ý (16)"),
    ChangeOutcome.MOOT: BilingualLabel(en="no answer needed", vi="không cần trả lời"),
    ChangeOutcome.UNKNOWN: BilingualLabel(en="outcome unknown", vi="không rõ kết quả"),
}
