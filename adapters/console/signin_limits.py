"""Limits sign-in attempts before a password is checked."""

from __future__ import annotations

from typing import Final

from adapters.gateway.limits import Limits, parse_rate
from axis.errors import AxisError

#: Factor for attempts on one account from all addresses, so that no one can lock out others.
_SHARED: Final = 10


class Tries:
    """Counts sign-in attempts by address, and by account over all addresses."""

    def __init__(self, limits: Limits, rate: str) -> None:
        """Read the rate.

        Raises:
            AxisError: ``settings.invalid``: it is not of the form ``NUMBER/minute``.
        """
        self._own = parse_rate(rate, source="[console] signin_rate")
        self._shared = type(self._own)(self._own.amount * _SHARED, self._own.multiples)
        self._limits = limits

    def count(self, address: str, name: str) -> None:
        """Count an attempt.

        Raises:
            AxisError: ``signin.rate``: there were too many attempts.
        """
        after = self._limits.count(self._own, "signin", address)
        after = after or self._limits.count(self._shared, "signin account", name)
        if after:
            raise AxisError("signin.rate", retry_after_s=after)
