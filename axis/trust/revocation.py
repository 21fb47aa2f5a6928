"""Check revocation with certificate revocation lists (CRLs, RFC 5280 §6.3).

Complete, partitioned, indirect and delta CRLs are supported. A CRL can be used if its
``nextUpdate`` is not before the time of the check. If no CRL covers all reasons, the status is
unknown, never valid (fail closed). CRLs issued after that time are used too, because a certificate
that was revoked later was still good then.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Final, Protocol
from weakref import WeakValueDictionary

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import CRLEntryExtensionOID, ExtensionOID

from axis.errors import AxisError
from axis.trust.authorities import AuthorityIndex
from axis.trust.errors import CertificateRevokedError
from axis.trust.extensions import read_extensions
from axis.trust.links import PathCertificate
from axis.trust.material import TrustMaterial
from axis.trust.names import NormalizedName, normalize_relative_name, normalize_x509_name
from axis.trust.ocsp import OcspResponseIndex
from axis.trust.policies import PathRules

_ALL_REASONS: Final = frozenset(x509.ReasonFlags) - {
    x509.ReasonFlags.unspecified,
    x509.ReasonFlags.remove_from_crl,
}
_PROCESSED_EXTENSIONS: Final = frozenset(
    {ExtensionOID.ISSUING_DISTRIBUTION_POINT, ExtensionOID.DELTA_CRL_INDICATOR}
)
_PROCESSED_ENTRY_EXTENSIONS: Final = frozenset(
    {
        CRLEntryExtensionOID.CERTIFICATE_ISSUER,
        CRLEntryExtensionOID.CRL_REASON,
        CRLEntryExtensionOID.INVALIDITY_DATE,
    }
)
_REASONS: Final = tuple(x509.ReasonFlags)
#: With this extension, a CA states that it keeps expired certificates on its list.
_EXPIRED_CERTS_ON_CRL: Final = x509.ObjectIdentifier("2.5.29.60")
_MAX_NESTED_CHECKS: Final = 4  #: maximum nesting of revocation checks of CRL issuers


@dataclass(frozen=True, slots=True, kw_only=True)
class NotRevokedPeriod:
    """A period during which a certificate is known not to have been revoked.

    It also lists the sources of that information.
    """

    since: datetime
    until: datetime
    sources: tuple[str, ...]


@dataclass(frozen=True, kw_only=True, eq=False)
class _ParsedCrl:
    """A CRL with its parsed extensions and indexed entries."""

    crl: x509.CertificateRevocationList
    sha256: str
    issuer: NormalizedName
    scope: x509.IssuingDistributionPoint | None
    base: int | None  #: for a delta CRL, the number of the complete CRL that it extends
    number: int | None
    authority_key_id: bytes | None
    #: by issuer and serial number, the time and the reason in one number, which saves memory
    entries: dict[NormalizedName, dict[int, int]]
    this_update: datetime
    next_update: datetime
    keeps_expired: bool

    def find(self, link: PathCertificate) -> tuple[datetime, x509.ReasonFlags] | None:
        """Return the time and the reason of a certificate's revocation, if it is listed."""
        packed = self.entries.get(link.issuer, {}).get(link.certificate.serial_number)
        if packed is None:
            return None
        seconds, reason = divmod(packed, len(_REASONS))
        return datetime.fromtimestamp(seconds, UTC), _REASONS[reason]


#: A CRL is parsed once, and stays here for as long as a checker uses it.
_PARSED_CRLS: Final[WeakValueDictionary[str, _ParsedCrl]] = WeakValueDictionary()


@dataclass(slots=True)
class _CrlCheckState:
    mask: frozenset[x509.ReasonFlags] = frozenset()
    since: datetime | None = None
    until: datetime | None = None
    sources: list[str] = field(default_factory=list)
    unknown: AxisError | None = None  #: why the last list did not give the status
    needs_expired: bool = False  #: a list from after the certificate's expiry may have dropped it


class PathFinder(Protocol):
    """An interface for validating the path of a certificate that signed a CRL."""

    material: TrustMaterial
    authorities: AuthorityIndex

    def find(
        self,
        link: PathCertificate,
        at: datetime,
        rules: PathRules,
        *,
        anchor: PathCertificate | None = None,
        busy: frozenset[bytes] = frozenset(),
    ) -> object:
        """Raise an :class:`AxisError` unless the certificate has a valid path."""


class RevocationChecker:
    """A checker for certificate revocation that uses CRLs and OCSP responses."""

    def __init__(self, material: TrustMaterial, paths: PathFinder) -> None:
        self._paths = paths
        self._authorities = paths.authorities
        self._lists: dict[NormalizedName, list[_ParsedCrl]] = {}
        usable = [parsed for parsed in map(_parse_crl, material.crls) if parsed is not None]
        # The first list that covers a certificate decides, so an older copy must not come first.
        for parsed in sorted(usable, key=lambda read: read.this_update, reverse=True):
            self._lists.setdefault(parsed.issuer, []).append(parsed)
        #: The usable CRLs by their SHA-256 in hexadecimal digits.
        self.crls = {parsed.sha256: parsed.crl for parsed in usable}
        self.answers = OcspResponseIndex(material.answers, material.stored_answers)

    def copy_for(self, paths: PathFinder) -> RevocationChecker:
        """Return a copy of this checker for use with another path validator.

        The other validator must differ only in its stored OCSP responses.
        """
        other = copy(self)
        other._paths = paths  # noqa: SLF001
        other.answers = self.answers.replace_stored(paths.material.stored_answers)
        return other

    @property
    def entry_count(self) -> int:
        """The number of entries in all CRLs."""
        lists = (crl for named in self._lists.values() for crl in named)
        return sum(len(serials) for crl in lists for serials in crl.entries.values())

    def close(self) -> None:
        """Let the CRLs be freed at once. The checker cannot be used afterwards."""
        del self._paths, self._lists, self.crls

    def find_revocation_time(
        self, link: PathCertificate, issuer: PathCertificate, anchor: PathCertificate, at: datetime
    ) -> datetime | None:
        """Return when a certificate was revoked according to any authentic source, of any age.

        A hold counts only if it was in force at the time ``at``.
        """
        times, busy = [], frozenset({link.fingerprint})
        for point in (*link.crl_points, None):
            lists = list(self._iter_candidate_crls(link, point))
            in_force = max((c.this_update for c in lists if c.this_update <= at), default=at)
            for crl in lists:
                entry = crl.find(link)
                if (
                    entry is not None
                    and entry[1] is not x509.ReasonFlags.remove_from_crl
                    and (
                        entry[1] is not x509.ReasonFlags.certificate_hold
                        or (entry[0] <= at <= crl.next_update and crl.this_update >= in_force)
                    )
                    and _get_covered_reasons(crl, link, point) is not None
                    and self._is_authentic(crl, link, issuer, anchor, crl.this_update, busy)
                ):
                    times.append(entry[0])
        allow_sha1, last = self._authorities.is_legacy(issuer), datetime.max.replace(tzinfo=UTC)
        for check in (
            lambda: self.answers.check(link, issuer, last, allow_sha1=allow_sha1),
            lambda: self.check(link, issuer, anchor, at, frozenset(), accept_later_responses=True),
        ):
            with suppress(AxisError):
                try:
                    check()
                except CertificateRevokedError as error:
                    times.append(datetime.fromisoformat(str(error.facts["at"])))
        return min(times, default=None)

    def check(
        self,
        link: PathCertificate,
        issuer: PathCertificate,
        anchor: PathCertificate,
        at: datetime,
        busy: frozenset[bytes],
        *,
        accept_later_responses: bool = False,
    ) -> NotRevokedPeriod:
        """Check that a certificate was not revoked at a given time, and return the evidence.

        Raises:
            CertificateRevokedError: the certificate was revoked.
            AxisError: ``certificate.revocation-unknown``: no available OCSP response or CRL gives
                the status.
        """
        good = self.answers.check(
            link,
            issuer,
            at,
            allow_sha1=self._authorities.is_legacy(issuer),
            accept_later=accept_later_responses,
        )
        state = _CrlCheckState(needs_expired=accept_later_responses)
        if link.fingerprint not in busy and len(busy) < _MAX_NESTED_CHECKS:
            for point in (*link.crl_points, None):
                if state.mask == _ALL_REASONS:
                    break
                self._check_distribution_point(
                    state, link, point, issuer, anchor, at, busy | {link.fingerprint}
                )
        if good is not None:  # no available CRL states otherwise
            return NotRevokedPeriod(since=good.since, until=good.until, sources=(good.source,))
        if state.mask != _ALL_REASONS or state.since is None or state.until is None:
            raise state.unknown or AxisError(
                "certificate.revocation-unknown",
                problem="certificate.revocation-no-list",
                subject=link.name,
                reason="no CRL from the issuer and no current OCSP response is available",
            )
        return NotRevokedPeriod(since=state.since, until=state.until, sources=tuple(state.sources))

    def _check_distribution_point(
        self,
        state: _CrlCheckState,
        link: PathCertificate,
        point: x509.DistributionPoint | None,
        issuer: PathCertificate,
        anchor: PathCertificate,
        at: datetime,
        busy: frozenset[bytes],
    ) -> None:
        """Check a certificate against each complete CRL of a distribution point (§6.3.3).

        If ``point`` is None, the CRLs of the certificate's issuer are used.
        """
        for crl in self._iter_candidate_crls(link, point):
            if crl.base is not None:
                continue
            if at > crl.next_update:
                until = crl.next_update.isoformat()
                state.unknown = AxisError(
                    "certificate.revocation-unknown",
                    problem="certificate.revocation-old-list",
                    subject=link.name,
                    reason=f"the CRL expired at {until}",
                    until=until,
                )
                continue
            reasons = _get_covered_reasons(crl, link, point)
            if reasons is None or reasons <= state.mask:
                continue
            if not self._is_authentic(crl, link, issuer, anchor, at, busy):
                state.unknown = AxisError(
                    "certificate.revocation-unknown",
                    problem="certificate.revocation-foreign-list",
                    subject=link.name,
                    reason="the stored CRL is not signed by a CA that is responsible for this "
                    "certificate",
                )
                continue
            newest = self._find_delta_crl(crl, link, issuer, anchor, at, busy)
            _refuse_revoked(link, crl, newest, at)
            is_expired = crl.this_update > link.certificate.not_valid_after_utc
            if state.needs_expired and is_expired and not crl.keeps_expired:
                continue
            state.mask |= reasons
            used = [crl] if newest is None else [crl, newest]
            for source in used:
                state.sources.append(source.sha256)
                # The result holds only from ``thisUpdate`` on; an earlier CRL covers the time
                # before.
                since = min(source.this_update, at)
                state.since = since if state.since is None else max(state.since, since)
                end = source.next_update if source.this_update <= at else at
                state.until = end if state.until is None else min(state.until, end)

    def _iter_candidate_crls(
        self, link: PathCertificate, point: x509.DistributionPoint | None
    ) -> Iterator[_ParsedCrl]:
        issuers = {link.issuer}
        if point is not None and point.crl_issuer:
            issuers = {
                normalize_x509_name(name.value)
                for name in point.crl_issuer
                if isinstance(name, x509.DirectoryName)
            }
        for issuer in issuers:
            yield from self._lists.get(issuer, ())

    def _find_delta_crl(
        self,
        base: _ParsedCrl,
        link: PathCertificate,
        issuer: PathCertificate,
        anchor: PathCertificate,
        at: datetime,
        busy: frozenset[bytes],
    ) -> _ParsedCrl | None:
        """Return the newest delta CRL that extends a complete CRL (§6.3.3 c)."""
        deltas = [
            delta
            for delta in self._lists.get(base.issuer, ())
            if delta.base is not None
            and delta.number is not None
            and base.number is not None
            and delta.base <= base.number < delta.number
            and delta.scope == base.scope
            and delta.authority_key_id == base.authority_key_id
            and at <= delta.next_update
            and self._is_authentic(delta, link, issuer, anchor, at, busy)
        ]
        return max(deltas, key=lambda delta: delta.number or 0, default=None)

    def _is_authentic(
        self,
        crl: _ParsedCrl,
        link: PathCertificate,
        issuer: PathCertificate,
        anchor: PathCertificate,
        at: datetime,
        busy: frozenset[bytes],
    ) -> bool:
        """Return whether a CRL was signed by a CA under the same trust anchor.

        See RFC 5280 §6.3.3 f–g.
        """
        if issuer.subject == crl.issuer and self._authorities.has_signed_crl(issuer, crl.crl):
            return True
        for signer in self._authorities.list_named(crl.issuer):
            if not self._authorities.has_signed_crl(signer, crl.crl):
                continue
            if signer.fingerprint == anchor.fingerprint:
                return True
            if signer.fingerprint in busy:
                continue
            try:
                rules = PathRules(for_documents=False)
                self._paths.find(signer, at, rules, anchor=anchor, busy=busy)
            except AxisError:
                continue
            return True
        return False


def _refuse_revoked(
    link: PathCertificate, base: _ParsedCrl, delta: _ParsedCrl | None, at: datetime
) -> None:
    entry = (delta and delta.find(link)) or base.find(link)
    if entry is None or (delta and entry[1] is x509.ReasonFlags.remove_from_crl):
        return
    revoked_at, reason = entry
    if not (base.this_update > at and revoked_at > at):
        raise CertificateRevokedError(
            subject=link.name, at=revoked_at.isoformat(), reason=reason.value
        )


def _get_covered_reasons(
    crl: _ParsedCrl, link: PathCertificate, point: x509.DistributionPoint | None
) -> frozenset[x509.ReasonFlags] | None:
    """Return the revocation reasons that a CRL covers, or None if the CRL does not apply."""
    scope = crl.scope
    indirect = scope is not None and scope.indirect_crl
    if point is not None and point.crl_issuer:
        if not indirect:
            return None
    elif crl.issuer != link.issuer:
        return None
    point_reasons = (
        frozenset(point.reasons) if point is not None and point.reasons else _ALL_REASONS
    )
    if scope is None:
        return point_reasons & _ALL_REASONS
    if scope.only_contains_attribute_certs:
        return None
    if scope.only_contains_user_certs and link.is_authority:
        return None
    if scope.only_contains_ca_certs and not link.is_authority:
        return None
    if not _is_same_point(scope, crl, link, point):
        return None
    covered = frozenset(scope.only_some_reasons) if scope.only_some_reasons else _ALL_REASONS
    return point_reasons & covered & _ALL_REASONS


def _is_same_point(
    scope: x509.IssuingDistributionPoint,
    crl: _ParsedCrl,
    link: PathCertificate,
    point: x509.DistributionPoint | None,
) -> bool:
    """Return whether a CRL and a certificate name the same distribution point.

    See RFC 5280 §6.3.3 b 2 i.
    """
    scoped = _get_distribution_point_names(scope.full_name, scope.relative_name, crl.issuer)
    if not scoped:
        return True
    if point is None:
        # Without a distribution point, the issuer's name is used.
        return (
            x509.DirectoryName in {kind for kind, _ in scoped}
            and (
                x509.DirectoryName,
                link.issuer,
            )
            in scoped
        )
    base = link.issuer
    if point.crl_issuer:
        base = next(
            (
                normalize_x509_name(n.value)
                for n in point.crl_issuer
                if isinstance(n, x509.DirectoryName)
            ),
            base,
        )
    named = _get_distribution_point_names(point.full_name, point.relative_name, base)
    if not named and point.crl_issuer:
        named = _get_distribution_point_names(point.crl_issuer, None, base)
    return bool(scoped & named)


def _get_distribution_point_names(
    full: list[x509.GeneralName] | None,
    relative: x509.RelativeDistinguishedName | None,
    base: NormalizedName,
) -> set[tuple[type, object]]:
    if relative is not None:
        return {(x509.DirectoryName, (*base, normalize_relative_name(relative)))}
    return {
        (
            type(name),
            normalize_x509_name(name.value) if isinstance(name, x509.DirectoryName) else name.value,
        )
        for name in full or ()
    }


def is_supported_crl(crl: x509.CertificateRevocationList) -> bool:
    """Return whether a CRL has a ``nextUpdate`` and no unsupported critical extension."""
    return crl.next_update_utc is not None and _parse_crl(crl) is not None


def _parse_crl(crl: x509.CertificateRevocationList) -> _ParsedCrl | None:
    digest = hashlib.sha256(crl.public_bytes(Encoding.DER)).hexdigest()
    parsed = _PARSED_CRLS.get(digest) or _parse_new_crl(crl, digest)
    if parsed is not None:
        _PARSED_CRLS[digest] = parsed
    return parsed


def _parse_new_crl(crl: x509.CertificateRevocationList, digest: str) -> _ParsedCrl | None:
    """Parse a CRL, or return None if it has an unsupported critical extension.

    A CRL without ``nextUpdate`` says nothing about the time after its issue.
    """
    try:
        readable = read_extensions(crl, _PROCESSED_EXTENSIONS).readable
        extensions = {extension.oid: extension for extension in readable}
        if any(e.critical and oid not in _PROCESSED_EXTENSIONS for oid, e in extensions.items()):
            return None
        values = {type(extension.value): extension.value for extension in extensions.values()}
        scope = values.get(x509.IssuingDistributionPoint)
        base = values.get(x509.DeltaCRLIndicator)
        number = values.get(x509.CRLNumber)
        issued_by = values.get(x509.AuthorityKeyIdentifier)
        issuer = normalize_x509_name(crl.issuer)
        indirect = isinstance(scope, x509.IssuingDistributionPoint) and scope.indirect_crl
        entries = _index_crl_entries(crl, issuer, indirect=indirect)
        if entries is None:
            return None
        return _ParsedCrl(
            crl=crl,
            sha256=digest,
            issuer=issuer,
            scope=scope if isinstance(scope, x509.IssuingDistributionPoint) else None,
            base=base.crl_number if isinstance(base, x509.DeltaCRLIndicator) else None,
            number=number.crl_number if isinstance(number, x509.CRLNumber) else None,
            authority_key_id=issued_by.key_identifier
            if isinstance(issued_by, x509.AuthorityKeyIdentifier)
            else None,
            entries=entries,
            this_update=crl.last_update_utc,
            next_update=crl.next_update_utc or crl.last_update_utc,
            keeps_expired=_EXPIRED_CERTS_ON_CRL in extensions,
        )
    except (ValueError, TypeError, UnsupportedAlgorithm, x509.DuplicateExtension):
        return None


def _index_crl_entries(
    crl: x509.CertificateRevocationList, issuer: NormalizedName, *, indirect: bool
) -> dict[NormalizedName, dict[int, int]] | None:
    """Index the entries of a CRL by issuer and serial number.

    Return None if an entry has an unsupported critical extension.
    """
    entries: dict[NormalizedName, dict[int, int]] = {}
    current = entries[issuer] = {}
    for entry in crl:
        reason, since = x509.ReasonFlags.unspecified, entry.revocation_date_utc
        for extension in entry.extensions:
            if isinstance(extension.value, x509.InvalidityDate):  # when the key was compromised
                since = min(since, extension.value.invalidity_date_utc)
            if isinstance(extension.value, x509.CRLReason):
                reason = extension.value.reason
            if extension.critical and extension.oid not in _PROCESSED_ENTRY_EXTENSIONS:
                return None
            if isinstance(extension.value, x509.CertificateIssuer):
                if not indirect:
                    return None
                names = extension.value.get_values_for_type(x509.DirectoryName)
                if names:
                    current = entries.setdefault(normalize_x509_name(names[0]), {})
        seconds = int(since.timestamp())
        current[entry.serial_number] = seconds * len(_REASONS) + _REASONS.index(reason)
    return entries
