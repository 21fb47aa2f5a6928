"""Sign with a PKCS#11 token whose PIN is typed by a person and never stored.

The token itself keeps the login. If the session is lost, the PIN must be typed again.
"""

from __future__ import annotations

import hmac
import secrets
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from axis.errors import AxisError
from axis.trust.certificates import Certificate
from axis.trust.errors import TokenUnavailableError
from axis.trust.token_access import (
    LIBRARY_RESETS,
    TOKEN_LOCK,
    TokenKey,
    explain_failure,
    find_certified_key,
    require_pkcs11,
    reset_library,
    select_token,
)

MAX_PIN_LENGTH: Final = 128
#: How long a rejected PIN is refused without asking the token, so a double click costs one attempt.
_REPEAT_WINDOW_S: Final = 10.0
_LOGINS: Final[dict[tuple[Path, str, str, bytes], TokenLogin]] = {}


def get_token_login(
    module: Path, *, token: str, label: str, certificate: Certificate
) -> TokenLogin:
    """Return the login for a certificate's key, without contacting the token.

    A PKCS#11 login applies to the whole process, so all callers get the same object. It outlasts
    a renewal of the certificate.

    Args:
        module: the token's PKCS#11 library.
        token: the token's label.
        label: the key's label; if it is empty, the certificate must also be on the token.
        certificate: the certificate of the key.
    """
    identity = (module, token, label, certificate.spki_sha256)
    return _LOGINS.setdefault(identity, TokenLogin(module, token, label, certificate))


class TokenLogin:
    """The login to one key on a PKCS#11 token."""

    def __init__(self, module: Path, token: str, label: str, certificate: Certificate) -> None:
        self._module = module
        self._token = token
        self._label = label
        self._certificate = certificate
        self._key: TokenKey | None = None
        self._session: Any = None
        self._private_object: Any = None
        self._opened_after = 0
        self._salt = secrets.token_bytes(16)
        self._last_rejection = (b"", 0.0)

    def log_in(self, pin: str, *, now_s: float) -> None:
        """End any current login, and log in with the PIN. ``now_s`` is the monotonic time.

        Raises:
            AxisError: ``key.pin-rejected``: the PIN is wrong.
            AxisError: ``key.unreadable``: the token has no key for the certificate.
            TokenUnavailableError: the token is missing, is locked or has one attempt left.
        """
        require_pkcs11()
        from pkcs11 import Attribute, ObjectClass

        if not 0 < len(pin) <= MAX_PIN_LENGTH or not pin.isprintable():
            raise AxisError("key.pin-rejected")
        with TOKEN_LOCK:
            self._close()
            try:
                # The reset also ends other logins of this process, under which any PIN would pass.
                self._session = self._open_session(self._find_usable_token(), pin, now_s)
                self._opened_after = LIBRARY_RESETS[self._module]
                key = find_certified_key(self._session, self._certificate, self._label)
                private_keys = self._session.get_objects({Attribute.CLASS: ObjectClass.PRIVATE_KEY})
                self._private_object, *_ = private_keys
                self._key = key
            except RuntimeError as error:
                raise explain_failure(error) from error
            finally:
                if self._key is None:
                    self._close()

    def log_out(self) -> None:
        """End the login, if there is one."""
        with TOKEN_LOCK:
            self._close()

    def is_active(self) -> bool:
        """Return whether the token is logged in, without waiting for a signature in progress."""
        if self._key is not None and TOKEN_LOCK.acquire(blocking=False):
            try:
                self._close_if_lost()
            finally:
                TOKEN_LOCK.release()
        return self._key is not None

    def get_key(self) -> TokenKey:
        """Return the key, which signs for as long as the token is logged in.

        Raises:
            TokenUnavailableError: the PIN must be entered.
        """
        key = self._key if self.is_active() else None
        if key is None:
            raise _build_pin_needed_error()
        return replace(key, sign=self._sign)

    def check_token(self) -> None:
        """Check that a PIN could be entered now, without using an attempt.

        Raises:
            TokenUnavailableError: the token is missing, is locked or has one attempt left.
        """
        require_pkcs11()
        if not self.is_active():
            with TOKEN_LOCK:
                try:
                    self._find_usable_token()
                except RuntimeError as error:
                    raise explain_failure(error) from error

    def _sign(self, data: bytes) -> bytes:
        with TOKEN_LOCK:
            self._close_if_lost()
            if self._key is None:
                raise _build_pin_needed_error()
            try:
                return self._key.sign(data)
            except RuntimeError as error:
                self._close()  # only a new login can restore the session
                raise explain_failure(error) from error

    def _find_usable_token(self) -> Any:
        from pkcs11 import TokenFlag
        from pkcs11.exceptions import NoSuchToken

        library = reset_library(self._module)
        try:
            token = select_token(library, self._token, self._certificate)
        except NoSuchToken:
            if not self._label:
                raise
            token = select_token(library, self._token, None)
        if token.flags & TokenFlag.USER_PIN_LOCKED:
            raise TokenUnavailableError(problem="key.pin-locked", reason="the PIN is locked")
        if token.flags & TokenFlag.USER_PIN_FINAL_TRY:
            raise TokenUnavailableError(
                problem="key.pin-at-risk", reason="another wrong PIN could lock the token"
            )
        return token

    def _open_session(self, token: Any, pin: str, now_s: float) -> Any:
        from pkcs11 import TokenFlag, exceptions

        rejected, until = self._last_rejection
        digest = hmac.digest(self._salt, pin.encode(), "sha256")
        if digest == rejected and now_s < until:
            raise AxisError("key.pin-rejected")
        try:
            return token.open(user_pin=pin)
        except exceptions.PinLocked as error:
            raise TokenUnavailableError(
                problem="key.pin-locked", reason="the PIN is locked"
            ) from error
        except exceptions.PKCS11Error as error:
            wrong = (exceptions.PinIncorrect, exceptions.PinInvalid, exceptions.PinLenRange)
            # Some libraries report a wrong PIN as a general failure, but count the attempt.
            warnings = TokenFlag.USER_PIN_COUNT_LOW | TokenFlag.USER_PIN_FINAL_TRY
            if isinstance(error, wrong) or token.slot.get_token().flags & ~token.flags & warnings:
                self._last_rejection = (digest, now_s + _REPEAT_WINDOW_S)
                raise AxisError("key.pin-rejected") from error
            raise

    def _close_if_lost(self) -> None:
        from pkcs11 import Attribute

        if self._key is not None and self._opened_after == LIBRARY_RESETS[self._module]:
            with suppress(RuntimeError):
                _ = self._private_object[Attribute.CLASS]  # readable only while logged in
                return
        self._close()

    def _close(self) -> None:
        session, self._session, self._key = self._session, None, None
        if session is not None and self._opened_after == LIBRARY_RESETS[self._module]:
            with suppress(RuntimeError):
                session.close()


def _build_pin_needed_error() -> TokenUnavailableError:
    return TokenUnavailableError(problem="key.pin-needed", reason="the PIN has not been entered")
