"""Report the personal data stored about a data subject, with purpose and retention."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

import sqlalchemy as sa

from axis.bilingual import BilingualText
from axis.errors import Lang
from axis.formats.spelling import extract_search_words
from axis.ledger.entry import EntrySealer
from axis.services.accounts.access_log import has_searched
from axis.settings import RetentionSettings
from axis.store import personal_data as personal_data_store
from axis.store.access_log import list_access_log_entries
from axis.store.engine import transaction
from axis.store.search_index import count_documents_with_words

#: The action name under which the access log records this command.
PERSONAL_DATA_ACTION: Final = "admin personal-data"
#: A text in English and Vietnamese.


@dataclass(frozen=True, slots=True, kw_only=True)
class PersonalDataCategory:
    """One category of personal data, with its record count, purpose and retention period."""

    what: str
    records: int
    why: str  #: the purpose of storing it
    kept: str  #: the retention period


_UNLIMITED_RETENTION: Final[BilingualText] = BilingualText(
    en="no time limit", vi="không giới hạn thời gian"
)
_ACCOUNTABILITY_PURPOSE: Final = BilingualText(
    en="to prove who made each change; the ledger contains a cryptographic commitment to this data",
    vi="để chứng minh người đã thực hiện từng thay đổi; sổ cái lưu giá trị cam kết mật mã của "
    "dữ liệu này",
)
_SIGNER_PURPOSE: Final = BilingualText(en="to prove who signed", vi="để chứng minh người đã ký")
_CONTENT_PURPOSE: Final = BilingualText(
    en="to deliver each package unchanged", vi="để chuyển phát nguyên vẹn từng gói tin"
)
_CONTENT_RETENTION: Final = BilingualText(
    en="until the content's retention period ends", vi="đến hết thời hạn lưu trữ nội dung gói tin"
)

#: The description and the purpose of each category of data.
DATA_CATEGORIES: Final[Mapping[str, tuple[BilingualText, BilingualText]]] = {
    "subjects": (
        BilingualText(
            en="documents whose subject contains every word of the person's name",
            vi="văn bản có trích yếu chứa tất cả các từ trong họ tên của cá nhân",
        ),
        BilingualText(
            en="to deliver and search for official documents, and to prove their delivery",
            vi="để chuyển phát, tra cứu và chứng minh việc gửi, nhận văn bản",
        ),
    ),
    "certificates": (
        BilingualText(
            en="certificates issued in the person's name",
            vi="chứng thư số cấp cho cá nhân có họ tên này",
        ),
        BilingualText(
            en="to verify current and past signatures",
            vi="để kiểm tra chữ ký số, kể cả chữ ký trên văn bản cũ",
        ),
    ),
    "searches": (
        BilingualText(
            en="searches for the person's name, stored as keyed hashes of the search terms",
            vi="các lượt tìm kiếm theo họ tên này (từ khóa được lưu dưới dạng mã băm có khóa)",
        ),
        BilingualText(
            en="to keep an audit trail of searches",
            vi="để truy vết hoạt động tìm kiếm của người dùng",
        ),
    ),
    "contacts": (
        BilingualText(
            en="office contact details and the reminders sent to that address",
            vi="địa chỉ liên hệ của cơ quan và các thông báo nhắc việc đã gửi",
        ),
        BilingualText(
            en="to notify the office of overdue documents",
            vi="để thông báo cho cơ quan về văn bản quá hạn",
        ),
    ),
    "account": (
        BilingualText(
            en="roles, console account and sign-in sessions",
            vi="vai trò, tài khoản trang quản trị và các phiên đăng nhập",
        ),
        BilingualText(en="to enforce access control", vi="để kiểm soát quyền truy cập"),
    ),
    "acts": (
        BilingualText(
            en="changes and decisions made by the account", vi="các thao tác do tài khoản thực hiện"
        ),
        _ACCOUNTABILITY_PURPOSE,
    ),
    "readings": (
        BilingualText(
            en="documents and search results viewed by the account",
            vi="văn bản và kết quả tìm kiếm mà tài khoản đã xem",
        ),
        BilingualText(
            en="to keep an audit trail of document access", vi="để truy vết việc xem văn bản"
        ),
    ),
    "signins": (
        BilingualText(
            en="sign-ins and password changes of the account, with network addresses",
            vi="các lần đăng nhập, đổi mật khẩu của tài khoản, kèm địa chỉ mạng",
        ),
        BilingualText(
            en="to detect misuse of the account", vi="để phát hiện việc sử dụng trái phép tài khoản"
        ),
    ),
    "signed-packages": (
        BilingualText(
            en="packages signed with a certificate in the person's name",
            vi="gói tin được ký bằng chứng thư số mang họ tên này",
        ),
        _SIGNER_PURPOSE,
    ),
    "signed-files": (
        BilingualText(
            en="PDF attachments with the person's digital signature",
            vi="tệp PDF đính kèm có chữ ký số của cá nhân",
        ),
        _SIGNER_PURPOSE,
    ),
    "signers": (
        BilingualText(
            en="stored documents that name the person as their signer",
            vi="văn bản đang lưu trữ ghi cá nhân là người ký",
        ),
        _CONTENT_PURPOSE,
    ),
    "officials": (
        BilingualText(
            en="stored documents and statuses that name the person as the responsible official",
            vi="văn bản và trạng thái xử lý đang lưu trữ ghi cá nhân là cán bộ xử lý",
        ),
        _CONTENT_PURPOSE,
    ),
    "unread": (
        BilingualText(
            en="stored packages that could not be read and may also name the person",
            vi="gói tin đang lưu trữ nhưng không đọc được, có thể cũng ghi họ tên này",
        ),
        _CONTENT_PURPOSE,
    ),
}


def summarize_personal_data(
    engine: sa.Engine,
    sealer: EntrySealer,
    retention: RetentionSettings,
    *,
    name: str,
    account: str | None,
    email: str | None,
    lang: Lang,
    in_contents: Mapping[str, int] | None = None,
) -> list[PersonalDataCategory]:
    """Summarise the personal data that is stored about a person, by category.

    ``in_contents`` adds the result of ``count_named_officials``. The text of attachments is never
    read, because it belongs to the offices that wrote it.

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
            if n := personal_data_store.count_account_accesses(connection, account, signins=True):
                found["signins"] = n  # only console accounts have any
        if words:
            found["signed-packages"] = personal_data_store.count_packages_by_certificate_name(
                connection, words
            )
            found["signed-files"] = personal_data_store.count_pdf_files_by_signer(connection, words)
    found |= in_contents or {}
    days = retention.readings_days
    limited = BilingualText(en=f"{days} days", vi=f"{days} ngày") if days else _UNLIMITED_RETENTION
    kept = dict.fromkeys(("searches", "readings", "signins"), limited)
    kept |= dict.fromkeys(in_contents or (), _CONTENT_RETENTION)
    return [
        PersonalDataCategory(
            what=DATA_CATEGORIES[kind][0].in_language(lang),
            records=records,
            why=DATA_CATEGORIES[kind][1].in_language(lang),
            kept=kept.get(kind, _UNLIMITED_RETENTION).in_language(lang),
        )
        for kind, records in found.items()
    ]
