"""Report the personal data stored about a data subject, with purpose and retention."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

import sqlalchemy as sa

from axis.errors import Lang
from axis.ledger.entry import EntrySealer
from axis.services.accounts.access_log import has_searched
from axis.settings import RetentionSettings
from axis.store import personal_data as personal_data_store
from axis.store.access_log import list_access_log_entries
from axis.store.engine import transaction
from axis.store.search import count_documents_with_words, extract_search_words

#: The action name under which the access log records this command.
PERSONAL_DATA_ACTION: Final = "admin personal-data"
#: A text in English and Vietnamese.
BilingualText = tuple[str, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class PersonalDataCategory:
    """One category of personal data, with its record count, purpose and retention period."""

    what: str
    records: int
    why: str  #: the purpose of storing it
    kept: str  #: the retention period


_UNLIMITED_RETENTION: Final = ("no end is set", "không đặt thời hạn")
_ACCOUNTABILITY_PURPOSE: Final = (
    "to show later who changed what; the ledger commits to it",
    "để sau này chứng minh ai đã thay đổi gì; sổ cái có cam kết về dữ liệu này",
)

#: The description and the purpose of each category of data.
DATA_CATEGORIES: Final[Mapping[str, tuple[BilingualText, BilingualText]]] = {
    "subjects": (
        ("documents whose subject has all words of the name",
         "văn bản có trích yếu chứa đủ các từ của họ tên"),
        ("to deliver, find and prove official documents",
         "để chuyển, tra cứu và chứng minh việc gửi nhận văn bản"),
    ),
    "certificates": (
        ("certificates in this name", "chứng thư số mang họ tên này"),
        ("to verify signatures, also old ones", "để kiểm tra chữ ký, kể cả chữ ký cũ"),
    ),
    "searches": (
        ("searches for this name, as keyed digests of the words",
         "lượt tìm kiếm họ tên này, lưu dưới dạng mã băm có khóa"),
        ("to show who looked for what", "để biết ai đã tìm gì"),
    ),
    "contacts": (
        ("contact of an office, and reminders sent to it",
         "địa chỉ liên hệ của cơ quan và các lần nhắc việc đã gửi"),
        ("to tell the office of late documents", "để báo cho cơ quan về văn bản chậm"),
    ),
    "account": (
        ("roles, console account and its sessions",
         "vai trò, tài khoản bảng điều khiển và các phiên đăng nhập"),
        ("to control who may do what", "để kiểm soát ai được làm gì"),
    ),
    "acts": (("what the account changed or decided", "việc tài khoản đã làm"),
             _ACCOUNTABILITY_PURPOSE),
    "readings": (
        ("documents and searches that the account looked at",
         "văn bản và kết quả tìm kiếm mà tài khoản đã xem"),
        ("to show who looked at a document", "để biết ai đã xem văn bản"),
    ),
}  # fmt: skip


def summarize_personal_data(
    engine: sa.Engine,
    sealer: EntrySealer,
    retention: RetentionSettings,
    *,
    name: str,
    account: str | None,
    email: str | None,
    lang: Lang,
) -> list[PersonalDataCategory]:
    """Summarise the personal data that is stored about a person, by category.

    The contents of documents are not read, because they belong to the offices that wrote them.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    words = extract_search_words(name)
    found: dict[str, int] = {}
    with transaction(engine) as connection:
        if words:
            found["subjects"] = count_documents_with_words(connection, words)
            found["certificates"] = personal_data_store.count_certificates_by_name(
                connection, words
            )
            found["searches"] = sum(
                has_searched(sealer, record, words)
                for record in list_access_log_entries(connection, only_searches=True)
                if record.action != PERSONAL_DATA_ACTION  # exclude this query itself
            )
        if email:
            found["contacts"] = personal_data_store.count_email_references(connection, email)
        if account:
            found["account"] = personal_data_store.count_account_rows(connection, account)
            found["acts"] = personal_data_store.count_account_actions(connection, account)
            found["readings"] = personal_data_store.count_account_accesses(connection, account)
    language_index = lang == "vi"
    days = retention.readings_days
    limited = (f"{days} days", f"{days} ngày") if days else _UNLIMITED_RETENTION
    return [
        PersonalDataCategory(
            what=DATA_CATEGORIES[kind][0][language_index],
            records=records,
            why=DATA_CATEGORIES[kind][1][language_index],
            kept=(limited if kind in ("searches", "readings") else _UNLIMITED_RETENTION)[
                language_index
            ],
        )
        for kind, records in found.items()
    ]
