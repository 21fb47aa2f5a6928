"""A form's document type follows its notation, unless the form states it."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from axis.envelope.form import compose_envelope, parse_form
from axis.envelope.values import DocumentType


@pytest.mark.parametrize(
    ("keys", "code", "name"),
    [
        ({"notation": "QĐ-UBND"}, 2, "Quyết định"),
        ({"number": "Số: 12/2025/NQ-HĐND"}, 1, "Nghị quyết"),
        ({"number": "12-KH/ĐU"}, 10, "Kế hoạch"),
        ({"notation": "UBND-KH"}, 18, "Công văn"),
        ({"notation": "NĐ-CP"}, 18, "Nghị định"),
        ({"notation": "QĐ-UBND", "type_name": "Báo cáo"}, 14, "Báo cáo"),
        ({"notation": "QĐ-UBND", "document_type": 0}, 0, "Quyết định"),
    ],
)
def test_only_the_missing_parts_of_a_type_are_derived(keys: dict, code: int, name: str) -> None:
    usual = {"sender": "G22", "recipients": ["H41"], "number": "12", "subject": "a", "signer": "b"}
    form = parse_form("", usual | keys, source="form")
    envelope, _ = compose_envelope(form, [], now=datetime.now(UTC))
    assert envelope.document_type == DocumentType(type=code, type_name=name)
