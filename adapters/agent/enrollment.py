"""Enroll an office by turning an enrollment bundle into a working agent folder.

The key and the token are created at the office, and the axis receives only the digest of the token.
After a crash, the next call reuses the same key and token, which the axis recognises. They belong
to one bundle, and replace the credentials of an earlier enrollment only after approval.
"""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import httpx
import msgspec
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from tenacity import Retrying

from adapters.agent.errors import ApprovalPendingError
from adapters.agent.folders import AgentFolders, remove_path, write_file_atomically
from adapters.agent.settings import (
    RESTORED_SETTINGS_NAME,
    SETTINGS_FILE_NAME,
    AgentSettings,
    Pkcs11TokenSettings,
    load_agent_settings,
    open_token_signer,
    write_agent_settings,
)
from adapters.agent.vxp_endpoint import load_or_create_secret
from adapters.client.errors import ProblemError, UnreachableError
from adapters.client.exchange import ClientRequest
from adapters.client.problem import parse_problem
from adapters.client.setup import ClientConfig, build_retry_options
from axis.durable import create_folder
from axis.errors import AxisError, Lang
from axis.formats.bounded import read_file
from axis.formats.forms import read_form, read_form_bytes
from axis.http_transport import describe_connection_error
from axis.proxy import parse_proxy_setting
from axis.services.installation.key_files import replace_private_file
from axis.services.systems.enrollment.request import build_proof_payload, compute_key_fingerprint
from axis.structs import prepare_struct_type
from axis.trust.access.tokens import derive_token_id, generate_token, parse_token
from axis.trust.algorithms import ECDSA_SHA256, ED25519, RSA_SHA256
from axis.trust.certificates import parse_leaf_certificate
from axis.trust.keys import PrivateKey, load_key, write_key
from axis.trust.names import build_x509_name
from axis.trust.pki import KeyKind, generate_key
from axis.trust.sign import Signer, create_signer


class AgentEnrollmentBundle(msgspec.Struct, frozen=True, kw_only=True):
    """The enrollment file that the server operator gives to an office."""

    url: str
    office: str
    code: str
    log_key: str
    ca: str = ""
    crl_urls: tuple[str, ...] = ()
    anchors: tuple[str, ...] = ()
    intermediates: tuple[str, ...] = ()


class EnrollmentResponse(msgspec.Struct, frozen=True):
    """The server's response to an enrollment or renewal request."""

    state: str
    fingerprint: str = ""
    certificate: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ExistingCredentials:
    """An office's existing certificate and the location of its private key.

    The key is in a file or in a PKCS#11 token.
    """

    certificate: Path
    key: Path | None = None
    pkcs11: Pkcs11TokenSettings | None = None


def read_bundle(path: Path) -> AgentEnrollmentBundle:
    """Read an enrollment bundle from a file.

    Raises:
        AxisError: ``agent.bundle``: it is invalid.
    """
    try:
        data = read_form_bytes(path)
    except OSError as error:
        reason = error.strerror or "unreadable"
        raise AxisError("agent.bundle", path=str(path), reason=reason) from error
    return decode_bundle(data, str(path))


def decode_bundle(data: bytes, source: str) -> AgentEnrollmentBundle:
    """Parse the content of the file named ``source``, or raise ``agent.bundle``."""
    try:
        return read_form(AgentEnrollmentBundle, data, code="agent.bundle", source=source)
    except AxisError as error:
        # Nobody writes a bundle by hand, so advice on its syntax or keys would mislead.
        raise AxisError("agent.bundle", problem="agent.bundle-content", source=source) from error


def enroll_office(
    home: Path,
    bundle: AgentEnrollmentBundle,
    *,
    own: ExistingCredentials | None = None,
    lang: Lang = "vi",
    patience_s: float = 20.0,
    proxy: str = "",
    again: bool = False,
) -> AgentFolders:
    """Request enrollment and, once it is approved, save the credentials and settings.

    A request that fails on the network is retried for ``patience_s`` seconds. ``proxy`` is used
    for the request and becomes the agent's setting. With ``again``, a folder that is enrolled for
    the same office gets new credentials and keeps its other settings. The caller must hold its
    lock.

    Raises:
        AxisError: ``agent.enrolled``: the folder is already enrolled.
        ApprovalPendingError: the request is not approved yet; call again.
        ProblemError: the axis refused it.
        UnreachableError: the axis does not answer; call again.
    """
    places = AgentFolders(home.absolute())
    if (places.home / SETTINGS_FILE_NAME).exists():
        current = load_agent_settings(places.home) if again else None
        if current is None or current.office != bundle.office:
            raise AxisError(
                "agent.enrolled", path=str(places.home), office=(current or bundle).office
            )
        proxy = proxy or current.proxy
    if (office := _read_restored_settings(places).get("office", bundle.office)) != bundle.office:
        raise AxisError("agent.restore-other-office", got=str(office), expected=bundle.office)
    parse_proxy_setting(proxy)
    create_folder(places.home)
    create_folder(places.state, mode=0o700)
    keys = places.home / "keys"
    create_folder(keys, mode=0o700)
    # 1. Create the key and the token, once; they stay at the office.
    bundle_id = hashlib.sha256(bundle.code.encode()).hexdigest()[:12]
    pending, last_bundle = f"pending-{bundle_id}", keys / "bundle-id"
    is_repeated = last_bundle.exists() and last_bundle.read_bytes() == bundle_id.encode()
    token = load_or_create_token(keys / ("token" if is_repeated else f"{pending}.token"))
    current_key = keys / "office.key"
    key_file = keys / f"{pending}.key" if (keys / "office.pem").exists() else current_key
    # 2. Send the request. Repeating it after approval returns the credentials.
    send = partial(
        send_enrollment_request,
        bundle.url,
        ca=bundle.ca,
        lang=lang,
        patience_s=patience_s,
        proxy=proxy,
    )
    try:
        status = _request_approval(places, bundle, own or key_file, token, send)
    except ProblemError as error:
        if error.code != "enrollment.used" or own is not None or not current_key.exists():
            raise
        key_file = current_key  # the current key may have been enrolled with this bundle
        status = _request_approval(places, bundle, key_file, token, send)
    # 3. Write the folder's files. The settings come last and complete the enrollment.
    if own is None and key_file != current_key:
        replace_private_file(current_key, key_file.read_bytes())
    if own is not None and own.key is not None and own.key in keys.glob("pending-*"):
        replace_private_file(current_key, own.key.read_bytes())  # it was uploaded in the browser
        own = None
    replace_private_file(keys / "token", token.encode())
    write_file_atomically(last_bundle, bundle_id.encode())
    remove_path(keys / "token.next")  # left by a renewal under the earlier enrollment
    _write_agent_files(places, bundle, status, own, proxy)
    for path in (*keys.glob("pending-*"), places.state / RESTORED_SETTINGS_NAME):
        remove_path(path)
    places.prepare()
    return places


def _request_approval(
    places: AgentFolders,
    bundle: AgentEnrollmentBundle,
    identity: ExistingCredentials | Path,
    token: str,
    send: Callable[[dict[str, str]], EnrollmentResponse],
) -> EnrollmentResponse:
    """Send the enrollment request and return the response if it is approved.

    The identity is either an existing certificate or a key file, which is created if it is missing.

    Raises:
        ApprovalPendingError: the request is not approved yet.
    """
    if isinstance(identity, Path):
        key = _load_or_create_key(identity)
        payload = _build_request_with_csr(key, bundle, token)
        spki = key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    else:
        signer = _create_signer(identity, places)
        payload = build_request_with_certificate(bundle.code, signer, token)
        spki = signer.certificate.key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    status = send(payload)
    if not status.certificate:
        raise ApprovalPendingError(fingerprint=status.fingerprint or compute_key_fingerprint(spki))
    return status


def _load_or_create_key(path: Path) -> PrivateKey:
    if not path.exists():
        write_key(path, generate_key(KeyKind.P256))
    return load_key(path)


def load_or_create_token(path: Path) -> str:
    """Load the API token from a file, or generate and save a new one.

    The token is saved before the axis learns of it, so a lost response cannot make it unusable.
    """
    if path.exists():
        text = path.read_text(encoding="utf-8").strip()
        with suppress(AxisError):
            parsed = parse_token(text)
            if parsed.id == derive_token_id(parsed.digest):
                return text
    text = generate_token().text
    replace_private_file(path, text.encode())
    return text


def _build_request_with_csr(
    key: PrivateKey, bundle: AgentEnrollmentBundle, token: str
) -> dict[str, str]:
    name = build_x509_name(bundle.office, bundle.office)
    builder = x509.CertificateSigningRequestBuilder().subject_name(name)
    csr = builder.sign(key, None if isinstance(key, ed25519.Ed25519PrivateKey) else hashes.SHA256())
    return _build_signed_request(bundle.code, _UncertifiedKey(key), token) | {
        "request": csr.public_bytes(Encoding.PEM).decode()
    }


class _UncertifiedKey:
    """A private key that signs the enrollment request before it has a certificate."""

    def __init__(self, key: PrivateKey) -> None:
        from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
        from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

        self._key = key
        match key:
            case ec.EllipticCurvePrivateKey():
                self.algorithm = ECDSA_SHA256

                def sign(data: bytes) -> bytes:
                    r, s = decode_dss_signature(key.sign(data, ec.ECDSA(hashes.SHA256())))
                    return r.to_bytes(32, "big") + s.to_bytes(32, "big")
            case rsa.RSAPrivateKey():
                self.algorithm = RSA_SHA256

                def sign(data: bytes) -> bytes:
                    return key.sign(data, padding.PKCS1v15(), hashes.SHA256())
            case ed25519.Ed25519PrivateKey():
                self.algorithm = ED25519
                sign = key.sign
        self.sign_bytes = sign


def _create_signer(credentials: ExistingCredentials, places: AgentFolders) -> Signer:
    certificate = parse_leaf_certificate(
        read_file(credentials.certificate), source=str(credentials.certificate)
    )
    if credentials.pkcs11 is not None:
        return open_token_signer(credentials.pkcs11, certificate, places.home)
    if credentials.key is None:
        raise AxisError(
            "agent.bundle",
            path=str(credentials.certificate),
            reason="no private key was given for the certificate",
        )
    return create_signer(load_key(credentials.key), certificate)


def build_request_with_certificate(code: str, signer: Signer, token: str) -> dict[str, str]:
    """Build an enrollment request for an office that already has a certificate.

    Args:
        code: the one-time code, or the token in use.
        signer: the office's key.
        token: the token that the office has made.
    """
    pem = signer.certificate.x509.public_bytes(Encoding.PEM).decode()
    return _build_signed_request(code, signer, token) | {"certificate": pem}


def _build_signed_request(
    code: str, signer: Signer | _UncertifiedKey, token: str
) -> dict[str, str]:
    at = datetime.now(UTC).isoformat(timespec="seconds")
    digest = parse_token(token).digest.hex()
    proof = signer.sign_bytes(build_proof_payload(code, at, digest))
    return {
        "code": code,
        "at": at,
        "token_sha256": digest,
        "algorithm": signer.algorithm,
        "proof": base64.b64encode(proof).decode(),
    }


def send_enrollment_request(
    url: str,
    payload: dict[str, str],
    *,
    ca: str,
    lang: Lang,
    patience_s: float = 20.0,
    proxy: str = "",
) -> EnrollmentResponse:
    """Send an enrollment request to the server and return the response.

    Raises:
        ProblemError: the axis refused it.
        UnreachableError: the axis does not answer; call again.
    """
    # Not a secret: with a token, the URL must be https.
    setup = ClientConfig(url=url, token="-", lang=lang, patience_s=patience_s, proxy=proxy)  # noqa: S106
    options = dict(setup.options(ca_text=ca))
    options["headers"] = {"Accept-Language": lang}
    try:
        with httpx.Client(**options, timeout=setup.timeout(0)) as http:
            for attempt in Retrying(
                **build_retry_options(setup, ClientRequest(method="POST", path="/enroll"))
            ):
                with attempt:
                    response = http.post("/enroll", content=json.dumps(payload))
    except httpx.TransportError as error:
        raise UnreachableError(url=url, **describe_connection_error(error)) from error
    if response.status_code not in (200, 202):
        raise ProblemError(parse_problem(response.status_code, response.content))
    try:
        return msgspec.json.decode(response.content, type=prepare_struct_type(EnrollmentResponse))
    except msgspec.MsgspecError as error:
        raise AxisError(
            "agent.bundle", path=url, reason="the server did not return a valid enrollment response"
        ) from error


def _read_restored_settings(places: AgentFolders) -> dict[str, object]:
    path = places.state / RESTORED_SETTINGS_NAME
    return json.loads(path.read_bytes()) if path.exists() else {}


def _write_agent_files(
    places: AgentFolders,
    bundle: AgentEnrollmentBundle,
    status: EnrollmentResponse,
    credentials: ExistingCredentials | None,
    proxy: str,
) -> None:
    home = places.home
    for name, texts in (("anchors", bundle.anchors), ("intermediates", bundle.intermediates)):
        folder = home / "trust" / name
        create_folder(folder)
        for number, text in enumerate(texts):
            write_file_atomically(folder / f"{number}.pem", text.encode())
    create_folder(home / "trust/crls")
    write_file_atomically(home / "trust/axis.vkey", f"{bundle.log_key}\n".encode())
    if bundle.ca:
        write_file_atomically(home / "trust/ca.pem", bundle.ca.encode())
    write_file_atomically(home / "keys/office.pem", status.certificate.encode())
    defaults = AgentSettings(url=bundle.url, office=bundle.office)
    settings = _read_restored_settings(places) | {
        "url": bundle.url,
        "office": bundle.office,
        "crl_urls": list(bundle.crl_urls),
        "ca": "trust/ca.pem" if bundle.ca else "",
        "log_key": defaults.log_key,
    }
    if is_enrolled := (home / SETTINGS_FILE_NAME).exists():  # None restores a default
        settings |= dict.fromkeys(("certificate", "key", "pkcs11", "token_file", "trust"))
    if proxy:
        settings["proxy"] = proxy
    if credentials is not None and credentials.key is not None:
        settings["key"] = str(credentials.key.absolute())
    if credentials is not None and credentials.pkcs11 is not None:
        settings["pkcs11"] = {
            name: value if value or name == "token" else None
            for name, value in msgspec.structs.asdict(credentials.pkcs11).items()
        }
    load_or_create_secret(defaults, home)  # for a local eOffice, if there is one
    write_agent_settings(home, settings, is_new=not is_enrolled)
