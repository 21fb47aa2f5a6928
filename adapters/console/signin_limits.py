"""Rate-limit sign-in attempts before any password is checked."""

from __future__ import annotations

from typing import Final

from adapters.gateway.limits import GatewayRateLimiter, parse_rate
from axis.errors import AxisError

#: Multiplier for an account's limit across all addresses, so that one client cannot lock out
#: others.
_ACCOUNT_RATE_MULTIPLIER: Final = 10


class SigninRateLimiter:
    """A rate limiter for sign-in attempts, per client address and per account."""

    def __init__(self, limits: GatewayRateLimiter, rate: str) -> None:
        """Parse the configured sign-in rate limit.

        Raises:
            AxisError: ``settings.invalid``: it is not of the form ``NUMBER/minute``.
        """
        self._address_rate = parse_rate(rate, source="[console] signin_rate")
        self._account_rate = type(self._address_rate)(
            self._address_rate.amount * _ACCOUNT_RATE_MULTIPLIER, self._address_rate.multiples
        )
        self._limits = limits

    def count_attempt(self, address: str, name: str) -> None:
        """Count a sign-in attempt against the rate limits.

        Raises:
            AxisError: ``signin.rate``: there were too many attempts.
        """
        retry_after_s = self._limits.count_hit(self._address_rate, "signin", address)
        retry_after_s = retry_after_s or self._limits.count_hit(
            self._account_rate, "signin account", name
        )
        if retry_after_s:
            raise AxisError("signin.rate", retry_after_s=retry_after_s)
