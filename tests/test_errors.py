"""A refusal is a value: it travels, speaks two languages, and outlives the version that made it."""

from __future__ import annotations

import asyncio
import copy
import pickle
import re
import shlex
import tomllib
from pathlib import Path

import httpx
import pytest

from axis.errors import (
    AxisError,
    ErrorEntry,
    ErrorLocation,
    FaultCategory,
    Refusal,
    describe_io_error,
    load_error_catalogue,
    refusal_to_error,
    translate_detail,
)
from axis.store.errors import DatabaseUnavailableError
from axis.trust.keys import write_key
from axis.trust.pki import KeyKind, generate_key
from tests.support.crl_server import Site
from tests.support.ports import REFUSING


def test_a_refusal_survives_the_way_between_processes():
    error = AxisError(
        "sandbox.in-use", server="RabbitMQ", folder="x", place=ErrorLocation(xpath="/edXML", line=3)
    )
    arrived = pickle.loads(pickle.dumps(error))
    assert type(arrived) is type(error)
    assert arrived.refusal == error.refusal
    assert copy.copy(error).refusal == error.refusal


def test_it_speaks_both_languages():
    refusal = AxisError("sandbox.in-use", server="RabbitMQ", folder="var/x").refusal
    assert "var/x" in refusal.text("en")
    assert "var/x" in refusal.text("vi")
    assert refusal.text("en") != refusal.text("vi")
    assert refusal.hint("en") != refusal.hint("vi")


def test_a_fact_that_was_not_recorded_reads_as_a_dash():
    refusal = Refusal(
        code="sandbox.in-use", fault=FaultCategory.OUTAGE, facts={"server": "RabbitMQ"}
    )
    assert "– " in refusal.text() or refusal.text().endswith("–")


def test_an_instant_is_told_in_vietnams_time_and_a_day_as_it_is():
    refusal = AxisError("office.unknown", code="H1", at="2026-01-31T20:30:00Z").refusal
    assert "03:30 01/02/2026 giờ Việt Nam" in refusal.text("vi")
    assert "2026-02-01 03:30 UTC+7" in refusal.text("en")
    assert refusal.facts["at"] == "2026-01-31T20:30:00Z"
    for other in ("2026-01-31", "9999-12-31T23:59:59Z", "", "H1"):
        assert other in AxisError("office.unknown", code="H", at=other).refusal.text("vi")


def test_a_code_of_a_newer_version_is_shown_as_it_is():
    assert Refusal(code="future.code", fault=FaultCategory.INPUT).text("vi") == "future.code"


def test_an_error_that_is_caught_keeps_its_class_between_processes():
    error = DatabaseUnavailableError(host="db")
    assert type(pickle.loads(pickle.dumps(error))) is DatabaseUnavailableError
    assert type(refusal_to_error(error.refusal)) is DatabaseUnavailableError


def test_the_catalogue_has_the_same_entries_as_its_files_parsed_whole():
    rows = {}
    for folder in ("axis", "adapters"):
        file = Path(__file__).parents[1] / folder / "errors.toml"
        rows |= tomllib.loads(file.read_text(encoding="utf-8"))
    assert dict(load_error_catalogue()) == {code: ErrorEntry(**row) for code, row in rows.items()}


def test_the_catalogue_is_sorted_and_complete():
    codes = list(load_error_catalogue())
    assert codes == sorted(codes)
    assert {"sandbox.in-use", "store.unavailable", "envelope.truncated"} <= set(codes)


@pytest.mark.parametrize("value", ["", None])
def test_an_empty_fact_is_named(value):
    refusal = AxisError("sandbox.in-use", server="RabbitMQ", folder=value).refusal
    assert "(empty)" in refusal.text("en")
    assert "(trống)" in refusal.text("vi")


def test_an_empty_optional_fact_is_left_out():
    error = AxisError("sandbox.not-started", server="RabbitMQ", folder="x", reason="y", log="")
    assert "(empty)" not in error.refusal.text("en")


def test_a_detail_is_translated_only_for_display():
    reason = "expected a whole number from 1 to {9}"
    refusal = AxisError("http.parameter", name="limit", reason=reason).refusal
    assert reason in refusal.text("en")
    assert "expected" not in refusal.text("vi")
    assert "{9}" in refusal.text("vi")
    assert refusal.facts["reason"] == reason


def test_the_text_of_a_user_is_not_translated():
    error = AxisError("schema.invalid-value", expected="yyyy-MM-dd", got="line 5")
    assert "line 5" in error.refusal.text("vi")


def test_a_key_that_cannot_be_saved_is_not_described_as_unreadable(tmp_path):
    with pytest.raises(AxisError) as caught:
        write_key(tmp_path / "missing" / "office.key", generate_key(KeyKind.P256))
    assert (caught.value.code, caught.value.facts["problem"]) == (
        "key.unreadable",
        "key.unwritable",
    )


async def _get_asynchronously(url: str) -> None:
    async with httpx.AsyncClient(trust_env=False) as client:
        await client.get(url)


def test_a_network_error_has_the_same_translated_reason_in_both_http_clients() -> None:
    site = Site()
    try:
        for url in (f"http://127.0.0.1:{REFUSING}/", site.url.replace("http:", "https:")):
            with pytest.raises(httpx.TransportError) as synchronous:
                httpx.get(url, trust_env=False)
            with pytest.raises(httpx.TransportError) as asynchronous:
                asyncio.run(_get_asynchronously(url))
            reason = describe_io_error(synchronous.value)
            assert reason == describe_io_error(asynchronous.value)
            assert translate_detail("client.unreachable", "reason", reason) != reason
    finally:
        site.close()


def test_every_advised_command_keeps_a_value_as_one_word():
    value, own = "310/TB; echo $(id) 'x'", {"command", "end", "names", "process"}
    for code, entry in load_error_catalogue().items():
        for lang in ("en", "vi"):
            names = set(re.findall(r"\{(\w+)\}", entry.hint(lang))) - own
            refusal = Refusal(
                code=code, fault=FaultCategory.INPUT, facts=dict.fromkeys(names, value)
            )
            pairs = zip(entry.hint(lang).split("`"), refusal.hint(lang).split("`"), strict=True)
            for template, command in list(pairs)[1::2]:
                if any(f"{{{name}}}" in template for name in names):
                    assert len(shlex.split(command)) == len(shlex.split(template)), code
