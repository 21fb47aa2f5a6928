"""The console's HTTP responses (pages, redirects and downloads), with security headers."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from starlette.types import Send

#: Only the console's own resources may be loaded or run, and forms go only to the console.
CONTENT_SECURITY_POLICY: Final = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
    "font-src 'self'; connect-src 'self'; "
    "form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
)
SECURITY_HEADERS: Final = (
    ("content-security-policy", CONTENT_SECURITY_POLICY),
    ("x-frame-options", "DENY"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("permissions-policy", "camera=(), geolocation=(), microphone=()"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ConsoleResponse:
    """An HTTP response from the web console."""

    body: bytes = b""
    status: int = 200
    media: str = "text/html; charset=utf-8"
    headers: tuple[tuple[str, str], ...] = field(default=())

    async def send(self, send: Send, *, with_body: bool = True) -> None:
        """Send the response through the ASGI interface."""
        headers = [
            ("content-type", self.media),
            ("content-length", str(len(self.body))),
            *SECURITY_HEADERS,
            *self.headers,
        ]
        await send(
            {
                "type": "http.response.start",
                "status": self.status,
                "headers": [(name.encode(), value.encode("latin-1")) for name, value in headers],
            }
        )
        await send({"type": "http.response.body", "body": self.body if with_body else b""})


def redirect(where: str, *headers: tuple[str, str]) -> ConsoleResponse:
    """Return a 303 redirect to another page."""
    return ConsoleResponse(status=303, headers=(("location", where), *headers))


def build_download_response(
    text: str, name: str, media: str = "text/plain; charset=utf-8"
) -> ConsoleResponse:
    """Return a response that offers the given text as a file download."""
    safe_name = "".join(
        letter if letter.isascii() and (letter.isalnum() or letter in "-_.") else "-"
        for letter in name
    )
    headers = (("content-disposition", f'attachment; filename="{safe_name}"'),)
    return ConsoleResponse(body=text.encode(), media=media, headers=headers)
