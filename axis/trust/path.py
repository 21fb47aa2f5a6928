"""Find and validate a path from a certificate to a trust anchor (RFC 5280 §6.1).

A path is validated for a point in time: the time of acceptance, or any earlier time for evidence.
The library ``cryptography`` parses certificates and verifies signatures. The validation algorithm
is our own, because the library's verifier does not support revocation, policies or name constraints
on directory names.
"""

from __future__ import annotations

import gc
import threading
from collections.abc import Iterator, Sequence
from copy import copy
from dataclasses import dataclass, field, fields
from datetime import datetime, timedelta
from typing import Final

from cryptography import x509

from axis.errors import AxisError, FaultCategory
from axis.trust.authorities import AuthorityIndex
from axis.trust.certificates import Certificate, format_subject
from axis.trust.constraints import NameConstraintState
from axis.trust.errors import NoCertificatePathError
from axis.trust.links import PathCertificate, parse_path_certificate
from axis.trust.material import TrustMaterial
from axis.trust.policies import PathRules, PolicyState, PolicyTreeTooLargeError
from axis.trust.revocation import RevocationChecker

MAX_PATH_DEPTH: Final = 10  #: maximum number of certificates in a path, without the anchor
MAX_PATH_ATTEMPTS: Final = 100  #: maximum number of paths tried for one certificate
_DEFAULT_RULES: Final = PathRules()
_SHARED_FIELDS: Final = tuple(
    each.name for each in fields(TrustMaterial) if each.name != "stored_answers"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ValidCertificatePath:
    """A certificate path that is valid from ``since`` to ``until``, inclusive."""

    links: tuple[PathCertificate, ...]  #: from the anchor to the certificate
    since: datetime
    until: datetime
    sources: tuple[str, ...] = ()  #: SHA-256 of the CRLs and OCSP responses that were used
    weak: bool = False  #: the path includes a legacy authority, which relies on SHA-1


@dataclass(slots=True)
class _PathSearch:
    attempts: int = 0
    refusal: AxisError | None = None
    dead_end: PathCertificate | None = None  #: the first certificate for which no issuer was found
    path: list[PathCertificate] = field(default_factory=list)

    def record_error(self, error: AxisError) -> None:
        """Record an error found during the path search.

        The first temporary error (fault OUTAGE) takes precedence over other errors.
        """
        if self.refusal is None or (
            error.fault is FaultCategory.OUTAGE and self.refusal.fault is not FaultCategory.OUTAGE
        ):
            self.refusal = error


class PathValidator:
    """A certificate path validator that caches its results.

    Each instance is bound to one set of trust material.
    """

    def __init__(self, material: TrustMaterial, rules: PathRules | None = None) -> None:
        self.material = material
        self.rules = rules or PathRules()
        self.authorities = AuthorityIndex(material)
        self.revocation = RevocationChecker(material, self)
        #: Valid paths by fingerprint, with the stored responses that the certificate had then.
        self._known: dict[bytes, tuple[ValidCertificatePath, int, object]] = {}

    def judge(self, certificate: Certificate, at: datetime) -> ValidCertificatePath:
        """Validate a signing certificate and return its certificate path.

        Raises:
            AxisError: the result cannot be determined now (fault OUTAGE).
            AxisError: one of the ``certificate.…`` codes with fault INPUT.
        """
        path = self.find_cached(certificate.sha256, at)
        if path is None:
            path = self.find(parse_path_certificate(certificate.x509), at, self.rules)
            serial = certificate.x509.serial_number
            self._known[certificate.sha256] = path, serial, self.material.stored_answers.get(serial)
        return path

    def find_cached(self, certificate_sha256: bytes, at: datetime) -> ValidCertificatePath | None:
        """Return the cached path of a certificate if it is valid at the given time."""
        known = self._known.get(certificate_sha256)
        if known is None:
            return None
        path, serial, answers = known
        is_unchanged = self.material.stored_answers.get(serial) is answers
        return path if is_unchanged and path.since <= at <= path.until else None

    def derive(self, material: TrustMaterial) -> PathValidator | None:
        """Return a copy of this validator that uses updated OCSP responses.

        Return None if anything else differs. The new validator shares the parsed material and the
        cached paths, so that one new response costs one validation. A new response about an
        authority affects all paths.
        """
        old = self.material
        if any(getattr(old, name) is not getattr(material, name) for name in _SHARED_FIELDS):
            return None
        other = copy(self)
        other.material = material
        other.revocation = self.revocation.copy_for(other)
        serials = (each.serial_number for each in (*old.intermediates, *old.carried))
        if any(old.stored_answers.get(n) is not material.stored_answers.get(n) for n in serials):
            other._known = {}  # noqa: SLF001
        return other

    def find(
        self,
        link: PathCertificate,
        at: datetime,
        rules: PathRules,
        *,
        anchor: PathCertificate | None = None,
        busy: frozenset[bytes] = frozenset(),
    ) -> ValidCertificatePath:
        """Search for a valid path from a trust anchor to a certificate.

        Args:
            link: the certificate at the end of the path.
            at: the time for which the path must be valid.
            rules: requirements for the path.
            anchor: the only allowed anchor; None: any.
            busy: certificates whose revocation check is in progress, to avoid endless recursion.

        Raises:
            AxisError: the result cannot be determined now (fault OUTAGE).
            AxisError: the reason why no path is valid (fault INPUT).
        """
        anchors = self.authorities.anchors if anchor is None else [anchor]
        if not anchors and not self.material.anchors:
            raise AxisError("certificate.no-anchors", source=self.material.source)
        search = _PathSearch(path=[link])
        for root, links in self._iter_candidate_paths(search, anchors):
            try:
                return self._validate(root, links, at, rules, busy)
            except AxisError as error:
                search.record_error(error)
        if search.refusal is not None:
            raise search.refusal
        if search.dead_end is not None:
            raise self.authorities.explain_missing_issuer(search.dead_end)
        raise NoCertificatePathError(
            subject=link.name, reason="the certificate chain contains a loop or is too long"
        )

    def _iter_candidate_paths(
        self, search: _PathSearch, anchors: Sequence[PathCertificate]
    ) -> Iterator[tuple[PathCertificate, list[PathCertificate]]]:
        """Yield each candidate certificate path together with its trust anchor.

        A path is a candidate if its issuer names and signatures match.
        """
        last = search.path[-1]
        search.attempts += 1
        if search.attempts > MAX_PATH_ATTEMPTS:
            return
        for anchor in anchors:
            if anchor.subject == last.issuer and self.authorities.has_issued(anchor, last):
                yield anchor, search.path[::-1]
        if len(search.path) >= MAX_PATH_DEPTH:
            return
        known = {link.fingerprint for link in search.path}
        candidates = [
            candidate
            for candidate in self.authorities.list_intermediates(last.issuer)
            if candidate.fingerprint not in known
        ]
        # Issuers with the matching key id come first; the others may still be right.
        candidates.sort(key=lambda candidate: candidate.key_id != last.authority_key_id)
        for candidate in candidates:
            if self.authorities.has_issued(candidate, last):
                search.path.append(candidate)
                yield from self._iter_candidate_paths(search, anchors)
                search.path.pop()
        if search.dead_end is None and search.attempts <= MAX_PATH_ATTEMPTS:
            search.dead_end = last

    def _validate(
        self,
        anchor: PathCertificate,
        links: list[PathCertificate],
        at: datetime,
        rules: PathRules,
        busy: frozenset[bytes],
    ) -> ValidCertificatePath:
        """Validate one certificate path (RFC 5280 §6.1.2 to §6.1.5).

        Revocation is then checked, starting from the trust anchor.
        """
        count = len(links)
        policies = PolicyState(
            count,
            explicit=rules.explicit_policy,
            any_inhibited=rules.any_policy_inhibited,
            mapping_inhibited=rules.mapping_inhibited,
        )
        constraints = NameConstraintState()
        constraints.add(anchor.constraints)
        remaining_length = count if anchor.path_length is None else anchor.path_length
        check_validity(anchor.certificate, at)
        try:
            for depth, link in enumerate(links, 1):
                last = depth == count
                check_path_certificate(link, at)
                if last or not link.is_self_issued:
                    refusal = constraints.refusal(link)
                    if refusal is not None:
                        raise NoCertificatePathError(subject=link.name, reason=refusal)
                if not policies.process(link, depth):
                    raise NoCertificatePathError(
                        subject=link.name, reason="the chain has no valid certificate policy"
                    )
                if not last:
                    remaining_length = _check_authority(link, remaining_length)
                    if not policies.prepare(link, depth):
                        raise NoCertificatePathError(
                            subject=link.name,
                            reason="a policy mapping refers to anyPolicy, which is not allowed",
                        )
                    constraints.add(link.constraints)
            if not policies.finish(links[-1], rules.policies):
                raise NoCertificatePathError(
                    subject=links[-1].name, reason="the chain has no valid certificate policy"
                )
        except PolicyTreeTooLargeError as error:
            raise NoCertificatePathError(subject=links[-1].name, reason=str(error)) from error
        if rules.for_documents:
            check_key_usage(links[-1])
        path = (anchor, *links)
        since = max(link.certificate.not_valid_before_utc for link in path)
        until = min(link.certificate.not_valid_after_utc for link in path)
        sources: list[str] = []
        for issuer, link in zip(path, links if rules.check_revocation else (), strict=False):
            status = self.revocation.check(
                link, issuer, anchor, at, busy, accept_later_responses=rules.accept_later_responses
            )
            since, until = max(since, status.since), min(until, status.until)
            sources += status.sources
        return ValidCertificatePath(
            links=path,
            since=since,
            until=until,
            sources=tuple(dict.fromkeys(sources)),
            weak=any(map(self.authorities.is_legacy, path)),
        )


_VALIDATORS: Final[list[PathValidator]] = []
_VALIDATORS_LOCK: Final = threading.Lock()
_LARGE_CRL_ENTRIES: Final = 10_000


def get_path_validator(material: TrustMaterial, rules: PathRules = _DEFAULT_RULES) -> PathValidator:
    """Return the cached path validator for the given trust material and rules."""
    with _VALIDATORS_LOCK:
        similar = [validator for validator in _VALIDATORS if validator.rules == rules]
        for validator in similar:
            if validator.material is material:
                return validator
        for validator in similar:
            if derived := validator.derive(material):
                _VALIDATORS[_VALIDATORS.index(validator)] = derived
                return derived
        validator = PathValidator(material, rules)
        outdated = _drop_outdated(validator)
        _VALIDATORS.insert(0, validator)
        del _VALIDATORS[4:], similar
    if outdated > _LARGE_CRL_ENTRIES:
        gc.collect()  # a validator and its revocation checker refer to each other
    return validator


def _drop_outdated(new: PathValidator) -> int:
    """Forget the validators with superseded CRLs, and return the number of entries in these."""
    outdated = [
        old
        for old in _VALIDATORS
        if old.material.source == new.material.source
        and old.revocation.crls.keys() != new.revocation.crls.keys()
    ]
    _VALIDATORS[:] = [old for old in _VALIDATORS if old not in outdated]
    return sum(old.revocation.entry_count for old in outdated)


def check_validity(certificate: x509.Certificate, at: datetime) -> None:
    """Raise an error unless a certificate is within its validity period at a given time.

    Both ends of the period are inclusive.

    Raises:
        AxisError: the certificate is not yet valid or has expired.
    """
    since, until = certificate.not_valid_before_utc, certificate.not_valid_after_utc
    if at < since:
        name = format_subject(certificate)
        raise AxisError("certificate.not-yet-valid", subject=name, since=since.isoformat())
    # Validity has a resolution of seconds, so the whole last second is included.
    if at >= until + timedelta(seconds=1):
        raise AxisError(
            "certificate.expired", subject=format_subject(certificate), until=until.isoformat()
        )


def check_pinned_certificate(certificate: Certificate, at: datetime) -> None:
    """Check that a pinned certificate meets the requirements for a signing certificate.

    Raises:
        AxisError: one of the ``certificate.…`` codes with fault INPUT.
    """
    link = parse_path_certificate(certificate.x509)
    check_path_certificate(link, at)
    check_key_usage(link)


def check_key_usage(link: PathCertificate) -> None:
    """Raise an error unless a certificate may be used to sign documents.

    Raises:
        AxisError: ``certificate.key-usage``: it is a CA certificate or is for other purposes.
    """
    if not link.may_sign_documents:
        raise AxisError("certificate.key-usage", subject=link.name, reason=_explain_key_usage(link))


def check_path_certificate(link: PathCertificate, at: datetime) -> None:
    """Check a single certificate's validity period, key and critical extensions.

    Raises:
        AxisError: one of the ``certificate.…`` codes with fault INPUT.
    """
    check_validity(link.certificate, at)
    if link.key is None:
        raise AxisError(
            "certificate.weak-key", got=f"an unsupported key in the certificate {link.name}"
        )
    if link.unprocessed:
        reason = f"the critical extension {link.unprocessed[0]} is not supported"
        raise NoCertificatePathError(subject=link.name, reason=reason)


def _check_authority(link: PathCertificate, remaining_length: int) -> int:
    """Check a CA certificate and return the remaining path length (RFC 5280 §6.1.4 k–n)."""
    if not link.is_authority:
        raise NoCertificatePathError(subject=link.name, reason="an issuer in the chain is not a CA")
    if link.usage is not None and not link.usage.key_cert_sign:
        raise NoCertificatePathError(
            subject=link.name, reason="an issuer in the chain is not allowed to sign certificates"
        )
    if not link.is_self_issued:
        if remaining_length <= 0:
            raise NoCertificatePathError(
                subject=link.name, reason="the chain exceeds the path length constraint"
            )
        remaining_length -= 1
    return remaining_length if link.path_length is None else min(remaining_length, link.path_length)


def _explain_key_usage(link: PathCertificate) -> str:
    if link.is_authority:
        return "this is a CA certificate"
    if link.extended_usage is not None and (link.usage is None or link.usage.digital_signature):
        return "the extended key usage allows only other purposes"
    return "the key usage includes neither digitalSignature nor nonRepudiation"
