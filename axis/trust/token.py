"""Sign with a key in a PKCS#11 token: a smart card, an HSM, or SoftHSM2 for tests.

Requires the ``pkcs11`` extra. The PIN is read from a file that only its owner may read.
"""

from __future__ import annotations

import stat
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from axis.errors import AxisError
from axis.formats.decoding import read_text
from axis.privileges import require_safe_library
from axis.trust import algorithms
from axis.trust.certificates import Certificate
from axis.trust.errors import TokenUnavailableError
from axis.trust.file_modes import is_accessible_by_others
from axis.trust.pin_guard import PinGuard
from axis.trust.sign import Signer
from axis.trust.token_access import (
    LIBRARY_RESETS,
    TOKEN_LOCK,
    TokenKey,
    explain_failure,
    find_certified_key,
    find_labelled_key,
    require_pkcs11,
    reset_library,
    select_token,
)

__all__ = ["TokenKey", "create_token_signer", "open_token_key"]


def open_token_key(
    module: Path,
    *,
    token: str,
    label: str,
    pin_file: Path,
    state_folder: Path | None = None,
    certificate: Certificate | None = None,
) -> TokenKey:
    """Open the private key that has the given label in a PKCS#11 token.

    If the session is lost, for example because the token was unplugged, the next signature opens a
    new one. A PIN that the token has rejected is never tried again, and neither is the last attempt
    before the token locks.

    Args:
        module: the token's PKCS#11 library.
        token: the token's label.
        label: the key's label.
        pin_file: the file with the PIN, which is read at every login.
        state_folder: a writable folder for the record of rejected PINs, in case the folder of the
            PIN file is read-only.
        certificate: identifies the token and the key if the label is empty.

    Raises:
        AxisError: ``key.permissions``: others may read the file with the PIN.
        AxisError: ``key.unreadable``: there is no such key, or its kind is not allowed.
        TokenUnavailableError: module, token or PIN cannot be used now, or the extra is missing.
    """
    require_pkcs11()
    connection = _TokenConnection(
        module, token, label, pin_file, state_folder, None if label else certificate
    )
    with TOKEN_LOCK:
        key = connection.open()
    return replace(key, sign=connection.sign)


class _TokenConnection:
    """A connection to one key in a PKCS#11 token.

    It reconnects if the session is lost.
    """

    def __init__(
        self,
        module: Path,
        token: str,
        label: str,
        pin_file: Path,
        state_folder: Path | None,
        certificate: Certificate | None,
    ) -> None:
        self._certificate = certificate
        self._module = module
        self._token = token
        self._label = label
        self._pin_file = pin_file
        self._state_folder = state_folder
        self._public: algorithms.PublicKey | None = None
        self._key: TokenKey | None = None
        self._session: Any = None
        self._opened_after = 0

    def open(self) -> TokenKey:
        """Log in to the token and return the signing key.

        The key must be the same as in earlier sessions.
        """
        try:
            self._session = session = self._log_in(self._find_token())
            self._opened_after = LIBRARY_RESETS[self._module]
            if self._certificate is None:
                key = find_labelled_key(session, self._label)
            else:
                key = find_certified_key(session, self._certificate)
            if self._public is not None and key.public != self._public:
                raise TokenUnavailableError(
                    reason="the key on the token has changed since it was first opened"
                )
        except (RuntimeError, AxisError) as error:  # the library's errors are RuntimeErrors
            self._close()
            if isinstance(error, RuntimeError):
                raise explain_failure(error) from error
            raise
        self._key, self._public = key, key.public
        return key

    def sign(self, data: bytes) -> bytes:
        """Sign data with the token, opening a new session if the current session fails.

        Raises:
            TokenUnavailableError: the token cannot be used now.
        """
        with TOKEN_LOCK:
            if self._key is not None and self._opened_after == LIBRARY_RESETS[self._module]:
                with suppress(RuntimeError):
                    return self._key.sign(data)
            self._close()
            try:
                return self.open().sign(data)
            except RuntimeError as error:
                raise explain_failure(error) from error
            except TokenUnavailableError:
                raise
            except AxisError as error:  # the signed data is not at fault, so the caller retries
                raise TokenUnavailableError(reason=error.refusal.text("en")) from error

    def _find_token(self) -> Any:
        import pkcs11

        require_safe_library(self._module)
        try:
            return select_token(pkcs11.lib(str(self._module)), self._token, self._certificate)
        except pkcs11.PKCS11Error:
            return select_token(reset_library(self._module), self._token, self._certificate)

    def _log_in(self, token: Any) -> Any:
        from pkcs11 import TokenFlag, exceptions

        pin = _read_pin_file(self._pin_file)
        guard = PinGuard(self._pin_file, bytes(token.serial), self._state_folder)
        with guard.lock():
            flags = token.slot.get_token().flags  # another process may just have used an attempt
            if flags & TokenFlag.USER_PIN_LOCKED:
                raise TokenUnavailableError(problem="key.pin-locked", reason="the PIN is locked")
            guard.check(pin)
            has_failed = flags & TokenFlag.USER_PIN_COUNT_LOW
            if flags & TokenFlag.USER_PIN_FINAL_TRY or (has_failed and not guard.can_record()):
                raise TokenUnavailableError(
                    problem="key.pin-at-risk", reason="another wrong PIN could lock the token"
                )
            try:
                session = token.open(user_pin=pin)
            except exceptions.UserAlreadyLoggedIn:  # a login applies to the whole process
                return token.open()
            except (
                exceptions.PinIncorrect,
                exceptions.PinInvalid,
                exceptions.PinLenRange,
            ) as error:
                guard.record_rejection(pin)
                raise guard.build_error() from error
            except exceptions.PinLocked as error:
                raise TokenUnavailableError(
                    problem="key.pin-locked", reason="the PIN is locked"
                ) from error
            except exceptions.PKCS11Error as error:
                # Some libraries report a wrong PIN as a general failure, but count the attempt.
                if not has_failed and token.slot.get_token().flags & TokenFlag.USER_PIN_COUNT_LOW:
                    guard.record_rejection(pin)
                    raise guard.build_error() from error
                raise
            guard.record_success()
            return session

    def _close(self) -> None:
        session, self._session, self._key = self._session, None, None
        if session is not None and self._opened_after == LIBRARY_RESETS[self._module]:
            with suppress(RuntimeError):
                session.close()


def create_token_signer(key: TokenKey, certificate: Certificate) -> Signer:
    """Create a package signer that uses a key in a PKCS#11 token.

    Raises:
        AxisError: ``key.unreadable``: the key does not belong to the certificate.
    """
    spki = (Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    if key.public.public_bytes(*spki) != certificate.key.public_bytes(*spki):
        raise AxisError(
            "key.unreadable", path="token", problem="key.of-another", subject=certificate.subject
        )
    return Signer(certificate=certificate, algorithm=key.algorithm, sign_bytes=key.sign)


def _read_pin_file(path: Path) -> str:
    try:
        mode = stat.S_IMODE(path.stat().st_mode)
        if is_accessible_by_others(mode):
            raise AxisError("key.permissions", path=str(path), mode=f"{mode:04o}")
        pin = read_text(path)
    except (OSError, ValueError) as error:
        raise AxisError(
            "key.unreadable", path=str(path), reason=getattr(error, "strerror", "not a text file")
        ) from error
    if not pin:  # an editor may be saving it
        raise TokenUnavailableError(reason=f"the PIN file {path} is empty")
    return pin
