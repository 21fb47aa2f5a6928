"""A small OpenID provider that asks for no password but validates requests like a real one."""

from __future__ import annotations

import base64
import hashlib
import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs, unquote_plus, urlencode, urlsplit

from joserfc import jwt
from joserfc.jwk import ECKey

#: Contains characters that must be encoded.
CLIENT, SECRET = "axis:console+1", "a+b %2F:bí mật"


@dataclass
class Provider:
    """Signs in the user ``name``; ``claims`` and ``key`` make its answers invalid."""

    url: str = ""
    name: str = "hoa"
    claims: dict[str, Any] = field(default_factory=dict)
    issuer: str | None = None
    key: ECKey = field(default_factory=lambda: ECKey.generate_key("P-256", {"kid": "1"}))
    published: ECKey | None = None
    asked: dict[str, dict[str, str]] = field(default_factory=dict)
    userinfo: dict[str, Any] | None = None  #: None: there is no UserInfo endpoint
    access_token: str | None = "access-1"

    def configuration(self) -> dict[str, str]:
        return {
            "issuer": self.issuer or self.url,
            "authorization_endpoint": f"{self.url}/authorize",
            "token_endpoint": f"{self.url}/token",
            "jwks_uri": f"{self.url}/keys",
        } | ({} if self.userinfo is None else {"userinfo_endpoint": f"{self.url}/userinfo"})

    def authorize(self, query: dict[str, str]) -> str:
        code = f"code-{len(self.asked)}"
        self.asked[code] = query
        answer = urlencode({"code": code, "state": query["state"]})
        return f"{query['redirect_uri']}?{answer}"

    def token(self, form: dict[str, str], authorization: str) -> dict[str, Any] | None:
        asked = self.asked.pop(form["code"], None)
        scheme, _, basic = authorization.partition(" ")
        client = [unquote_plus(part) for part in base64.b64decode(basic).decode().split(":")]
        challenge = hashlib.sha256(form["code_verifier"].encode()).digest()
        shown = base64.urlsafe_b64encode(challenge).decode().rstrip("=")
        if (
            asked is None
            or (scheme, *client) != ("Basic", CLIENT, SECRET)
            or shown != asked["code_challenge"]
            or form["redirect_uri"] != asked["redirect_uri"]
        ):
            return None
        claims = {
            "iss": self.url,
            "aud": CLIENT,
            "exp": int(datetime.now(UTC).timestamp()) + 300,
            "nonce": asked["nonce"],
            "preferred_username": self.name,
            "sub": f"id of {self.name}",
        } | self.claims
        id_token = jwt.encode({"alg": "ES256", "kid": "1"}, claims, self.key)
        return {"id_token": id_token, "access_token": self.access_token}

    def describe_user(self, authorization: str) -> dict[str, Any] | None:
        if authorization != "Bearer access-1":
            return None
        return {"sub": f"id of {self.name}"} | (self.userinfo or {})

    def keys(self) -> dict[str, Any]:
        return {"keys": [(self.published or self.key).as_dict(private=False)]}


@contextmanager
def providing() -> Iterator[Provider]:
    """Run a provider."""
    provider = Provider()

    class Handler(BaseHTTPRequestHandler):
        def log_message(self, *_: object) -> None:
            pass

        def do_GET(self) -> None:
            parts = urlsplit(self.path)
            if parts.path == "/authorize":
                query = {key: value[-1] for key, value in parse_qs(parts.query).items()}
                self.send_response(303)
                self.send_header("location", provider.authorize(query))
                self.send_header("content-length", "0")
                self.end_headers()
                return
            known = {
                "/.well-known/openid-configuration": provider.configuration,
                "/keys": provider.keys,
                "/userinfo": lambda: provider.describe_user(self.headers.get("authorization", "")),
            }
            self.answer(known[parts.path]())

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["content-length"])).decode()
            form = {key: value[-1] for key, value in parse_qs(body).items()}
            self.answer(provider.token(form, self.headers.get("authorization", "")))

        def answer(self, value: dict[str, Any] | None) -> None:
            body = json.dumps(value or {"error": "invalid_grant"}).encode()
            self.send_response(200 if value else 400)
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    provider.url = f"http://127.0.0.1:{server.server_address[1]}"
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield provider
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
