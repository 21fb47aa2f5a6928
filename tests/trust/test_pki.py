"""The development authority issues certificates for names of any length."""

from __future__ import annotations

from pathlib import Path
from unicodedata import normalize

import pytest
from cryptography import x509

from axis.trust.pki import KeyKind, init_authority, issue_certificate
from tests.support.signing import NOW

LONG_NAME = "Sở Nông nghiệp và Môi trường Thành phố Hồ Chí Minh"


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        (LONG_NAME, [LONG_NAME[:-2]]),
        (normalize("NFD", LONG_NAME), [LONG_NAME[:-2]]),
        ("ở" * 30, ["ở" * 21]),
        ("x" * 64, ["x" * 64]),
        ("S\udcf4", ["S?"]),  # an argument that is not valid UTF-8
        ("", []),
    ],
)
def test_a_name_is_cut_to_64_bytes_between_letters(
    authority: Path, name: str, expected: list[str]
) -> None:
    _, issued = issue_certificate(authority, name=name, code="H29", now=NOW, kind=KeyKind.P256)
    names = issued.x509.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    assert [attribute.value for attribute in names] == expected


def test_root_and_issuing_authority_keep_distinct_names_when_shortened(tmp_path: Path) -> None:
    init_authority(tmp_path, name=LONG_NAME, now=NOW)
    issuing = x509.load_pem_x509_certificate((tmp_path / "intermediates/issuing.pem").read_bytes())
    assert issuing.subject != issuing.issuer
