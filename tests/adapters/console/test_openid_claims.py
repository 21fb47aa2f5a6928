"""The account name comes from the ID token or from the provider's UserInfo endpoint."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import pytest

from axis.errors import AxisError
from axis.services.accounts.openid import (
    OpenIDIdentity,
    OpenIDProvider,
    complete_openid_signin,
    start_openid_signin,
)
from tests.adapters.console.provider import CLIENT, SECRET, Provider, providing

EMAIL = "hoa@example.vn"


@pytest.fixture
def provider() -> Iterator[Provider]:
    with providing() as running:
        yield running


def _configure(provider: Provider, claim: str, scopes: tuple[str, ...] = ()) -> OpenIDProvider:
    return OpenIDProvider(
        issuer=provider.url,
        client_id=CLIENT,
        secret=SECRET,
        claim=claim,
        callback="https://axis.example.vn/console/openid/callback",
        scopes=scopes,
    )


def _parse_query(url: str) -> dict[str, str]:
    return dict(parse_qsl(urlsplit(url).query))


def _sign_in(provider: Provider) -> OpenIDIdentity:
    settings = _configure(provider, "email")
    started = start_openid_signin(settings)
    answer = _parse_query(provider.authorize(_parse_query(started.url)))
    return complete_openid_signin(settings, started.kept, **answer, now=datetime.now(UTC))


@pytest.mark.parametrize(
    ("claim", "scopes", "requested"),
    [
        ("preferred_username", (), "openid profile"),
        ("email", (), "openid profile email"),
        ("phone_number", (), "openid profile phone"),
        ("staff_id", ("staff", "openid"), "openid profile staff"),
    ],
)
def test_the_scope_of_the_claim_is_requested(
    provider: Provider, claim: str, scopes: tuple[str, ...], requested: str
) -> None:
    started = start_openid_signin(_configure(provider, claim, scopes))
    assert _parse_query(started.url)["scope"] == requested


@pytest.mark.parametrize(
    ("claims", "userinfo"),
    [
        ({"email": EMAIL}, None),
        ({"email": EMAIL, "email_verified": True}, {"email": "other@example.vn"}),
        ({}, {"email": EMAIL}),
        ({"email": None}, {"email": EMAIL, "email_verified": "true"}),
    ],
    ids=str,
)
def test_userinfo_supplies_only_a_claim_that_the_id_token_lacks(
    provider: Provider, claims: dict[str, Any], userinfo: dict[str, Any] | None
) -> None:
    provider.claims, provider.userinfo = claims, userinfo
    assert _sign_in(provider) == OpenIDIdentity(
        name=EMAIL, issuer=provider.url, subject="id of hoa"
    )


@pytest.mark.parametrize(
    ("claims", "userinfo"),
    [
        ({}, None),
        ({}, {}),
        ({}, {"email": [EMAIL]}),
        ({}, {"email": EMAIL, "sub": "id of lan"}),
        ({}, {"email": EMAIL, "sub": None}),
        ({"sub": ""}, {"email": EMAIL, "sub": ""}),
        ({"email": EMAIL, "email_verified": False}, None),
        ({"email_verified": False}, {"email": EMAIL}),
        ({}, {"email": EMAIL, "email_verified": False}),
        ({"email_verified": True}, {"email": EMAIL, "email_verified": "false"}),
    ],
    ids=str,
)
def test_a_missing_or_unverified_claim_or_another_subject_is_refused(
    provider: Provider, claims: dict[str, Any], userinfo: dict[str, Any] | None
) -> None:
    provider.claims, provider.userinfo = claims, userinfo
    with pytest.raises(AxisError) as caught:
        _sign_in(provider)
    assert caught.value.code == "signin.openid-refused"


@pytest.mark.parametrize("access_token", [None, "revoked"])
def test_a_missing_or_rejected_access_token_is_refused(
    provider: Provider, access_token: str | None
) -> None:
    provider.userinfo, provider.access_token = {"email": EMAIL}, access_token
    with pytest.raises(AxisError) as caught:
        _sign_in(provider)
    assert (caught.value.code, caught.value.facts["reason"]) == (
        "signin.openid-refused",
        "access_token",
    )
