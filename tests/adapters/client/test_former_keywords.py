"""The clients accept the keyword arguments of earlier releases."""

from __future__ import annotations

from typing import Any
from uuid import UUID

import pytest

from adapters.client import AsyncClient, Client

PACKAGE_ID = UUID(int=7)
EXPECTED = (f"/v1/packages/{PACKAGE_ID}", "ab")


def _describe_first_request(flow: Any) -> tuple[str, str]:
    request = next(flow)
    return request.path, request.query["sha256"]


@pytest.mark.parametrize("keyword", ["package_id", "sent"])
async def test_verdict_asks_for_the_package_under_either_keyword(
    keyword: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def describe_later(flow: Any) -> tuple[str, str]:
        return _describe_first_request(flow)

    arguments = {keyword: PACKAGE_ID, "sha256": "ab"}
    with Client("https://axis.invalid", token="unused") as client:
        monkeypatch.setattr(client, "run", _describe_first_request)
        assert client.verdict(**arguments) == EXPECTED
    async with AsyncClient("https://axis.invalid", token="unused") as asynchronous:
        monkeypatch.setattr(asynchronous, "run", describe_later)
        assert await asynchronous.verdict(**arguments) == EXPECTED
