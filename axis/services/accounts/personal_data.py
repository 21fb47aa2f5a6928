"""Report the personal data stored about a data subject, with purpose and retention."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

import sqlalchemy as sa

from axis.bilingual import BilingualText, localize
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


_UNLIMITED_RETENTION: Final[BilingualText] = localize("no time limit")
_ACCOUNTABILITY_PURPOSE: Final = localize(
    "to prove who made each change; the ledger contains a cryptographic commitment to this data"
)
_SIGNER_PURPOSE: Final = localize("to prove who signed")
_CONTENT_PURPOSE: Final = localize("to deliver each package unchanged")
_CONTENT_RETENTION: Final = localize("until the content's retention period ends")

#: The description and the purpose of each category of data.
DATA_CATEGORIES: Final[Mapping[str, tuple[BilingualText, BilingualText]]] = {
    "subjects": (
        localize("documents whose subject contains every word of the person's name"),
        localize("to deliver and search for official documents, and to prove their delivery"),
    ),
    "certificates": (
        localize("certificates issued in the person's name"),
        localize("to verify current and past signatures"),
    ),
    "searches": (
        localize("searches for the person's name, stored as keyed hashes of the search terms"),
        localize("to keep an audit trail of searches"),
    ),
    "contacts": (
        localize("office contact details and the reminders sent to that address"),
        localize("to notify the office of overdue documents"),
    ),
    "account": (
        localize("roles, console account and sign-in sessions"),
        localize("to enforce access control"),
    ),
    "acts": (
        localize("changes and decisions made by the account"),
        _ACCOUNTABILITY_PURPOSE,
    ),
    "readings": (
        localize("documents and search results viewed by the account"),
        localize("to keep an audit trail of document access"),
    ),
    "signins": (
        localize("sign-ins and password changes of the account, with network addresses"),
        localize("to detect misuse of the account"),
    ),
    "signed-packages": (
        localize("packages signed with a certificate in the person's name"),
        _SIGNER_PURPOSE,
    ),
    "signed-files": (
        localize("PDF attachments with the person's digital signature"),
        _SIGNER_PURPOSE,
    ),
    "signers": (
        localize("stored documents that name the person as their signer"),
        _CONTENT_PURPOSE,
    ),
    "officials": (
        localize("stored documents and statuses that name the person as the responsible official"),
        _CONTENT_PURPOSE,
    ),
    "unread": (
        localize("stored packages that could not be read and may also name the person"),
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
    limited = localize("{days} days", days=days) if days else _UNLIMITED_RETENTION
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
