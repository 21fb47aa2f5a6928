"""Log systems in with their shared secret, and authenticate their sessions.

A session is a signed text, so every gateway accepts it, also after a restart. It is part of each
request body, which the axis stores and delivers unchanged. It is therefore valid only for this API,
for a limited time, and from the address that logged in.
"""

from __future__ import annotations

import hmac
import re
from datetime import datetime, timedelta
from functools import cached_property
from typing import Final

from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.portal import PORTAL_API_NAME
from axis.errors import AxisError

_MAX_SESSION_LENGTH: Final = 200
_SESSION_FIELD: Final = re.compile(rb'"session"\s{0,99}:\s{0,99}"([\w.-]{1,80}\.[0-9a-f]{64})"')


def find_session(body: bytes) -> str:
    """Return the session in a request, or "". Parsing a stranger's JSON would cost too much."""
    found = _SESSION_FIELD.search(body)
    return found[1].decode() if found else ""


class PortalSessions:
    """Issues and verifies the sessions of one-stop systems."""

    def __init__(self, installation: GatewayServices, limits: GatewayRateLimiter) -> None:
        self._installation = installation
        self._limits = limits
        self._settings = installation.settings.portal

    async def log_in(self, system_id: str, password: str, address: str) -> str:
        """Return a new session for a system.

        Raises:
            AxisError: ``portal.login-denied``, ``access.system-stopped`` or ``http.rate``.
        """
        now = await self._refresh_credentials()
        self._limits.check_auth_throttle(address, system_id)  # users choose these secrets
        offered = password.encode(errors="replace")
        for secret_id, secret in self._installation.callers.list_secrets(system_id, now):
            if hmac.compare_digest(secret, offered):
                self._admit(system_id, secret_id, now)
                expires = now + timedelta(minutes=self._settings.session_minutes)
                return self._sign(system_id, str(int(expires.timestamp())), secret_id, address)
        self._limits.record_failed_auth(address, system_id)
        self._limits.record_failed_auth(address)
        raise AxisError("portal.login-denied")

    async def authenticate(self, session: str, address: str) -> str:
        """Return the id of the system that a session belongs to.

        A session ends early if the secret with which the system logged in is revoked.

        Raises:
            AxisError: ``portal.session-invalid``, ``access.system-stopped`` or ``http.rate``.
        """
        now = await self._refresh_credentials()
        if session.isascii() and len(session) <= _MAX_SESSION_LENGTH and session.count(".") >= 2:
            system_id, expires, _ = session.rsplit(".", 2)
            for secret_id, _ in self._installation.callers.list_secrets(system_id, now):
                expected = self._sign(system_id, expires, secret_id, address)
                if hmac.compare_digest(session, expected) and now.timestamp() < int(expires):
                    self._admit(system_id, secret_id, now)
                    return system_id
        self._limits.record_failed_auth(address)
        raise AxisError("portal.session-invalid", minutes=self._settings.session_minutes)

    async def _refresh_credentials(self) -> datetime:
        """Reload the credentials if they are stale, and return the current time."""
        if not self._installation.callers.is_fresh:
            await self._installation.refresh_credentials()
        return self._installation.now()

    def _admit(self, system_id: str, secret_id: str, now: datetime) -> None:
        self._installation.callers.authenticate_secret(system_id, secret_id)
        self._limits.enforce_rate_limit(system_id)
        self._installation.calls.record_request(system_id, PORTAL_API_NAME, now, secret_id)

    def _sign(self, system_id: str, expires: str, secret_id: str, address: str) -> str:
        bound_to = address if self._settings.bind_sessions else ""
        message = "\n".join((system_id, expires, secret_id, bound_to)).encode()
        return f"{system_id}.{expires}.{hmac.digest(self._key, message, 'sha256').hex()}"

    @cached_property
    def _key(self) -> bytes:
        # Not the system's secret, which a reader of a stored call could otherwise guess offline.
        return hmac.digest(self._installation.read_access_key(), b"portal sessions", "sha256")
