"""Load the agent's settings from the TOML file in its folder.

Secrets are given only as file paths.
"""

from __future__ import annotations

import hashlib
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any, Final, Literal

import msgspec

from adapters.agent.folders import AgentFolders
from axis.durable import create_folder, write_durably
from axis.errors import AxisError
from axis.formats import decoding
from axis.formats.bounded import read_file
from axis.formats.forms import edit_settings, read_form, read_form_bytes, resolve_saved_path
from axis.proxy import parse_proxy_setting
from axis.sections import URL_SEPARATOR, SettingsSection
from axis.trust.certificates import Certificate, parse_leaf_certificate
from axis.trust.keys import load_key
from axis.trust.sign import Signer, create_signer
from axis.trust.token import create_token_signer, open_token_key
from axis.trust.token_login import TokenLogin, get_token_login
from axis.trust.values import SignatureWeakness

SETTINGS_FILE_NAME: Final = "agent.toml"
#: The restored office and settings wait in this file of the state folder for the enrollment.
RESTORED_SETTINGS_NAME: Final = "restored.json"
#: How long (s) a confirmation waits for its receipts. Later ones are fetched with a retry.
RECEIPTS_WAIT_S: Final = 3


class Pkcs11TokenSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings for a signing key in a PKCS#11 token."""

    module: str  #: path of the token's PKCS#11 library
    token: str  #: the token's label
    label: str = ""  #: the key's label; empty: the key is found by its certificate
    pin_file: str = ""  #: file with the PIN, readable only by its owner; empty: the PIN is typed


class AgentVxpSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings for the VXP API that the agent provides to a local eOffice."""

    listen: str = ""  #: address and port, such as ``127.0.0.1:8041``; empty: it is not served
    beyond: bool = False  #: also accept requests from other machines (unencrypted)
    system: str = ""  #: the client's ``systemid``; empty: the office's code
    secret_file: str = "keys/vxp.secret"  # noqa: S105  a path
    short_ids: bool = False  #: give docIds of 24 hex digits instead of UUIDs
    package_bytes: int = 64 * 1024 * 1024  #: the largest package that is accepted
    free_bytes: int = 256 * 1024 * 1024  #: minimum free disk space for accepting packages
    sent_days: int = 30  #: period of getSentEdocList without dates
    keep_days: int = 30  #: how long confirmed packages can still be fetched
    ask_s: float = 60.0  #: maximum age of cached recipients' states
    offices_s: float = 3600.0  #: maximum age of the list of offices


class AgentWebSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings for the web mailbox, which listens only on the loopback address."""

    enabled: bool = True
    port: Annotated[int, msgspec.Meta(ge=0, le=65535)] = 0  #: 0: a free port, kept across restarts


class AgentSettings(SettingsSection, frozen=True, kw_only=True):
    """The settings of an office agent.

    Paths are relative to the agent's folder.
    """

    url: str  #: URL of the axis, ``https://…``
    office: str  #: code of the office, which signs and reports
    former: tuple[str, ...] = ()  #: its former codes, to which documents may still be addressed
    groups: tuple[str, ...] = ()  #: address groups that it belongs to
    token_file: str = "keys/token"  # noqa: S105  a path
    ca: str = ""  #: PEM file of the CA for the axis's TLS certificate; empty: system CAs
    proxy: str = ""  #: outgoing proxy's URL, or ``none``; empty: as in ``HTTPS_PROXY``
    certificate: str = "keys/office.pem"  #: the office's certificate
    key: str = "keys/office.key"  #: its private key (PEM); not used with ``pkcs11``
    pkcs11: Pkcs11TokenSettings | None = None  #: the key is in a token instead
    trust: str = "trust"  #: folder of trusted certificate authorities
    trust_from_axis: bool = True  #: accept authorities and the office's other codes from the axis
    crl_urls: tuple[str, ...] = ()  #: revocation lists to download to the trust folder
    crl_every_s: float = 21600.0  #: how often they are fetched
    log_key: str = "trust/axis.vkey"  #: file with the line of ``axis ledger key``
    #: the only signature weaknesses to tolerate; None: those that the axis confirms for a package
    weak: tuple[SignatureWeakness, ...] | None = None
    arrived: bool = True  #: report 01 (arrived) automatically
    apart_bytes: int = 16 * 1024 * 1024  #: larger files are sent as detached attachments
    settle_s: float = 2.0  #: a file unchanged for this time is complete
    poll_s: float = 30.0  #: how long one request waits for deliveries
    verdict_s: float = 60.0  #: how long one request waits for a verdict
    look_s: float = 1.0  #: how often outbox is scanned
    track_s: float = 60.0  #: how often the deliveries of sent documents are checked
    retry_first_s: float = 5.0  #: the first wait after a failure; it doubles
    retry_most_s: float = 900.0  #: the maximum wait between retries
    backup_folder: str = ""  #: folder of the daily backup; empty: the clerk chooses it
    backup_days: Annotated[int, msgspec.Meta(ge=0)] = 7  #: days of backups kept; 0: make none
    lang: Literal["vi", "en"] = "vi"  #: language of texts for staff
    vxp: AgentVxpSettings = AgentVxpSettings()
    web: AgentWebSettings = AgentWebSettings()

    def __post_init__(self) -> None:
        parse_proxy_setting(self.proxy)
        self.split_entries("former", "groups")
        self.split_entries("crl_urls", separator=URL_SEPARATOR)


def load_agent_settings(folder: Path) -> AgentSettings:
    """Read the agent's settings from its folder.

    Raises:
        AxisError: ``agent.settings``: the file is missing or invalid.
        AxisError: ``agent.not-enrolled``: the folder was restored without its keys.
    """
    path = resolve_saved_path(folder / SETTINGS_FILE_NAME)
    try:
        data = read_form_bytes(path)
    except OSError as error:
        is_missing = isinstance(error, FileNotFoundError)
        if is_missing and (AgentFolders(folder).state / "spool.db").exists():
            raise AxisError("agent.not-enrolled", path=str(folder)) from error
        reason = error.strerror or "unreadable"
        raise AxisError("agent.settings", path=str(path), reason=reason) from error
    settings = read_form(AgentSettings, data, code="agent.settings", source=str(path))
    with suppress(OSError, ValueError):
        proxy = _get_proxy_file(folder, settings.proxy).read_text(encoding="utf-8")
        return msgspec.structs.replace(settings, proxy=proxy)
    return settings


def write_agent_settings(folder: Path, values: dict[str, Any], *, is_new: bool = False) -> None:
    """Set some settings atomically, and keep the other values and the comments unless ``is_new``.

    Clerks can read the file, so a proxy's password goes to ``keys``.
    """
    file = resolve_saved_path(folder / SETTINGS_FILE_NAME)
    saved_proxy = "" if is_new else load_agent_settings(folder).proxy
    proxy = values.get("proxy", saved_proxy)
    login_file = _get_proxy_file(folder, address := get_proxy_address(proxy))
    if has_login := "@" in proxy:
        create_folder(login_file.parent, mode=0o700)
        write_durably(login_file, proxy.encode(), mode=0o600)
        values = values | {"proxy": address}
    data = b"" if is_new else read_form_bytes(file)
    data = edit_settings(data, values, code="agent.settings", source=str(file))
    read_form(AgentSettings, data, code="agent.settings", source=str(file))  # it must stay valid
    write_durably(file, data, mode=file.stat().st_mode & 0o777 if file.exists() else None)
    for path in login_file.parent.glob("proxy-*.login"):
        if not has_login or path != login_file:
            path.unlink()


def get_proxy_address(setting: str) -> str:
    """Return a proxy setting without its user name and password."""
    return proxy.url if (proxy := parse_proxy_setting(setting)) else setting


def _get_proxy_file(folder: Path, address: str) -> Path:
    """Return the file for one address's login, so that no other proxy receives the password."""
    return folder / f"keys/proxy-{hashlib.sha256(address.encode()).hexdigest()[:12]}.login"


def load_office_certificate(settings: AgentSettings, folder: Path) -> Certificate:
    """Read the office's certificate, which does not require its key.

    Raises:
        AxisError: the certificate cannot be used.
    """
    path = folder / settings.certificate
    try:
        data = read_file(path)
    except OSError as error:
        reason = error.strerror or "unreadable"
        raise AxisError("agent.settings", path=str(path), reason=reason) from error
    return parse_leaf_certificate(data, source=str(path))


def open_signer(settings: AgentSettings, folder: Path) -> Signer:
    """Create a signer from the office's key file or PKCS#11 token.

    Raises:
        AxisError: the key or the certificate cannot be used.
        TokenUnavailableError: the token is not available now, or its PIN has not been entered.
    """
    certificate = load_office_certificate(settings, folder)
    if settings.pkcs11 is None:
        return create_signer(load_key(folder / settings.key), certificate)
    return open_token_signer(settings.pkcs11, certificate, folder)


def open_token_signer(token: Pkcs11TokenSettings, certificate: Certificate, folder: Path) -> Signer:
    """Create a signer from a PKCS#11 token, whose PIN is in a file or has been typed.

    Raises:
        AxisError: the key cannot be used.
        TokenUnavailableError: the token is not available now, or its PIN has not been entered.
    """
    if not token.pin_file:
        return create_token_signer(find_token_login(token, certificate).get_key(), certificate)
    key = open_token_key(
        Path(token.module),
        token=token.token,
        label=token.label,
        pin_file=folder / token.pin_file,
        state_folder=AgentFolders(folder).state,
        certificate=certificate,
    )
    return create_token_signer(key, certificate)


def find_token_login(token: Pkcs11TokenSettings, certificate: Certificate) -> TokenLogin:
    """Return this process's login to a token whose PIN is typed."""
    return get_token_login(
        Path(token.module), token=token.token, label=token.label, certificate=certificate
    )


def read_configured_file(folder: Path, name: str) -> str:
    """Read a small text file that is named in the settings.

    Raises:
        AxisError: ``agent.settings``: it cannot be read.
    """
    try:
        return decoding.read_text(folder / name)
    except (OSError, ValueError) as error:
        reason = (error.strerror if isinstance(error, OSError) else None) or str(error)
        raise AxisError("agent.settings", path=str(folder / name), reason=reason) from error
