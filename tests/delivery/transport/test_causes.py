"""The reason in a ledger entry is described in the reader's language."""

from __future__ import annotations

import pytest

from axis.delivery.transport.causes import DELIVERY_CAUSES, describe_reason
from axis.errors import AxisError


@pytest.mark.parametrize("lang", ["en", "vi"])
def test_a_reason_is_a_cause_an_error_code_or_shown_as_it_is(lang) -> None:
    assert describe_reason("expired", lang) == getattr(DELIVERY_CAUSES["expired"], lang)
    assert describe_reason("policy.denied", lang) == AxisError("policy.denied").refusal.title(lang)
    assert describe_reason("pending", lang) == "pending"
