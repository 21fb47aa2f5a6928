"""Comparing a register with deliveries names each difference."""

from __future__ import annotations

from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from axis.delivery.transport.states import DeliveryState
from axis.errors import AxisError
from axis.services.deliveries.reconciliation import (
    DeliveredDocument,
    DiscrepancyKind,
    find_discrepancies,
    read_register,
)
from cli import axis as command
from tests.support.bulk_deliveries import put
from tests.support.installation import Installation


def given(
    number: int, state: DeliveryState = DeliveryState.CONFIRMED, *, document: str | None = None
) -> DeliveredDocument:
    return DeliveredDocument(
        delivery_id=f"d{number}",
        sha256=f"{number:02x}",
        document_id=document or f"document {number}",
        sign=f"{number}/VPCP",
        address="H41",
        state=state,
    )


def differences(register: str, *deliveries: DeliveredDocument) -> list[tuple[str, int | None, str]]:
    differences = find_discrepancies(read_register(register.encode(), source="")[0], deliveries)
    return [
        (difference.name, difference.line, difference.difference.value)
        for difference in differences
    ]


def test_registers_that_agree_have_no_difference() -> None:
    text = "\ufeffsha256,document_id\n01,\n,document 2\n0B,\n"
    assert differences(text, given(1), given(2), given(11)) == []


def test_each_difference_has_its_name() -> None:
    text = "delivery_id\nd1\nd1\nd2\nd3\nd9\n"
    assert differences(
        text, given(1), given(2, DeliveryState.FETCHED), given(3, DeliveryState.RECALLED), given(4)
    ) == [
        ("d1", 3, DiscrepancyKind.TWICE),
        ("d2", 4, DiscrepancyKind.UNCONFIRMED),
        ("d3", 5, DiscrepancyKind.NEVER_GIVEN),
        ("d9", 6, DiscrepancyKind.UNKNOWN),
        ("4/VPCP", None, DiscrepancyKind.MISSING),
    ]


def test_a_document_and_its_update_are_two_lines_of_one_name() -> None:
    both = (given(1, document="same"), given(2, document="same"))
    assert differences("document_id\nsame\nsame\n", *both) == []
    assert differences("document_id\nsame\n", *both) == [("2/VPCP", None, DiscrepancyKind.MISSING)]


def test_a_book_of_incoming_documents_is_compared_by_number_and_notation() -> None:
    text = "STT;Số, ký hiệu;Trích yếu\n1;1/vpcp;V/v A\n2; 3/VPCP ;V/v B\n\n;Tổng cộng: 2;\n"
    assert differences(text, given(1), given(2)) == [
        ("3/VPCP", 3, DiscrepancyKind.UNKNOWN),
        ("2/VPCP", None, DiscrepancyKind.MISSING),
    ]


@pytest.mark.parametrize("text", ["", "a,b\n1,2\n", "sha256,sign\n01,\n,7/CV\n"])
def test_what_is_no_register_is_refused(text: str) -> None:
    with pytest.raises(AxisError) as caught:
        read_register(text.encode(), source="")
    assert caught.value.code == "reconcile.unreadable"


def test_the_command_compares_a_file_with_the_records(axis: Installation) -> None:
    from datetime import UTC, datetime

    deliveries = put(axis, 3, at=datetime.now(UTC))
    config = Path(axis.settings.home) / "axis.toml"
    config.write_bytes(msgspec.toml.encode(axis.settings))
    register = Path(axis.settings.home) / "so.csv"
    register.write_text(f"delivery_id\n{deliveries[0].id}\n")
    words = ["--config", str(config), "reconcile", "nghean", str(register)]
    done = CliRunner().invoke(command, [*words, "--json"])
    assert done.exit_code == 1, done.output
    assert '"unconfirmed"' in done.stdout
    register.write_bytes(b"\xff\xfe")
    done = CliRunner().invoke(command, words)
    assert isinstance(done.exception, AxisError)
