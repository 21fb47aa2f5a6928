"""Rate-limit sign-in attempts before any password is checked."""

from __future__ import annotations

import hmac
import secrets
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from adapters.gateway.limits import GatewayRateLimiter, parse_rate
from axis.errors import AxisError

#: Multiplier for an account's limit across all addresses, so that one client cannot lock out
#: others.
_ACCOUNT_RATE_MULTIPLIER: Final = 10


class SigninRateLimiter:
    """A rate limiter for sign-in attempts, per client address and per account."""

    def __init__(
        self, limits: GatewayRateLimiter, rate: str, read_key: Callable[[], bytes] | None = None
    ) -> None:
        """Parse the configured sign-in rate limit. ``read_key`` returns a key of all processes.

        Raises:
            AxisError: ``settings.invalid``: it is not of the form ``NUMBER/minute``.
        """
        self._address_rate = parse_rate(rate, source="[console] signin_rate")
        self._account_rate = type(self._address_rate)(
            self._address_rate.amount * _ACCOUNT_RATE_MULTIPLIER, self._address_rate.multiples
        )
        self._limits = limits
        self._read_key, self._own_key = read_key, secrets.token_bytes(32)

    def count_attempt(self, address: str, name: str) -> None:
        """Count a sign-in attempt against the rate limits.

        Raises:
            AxisError: ``signin.rate``: there were too many attempts.
        """
        retry_after_s = self._limits.count_hit(self._address_rate, "signin", address)
        retry_after_s = retry_after_s or self._limits.count_hit(
            self._account_rate, "signin account", self._hide_name(name)
        )
        if retry_after_s:
            raise AxisError("signin.rate", retry_after_s=retry_after_s)

    def _hide_name(self, name: str) -> str:
        """Return a keyed digest, because a name may be a password and counters may be stored."""
        key = self._own_key
        with suppress(AxisError):  # without the shared key, nobody can sign in with a password
            key = self._read_key() if self._read_key else key
        return hmac.new(key, f"axis sign-in rate {name}".encode(), "sha256").hexdigest()
