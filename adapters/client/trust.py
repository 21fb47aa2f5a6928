"""Decide which signers an office trusts, independently of the axis.

Pins state which certificates may sign for a sender; anchors state which authorities may certify all
other senders. Anchors alone do not prove that a certificate belongs to a certain office: only the
certificate registry knows that. Pin the senders for whom this matters.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Mapping
from datetime import datetime
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from adapters.client.errors import ForeignOfficeError, NotAddressedError
from adapters.client.redirection import ProvenRedirection, find_proven_redirection
from adapters.client.values import Delivery
from axis.envelope.limits import PackageLimits
from axis.envelope.package import MessageTypeReader
from axis.envelope.types.registry import load_bundled_types
from axis.envelope.values import DocumentEnvelope, Envelope
from axis.errors import AxisError
from axis.ledger.receipt import VerifiedReceipt
from axis.trust.certificates import parse_certificates, parse_der_certificate
from axis.trust.errors import UNKNOWN_SIGNER_CODES, UnsignedPackageError
from axis.trust.inspection.inspect import PackageInspection, inspect_package
from axis.trust.material import TrustFolder, TrustMaterial, load_trust_material
from axis.trust.path import check_validity, get_path_validator
from axis.trust.policies import PathRules
from axis.trust.values import SignatureWeakness, VerifiedSignature

# At the debug level, signxml would write whole documents to the log.
logging.getLogger("signxml.processor").setLevel(logging.INFO)

#: Parsing limits of the client, independent of the axis's. No attachment exceeds the package size.
CLIENT_PARSE_LIMITS: Final = PackageLimits(package_bytes=256 * 1024 * 1024)
#: A package is verified for the time of its acceptance, which may precede every available response.
_PATH_RULES: Final = PathRules(accept_later_responses=True)
#: The weaknesses that a signature policy of the axis can allow.
_POLICY_WEAKNESSES: Final = frozenset(SignatureWeakness) - {SignatureWeakness.AUTHORITY}


class Trust:
    """The trusted CAs, pinned certificates and office codes used to verify packages."""

    def __init__(
        self,
        *,
        anchors: Path | str | TrustMaterial | None = None,
        pins: Mapping[str, Iterable[Path | str | bytes]] | None = None,
        offices: Collection[str] = (),
        groups: Collection[str] = (),
        weak: Collection[SignatureWeakness] | None = None,
        types: MessageTypeReader | None = None,
    ) -> None:
        """Load the trust anchors and the pinned certificates.

        Args:
            anchors: a folder with CRLs, see :func:`axis.trust.material.load_trust_material`; if it
                contains ``anchors/``, it is read again when a file there changes.
            pins: certificates by sender's code: files, or SHA-256 digests of certificates.
            offices: codes of our offices, including former ones; if empty, only the signed address
                is compared with the delivery.
            groups: codes of the address groups that our offices belong to; a package to a group
                does not name its members.
            weak: the only weaknesses to accept; ``signature.weak`` tells when one was. By default,
                a client with ``log_key`` accepts those that the axis confirms for a package in its
                trust statement. ``legacy-authority`` needs no entry: it is accepted if ``anchors``
                contains the Government's G1 authorities.
            types: message types beyond edXML's own; default: those shipped with this library.

        Raises:
            AxisError: ``certificate.unreadable``: a file holds no certificate.
        """
        self._material = _create_material_loader(anchors)
        self._pins = {
            code: frozenset(_iter_pin_digests(given)) for code, given in (pins or {}).items()
        }
        self._offices = frozenset(offices)
        self._groups = frozenset(groups)
        self._weak = frozenset(weak or ())
        self._tolerated = _POLICY_WEAKNESSES if weak is None else _POLICY_WEAKNESSES & self._weak
        self._types = types or load_bundled_types()

    def verify(
        self, body: bytes, delivery: Delivery, *, at: datetime
    ) -> tuple[Envelope, VerifiedSignature]:
        """Verify a package and return its envelope and signature.

        Args:
            body: the package's exact bytes.
            delivery: the delivery as the axis announced it.
            at: when the axis accepted it; the certificate must be valid then.

        Raises:
            NotAddressedError, ForeignOfficeError: see :meth:`demand_addressed`.
            AxisError: see :meth:`open`.
        """
        envelope, signature = self.open(body, at=at)
        # 3. Check the address that the sender signed, not the one that the axis states.
        self.demand_addressed(envelope, delivery)
        return envelope, signature

    def open(self, body: bytes, *, at: datetime) -> tuple[Envelope, VerifiedSignature]:
        """Verify a package's format and signature without checking its addressee.

        Raises:
            AxisError: the signer is not trusted.
            AxisError: the package, its signature or its certificate is invalid; with the fault
                OUTAGE it cannot be decided now, such as without a fresh revocation list.
        """
        # 1. Repeat the axis's checks of the package itself, and let signxml confirm them.
        found = self._inspect(body)
        signature = self._select_signature(found)
        # 2. Check the signer.
        try:
            return found.envelope, self._validate_signer(found.envelope, signature, at)
        except AxisError as error:
            is_allowed = SignatureWeakness.UNREGISTERED in self._weak
            if not (is_allowed and error.code in UNKNOWN_SIGNER_CODES):
                raise
        return found.envelope, replace(signature, weak=SignatureWeakness.UNREGISTERED)

    def tolerates(self, weak: str | None) -> bool:
        """Return whether a weakness is acceptable in a package that the axis has accepted."""
        return weak in self._tolerated

    def refuses(self, weak: str | None) -> bool:
        """Return whether the ``weak`` argument excludes a weakness that the axis can allow."""
        return weak in _POLICY_WEAKNESSES - self._tolerated

    def find_refused_weakness(self, body: bytes, weak: str | None) -> str | None:
        """Return an accepted package's weakness that the ``weak`` argument excludes, if any."""
        if self.refuses(weak):
            return weak
        # The axis reports only the worst weakness, and an unregistered signer may also use SHA-1.
        if weak == SignatureWeakness.UNREGISTERED and self.refuses(SignatureWeakness.SHA1):
            signature = self._inspect(body).weak
            if signature is not None and signature.weak is SignatureWeakness.SHA1:
                return signature.weak
        return None

    def apply_weakness(
        self, envelope: Envelope, signature: VerifiedSignature, weak: str | None
    ) -> VerifiedSignature:
        """Return a verified signature with the weakness that the axis reports, if that is worse.

        Only the axis knows whether a certificate is registered for the sender, or revoked there.

        Raises:
            UnsignedPackageError: the axis counts the package as unsigned.
            AxisError: ``certificate.unregistered``: the ``weak`` argument excludes this weakness.
        """
        if signature.weak is SignatureWeakness.UNSIGNED:
            return signature
        if weak == SignatureWeakness.UNSIGNED:
            raise UnsignedPackageError
        if weak != SignatureWeakness.UNREGISTERED or envelope.sender.organ_id in self._pins:
            return signature
        if self.refuses(weak):
            raise AxisError("certificate.unregistered", sha256=signature.certificate_sha256.hex())
        return replace(signature, weak=SignatureWeakness.UNREGISTERED)

    def open_accepted(
        self, body: bytes, weak: str | None, *, at: datetime
    ) -> tuple[Envelope, VerifiedSignature] | None:
        """Verify a package as far as its weakness allows. Return None if it is not acceptable.

        The caller must have proof that the axis accepted these bytes with this weakness. That never
        replaces a pinned certificate.

        Raises:
            AxisError: see :meth:`open`.
        """
        if not self.tolerates(weak):
            return None
        found = self._inspect(body)
        envelope = found.envelope
        if weak != SignatureWeakness.SHA1 and envelope.sender.organ_id in self._pins:
            return None
        if weak == SignatureWeakness.UNSIGNED:
            return envelope, found.discard_signature(UnsignedPackageError())
        is_sha1 = found.weak is not None and found.weak.weak is SignatureWeakness.SHA1
        is_tolerated = is_sha1 and self.tolerates(SignatureWeakness.SHA1)
        signature = found.weak if found.weak and is_tolerated else found.verified()
        if weak == SignatureWeakness.UNREGISTERED:
            return envelope, replace(signature, weak=SignatureWeakness.UNREGISTERED)
        return envelope, self._validate_signer(envelope, signature, at)

    def _inspect(self, body: bytes) -> PackageInspection:
        return inspect_package(
            body, limits=CLIENT_PARSE_LIMITS, second_opinion=True, types=self._types, signxml=True
        )

    def _select_signature(self, found: PackageInspection) -> VerifiedSignature:
        if found.weak is not None and found.weak.weak in self._weak:
            return found.weak
        return found.verified()

    def _validate_signer(
        self, envelope: Envelope, signature: VerifiedSignature, at: datetime
    ) -> VerifiedSignature:
        """Validate the signer's certificate and return the signature.

        The signature is marked as weak if its CA is weak.
        """
        if signature.weak is SignatureWeakness.UNSIGNED:
            return signature  # allowed by the setting above; there is no certificate to check
        sender = envelope.sender.organ_id
        pinned = self._pins.get(sender)
        certificate = parse_der_certificate(signature.certificate_der)
        if pinned is not None:
            if signature.certificate_sha256 not in pinned:
                raise AxisError(
                    "client.not-pinned", sender=sender, got=signature.certificate_sha256.hex()[:12]
                )
            check_validity(certificate.x509, at)
            return signature
        if self._material is None:
            raise AxisError("client.no-trust")
        path = get_path_validator(self._material(), _PATH_RULES).judge(certificate, at)
        if path.weak and signature.weak is None:
            return replace(signature, weak=SignatureWeakness.AUTHORITY)
        return signature

    def demand_addressed(self, envelope: Envelope, delivery: Delivery) -> None:
        """Check that a delivery's address is a signed recipient and one of our offices.

        Raises:
            NotAddressedError: the sender did not address this office.
            ForeignOfficeError: the office is not one of ours.
        """
        named = list_addressees(envelope)
        if delivery.address not in named and self._groups.isdisjoint(named):
            shown = ", ".join(named[:5]) + (" …" if len(named) > 5 else "")
            raise NotAddressedError(got=delivery.address, expected=shown or "–")
        if self._offices and delivery.address not in self._offices:
            raise ForeignOfficeError(
                got=delivery.address, expected=", ".join(sorted(self._offices))
            )

    def instead(
        self, envelope: Envelope, delivery: Delivery, receipts: Iterable[VerifiedReceipt]
    ) -> ProvenRedirection | None:
        """Return ledger evidence that a delivery was redirected to our office, or None."""
        return find_proven_redirection(
            receipts,
            delivery_id=delivery.delivery_id,
            address=delivery.address,
            named=[*list_addressees(envelope), *self._list_group_addresses(envelope, delivery)],
            offices=self._offices,
        )

    def _list_group_addresses(self, envelope: Envelope, delivery: Delivery) -> list[str]:
        """Return the delivery's address if the package was sent to one of our address groups."""
        return [] if self._groups.isdisjoint(list_addressees(envelope)) else [delivery.address]


def _create_material_loader(
    anchors: Path | str | TrustMaterial | None,
) -> Callable[[], TrustMaterial] | None:
    if anchors is None:
        return None
    if isinstance(anchors, TrustMaterial):
        return lambda: anchors
    folder = Path(anchors)
    if (folder / "anchors").is_dir():
        return TrustFolder(
            *(folder / name for name in ("anchors", "intermediates", "crls"))
        ).current
    found = load_trust_material(folder)
    return lambda: found


def list_addressees(envelope: Envelope) -> list[str]:
    """Return the recipient office codes in a signed envelope."""
    named = [str(address) for address in envelope.addresses if address]
    if isinstance(envelope, DocumentEnvelope):
        named += [str(receiver.organ_id) for receiver in envelope.business.receivers]
    return named


def _iter_pin_digests(given: Iterable[Path | str | bytes]) -> Iterable[bytes]:
    for pin in given:
        if isinstance(pin, bytes):
            yield pin
        elif isinstance(pin, str) and len(pin) == 64 and not Path(pin).exists():
            yield bytes.fromhex(pin)
        else:
            path = Path(pin)
            for certificate in parse_certificates(path.read_bytes(), source=str(path)):
                from cryptography.hazmat.primitives.serialization import Encoding

                yield parse_der_certificate(certificate.public_bytes(Encoding.DER)).sha256
