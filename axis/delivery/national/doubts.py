"""Describe the doubts that remain where the national axis gives no way to keep an invariant.

A doubt changes no state. It is stored with its delivery, and recorded as ``reason`` in the ledger.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from axis.bilingual import BilingualText
from axis.delivery.transport.causes import DUPLICATE_CAUSE, UNWANTED_COPY_CAUSE

UNANSWERED_CONFIRMATION_DOUBT: Final = "unanswered-confirmation"
OVERTAKEN_DOUBT: Final = "possibly-overtaken"
NEW_FILE_DOUBT: Final = "possible-new-file"
LATE_PACKAGE_DOUBT: Final = "earlier-package-late"
UNKNOWN_HISTORY_DOUBT: Final = "earlier-history-unknown"
UNNAMED_DOUBT: Final = "not-named"
#: The values of a delivery's doubt that say nothing about further or late copies of it.
NO_COPY_DOUBTS: Final = frozenset({None, LATE_PACKAGE_DOUBT, UNKNOWN_HISTORY_DOUBT, UNNAMED_DOUBT})

DELIVERY_DOUBTS: Final[Mapping[str, BilingualText]] = {
    DUPLICATE_CAUSE: BilingualText(
        en="may arrive twice through the national axis, also after a later change",
        vi="có thể đến hai lần qua Trục quốc gia, kể cả sau văn bản thu hồi hoặc cập nhật",
    ),
    UNWANTED_COPY_CAUSE: BilingualText(
        en="may arrive through the national axis anyway",
        vi="vẫn có thể đến qua Trục quốc gia",
    ),
    UNANSWERED_CONFIRMATION_DOUBT: BilingualText(
        en="may arrive twice if the office has changed its registration at the national axis",
        vi="có thể đến hai lần nếu cơ quan đã đổi đăng ký tại Trục quốc gia",
    ),
    OVERTAKEN_DOUBT: BilingualText(
        en="may arrive through the national axis after its own recall or update",
        vi="có thể đến qua Trục quốc gia sau văn bản thu hồi hoặc cập nhật",
    ),
    LATE_PACKAGE_DOUBT: BilingualText(
        en="applied before an earlier package came from the national axis; check the recipients",
        vi="được xử lý khi gói tin gửi trước đó chưa về từ Trục quốc gia; hãy kiểm tra nơi nhận",
    ),
    UNKNOWN_HISTORY_DOUBT: BilingualText(
        en="first sent through the national axis; check which version this office has",
        vi="trước đó được gửi qua Trục quốc gia; hãy kiểm tra nơi nhận đang có phiên bản nào",
    ),
    UNNAMED_DOUBT: BilingualText(
        en="the update does not address this office, so the national axis may not pass it on",
        vi="văn bản cập nhật không ghi cơ quan này ở nơi nhận nên Trục quốc gia có thể không "
        "chuyển đến",
    ),
    NEW_FILE_DOUBT: BilingualText(
        en="taken for the file that the office has given back; send a correction as a new file",
        vi="được coi là tệp mà nơi nhận đã đồng ý thu hồi; nếu là bản sửa, hãy tạo gói tin mới",
    ),
}
