"""Checks of certificates, tokens, revocation lists, and the ledger's notary and witnesses."""

from __future__ import annotations

import os
import time
from collections import defaultdict
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from itertools import islice, zip_longest
from operator import itemgetter
from pathlib import Path
from typing import Final

import sqlalchemy as sa
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.x509.ocsp import OCSPCertStatus

from axis.directory.values import SystemState
from axis.errors import AxisError
from axis.operations.doctor.processes import find_failures
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.audit.renewal import list_record_problems
from axis.services.certificates.registry import CertificatePathChecker
from axis.services.certificates.trust_source import TrustSource
from axis.services.installation.process_failures import list_failures
from axis.services.ledger.cosigning import parse_witness
from axis.services.ledger.rollback import find_rollback
from axis.services.ledger.signing import get_tile_folder
from axis.services.ledger.witness_monitor import require_cosignatures
from axis.services.peers.link_status import POLICY_NOTICE
from axis.services.recovery.items import iter_lost_content, list_items
from axis.store.access import select_tokens
from axis.store.checkpoints import (
    find_cosigned_size,
    find_first_checkpoint_above,
    find_last_checkpoint,
)
from axis.store.checks import select_notary_backlog
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log
from axis.store.lock import is_role_lock_held
from axis.store.peers import select_peers
from axis.store.revocation import list_valid_ocsp_digests
from axis.store.signature_policies import select_signature_policies
from axis.store.systems import list_system_states
from axis.store.trust import select_registered_certificates
from axis.trust.certificates import (
    format_issuer,
    format_subject,
    get_common_name,
    parse_certificates,
)
from axis.trust.file_problems import find_file_problems
from axis.trust.material import TrustFolder
from axis.trust.registry import CertificateState, RegisteredCertificate, find_last_signing_times
from axis.trust.values import SignaturePolicy

#: The certificate with which nginx serves the gateway, as installed by the guides.
TLS_CHAIN: Final = Path("/etc/axis/tls/chain.pem")
_GATEWAY_CERTIFICATE: Final = "[gateway] tls_certificate"
_DAY: Final = timedelta(days=1)
#: The maximum number of certificates to report individually; ``axis cert expiring`` lists all.
_MAX_FINDINGS: Final = 50
_PATH_CHECK_TIME_SHARE: Final = 0.3  #: the share of the doctor's time in which paths are validated


def check_certificates(context: CheckContext, findings: CheckFindings) -> None:
    """Check that every certificate that expires soon has a replacement.

    This covers the certificates of offices, authorities, the gateway and the seal.
    """
    now, days = context.now(), sorted(context.settings.doctor.certificate_days)
    horizon = now + max(days, default=0) * _DAY
    with transaction(context.engine) as connection:
        known = [
            certificate
            for certificate in select_registered_certificates(connection)
            if _is_in_use(certificate, now)
        ]
    findings.note(registered=len(known))
    lasting = {key for key, end in find_last_signing_times(known).items() if end > horizon}
    ends = [
        (certificate.subject, f"sha256:{certificate.sha256.hex()[:12]}", certificate.not_after)
        for certificate in known
        if any(b.holds(now) and b.office_id not in lasting for b in certificate.bindings)
    ]
    for place, (subject, name, end) in enumerate([*ends, *_list_file_certificates(context)]):
        if end > horizon or len(findings.troubles) >= _MAX_FINDINGS:
            continue
        if end <= now and name in {_GATEWAY_CERTIFICATE, str(TLS_CHAIN)}:
            findings.add(
                AxisError("doctor.tls-expired", name=name, time=end.isoformat(), mark=f"{name} 0 d")
            )
            continue
        left = (end - now) // _DAY
        stage = _find_warning_threshold(days, left)
        code = "doctor.certificate-urgent" if stage == min(days) else "doctor.certificate-ends"
        mark = f"{name} {stage} d"
        holder = get_common_name(subject)
        problem = "doctor.office-certificate" if place < len(ends) else None
        findings.add(
            AxisError(code, problem=problem, subject=holder, name=name, days=left, mark=mark)
        )


def check_tokens(context: CheckContext, findings: CheckFindings) -> None:
    """Check that no system is about to be left without a valid access token.

    Revoked tokens are ignored.
    """
    now, days = context.now(), sorted(context.settings.doctor.certificate_days)
    horizon = max(days, default=0) * _DAY
    last: dict[str, tuple[datetime, str]] = {}
    with transaction(context.engine) as connection:
        for token in select_tokens(connection):
            if token.term.revoked_at is None:
                end = token.term.expires_at or datetime.max.replace(tzinfo=UTC)
                last[token.system_id] = max(
                    last.get(token.system_id, (end, token.id)), (end, token.id)
                )
        states = list_system_states(connection)
    findings.note(systems=len(last))
    for system_id, (end, token_id) in sorted(last.items(), key=itemgetter(1)):
        is_soon = now - horizon < end < now + horizon
        if (
            is_soon
            and states.get(system_id) == SystemState.ACTIVE
            and len(findings.troubles) < _MAX_FINDINGS
        ):
            left = (end - now) // _DAY
            mark = f"{token_id} {_find_warning_threshold(days, left)} d"
            at = end.isoformat(timespec="minutes")
            findings.add(
                AxisError("doctor.token-ends", system_id=system_id, name=token_id, at=at, mark=mark)
            )


def check_signature_policies(context: CheckContext, findings: CheckFindings) -> None:
    """Check that no system is about to lose its permission for weak signatures.

    The check of the links covers the permission that a VXP link needs.
    """
    with transaction(context.engine) as connection:
        policies, states = select_signature_policies(connection), list_system_states(connection)
        links = {peer.system_id for peer in select_peers(connection) if peer.vxp_system_id}
    findings.note(policies=len(policies))
    ending = [
        each
        for each in policies
        if each.policy is not SignaturePolicy.STRICT
        and each.system_id not in links
        and states.get(each.system_id) == SystemState.ACTIVE
        and abs(each.until - context.now()) < POLICY_NOTICE
    ]
    for each in ending[:_MAX_FINDINGS]:
        system, policy, at = each.system_id, each.policy.value, each.until.isoformat("T", "minutes")
        findings.add(AxisError("doctor.policy-ends", system=system, policy=policy, at=at))


def _find_warning_threshold(days: list[int], left: int) -> int:
    """Return the smallest expiry warning threshold (in days) that has been reached.

    Each threshold is reported once.
    """
    return min((limit for limit in days if left <= limit), default=max(days))


def _is_in_use(certificate: RegisteredCertificate, now: datetime) -> bool:
    bound = any(binding.holds(now) for binding in certificate.bindings)
    return bound and certificate.state(now) in (CertificateState.ACTIVE, CertificateState.EXPIRED)


def _list_file_certificates(context: CheckContext) -> list[tuple[str, str, datetime]]:
    settings = context.settings
    material = _get_trust_source(context).folder.load().material
    certificates = [
        (
            format_subject(certificate),
            _format_fingerprint(certificate),
            certificate.not_valid_after_utc,
        )
        for certificate in (*material.anchors, *material.intermediates)
    ]
    is_proxied = settings.gateway.proxies and os.access(TLS_CHAIN, os.R_OK)
    for name, key in (
        (settings.gateway.tls_certificate, _GATEWAY_CERTIFICATE),
        (str(TLS_CHAIN) if is_proxied else "", str(TLS_CHAIN)),
        (settings.evidence.certificate, "[evidence] certificate"),
    ):
        path = settings.path(name)
        if name and path.is_file():
            chain = parse_certificates(path.read_bytes(), source=str(path))
            certificates += [
                (format_subject(certificate), key, certificate.not_valid_after_utc)
                for certificate in chain[:1]
            ]
    return certificates


def _format_fingerprint(certificate: x509.Certificate) -> str:
    return f"sha256:{certificate.fingerprint(SHA256()).hex()[:12]}"


@lru_cache(maxsize=1)
def _open_source(engine: sa.Engine, folders: tuple[Path, Path, Path]) -> TrustSource:
    """Return a cached trust source.

    Reusing it preserves the validated certificate chains between health check runs.
    """
    return TrustSource(engine, TrustFolder(*folders))


def _get_trust_source(context: CheckContext) -> TrustSource:
    path, trust = context.settings.path, context.settings.trust
    folders = path(trust.anchors), path(trust.intermediates), path(trust.crls)
    return _open_source(context.engine, folders)


def check_trust_files(context: CheckContext, findings: CheckFindings) -> None:
    """Check that every file in the trust folders can be used."""
    loaded = _get_trust_source(context).folder.load()
    findings.note(
        anchors=len(loaded.material.anchors), intermediates=len(loaded.material.intermediates)
    )
    for problem in find_file_problems(loaded, now=context.now()):
        findings.add(problem)


def check_paths(context: CheckContext, findings: CheckFindings) -> None:
    """Check that every office's signing certificate has a valid, unrevoked chain.

    Certificates with the same issuer and cause are reported as one finding. The issuers are checked
    in round-robin order, so each is covered even if time runs out.
    """
    now = context.now()
    deadline = time.monotonic() + context.settings.doctor.answer_s * _PATH_CHECK_TIME_SHARE
    by_issuer: dict[str, list[RegisteredCertificate]] = defaultdict(list)
    with transaction(context.engine) as connection:
        for certificate in select_registered_certificates(connection):
            if _is_in_use(certificate, now) and certificate.state(now) is CertificateState.ACTIVE:
                by_issuer[certificate.issuer].append(certificate)
    checker = CertificatePathChecker(_get_trust_source(context), now=now)
    failed: dict[tuple[str, str], list[tuple[RegisteredCertificate, AxisError]]] = defaultdict(list)
    checked = weak = 0
    for turn in zip_longest(*by_issuer.values()):
        for certificate in filter(None, turn):
            status = checker.check_path(certificate.der)
            checked, weak = checked + 1, weak + status.weak
            if status.error is not None:
                cause = str(status.error.facts.get("problem") or status.error.code)
                failed[certificate.issuer, cause].append((certificate, status.error))
        if time.monotonic() > deadline:
            break
    total = sum(map(len, by_issuer.values()))
    findings.note(checked=checked, weak=weak)
    for (issuer, cause), group in islice(failed.items(), _MAX_FINDINGS):
        first, error = group[0]
        findings.add(
            AxisError(
                "doctor.path-invalid",
                count=len(group),
                name=f"sha256:{first.sha256.hex()[:12]}",
                mark=f"{cause} {get_common_name(issuer)}",
                **error.describe_cause(),
            )
        )
    if checked < total:
        findings.add(AxisError("doctor.paths-unchecked", checked=checked, total=total))


def check_revocation_data(context: CheckContext, findings: CheckFindings) -> None:
    """Check that every certificate authority in use has current CRL or OCSP data."""
    now = context.now()
    soon = now + timedelta(hours=context.settings.doctor.list_hours)
    material = _get_trust_source(context).get_material(skip_unreadable=True)
    newest: dict[str, datetime] = {}
    for crl in material.crls:
        if crl.next_update_utc is not None:
            issuer = format_issuer(crl)
            newest[issuer] = max(newest.get(issuer, crl.next_update_utc), crl.next_update_utc)
    covered = {
        response.single.serial_number
        for response in material.answers
        if response.single.certificate_status is not OCSPCertStatus.UNKNOWN
        and response.until >= now
    }
    with transaction(context.engine) as connection:
        known = [
            certificate
            for certificate in select_registered_certificates(connection)
            if _is_in_use(certificate, now)
        ]
        stored = list_valid_ocsp_digests(connection, at=now)
    serials_by_issuer: dict[str, set[int]] = defaultdict(set)
    for registered in known:
        serial = int(registered.serial, 16)
        # Responders are not asked about expired certificates, which another check reports.
        if registered.sha256 in stored or registered.not_after < now:
            covered.add(serial)
        serials_by_issuer[registered.issuer].add(serial)
    response_count = len(material.answers) + len(stored)
    findings.note(lists=len(material.crls), answers=response_count, issuers=len(serials_by_issuer))
    for issuer, serials in serials_by_issuer.items():
        if serials <= covered:
            continue  # OCSP covers each of its certificates
        if issuer not in newest:
            findings.add(AxisError("doctor.list-absent", issuer=issuer))
    for issuer, until in newest.items():
        if until > soon or (issuer in serials_by_issuer and serials_by_issuer[issuer] <= covered):
            continue
        code = "doctor.list-ended" if until < now else "doctor.list-stale"
        shown = until.isoformat(timespec="minutes")
        findings.add(AxisError(code, kind="CRL", issuer=issuer, until=shown))


def check_notary(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the notary is running and signs new ledger entries in time."""
    with transaction(context.engine) as connection:
        behind = select_notary_backlog(connection)
        has_reported = list_failures(connection, context.now(), "notary")
    findings.note(
        unsigned=behind.entries,
        signed_at=behind.signed_at.isoformat(timespec="seconds") if behind.signed_at else None,
    )
    if rollback := find_rollback(context.engine, context.settings):
        findings.add(rollback)
        return
    if has_reported:
        findings.troubles += find_failures(context, "notary")
        return
    if not is_role_lock_held(context.engine, "notary"):
        findings.add(AxisError("doctor.process-away", process="notary"))
    else:
        _check_tile_folder(context, findings)
    if behind.oldest is not None:
        waited = (context.now() - behind.oldest).total_seconds()
        if waited > context.settings.doctor.notary_s:
            findings.add(
                AxisError("doctor.notary-behind", count=behind.entries, seconds=int(waited))
            )


def _check_tile_folder(context: CheckContext, findings: CheckFindings) -> None:
    """Check that this machine publishes the signed checkpoints in time, if it publishes any."""
    with transaction(context.engine) as connection:
        log = find_latest_log(connection) or 0
        size = (folder := get_tile_folder(context.settings, log)).read_size()
        oldest = find_first_checkpoint_above(connection, log, size) if size else None
        last = find_last_checkpoint(connection, log) if oldest else None
    limit = timedelta(seconds=context.settings.doctor.notary_s)
    if oldest and last and context.now() - oldest.signed_at > limit:
        findings.add(
            AxisError("ledger.folder-behind", path=str(folder.path), count=last.size - size)
        )


def check_recovery(context: CheckContext, findings: CheckFindings) -> None:
    """Check that nothing is listed as missing, and that the newest packages have their content."""
    engine, settings = context.engine, context.settings
    listed = {item.id: item for item in list_items(engine, settings, with_closed=True)}
    items = {item.id: item for item in iter_lost_content(engine, settings, intact=1)} | listed
    if count := sum(item.closed_at is None for item in items.values()):
        findings.add(AxisError("recovery.items-open", count=count))


def check_witnesses(context: CheckContext, findings: CheckFindings) -> None:
    """Check that witnesses cosign the ledger in time and that no split view was detected."""
    settings = context.settings.notary
    for path in sorted(_find_evidence_files(Path(context.settings.home))):
        findings.add(AxisError("doctor.split-view", path=str(path)))
    findings.note(witnesses=len(settings.witnesses), quorum=settings.witness_quorum)
    with transaction(context.engine) as connection:
        log = find_latest_log(connection)
    if log is None:
        return
    for text in settings.witnesses:
        name = parse_witness(text).key.name
        with transaction(context.engine) as connection:
            size = find_cosigned_size(connection, log, name) or 0
            oldest = find_first_checkpoint_above(connection, log, size)
        late = (context.now() - oldest.signed_at).total_seconds() if oldest else 0
        findings.note(**{name: size})
        if late > settings.witness_within_s:
            findings.add(AxisError("doctor.witness-late", witness=name, seconds=int(late)))
    try:
        require_cosignatures(context.engine, context.settings, log=log, now=context.now())
    except AxisError as error:
        findings.add(error)


def _find_evidence_files(home: Path) -> list[Path]:
    """Return the split-view and rollback evidence files written by a ledger monitor.

    Both ``home`` and its direct subfolders are searched.
    """
    names = ("*.split.json", "*.rolled-back")
    return [path for name in names for below in ("", "*/") for path in home.glob(below + name)]


def check_evidence_records(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the timestamps of closed years stay verifiable."""
    for problem in list_record_problems(context.engine, context.settings, context.now()):
        findings.add(problem)
