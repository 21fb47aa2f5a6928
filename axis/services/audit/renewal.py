"""Keep an RFC 4998 evidence record over the final checkpoint of each closed year."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa
from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.serialization import Encoding

from axis.errors import AxisError
from axis.ledger.evidence_record import (
    add_validation_data,
    encode_evidence_record,
    parse_evidence_record,
    read_token,
)
from axis.ledger.timestamp import extract_timestamp_token
from axis.services.certificates.crl_download import collect_hosts, download_crl
from axis.services.ledger.timestamping import load_timestamp_roots, request_timestamp
from axis.settings import Settings
from axis.store.checkpoints import (
    EvidenceRecord,
    SignedCheckpoint,
    find_evidence_record,
    find_last_timestamp,
    insert_evidence_record,
    list_final_checkpoints,
)
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log, find_log_size
from axis.trust.extensions import strip_malformed_extensions

log = logging.getLogger(__name__)

RENEWAL_INTERVAL: Final = timedelta(days=365)
WARNING_PERIOD: Final = timedelta(days=180)
#: This long before its certificate expires, a timestamp is renewed even without revocation data.
_LAST_CHANCE: Final = timedelta(days=7)


def renew_evidence_records(engine: sa.Engine, settings: Settings, now: datetime) -> int:
    """Create or renew the records that are due, and return their number. Failures are logged.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    count = 0
    for checkpoint, record, is_due in _iter_closed_logs(engine, settings, now):
        try:
            renewed = _renew(settings, checkpoint, record, now) if is_due else None
        except (AxisError, OSError, ValueError) as error:
            log.warning("could not renew an evidence record", extra={"why": str(error)})
            continue
        if renewed:
            with transaction(engine) as connection:
                insert_evidence_record(connection, renewed)
            count += 1
    return count


def list_record_problems(engine: sa.Engine, settings: Settings, now: datetime) -> list[AxisError]:
    """Return a warning for each closed year whose record is missing or will lose its validity."""
    problems = []
    for checkpoint, record, _ in _iter_closed_logs(engine, settings, now):
        since = record.renewed_at + RENEWAL_INTERVAL if record else checkpoint.signed_at
        if record and record.expires_at - now < WARNING_PERIOD:
            day = f"{record.expires_at:%Y-%m-%d}"
            problems.append(AxisError("doctor.record-expires", log=record.log, day=day))
        elif now - since > timedelta(days=2) or (record and not record.has_crls):
            problems.append(AxisError("doctor.record-incomplete", log=checkpoint.log))
    return problems


def _iter_closed_logs(
    engine: sa.Engine, settings: Settings, now: datetime
) -> Iterator[tuple[SignedCheckpoint, EvidenceRecord | None, bool]]:
    """Yield each closed log's final checkpoint, its record, and whether a timestamp is due."""
    with transaction(engine) as connection:
        latest = find_latest_log(connection) or 0
        finals = [each for each in list_final_checkpoints(connection) if each.log < latest]
        # After a gap, the notary may still have to sign the last entries of a closed log.
        finals = [each for each in finals if each.size == find_log_size(connection, each.log)]
        stamp = find_last_timestamp(connection, latest, only_tokens=True)
    newest = read_token(extract_timestamp_token(stamp.token)) if stamp and stamp.token else None
    for checkpoint in finals:
        with transaction(engine) as connection:
            record = find_evidence_record(connection, checkpoint.log)
        if record is None and not settings.notary.tsa_url:
            continue
        is_due = record is None or now - record.renewed_at >= RENEWAL_INTERVAL
        if record and newest and newest.at > record.renewed_at:  # the authority may have changed
            is_due |= newest.expires_at > record.expires_at
        is_due |= bool(record and not record.has_crls and settings.notary.tsa_crl_urls)
        is_due &= record is None or now < record.expires_at  # a late token would break the chain
        yield checkpoint, record, is_due and bool(settings.notary.tsa_url)


def _renew(
    settings: Settings, checkpoint: SignedCheckpoint, record: EvidenceRecord | None, now: datetime
) -> EvidenceRecord:
    urls, crls = settings.notary.tsa_crl_urls, []
    for url in urls:
        with suppress(AxisError):  # it may belong to an authority that is no longer used
            crls.append(download_crl(url, collect_hosts(urls), now=now, proxy=settings.proxy))
    roots = load_timestamp_roots(settings)
    tokens = parse_evidence_record(record.content) if record else []
    if record:
        completed, has_crls = _complete_token(tokens[-1], roots, crls)
        if has_crls or not record.has_crls:
            tokens[-1] = completed
        # The data cannot be added later, because the next token covers this one.
        if urls and not (has_crls or record.has_crls) and record.expires_at - now > _LAST_CHANCE:
            raise AxisError("doctor.record-incomplete", log=record.log)
    covered = tokens[-1] if tokens else checkpoint.note.encode()
    token = extract_timestamp_token(request_timestamp(settings, covered))
    token, has_crls = _complete_token(token, roots, crls)
    facts = read_token(token)
    content = encode_evidence_record([*tokens, token])
    return EvidenceRecord(checkpoint.log, content, facts.at, facts.expires_at, has_crls)


def _complete_token(
    token: bytes, roots: Sequence[x509.Certificate], crls: Sequence[x509.CertificateRevocationList]
) -> tuple[bytes, bool]:
    """Return a token with its signer's chain and CRLs, and whether no CRL is missing."""
    facts = read_token(token)
    ders = [*facts.certificates, *(root.public_bytes(Encoding.DER) for root in roots)]
    known = {der: x509.load_der_x509_certificate(strip_malformed_extensions(der)) for der in ders}
    chain, found = [facts.signer], []
    while (link := known[chain[-1]]).issuer != link.subject:
        issuers = [d for d, c in known.items() if c.subject == link.issuer and d not in chain]
        if not issuers:
            break
        chain.append(next((d for d in issuers if _has_issued(known[d], link)), issuers[0]))
        key = known[chain[-1]].public_key()
        own = [c for c in crls if c.issuer == link.issuer and c.is_signature_valid(key)]  # type: ignore[arg-type]
        found.append([crl.public_bytes(Encoding.DER) for crl in own])
    if not any(found):  # the token keeps any CRLs that it has
        return token, False
    added = [crl for own in found for crl in own]
    return add_validation_data(token, [*facts.certificates, *chain], added), all(found)


def _has_issued(issuer: x509.Certificate, certificate: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature):
        return False
    return True
