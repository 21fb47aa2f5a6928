"""Codes of offices in refused packages are mended by what the directory knows."""

from __future__ import annotations

from datetime import timedelta

import pytest

from axis.envelope.package import parse_package
from axis.services.packages.repair import repair_package
from axis.settings import Settings
from tests.support.directory import act, reorganise
from tests.support.edxml import document_bytes


@pytest.mark.parametrize(
    ("sender", "expected"),
    [
        ("H62", "H44"),  # merged, and its time to sign is over
        ("h44", "h44"),  # the directory finds it as it is
        (" H44.1\u200b", "H44.1"),
        ("000.00.00.H44.1", "H44.1"),
        ("H99", "H99"),
    ],
)
def test_the_senders_code_becomes_the_one_that_counts(country, reform, sender, expected):
    directory = reorganise(country, act("merge", "H62", reform, "H44"))
    body = document_bytes().replace(
        b"<edXML:OrganId>000.00.00.G22<", f"<edXML:OrganId>{sender}<".encode(), 1
    )
    now = reform + timedelta(days=100)
    mended = repair_package(body, directory, Settings(), now=now)
    assert parse_package(mended.body).envelope.sender.organ_id == expected
    assert len(mended.repairs) == (sender != expected)


def test_an_office_signs_under_its_old_code_while_it_may(country, reform, after):
    directory = reorganise(country, act("merge", "H62", reform, "H44"))
    body = document_bytes().replace(b"<edXML:OrganId>000.00.00.G22<", b"<edXML:OrganId>H62<", 1)
    assert repair_package(body, directory, Settings(), now=after).repairs == ()
