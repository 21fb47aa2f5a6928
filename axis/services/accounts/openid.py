"""Sign users in with the OpenID Connect authorization code flow and PKCE (Core §3.1).

The provider authenticates the user. The axis decides whether the user has an account, and which
documents that account may see. Any second factor is the provider's responsibility. Only the
discovery document, the keys, the token endpoint and the UserInfo endpoint are requested, and only
if a provider is configured.
"""

from __future__ import annotations

import base64
import hashlib
import json
import secrets
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final
from urllib.parse import quote_plus, urlencode, urlsplit

from axis.errors import AxisError
from axis.sections import ProxySettings
from axis.services.installation.http import RequestFailedError, send_request

#: Accepted signature algorithms of ID tokens; never ``none``, never a shared secret.
ALGORITHMS: Final = ("RS256", "PS256", "ES256", "EdDSA", "Ed25519")
_TIMEOUT_S: Final = 10.0
_MAX_RESPONSE_BYTES: Final = 256 * 1024
#: The tolerated clock skew, in seconds.
_LEEWAY_S: Final = 60
#: The standard claims that ``profile`` does not cover, and the scopes that release them (§5.4).
_CLAIM_SCOPES: Final = {"email": "email", "phone_number": "phone"}


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenIDProvider:
    """The settings of an OpenID provider."""

    issuer: str
    client_id: str
    secret: str  #: empty for a public client
    claim: str  #: the claim that holds the account's name
    callback: str  #: the URL to which the provider redirects users
    scopes: tuple[str, ...] = ()  #: additional scopes to request
    proxy: ProxySettings | str = field(default="", repr=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenIDIdentity:
    """A user whom the OpenID provider has authenticated."""

    name: str  #: the name of the console account; the user may be able to change it
    issuer: str
    subject: str  #: the user's id at this issuer, which never changes


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenIDRedirect:
    """The redirect URL and browser state for an OpenID sign-in that is in progress."""

    url: str
    kept: str


def start_openid_signin(provider: OpenIDProvider) -> OpenIDRedirect:
    """Start an OpenID sign-in and return the redirect URL and state.

    Raises:
        AxisError: ``signin.openid-unavailable``: the provider cannot be reached, or is not the
            configured one.
    """
    endpoints = _fetch_discovery_document(provider)
    state, nonce, verifier = (secrets.token_urlsafe(32) for _ in range(3))
    challenge = hashlib.sha256(verifier.encode()).digest()
    query = {
        "response_type": "code",
        "client_id": provider.client_id,
        "redirect_uri": provider.callback,
        "scope": " ".join(_list_scopes(provider)),
        "state": state,
        "nonce": nonce,
        "code_challenge": base64.urlsafe_b64encode(challenge).decode().rstrip("="),
        "code_challenge_method": "S256",
    }
    url = f"{_get_endpoint_url(endpoints, 'authorization_endpoint')}?{urlencode(query)}"
    return OpenIDRedirect(url=url, kept=f"{state}.{nonce}.{verifier}")


def complete_openid_signin(
    provider: OpenIDProvider, kept: str, *, state: str, code: str, now: datetime
) -> OpenIDIdentity:
    """Complete an OpenID sign-in and return the authenticated user.

    Args:
        provider: the provider's settings.
        kept: the state from :func:`start_openid_signin` that the browser kept.
        state: the ``state`` parameter of the redirect.
        code: the ``code`` parameter of the redirect.
        now: the current time.

    Raises:
        AxisError: ``signin.openid-refused``: the response belongs to no started sign-in, or is not
            valid.
        AxisError: ``signin.openid-unavailable``: the provider cannot be reached.
    """
    state_fields = kept.split(".")
    if len(state_fields) != 3 or not secrets.compare_digest(
        state_fields[0].encode(), state.encode()
    ):
        raise AxisError("signin.openid-refused", reason="state")
    _, nonce, verifier = state_fields
    endpoints = _fetch_discovery_document(provider)
    form = {
        "grant_type": "authorization_code",
        "code": code,
        "redirect_uri": provider.callback,
        "client_id": provider.client_id,
        "code_verifier": verifier,
    }
    response = _request_json(provider, _get_endpoint_url(endpoints, "token_endpoint"), form=form)
    keys = _request_json(provider, _get_endpoint_url(endpoints, "jwks_uri"))
    claims = _verify_id_token(
        provider, str(response.get("id_token", "")), keys, nonce=nonce, now=now
    )
    subject = _get_text_claim(claims, "sub")
    if not subject:
        raise AxisError("signin.openid-refused", reason="the ID token is missing the claim sub")
    _check_claim_verified(claims, provider.claim)
    if not _get_text_claim(claims, provider.claim) and endpoints.get("userinfo_endpoint"):
        access_token = _get_text_claim(response, "access_token")
        claims = _fetch_userinfo(provider, endpoints, access_token, subject)
        _check_claim_verified(claims, provider.claim)
    name = _get_text_claim(claims, provider.claim)
    if not name:
        raise AxisError(
            "signin.openid-refused",
            reason=f"the provider did not return the claim {provider.claim}",
        )
    return OpenIDIdentity(name=name, issuer=provider.issuer, subject=subject)


def _list_scopes(provider: OpenIDProvider) -> list[str]:
    claim_scope = _CLAIM_SCOPES.get(provider.claim, "profile")
    return list(dict.fromkeys(("openid", "profile", claim_scope, *provider.scopes)))


def _get_text_claim(claims: Mapping[str, Any], name: str) -> str:
    """Return the value of a claim, or an empty string if it is missing or is not a string."""
    value = claims.get(name)
    return value if isinstance(value, str) else ""


def _check_claim_verified(claims: Mapping[str, Any], name: str) -> None:
    """Refuse an email address or phone number that the provider marks as unverified (§5.1)."""
    verified = claims.get(f"{name}_verified")
    # Some providers omit the flag, and some send it as a string.
    if name in _CLAIM_SCOPES and verified is not None and str(verified).lower() != "true":
        raise AxisError(
            "signin.openid-refused", reason=f"the provider has not verified the claim {name}"
        )


def _fetch_userinfo(
    provider: OpenIDProvider, endpoints: Mapping[str, Any], access_token: str, subject: str
) -> dict[str, Any]:
    """Return the claims that the UserInfo endpoint has for the ID token's subject (§5.3)."""
    if not access_token:
        raise AxisError("signin.openid-refused", reason="access_token")
    url = _get_endpoint_url(endpoints, "userinfo_endpoint")
    claims = _request_json(provider, url, access_token=access_token)
    if claims.get("sub") != subject:
        raise AxisError("signin.openid-refused", reason="sub")
    return dict(claims)


def _verify_id_token(
    provider: OpenIDProvider, token: str, keys: Mapping[str, Any], *, nonce: str, now: datetime
) -> dict[str, Any]:
    """Verify an ID token and return its claims (OpenID Connect Core §3.1.3.7)."""
    from joserfc import jwt  # most gateways never need this library
    from joserfc.errors import JoseError
    from joserfc.jwk import KeySet

    try:
        decoded = jwt.decode(token, KeySet.import_key_set(keys), algorithms=list(ALGORITHMS))  # type: ignore[arg-type]
    except (JoseError, ValueError, TypeError, KeyError) as error:
        raise AxisError("signin.openid-refused", reason="signature") from error
    claims = decoded.claims
    audience = claims.get("aud")
    audiences = [audience] if isinstance(audience, str) else audience
    if claims.get("iss") != provider.issuer:
        raise AxisError("signin.openid-refused", reason="iss")
    if not isinstance(audiences, list) or provider.client_id not in audiences:
        raise AxisError("signin.openid-refused", reason="aud")
    if len(audiences) > 1 and claims.get("azp") != provider.client_id:
        raise AxisError("signin.openid-refused", reason="azp")
    expires = claims.get("exp")
    if not isinstance(expires, int | float) or expires < now.timestamp() - _LEEWAY_S:
        raise AxisError("signin.openid-refused", reason="exp")
    if not secrets.compare_digest(str(claims.get("nonce", "")).encode(), nonce.encode()):
        raise AxisError("signin.openid-refused", reason="nonce")
    return claims


def _fetch_discovery_document(provider: OpenIDProvider) -> Mapping[str, Any]:
    url = f"{provider.issuer.rstrip('/')}/.well-known/openid-configuration"
    found = _request_json(provider, url)
    if found.get("issuer") != provider.issuer:
        raise AxisError("signin.openid-unavailable", issuer=provider.issuer, reason="issuer")
    return found


def _get_endpoint_url(endpoints: Mapping[str, Any], name: str) -> str:
    """Return the URL of a provider endpoint, requiring HTTPS except on localhost."""
    url = str(endpoints.get(name, ""))
    parts = urlsplit(url)
    if parts.scheme != "https" and parts.hostname not in ("127.0.0.1", "::1", "localhost"):
        raise AxisError(
            "signin.openid-unavailable", issuer=str(endpoints.get("issuer")), reason=name
        )
    return url


def _request_json(
    provider: OpenIDProvider,
    url: str,
    *,
    access_token: str = "",
    form: Mapping[str, str] | None = None,
) -> Mapping[str, Any]:
    headers = {"accept": "application/json"}
    if access_token:
        headers["authorization"] = f"Bearer {access_token}"
    if form:
        headers["content-type"] = "application/x-www-form-urlencoded"
    if form and provider.secret:
        # Each part is form-encoded before Basic joins them (RFC 6749 §2.3.1).
        login = f"{quote_plus(provider.client_id)}:{quote_plus(provider.secret)}"
        headers["authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
    host = urlsplit(url).hostname or "–"
    try:
        response = send_request(
            url,
            proxy=provider.proxy,
            max_bytes=_MAX_RESPONSE_BYTES,
            timeout_s=_TIMEOUT_S,
            body=urlencode(form).encode() if form else None,
            headers=headers,
        )
        if response.status in (400, 401):
            raise AxisError(
                "signin.openid-refused", reason="access_token" if access_token else "code"
            )
        if not response.is_success:
            raise RequestFailedError(f"the server returned HTTP status {response.status}")
        found = None if response.is_truncated else json.loads(response.body)
    except RequestFailedError as error:
        raise AxisError("signin.openid-unavailable", issuer=host, reason=str(error)) from error
    except ValueError:
        found = None
    if not isinstance(found, dict):
        raise AxisError(
            "signin.openid-unavailable", issuer=host, reason="the response is not a JSON object"
        )
    return found
