"""Keep the agent's trust folder and its office's codes and groups up to date with the axis.

The axis signs its trust statement with the key of its ledger, which the agent has from enrollment.
The agent requests it periodically, and whenever it lacks the material to verify a package. It
writes and removes only files whose names start with ``axis-``, so manually installed files are
kept.
"""

from __future__ import annotations

import hashlib
import logging
import threading
import time
from collections.abc import Collection
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final

from cryptography import x509

from adapters.agent.folders import AgentFolders, remove_path, write_file_atomically
from adapters.agent.settings import AgentSettings, read_configured_file
from adapters.client import Client, Delivery
from adapters.client.errors import ForeignOfficeError, NotAddressedError
from adapters.client.exchange import ClientRequest, RequestFlow
from adapters.client.log_key import LogKey
from adapters.client.trust import Trust
from adapters.client.verification import fetch_trust_statement
from axis.envelope.values import Envelope
from axis.errors import AxisError, describe_io_error, translate_detail
from axis.trust.certificates import load_certificate
from axis.trust.errors import CertificateNotBoundError, CertificateRevokedError
from axis.trust.material import read_crl
from axis.trust.ocsp import parse_ocsp_response
from axis.trust.statement import CertificateStanding, TrustStatement
from axis.trust.values import VerifiedSignature

log = logging.getLogger(__name__)

_PREFIX: Final = "axis-"
_RETRY_TIMEOUT_S: Final = 2.0
_KEEP_RESPONSES_S: Final = 86_400  #: older responses are removed, and fetched again if needed
#: Errors that newer trust material may resolve.
_REFRESHABLE_ERROR_CODES: Final = frozenset(
    {"certificate.no-anchors", "certificate.no-path", "certificate.revocation-unknown"}
)
_WRITE_LOCK: Final = threading.Lock()  #: one thread at a time updates the folder


class RefreshingTrust(Trust):
    """Trust settings that are refreshed from the server before a package is refused.

    A refresh is attempted when a signer or a recipient address fails validation.
    """

    def __init__(self, settings: AgentSettings, places: AgentFolders) -> None:
        """Load the trust folder and the office codes last received from the server.

        Raises:
            AxisError: ``certificate.unreadable``: a file in a flat trust folder cannot be read.
        """
        self._settings = settings
        self._places = places
        self._read_folder()

    def demand_addressed(self, envelope: Envelope, delivery: Delivery) -> None:
        """Check that a package is for this office, refreshing its codes and groups if needed."""
        with suppress(ForeignOfficeError, NotAddressedError):
            super().demand_addressed(envelope, delivery)
            return
        # Without the statement, the ledger may still prove that the delivery was redirected to us.
        with suppress(AxisError):
            refresh_trust(self._settings, self._places, None)
        self._offices, self._groups = self._collect_codes(), self._collect_groups()
        super().demand_addressed(envelope, delivery)

    def _validate_signer(
        self, envelope: Envelope, signature: VerifiedSignature, at: datetime
    ) -> VerifiedSignature:
        try:
            return super()._validate_signer(envelope, signature, at)
        except AxisError as error:
            if error.code not in _REFRESHABLE_ERROR_CODES:
                raise
        refresh_trust(self._settings, self._places, signature.certificate_sha256)
        if not self._is_watched:
            self._read_folder()
        return super()._validate_signer(envelope, signature, at)

    def _collect_codes(self) -> frozenset[str]:
        settings = self._settings
        received = _read_codes(settings, self._places.state / "codes")
        return frozenset({settings.office, *settings.former, *received})

    def _collect_groups(self) -> frozenset[str]:
        received = _read_codes(self._settings, self._places.state / "groups")
        return frozenset({*self._settings.groups, *received})

    def _read_folder(self) -> None:
        settings, folder = self._settings, self._places.home / self._settings.trust
        self._is_watched = (folder / "anchors").is_dir()  # then Trust notices new files itself
        super().__init__(
            anchors=folder,
            offices=self._collect_codes(),
            groups=self._collect_groups(),
            weak=settings.weak if settings.trust_from_axis else settings.weak or (),
        )


def refresh_own_trust(settings: AgentSettings, places: AgentFolders) -> AxisError | None:
    """Refresh the trust data for this office's certificate and delete old OCSP responses.

    Return the error with which the axis would refuse that certificate. An axis of 1.1.0 or earlier
    does not reveal it.

    Raises:
        AxisError: as for :func:`refresh_trust`, or the office's certificate cannot be read.
    """
    own = load_certificate(places.home / settings.certificate)
    standing = refresh_trust(settings, places, own.sha256)
    with _WRITE_LOCK, suppress(OSError):
        for path in _find_folder(settings, places, "crls").glob(f"{_PREFIX}*.ors"):
            if time.time() - path.stat().st_mtime > _KEEP_RESPONSES_S:
                remove_path(path)
    if standing and standing.revoked_at:
        at = standing.revoked_at.isoformat()
        return CertificateRevokedError(subject=own.subject, at=at, reason="revoked on the axis")
    if standing and not standing.is_registered:
        return AxisError("certificate.unregistered", sha256=own.sha256.hex())
    if standing and not standing.is_bound:
        return CertificateNotBoundError(sha256=own.sha256.hex(), office=settings.office)
    return None


def refresh_trust(
    settings: AgentSettings, places: AgentFolders, certificate_sha256: bytes | None
) -> CertificateStanding | None:
    """Fetch and save the server's trust statement and a certificate's OCSP responses.

    Return that certificate's standing. Nothing changes if the axis is of an earlier release that
    has no trust statement.

    Raises:
        AxisError: ``agent.trust-not-refreshed`` (fault OUTAGE), so that a delivery is retried.
    """
    home = places.home
    about = {"certificate": certificate_sha256.hex()} if certificate_sha256 else {}
    try:
        key = LogKey(read_configured_file(home, settings.log_key))
        handovers = places.state / "handovers"
        key.follow(handovers.read_text("utf-8") if handovers.exists() else None)
        token = read_configured_file(home, settings.token_file)
        ca = home / settings.ca if settings.ca else None
        with (
            _WRITE_LOCK,
            Client(
                settings.url, token=token, patience_s=_RETRY_TIMEOUT_S, ca=ca, proxy=settings.proxy
            ) as client,
        ):
            statement = client.run(fetch_trust_statement(key, settings.office, **about))
            if statement is None:
                return None
            if lines := key.undated.list_lines()[1:]:
                _write_if_changed(handovers, "\n".join(lines).encode())
            if settings.trust_from_axis:
                _save_authorities(statement, settings, places)
            _save_revocation_data(statement, _find_folder(settings, places, "crls"), client)
            return statement.certificate
    except AxisError as error:
        raise AxisError("agent.trust-not-refreshed", **error.describe_cause()) from error
    except (OSError, ValueError, x509.InvalidVersion) as error:
        reason = describe_io_error(error)
        vi = translate_detail("agent.trust-not-refreshed", "reason", reason)
        raise AxisError("agent.trust-not-refreshed", cause_en=reason, cause_vi=vi) from error


def read_trust_state(settings: AgentSettings, places: AgentFolders) -> dict[Path, int]:
    """Return the modification times of the authorities, the CRLs and the office's codes."""
    state, files = {}, (places.home / settings.trust).rglob("[!.]*.*")
    for path in (places.state / "codes", places.state / "groups", *files):
        with suppress(OSError):
            if path.suffix != ".ors":  # these change with each new sender
                state[path] = path.stat().st_mtime_ns
    return state


def _fetch_crl(digest: str) -> RequestFlow[bytes]:
    response = yield ClientRequest(method="GET", path=f"/v1/trust/crls/{digest}")
    got = hashlib.sha256(response.content).hexdigest()
    if got != digest:
        raise AxisError("client.digest-mismatch", expected=digest, got=got)
    read_crl(response.content, source=response.call)
    return response.content


def _save_authorities(
    statement: TrustStatement, settings: AgentSettings, places: AgentFolders
) -> None:
    """Save the office's codes and groups and the CA certificates from a trust statement.

    New files are written before old ones are removed.
    """
    for name, codes in (("codes", statement.codes), ("groups", statement.groups)):
        _write_if_changed(places.state / name, "\n".join([statement.office, *codes]).encode())
    if not statement.anchors:
        return  # this axis node has no trust folder, so nothing is withdrawn
    for kind, certificates in (
        ("anchors", statement.anchors),
        ("intermediates", statement.intermediates),
    ):
        folder, prefix = _find_folder(settings, places, kind), f"{_PREFIX}{kind}-"
        wanted = {f"{prefix}{hashlib.sha256(der).hexdigest()}.cer": der for der in certificates}
        for name, der in wanted.items():
            x509.load_der_x509_certificate(der)  # an unreadable file would stop all receiving
            if _write_if_changed(folder / name, der):
                log.info("received a CA certificate from the axis", extra={"file": name})
        _remove_obsolete_files(folder, f"{prefix}*.cer", wanted)


def _save_revocation_data(statement: TrustStatement, folder: Path, client: Client) -> None:
    """Save the OCSP responses from a trust statement and download any missing CRLs.

    A failed download does not stop the others.
    """
    for digest, der in statement.responses.items():
        parse_ocsp_response(der, source="the trust statement")
        _write_if_changed(folder / f"{_PREFIX}{bytes.fromhex(digest).hex()}.ors", der)
    wanted = {f"{_PREFIX}{bytes.fromhex(digest).hex()}.crl": digest for digest in statement.crls}
    is_complete = True
    for name, digest in wanted.items():
        try:
            if not (folder / name).exists():
                _write_if_changed(folder / name, client.run(_fetch_crl(digest)))
        except AxisError as error:
            log.warning("could not download a CRL", extra={"code": error.code})
            is_complete = False
    if is_complete:
        _remove_obsolete_files(folder, f"{_PREFIX}*.crl", wanted)


def _read_codes(settings: AgentSettings, path: Path) -> list[str]:
    """Return the office or group codes that the axis last listed for this office."""
    with suppress(OSError, ValueError):
        office, *codes = path.read_text(encoding="utf-8").split("\n")
        if settings.trust_from_axis and office == settings.office:
            return codes
    return []


def _find_folder(settings: AgentSettings, places: AgentFolders, kind: str) -> Path:
    """Return the folder in which trust files of the given kind are stored.

    This is the trust folder itself unless that folder has an ``anchors`` subfolder.
    """
    folder = places.home / settings.trust
    return folder / kind if (folder / "anchors").is_dir() else folder


def _write_if_changed(path: Path, data: bytes) -> bool:
    """Write a file if its content has changed and return whether it was written."""
    if path.exists() and path.read_bytes() == data:
        return False
    path.parent.mkdir(parents=True, exist_ok=True)
    write_file_atomically(path, data)
    return True


def _remove_obsolete_files(folder: Path, pattern: str, wanted: Collection[str]) -> None:
    for path in folder.glob(pattern):
        if path.name not in wanted:
            remove_path(path)
