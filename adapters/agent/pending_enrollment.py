"""Keep an enrollment that has been requested, and poll the axis until it is approved.

The request is saved in ``keys``, so waiting continues after a restart. Enrollment removes all
``keys/pending-*`` files when it completes.
"""

from __future__ import annotations

import logging
import os
import threading
import time
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, Literal

import msgspec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from adapters.agent.enrollment import (
    AgentEnrollmentBundle,
    ExistingCredentials,
    decode_bundle,
    enroll_office,
)
from adapters.agent.errors import ApprovalPendingError
from adapters.agent.folders import AgentFolders, remove_path
from adapters.agent.log_file import describe_error
from adapters.agent.settings import SETTINGS_FILE_NAME, Pkcs11TokenSettings, find_token_login
from adapters.agent.token_discovery import (
    TokenCertificate,
    find_token_certificates,
    find_token_libraries,
)
from adapters.client.errors import ProblemError, UnreachableError
from adapters.web.uploads import UploadedFile
from axis.durable import create_folder
from axis.errors import AxisError, Lang
from axis.proxy import parse_proxy_setting
from axis.services.installation.key_files import replace_private_file
from axis.structs import prepare_struct_type
from axis.trust.certificates import Certificate, load_certificate, parse_leaf_certificate
from axis.trust.keys import PrivateKey, load_key
from axis.trust.links import parse_path_certificate
from axis.trust.path import check_key_usage, check_validity
from axis.trust.sign import create_signer
from axis.trust.token_login import TokenLogin

log = logging.getLogger(__name__)

EnrollmentStage = Literal[
    "new", "sending", "waiting", "needs-pin", "unreachable", "failed", "refused", "enrolled"
]
#: Refusals that the same request would always get. Repeating it would count as guessing codes.
_FINAL_REFUSALS: Final = frozenset(
    {"enrollment.rejected", "enrollment.unknown", "enrollment.used", "enrollment.ended"}
)
_TICK_S: Final = 0.1


@dataclass(frozen=True, slots=True, kw_only=True)
class UploadedKey:
    """An existing certificate and its private key, which may be the same file."""

    certificate: UploadedFile
    key: UploadedFile
    password: str = field(default="", repr=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class ChosenTokenKey:
    """A certificate on a USB token, and the token's PIN."""

    id: str  #: the ``id`` of a ``TokenCertificate``
    pin: str = field(repr=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class EnrollmentState:
    """The progress of an enrollment, as the page shows it."""

    stage: EnrollmentStage
    office: str = ""
    url: str = ""
    fingerprint: str = ""  #: empty until the axis has received the request
    error: AxisError | None = None


class SavedEnrollmentRequest(msgspec.Struct, frozen=True, kw_only=True):
    """The choices of the clerk, as they are stored on disk."""

    bundle: AgentEnrollmentBundle
    lang: Lang = "vi"
    has_key_file: bool = False
    pkcs11: Pkcs11TokenSettings | None = None
    proxy: str = ""
    fingerprint: str = ""


class PendingEnrollment:
    """The enrollment of a folder that has no settings yet. All methods are thread-safe."""

    def __init__(self, home: Path, *, poll_s: float = 3.0) -> None:
        """Resume the saved request, if there is one, without contacting the axis."""
        self.places = AgentFolders(home.absolute())
        self._poll_s = poll_s
        self._keys = self.places.home / "keys"
        self._request_file = self.places.enrollment_request
        self._certificate_file = self._keys / "pending-upload.pem"
        self._key_file = self._keys / "pending-upload.key"
        #: Held while the request changes or is sent, so a cancelled request cannot complete.
        self._lock = threading.Lock()
        self._request = self._load_request()
        self._due = 0.0
        self._state = EnrollmentState(stage="new")
        self._set_stage("sending" if self._request else "new")

    @property
    def state(self) -> EnrollmentState:
        """The current state, which never waits for the axis."""
        if (self.places.home / SETTINGS_FILE_NAME).exists():
            return replace(self._state, stage="enrolled", error=None)
        return self._state

    def list_token_certificates(self) -> list[TokenCertificate]:
        """Return the certificates on the USB tokens that can sign documents now.

        Raises:
            TokenUnavailableError: PKCS#11 support is not installed.
        """
        return list_usable_certificates()

    def start(
        self,
        bundle: UploadedFile,
        key: UploadedKey | ChosenTokenKey | None = None,
        *,
        lang: Lang = "vi",
        proxy: str = "",
    ) -> None:
        """Validate and save a request, which :meth:`wait` sends. Without a key, one is generated.

        If a request exists already, for example after a double click, it is kept.

        Raises:
            AxisError: the bundle, the certificate, the key, the PIN or the proxy cannot be used.
        """
        with self._lock:
            if self.state.stage != "new":
                return
            parse_proxy_setting(proxy)
            request = SavedEnrollmentRequest(bundle=parse_bundle(bundle), lang=lang, proxy=proxy)
            create_folder(self._keys, mode=0o700)
            if isinstance(key, UploadedKey):
                self._save_uploaded_key(key)
                request = msgspec.structs.replace(request, has_key_file=True)
            elif key is not None:
                request = msgspec.structs.replace(request, pkcs11=self._open_token(key))
            self._save_request(request)
            self._due = 0.0
            self._set_stage("sending")

    def submit(
        self, bundle: UploadedFile, key: UploadedKey | None, *, lang: Lang, proxy: str
    ) -> str:
        """Replace any request, send it once, and return the fingerprint if approval is pending.

        Raises:
            AxisError: the request has not been accepted, and is not kept.
        """
        if self._request is not None:
            self.cancel()
        self.start(bundle, key, lang=lang, proxy=proxy)
        with self._lock:
            if self._request is not None:
                self._poll(self._request)
        if error := self.state.error:
            self.cancel()
            raise error
        return self.state.fingerprint

    def unlock_token(self, pin: str) -> None:
        """Log in to the request's USB token again, after a restart or after it was unplugged.

        Raises:
            AxisError: the PIN is wrong, or the token is missing, locked or has one attempt left.
        """
        with self._lock:
            if self.state.stage == "needs-pin" and (login := self._find_login()) is not None:
                login.log_in(pin, now_s=time.monotonic())
                self._due = 0.0
                self._set_stage("sending")

    def cancel(self) -> None:
        """Forget the request and any uploaded key.

        A generated key is kept, because the axis accepts a bundle only with its first key.
        """
        with self._lock:
            if self.state.stage == "enrolled":
                return
            with suppress(AxisError):
                if (login := self._find_login()) is not None:
                    login.log_out()
            for path in (self._request_file, self._certificate_file, self._key_file):
                remove_path(path)
            self._request = None
            self._set_stage("new")

    def wait(self, stop: threading.Event) -> bool:
        """Poll the axis until the folder is enrolled (True) or ``stop`` is set (False)."""
        while not stop.is_set():
            with self._lock:
                if self.state.stage == "enrolled":
                    return True
                if self._request is not None and time.monotonic() >= self._due:
                    self._poll(self._request)
            stop.wait(_TICK_S)
        return False

    def _poll(self, request: SavedEnrollmentRequest) -> None:
        delay_s = self._poll_s
        try:
            self._send(request)
        except AxisError as error:
            stage = _classify_error(error)
            if stage != self._state.stage:
                log.warning("the enrollment cannot proceed", extra=describe_error(error))
            self._set_stage(stage, error)
            if isinstance(error, ProblemError) and stage != "unreachable":
                delay_s = float("inf") if stage == "refused" else 10 * delay_s
        except (OSError, ValueError) as error:  # a full disk, or a damaged CA in the bundle
            log.exception("unexpected error while enrolling; will retry")
            explained = self.places.explain_full_disk(error) if isinstance(error, OSError) else None
            bad_bundle = AxisError("agent.bundle", path=request.bundle.office, reason=str(error))
            self._set_stage("failed", explained or bad_bundle)
            delay_s *= 10
        self._due = time.monotonic() + delay_s

    def _send(self, request: SavedEnrollmentRequest) -> None:
        own = None
        if request.has_key_file or request.pkcs11 is not None:
            own = ExistingCredentials(
                certificate=self._certificate_file,
                key=self._key_file if request.has_key_file else None,
                pkcs11=request.pkcs11,
            )
        try:
            enroll_office(
                self.places.home,
                request.bundle,
                own=own,
                lang=request.lang,
                patience_s=0,
                proxy=request.proxy,
            )
        except ApprovalPendingError as pending:
            fingerprint = str(pending.facts["fingerprint"])
            if fingerprint != request.fingerprint:
                self._save_request(msgspec.structs.replace(request, fingerprint=fingerprint))
            self._set_stage("waiting")

    def _set_stage(self, stage: EnrollmentStage, error: AxisError | None = None) -> None:
        request = self._request
        self._state = EnrollmentState(
            stage=stage,
            office=request.bundle.office if request else "",
            url=request.bundle.url if request else "",
            fingerprint=request.fingerprint if request else "",
            error=error,
        )

    def _load_request(self) -> SavedEnrollmentRequest | None:
        try:
            return msgspec.json.decode(
                self._request_file.read_bytes(), type=prepare_struct_type(SavedEnrollmentRequest)
            )
        except (FileNotFoundError, msgspec.MsgspecError):
            return None

    def _save_request(self, request: SavedEnrollmentRequest) -> None:
        replace_private_file(self._request_file, msgspec.json.encode(request))
        self._request = request

    def _save_uploaded_key(self, upload: UploadedKey) -> None:
        password = upload.password.encode() or None
        try:
            certificate = parse_leaf_certificate(
                upload.certificate.content, source=upload.certificate.name, password=password
            )
            key = self._parse_key(upload.key, password)
        except AxisError as error:
            if error.facts.get("problem") in {"certificate.password", "key.password"}:
                raise AxisError("agent.key-password") from error
            raise
        _check_certificate(certificate)
        create_signer(key, certificate)  # checks that they belong together
        pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        replace_private_file(self._key_file, pem)
        replace_private_file(self._certificate_file, certificate.x509.public_bytes(Encoding.PEM))

    def _parse_key(self, file: UploadedFile, password: bytes | None) -> PrivateKey:
        replace_private_file(self._key_file, file.content)
        try:
            return load_key(self._key_file, password=password)
        except AxisError as error:
            error.facts["path"] = file.name
            raise
        finally:
            remove_path(self._key_file)

    def _open_token(self, choice: ChosenTokenKey) -> Pkcs11TokenSettings:
        token, certificate = find_chosen_token(choice)
        find_token_login(token, certificate).log_in(choice.pin, now_s=time.monotonic())
        pem = certificate.x509.public_bytes(Encoding.PEM)
        replace_private_file(self._certificate_file, pem)
        return token

    def _find_login(self) -> TokenLogin | None:
        if self._request is None or self._request.pkcs11 is None:
            return None
        return find_token_login(self._request.pkcs11, load_certificate(self._certificate_file))


def list_usable_certificates() -> list[TokenCertificate]:
    """Return the certificates on the USB tokens that can sign now. This ends their logins."""
    found = find_token_certificates(find_token_libraries(os.environ))
    return [item for item in found if _is_usable(item.certificate)]


def find_chosen_token(choice: ChosenTokenKey) -> tuple[Pkcs11TokenSettings, Certificate]:
    """Return a discovered token's settings and certificate, or raise ``agent.token-choice``."""
    for found in list_usable_certificates():
        if found.id == choice.id:
            return Pkcs11TokenSettings(
                module=str(found.module), token=found.token
            ), found.certificate
    raise AxisError("agent.token-choice")


def parse_bundle(file: UploadedFile) -> AgentEnrollmentBundle:
    """Parse an uploaded bundle, or raise ``agent.bundle``."""
    return decode_bundle(file.content, file.name)


def _check_certificate(certificate: Certificate) -> None:
    """Raise an AxisError if the certificate is not valid now or may not sign documents."""
    check_validity(certificate.x509, datetime.now(UTC))
    check_key_usage(parse_path_certificate(certificate.x509))


def _is_usable(certificate: Certificate) -> bool:
    try:
        _check_certificate(certificate)
    except AxisError:
        return False
    return True


def _classify_error(error: AxisError) -> EnrollmentStage:
    if error.code in _FINAL_REFUSALS:
        return "refused"
    if error.code == "key.token-unavailable":
        return "needs-pin"
    is_outage = isinstance(error, ProblemError) and error.problem.status >= 500
    return "unreachable" if is_outage or isinstance(error, UnreachableError) else "failed"
