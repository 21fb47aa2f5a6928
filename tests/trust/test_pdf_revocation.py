"""A signature is valid only if its key was good at a proven time, and old CRLs are forgotten."""

import gc
import weakref
from dataclasses import replace
from datetime import timedelta

import pytest
from asn1crypto import crl as asn1_crl
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509 import ocsp
from msgspec import structs

from adapters.tools.signed_pdfs import create_pdf, sign_pdf
from axis.trust import revocation
from axis.trust.keys import load_key
from axis.trust.material import load_trust_material
from axis.trust.path import get_path_validator
from axis.trust.pdf.reading import read_pdf_signatures
from axis.trust.pdf.validation import PdfValidator
from tests.support.pdf_authority import DAY, Authority

VALID, REVOKED = "pdf.valid", "pdf.certificate-revoked"
UNPROVEN, UNKNOWN = "pdf.signing-time-unproven", "pdf.revocation-unknown"


class Case(Authority):
    """Times are days before now. The issuing CA has no CRL unless a test gives it one."""

    def __init__(self, folder):
        super().__init__(folder)
        (folder / "crls/issuing.crl").unlink()
        self.material, self.key = load_trust_material(folder), load_key(folder / "issuing.key")
        self.expired, self.unsigned = self.issue(since=200, days=100), create_pdf("Quyết định")

    def crl(self, issued, *, revoked=None, signer=None, serials=(), keeps_expired=False, more=()):
        at = self.now - issued * DAY
        entries = [
            x509.RevokedCertificateBuilder(n, at.replace(tzinfo=None)).build() for n in serials
        ]
        if revoked is not None:
            serial, when = signer[1].x509.serial_number, self.now - revoked * DAY
            entry = x509.RevokedCertificateBuilder(serial, when.replace(tzinfo=None))
            for extension in more:
                entry = entry.add_extension(extension, critical=False)
            entries.append(entry.build())
        builder = x509.CertificateRevocationListBuilder(revoked_certificates=entries)
        if keeps_expired:
            oid, since = x509.ObjectIdentifier("2.5.29.60"), b"\x18\x0f20000101000000Z"
            builder = builder.add_extension(x509.UnrecognizedExtension(oid, since), critical=False)
        builder = builder.issuer_name(self.material.intermediates[0].subject).last_update(at)
        return builder.next_update(at + 7 * DAY).sign(self.key, hashes.SHA256())

    def drop_next_update(self, crl):
        parsed = asn1_crl.CertificateList.load(crl.public_bytes(Encoding.DER))
        del parsed["tbs_cert_list"]["next_update"]
        signed = parsed["tbs_cert_list"].dump(force=True)
        parsed["signature"] = self.key.sign(signed, ec.ECDSA(hashes.SHA256()))
        return x509.load_der_x509_crl(parsed.dump(force=True))

    def answer(self, issued, *, revoked=None):
        """Return an OCSP response about the usual signer, without nextUpdate."""
        issuer, status = self.material.intermediates[0], ocsp.OCSPCertStatus
        builder = ocsp.OCSPResponseBuilder().add_response(
            *(self.signer[1].x509, issuer, hashes.SHA256()),
            cert_status=status.GOOD if revoked is None else status.REVOKED,
            this_update=self.now - issued * DAY,
            next_update=None,
            revocation_time=None if revoked is None else self.now - revoked * DAY,
            revocation_reason=None,
        )
        builder = builder.responder_id(ocsp.OCSPResponderEncoding.HASH, issuer)
        return builder.sign(self.key, hashes.SHA256()).public_bytes(Encoding.DER)

    def sign(self, signer, stated, *, stamped=False, pdf=None):
        at = self.now - stated * DAY
        stamper = self.timestamper(at) if stamped else None
        return sign_pdf(pdf or self.unsigned, *signer, signed_at=at, timestamper=stamper)

    def judge(self, pdf, *installed, embedded=(), answers=(), received=None):
        material = replace(self.material, crls=(*self.material.crls, *installed))
        crls = tuple(crl.public_bytes(Encoding.DER) for crl in embedded)
        facts = structs.replace(read_pdf_signatures(pdf), crls=crls, ocsp_responses=answers)
        received_at = received and self.now - received * DAY
        validator = PdfValidator(material)
        return validator.validate(facts, now=self.now, received_at=received_at).report.reason


@pytest.fixture(scope="module")
def case(tmp_path_factory):
    return Case(tmp_path_factory.mktemp("revocation") / "ca")


def test_a_stated_time_does_not_save_an_expired_certificate(case):
    backdated, old = case.sign(case.expired, 150), case.crl(151)
    assert case.judge(backdated, case.crl(0)) == UNPROVEN
    assert case.judge(backdated, old, embedded=[old]) == UNPROVEN
    listed = case.crl(160, revoked=170, signer=case.expired)
    assert case.judge(backdated, case.crl(0), listed) == REVOKED


def test_the_files_own_old_crl_does_not_prove_a_stated_time(case):
    backdated = case.sign(case.signer, 20)
    assert case.judge(backdated, embedded=[case.crl(21)]) == UNPROVEN
    assert case.judge(backdated) == UNKNOWN
    assert case.judge(backdated, case.crl(0)) == VALID


def test_a_crl_from_after_the_expiry_proves_nothing(case):
    stamped = case.sign(case.expired, 150, stamped=True)
    assert case.judge(stamped, case.crl(0)) == UNKNOWN
    assert case.judge(stamped, case.crl(0, keeps_expired=True)) == VALID
    assert case.judge(stamped, case.crl(0), case.crl(120)) == VALID
    assert case.judge(stamped, case.crl(0, revoked=140, signer=case.expired)) == VALID


def test_a_later_timestamp_or_the_ledger_proves_the_time_too(case):
    first, lists = case.sign(case.expired, 150), (case.crl(120), case.crl(0))
    assert case.judge(first, *lists) == UNPROVEN
    assert case.judge(first, *lists, received=140) == VALID
    assert case.judge(case.sign(case.expired, 149, stamped=True, pdf=first), *lists) == VALID


def test_any_authentic_revocation_wins(case):
    signed, current = case.sign(case.signer, 1), case.crl(0)
    listed = case.crl(15, revoked=16, signer=case.signer)
    assert case.judge(signed, current, listed) == REVOKED
    assert case.judge(signed, current, embedded=[listed]) == REVOKED
    assert case.judge(signed, current, case.drop_next_update(listed)) == REVOKED
    assert case.judge(signed, current, answers=(case.answer(15, revoked=16),)) == REVOKED


def test_a_hold_and_an_invalidity_date_count_at_the_proven_time(case):
    stamped, own = case.sign(case.signer, 10, stamped=True), {"signer": case.signer}
    hold = case.crl(11, revoked=12, more=[x509.CRLReason(x509.ReasonFlags.certificate_hold)], **own)
    assert case.judge(stamped, hold, case.crl(0)) == REVOKED
    assert case.judge(stamped, hold, case.crl(10.5), case.crl(0)) == VALID
    stolen = x509.InvalidityDate((case.now - 20 * DAY).replace(tzinfo=None))
    assert case.judge(stamped, case.crl(0, revoked=1, more=[stolen], **own)) == REVOKED


def test_an_expired_authority_proves_a_time_only_with_data_from_before_its_expiry(case):
    stamper = case.timestamper(case.now - 20 * DAY, until=case.now - 15 * DAY)
    stamped = sign_pdf(
        case.unsigned, *case.signer, signed_at=case.now - 20 * DAY, timestamper=stamper
    )
    listed = case.crl(0, revoked=10, signer=case.signer)
    assert case.judge(stamped, listed) == UNKNOWN  # a CRL of that time is missing
    assert case.judge(stamped, listed, case.crl(18)) == VALID


def test_a_good_response_without_next_update_counts_for_a_short_time(case):
    signed = case.sign(case.signer, 0)
    assert case.judge(signed, answers=(case.answer(timedelta(hours=1) / DAY),)) == VALID
    assert case.judge(signed, answers=(case.answer(1),)) == UNKNOWN


def test_only_the_crls_in_use_stay_in_memory(case):
    signed, seen = case.sign(case.signer, 0), []
    gc.disable()  # a long-running process may not collect for hours
    try:
        for number in range(3):
            crl = case.crl(0, serials=range(1, 10_002 + number))
            material = replace(case.material, crls=(*case.material.crls, crl))
            seen.append(weakref.ref(get_path_validator(material)))
            assert [ref() is not None for ref in seen] == [False] * number + [True]
        before = len(revocation._PARSED_CRLS)
        facts = read_pdf_signatures(signed)
        for number in range(3):
            embedded = case.crl(0, serials=[number + 1]).public_bytes(Encoding.DER)
            PdfValidator(material).validate(structs.replace(facts, crls=(embedded,)), now=case.now)
        assert len(revocation._PARSED_CRLS) == before
    finally:
        gc.enable()
