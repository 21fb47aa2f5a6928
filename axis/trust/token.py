"""Sign with a key in a PKCS#11 token: a smart card, an HSM, or SoftHSM2 for tests.

Requires the ``pkcs11`` extra. The PIN is read from a file that only its owner may read.
"""

from __future__ import annotations

import stat
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from importlib.util import find_spec
from pathlib import Path
from typing import Any, ClassVar, Final, cast

from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_der_public_key

from axis.errors import AxisError
from axis.formats.decoding import read_text
from axis.trust import algorithms
from axis.trust.certificates import Certificate
from axis.trust.errors import TokenUnavailableError
from axis.trust.file_modes import is_accessible_by_others
from axis.trust.pin_guard import PinGuard
from axis.trust.sign import Signer

_ED25519_SPKI: Final = bytes.fromhex("302a300506032b6570032100")
_ED25519_OID: Final = bytes.fromhex("06032b6570")
_ED25519_NAME: Final = b"\x13\x0cedwards25519"
#: A session supports one operation at a time, and a library is initialized for the whole process.
_LOCK: Final = threading.Lock()


@dataclass(frozen=True, slots=True, kw_only=True)
class TokenKey:
    """A private key in a PKCS#11 token, with its signing function."""

    public: algorithms.PublicKey
    algorithm: str  #: the URI of its signature method
    #: returns values in the format of XML Signature: r and s as P1363
    sign: Callable[[bytes], bytes]


def open_token_key(
    module: Path, *, token: str, label: str, pin_file: Path, state_folder: Path | None = None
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

    Raises:
        AxisError: ``key.permissions``: others may read the file with the PIN.
        AxisError: ``key.unreadable``: there is no such key, or its kind is not allowed.
        TokenUnavailableError: module, token or PIN cannot be used now, or the extra is missing.
    """
    if find_spec("pkcs11") is None:
        raise TokenUnavailableError(
            reason="PKCS#11 support is not installed; run pip install python-pkcs11"
        )
    connection = _TokenConnection(module, token, label, pin_file, state_folder)
    with _LOCK:
        key = connection.open()
    return replace(key, sign=connection.sign)


class _TokenConnection:
    """A connection to one key in a PKCS#11 token.

    It reconnects if the session is lost.
    """

    #: How often a library was initialized again, which invalidates the handles of all sessions.
    _resets: ClassVar[int] = 0

    def __init__(
        self, module: Path, token: str, label: str, pin_file: Path, state_folder: Path | None
    ) -> None:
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
        from pkcs11 import ObjectClass
        from pkcs11.exceptions import NoSuchKey

        try:
            self._session = session = self._log_in(self._find_token())
            self._opened_after = _TokenConnection._resets
            private = session.get_key(object_class=ObjectClass.PRIVATE_KEY, label=self._label)
            public = session.get_key(object_class=ObjectClass.PUBLIC_KEY, label=self._label)
            key = _build_token_key(private, public, self._label)
            if self._public is not None and key.public != self._public:
                raise TokenUnavailableError(
                    reason="the key on the token has changed since it was first opened"
                )
        except (RuntimeError, AxisError) as error:  # the library's errors are RuntimeErrors
            self._close()
            if isinstance(error, NoSuchKey):
                reason = "the key was not found on the token"
                raise AxisError("key.unreadable", path=self._label, reason=reason) from error
            if isinstance(error, RuntimeError):
                raise _explain_failure(error) from error
            raise
        self._key, self._public = key, key.public
        return key

    def sign(self, data: bytes) -> bytes:
        """Sign data with the token, opening a new session if the current session fails.

        Raises:
            TokenUnavailableError: the token cannot be used now.
        """
        with _LOCK:
            if self._key is not None and self._opened_after == _TokenConnection._resets:
                with suppress(RuntimeError):
                    return self._key.sign(data)
            self._close()
            try:
                return self.open().sign(data)
            except RuntimeError as error:
                raise _explain_failure(error) from error
            except TokenUnavailableError:
                raise
            except AxisError as error:  # the signed data is not at fault, so the caller retries
                raise TokenUnavailableError(reason=error.refusal.text("en")) from error

    def _find_token(self) -> Any:
        import pkcs11

        library = pkcs11.lib(str(self._module))
        try:
            return library.get_token(token_label=self._token)
        except pkcs11.PKCS11Error:
            # Many libraries notice a token that was plugged in only when they are initialized.
            _TokenConnection._resets += 1
            library.reinitialize()
            return library.get_token(token_label=self._token)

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
        if session is not None and self._opened_after == _TokenConnection._resets:
            with suppress(RuntimeError):
                session.close()


def _explain_failure(error: RuntimeError) -> TokenUnavailableError:
    name = type(error).__name__
    if name in {"NoSuchToken", "TokenNotPresent", "DeviceRemoved"}:
        return TokenUnavailableError(problem="key.token-absent", reason=name)
    return TokenUnavailableError(reason=f"{name} {error}".strip())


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


def _build_token_key(private: Any, public: Any, label: str) -> TokenKey:
    from pkcs11 import Attribute, KeyType, Mechanism

    prepare: Callable[[bytes], bytes] = bytes
    loaded: object = None
    match private.key_type:
        case KeyType.RSA:
            modulus, exponent = (
                int.from_bytes(public[attribute], "big")
                for attribute in (Attribute.MODULUS, Attribute.PUBLIC_EXPONENT)
            )
            loaded = rsa.RSAPublicNumbers(exponent, modulus).public_key()
            method, mechanism = algorithms.RSA_SHA256, Mechanism.SHA256_RSA_PKCS
        case KeyType.EC:
            curve = _parse_curve(public[Attribute.EC_PARAMS])
            point = _unwrap_octet_string(public[Attribute.EC_POINT])
            loaded = ec.EllipticCurvePublicKey.from_encoded_point(curve, point)
            large = curve.key_size > 256
            method = algorithms.ECDSA_SHA384 if large else algorithms.ECDSA_SHA256
            prepare = _create_hash_function("sha384" if large else "sha256")
            mechanism = Mechanism.ECDSA
        case KeyType.EC_EDWARDS if public[Attribute.EC_PARAMS] in (_ED25519_OID, _ED25519_NAME):
            loaded = load_der_public_key(
                _ED25519_SPKI + _unwrap_octet_string(public[Attribute.EC_POINT])
            )
            method, mechanism = algorithms.ED25519, Mechanism.EDDSA
        case other:
            raise AxisError(
                "key.unreadable", path=label, reason=f"the key type {other} is not allowed"
            )
    if not algorithms.is_strong_key(loaded):
        raise AxisError(
            "key.unreadable", path=label, reason=f"{algorithms.describe_key(loaded)} is not allowed"
        )
    return TokenKey(
        public=cast("algorithms.PublicKey", loaded),
        algorithm=method,
        sign=lambda data: bytes(private.sign(prepare(data), mechanism=mechanism)),
    )


def _create_hash_function(name: str) -> Callable[[bytes], bytes]:
    return lambda data: algorithms.compute_digest(name, [data])


def _parse_curve(parameters: bytes) -> ec.EllipticCurve:
    known: dict[bytes, ec.EllipticCurve] = {
        bytes.fromhex("06082a8648ce3d030107"): ec.SECP256R1(),
        bytes.fromhex("06052b81040022"): ec.SECP384R1(),
    }
    if parameters not in known:
        raise AxisError(
            "key.unreadable", path="token", reason="the key's elliptic curve is not allowed"
        )
    return known[parameters]


def _unwrap_octet_string(der: bytes) -> bytes:
    """Strip the DER OCTET STRING wrapper from a value, if there is one.

    Some tokens return an elliptic curve point without this wrapper.
    """
    return der[2:] if der[:1] == b"\x04" and len(der) == der[1] + 2 else der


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
