"""Shortcuts give the same results as the full computation."""

from __future__ import annotations

import random
from collections import Counter

import pytest

from axis.envelope.base64 import decode_base64_chunks, decode_raw_base64
from axis.envelope.errors import NotBase64Error
from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.package import parse_package
from axis.envelope.prescan import prescan_package
from axis.envelope.skeleton import MIN_REPLACED_TEXT_BYTES, PackageSkeleton
from axis.envelope.tree import parse_tree
from axis.errors import AxisError
from axis.trust.second_verifier import compare_verifiers, verify_independently
from axis.trust.sign import sign_package
from axis.trust.values import SignatureShape
from axis.trust.verify import verify_package_signature, verify_with_canonical_data
from tests.support.signing import Office, package
from tests.trust.fuzz import mutate

LARGE = bytes(range(256)) * 64
MUTANTS = 400


def bodies(office: Office, shape: SignatureShape) -> list[bytes]:
    """Signed packages, whole and broken in many ways; the large texts mostly stay whole."""
    chance = random.Random(f"shortcuts {shape}")
    samples = [
        sign_package(package({"a": LARGE, "b": b"small", "c": LARGE[::-1]}), office.signer, shape),
        sign_package(package({"a": b"x"}), office.signer, shape),
    ]
    # Changed bytes with the same canonical form: whether a mutant is such depends on the new key.
    bodies = [*samples, *(b" >".join(sample.rsplit(b">", 1)) + b"\n" for sample in samples)]
    for _ in range(MUTANTS):
        whole = chance.choice(samples)
        texts = [
            (start, end)
            for start, end in prescan_package(whole).attachment_texts
            if end - start > 1000
        ]
        if texts and chance.random() < 0.8:  # break what stands around the large texts
            bones = whole
            for number, (start, end) in reversed(list(enumerate(texts))):
                bones = bones[:start] + b"TEXT%d" % number + bones[end:]
            broken = mutate(bones, chance)
            for number, (start, end) in enumerate(texts):
                broken = broken.replace(b"TEXT%d" % number, whole[start:end])
        else:
            broken = mutate(whole, chance)
        bodies.append(broken)
    return bodies


def outcome(action) -> tuple[object, ...]:
    try:
        return ("passed", action())
    except AxisError as error:
        return ("refused", error.code, error.place, dict(error.facts))


def test_a_skeleton_reads_as_the_whole_package(office: Office, shape: SignatureShape) -> None:
    met: Counter[str] = Counter()
    for body in bodies(office, shape):
        whole = outcome(lambda body=body: parse_package(body, DEFAULT_LIMITS).envelope)
        lean = outcome(lambda body=body: parse_package(body, DEFAULT_LIMITS, lean=True).envelope)
        assert lean == whole
        met["passed" if whole[0] == "passed" else str(whole[1])] += 1
    assert len(met) > 8
    assert met["passed"] > 10


def test_a_skeleton_is_verified_as_the_whole_package(office: Office, shape: SignatureShape) -> None:
    passed = 0
    for body in bodies(office, shape):
        try:
            scan = prescan_package(body)
            root = parse_tree(body)
        except AxisError:
            continue
        skeleton = PackageSkeleton(body, scan.attachment_texts)
        bones = parse_tree(skeleton.skeleton, whole=body)
        whole = outcome(lambda root=root: verify_package_signature(root))
        lean = outcome(lambda bones=bones, s=skeleton: verify_package_signature(bones, skeleton=s))
        assert lean == whole
        passed += whole[0] == "passed"
    assert passed > 3


def test_comparing_forms_is_reading_again(office: Office, shape: SignatureShape) -> None:
    agreed = 0
    for body in bodies(office, shape):
        try:
            skeleton = PackageSkeleton(body, prescan_package(body).attachment_texts)
            verified, forms = verify_with_canonical_data(
                parse_tree(skeleton.skeleton), skeleton=skeleton
            )
        except AxisError:
            continue
        short = outcome(lambda s=skeleton, v=verified, f=forms: compare_verifiers(s, v, f))
        long = outcome(lambda body=body, v=verified: verify_independently(body, v))
        assert short[0] == long[0]
        agreed += short[0] == "passed"
    assert agreed > 3


@pytest.mark.parametrize(
    ("shape", "part"),
    [
        (shape, part)
        for shape in SignatureShape
        for part in ("covered", "signed_info", "value", "digest", "contents")
        # The whole shape covers attachments by the digest of the document.
        if (shape, part) != (SignatureShape.WHOLE, "contents")
    ],
)
def test_the_second_verifier_contradicts_a_wrong_first_verification(
    office: Office, shape: SignatureShape, part: str
) -> None:
    """Whatever the first found, the second finds by itself; one that is fooled is not believed."""
    from msgspec.structs import replace

    body = sign_package(package(), office.signer, shape)
    skeleton = PackageSkeleton(body, prescan_package(body).attachment_texts)
    verified, forms = verify_with_canonical_data(parse_tree(skeleton.skeleton), skeleton=skeleton)
    compare_verifiers(skeleton, verified, forms)
    wrong = {"other": b""} if part == "contents" else getattr(forms, part) + b"x"
    with pytest.raises(AxisError) as caught:
        compare_verifiers(skeleton, verified, replace(forms, **{part: wrong}))
    assert caught.value.code == "signature.verifiers-disagree"


def test_plain_base64_is_decoded_as_any_other() -> None:
    chance = random.Random("plain")
    met: Counter[bool] = Counter()
    for _ in range(3000):
        text = "".join(chance.choices("ABab09+/= \n", k=chance.randrange(40)))
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr("axis.envelope.base64.DECODE_CHUNK_CHARS", chance.choice((4, 8, 1 << 20)))
            try:
                expected = b"".join(decode_base64_chunks(text))
            except NotBase64Error:
                with pytest.raises(NotBase64Error):
                    list(decode_raw_base64(memoryview(text.encode())))
                met[False] += 1
            else:
                assert b"".join(decode_raw_base64(memoryview(text.encode()))) == expected
                met[True] += 1
    assert min(met.values()) > 100


@pytest.mark.parametrize("strange", [b"&", b"]]>", b"\r", b"\t", b"\x00", b"-", "ộ".encode()])
def test_a_text_with_anything_strange_in_it_stays_where_it_is(strange: bytes) -> None:
    text = b"AAAA" * MIN_REPLACED_TEXT_BYTES
    body = b"<a>" + text + strange + text + b"</a>"
    assert len(PackageSkeleton(body, [(3, len(body) - 4)])) == 0
    whole = b"<a>" + text + b"\n" + text + b"</a>"
    assert len(PackageSkeleton(whole, [(3, len(whole) - 4)])) == 1
    assert (
        len(PackageSkeleton(whole, [(4, len(whole) - 4)])) == 0
    )  # not all of what is between the tags
