"""Apply the settings for new passwords, password expiry and lockout, without any I/O."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final
from unicodedata import normalize

from axis.services.accounts.errors import PasswordCommonError, PasswordWeakError
from axis.services.accounts.passwords import MAX_PASSWORD_LENGTH
from axis.settings import ConsoleSettings
from axis.store.console import AccountRecord
from axis.trust.password_rules import is_guessable_password

DEFAULT_POLICY: Final = ConsoleSettings()
#: Only a wrong clock can have recorded a lockout that ends later than this.
_MAX_LOCKOUT: Final = timedelta(days=2)


def validate_new_password(policy: ConsoleSettings, name: str, old: str, new: str) -> None:
    """Check the password that the owner of an account has chosen.

    Raises:
        PasswordWeakError: it is too short, too long, unchanged, or easy to guess.
    """
    composed, least = normalize("NFC", new), policy.password_min_length
    if len(composed) < least or len(new) > MAX_PASSWORD_LENGTH or composed == normalize("NFC", old):
        raise PasswordWeakError(least=least)
    if is_guessable_password(new, (policy.name, policy.operator, policy.province, name)):
        raise PasswordCommonError


def is_password_expired(account: AccountRecord, max_age: timedelta | None, now: datetime) -> bool:
    """Return whether an account has a password that has reached its maximum age, if any."""
    if account.password is None or not max_age:
        return False
    return now - (account.password_set_at or account.created_at) >= max_age


def get_lockout_end(account: AccountRecord, now: datetime) -> datetime | None:
    """Return the time at which an account's lockout ends, or None if it is not locked."""
    until = account.locked_until
    return until if until and now < until < now + _MAX_LOCKOUT else None


def count_failure(
    policy: ConsoleSettings, account: AccountRecord, now: datetime
) -> tuple[int, datetime | None]:
    """Return an account's number of failures after one more, and the end of a resulting lockout."""
    period = timedelta(minutes=policy.lockout_minutes)
    is_recent = account.failed_at is not None and now - account.failed_at < period
    failures = account.failures + 1 if is_recent else 1
    return (0, now + period) if failures >= policy.lockout_failures else (failures, None)
