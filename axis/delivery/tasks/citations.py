"""Derive the names under which a reply and the document that it answers find each other.

A reply cites a document in ResponseFor, by DocumentId or by number and date of issue.
"""

from __future__ import annotations

from datetime import date
from typing import Final

from axis.delivery.matching.references import to_number_reference
from axis.delivery.model.document import MAX_NAME_LENGTH, is_real_document_number
from axis.envelope.values import DocumentEnvelope, Envelope
from axis.formats.spelling import fold_diacritics

#: Distinguishes the stored names that :func:`build_number_name` returns from DocumentIds.
_NUMBER_PREFIX: Final = "number:"


def list_answered_names(envelope: Envelope) -> frozenset[str]:
    """Return the names of the documents and messages that a package replies to."""
    names = set(envelope.answers)
    if isinstance(envelope, DocumentEnvelope) and not envelope.is_change:
        references = map(to_number_reference, envelope.response_for)
        names.update(filter(None, (build_number_name(*reference) for reference in references)))
    return frozenset(name for name in names if len(name) <= MAX_NAME_LENGTH)


def list_citable_names(
    document_id: str | None, sign: str | None, issued_on: date | None
) -> list[str]:
    """Return the names by which replies can cite a document.

    A placeholder such as ``N/A`` is omitted, because it does not identify a document.
    """
    is_real = any(char.isdigit() for char in document_id or "")
    names = (document_id if is_real else None, build_number_name(sign, issued_on))
    return [name for name in names if name]


def build_number_name(sign: str | None, issued_on: date | None) -> str | None:
    """Return a name for a document number and date, or None if either is missing.

    Clerks type these numbers, so case, diacritics, separators and leading zeros are ignored.
    """
    if issued_on is None or not is_real_document_number(sign):
        return None
    return f"{_NUMBER_PREFIX}{issued_on}:{fold_diacritics(sign or '').lstrip('0')}"
