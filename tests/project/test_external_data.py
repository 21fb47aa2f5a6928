"""A missing set of external test data skips a test, and an unlisted set fails it."""

from __future__ import annotations

import re

import pytest

from tests.support.external_data import PAGE, ExternalDataPath
from tests.support.skips import EXPECTED_REASONS


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """A folder with the PKITS certificates, without their index, and with an empty set."""
    (tmp_path / "data/corpora/nist-pkits/certs").mkdir(parents=True)
    (tmp_path / "data/edxml").mkdir()
    monkeypatch.setenv("TEST_SHARED", str(tmp_path))
    return ExternalDataPath(tmp_path)


@pytest.mark.parametrize(
    ("path", "missing"),
    [
        ("vxp/requests.jsonl", "data/vxp"),
        ("edxml", "data/edxml"),
        ("corpora/nist-pkits/expectations.json", "data/corpora/nist-pkits/expectations.json"),
    ],
)
def test_a_missing_or_empty_set_is_named_in_an_expected_skip(folder, path, missing):
    with pytest.raises(pytest.skip.Exception, match=missing) as skipped:
        _ = folder / "data" / path
    assert skipped.value.msg.startswith(EXPECTED_REASONS)


def test_a_missing_file_of_a_present_set_is_no_reason_to_skip(folder, tmp_path):
    name = "data/corpora/nist-pkits/certs/missing.crt"
    try:
        assert folder / name == tmp_path / name
    except pytest.skip.Exception as skipped:
        pytest.fail(skipped.msg)


def test_a_set_that_the_page_does_not_list_fails_the_test(folder):
    with pytest.raises(pytest.fail.Exception, match="unlisted"):
        _ = folder / "data" / "unlisted"


def test_the_test_files_on_the_page_exist():
    names = re.findall(r"`(?!tests/)([\w/]+/test_\w+\.py)", PAGE.read_text("utf-8"))
    assert names
    assert [name for name in names if not (PAGE.parent / name).is_file()] == []
