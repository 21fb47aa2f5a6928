"""Signature wrapping: the signed part is moved, and a forged one takes its place.

Each part of a package, and its signature, is put wherever another one may stand; a seeded generator
combines places, copies and depths. For each one the package is refused by name, or everything that
can be read is what was signed.
"""

from __future__ import annotations

import copy
import random

import pytest
from lxml import etree

from axis.errors import AxisError, FaultCategory
from axis.trust.canonical import canonicalize_element
from axis.trust.sign import sign_package
from axis.trust.values import SignatureShape
from axis.trust.verify import verify_package_signature
from tests.support.signing import Office, Q, package, tree
from tests.support.signing import verdict as through_the_relay
from tests.trust.wrapping import ENVELOPE, EVIL, HEADER, SHAPES, Wrap, evil_first, part, take


def verdict(root: etree._Element) -> str:
    """Judge what arrives: the bytes are written and read again, as they travel."""
    arrived = tree(etree.tostring(root))
    try:
        verify_package_signature(arrived)
    except AxisError as error:
        return error.code if error.fault is FaultCategory.INPUT else f"{error.code} {error.fault}"
    return "passed"


@pytest.mark.parametrize(
    ("wrap", "expected"),
    [pytest.param(wrap, code, id=wrap.__name__ + str(i)) for i, (wrap, code) in enumerate(SHAPES)],
)
def test_a_wrapped_signature_is_refused(
    office: Office, shape: SignatureShape, wrap: Wrap, expected: str
) -> None:
    root = tree(sign_package(package(), office.signer, shape))
    wrap(root)
    assert verdict(root) == expected
    assert through_the_relay(etree.tostring(root)) != "passed"


def test_the_signature_may_stand_anywhere_in_the_header(
    office: Office, shape: SignatureShape
) -> None:
    for position in range(3):
        root = tree(sign_package(package(), office.signer, shape))
        signature = take(root)
        part(root, HEADER).insert(position, signature)
        assert verdict(root) == "passed"


def test_naive_readers_would_have_believed_the_forgeries(office: Office) -> None:
    """The negative control: the forged text is what a reader of the first envelope finds."""
    root = tree(sign_package(package(), office.signer))
    evil_first(root)
    name = root.findtext(f"{ENVELOPE}/{HEADER}/{{{Q}}}MessageHeader/{{{Q}}}From/{{{Q}}}OrganName")
    assert name == EVIL


def test_a_thousand_seeded_combinations_never_show_what_was_not_signed(
    office: Office, shape: SignatureShape, capsys: pytest.CaptureFixture[str]
) -> None:
    """Random moves of whole parts: what passes is, without its signature, what was signed."""
    signed = sign_package(package(), office.signer, shape)
    original = tree(signed)
    take(original)
    allowed = _readable(original, shape)
    counts: dict[str, int] = {}
    for seed in range(1000):
        chance = random.Random(seed)
        root = tree(signed)
        for _ in range(chance.randint(1, 3)):
            _shuffle(root, chance)
        got = verdict(root)
        counts[got] = counts.get(got, 0) + 1
        if got == "passed":
            take(root)
            envelope, contents = _readable(root, shape)
            assert envelope == allowed[0], f"seed {seed}"
            # Attachments may leave a manifest-shaped package; none may change.
            assert contents.items() <= allowed[1].items(), f"seed {seed}"
    with capsys.disabled():
        print(f"\nwrapping, {shape}: {dict(sorted(counts.items()))}")
    assert len(counts) > 3


def _readable(root: etree._Element, shape: SignatureShape) -> tuple[bytes, dict[str, str | None]]:
    """Return what a reader reads: the canonical form, and what stands apart from it."""
    if shape is SignatureShape.WHOLE:
        return canonicalize_element(root), {}
    contents = {
        attachment.findtext(f"{{{Q}}}ContentId", ""): attachment.findtext(
            f"{{{Q}}}ContentTransferEncoded"
        )
        for attachment in root.iter(f"{{{Q}}}Attachment")
    }
    return canonicalize_element(part(root, ENVELOPE)), contents


def _shuffle(root: etree._Element, chance: random.Random) -> None:
    """Copy, move, wrap or forge a random element."""
    elements = [element for element in root.iter() if element is not root]
    if not elements:
        return
    element, place = chance.choice(elements), chance.choice([root, *elements])
    action = chance.choice(("copy", "move", "wrap", "forge", "drop", "rename", "swap"))
    if place is element or element in place.iterancestors():
        return
    parent = element.getparent()
    assert parent is not None
    match action:
        case "copy":
            twin = copy.deepcopy(element)
            if chance.random() < 0.5:
                for organ_id in twin.iter(f"{{{Q}}}OrganId"):
                    organ_id.text = "X99"
            place.insert(chance.randint(0, len(place)), twin)
        case "move":
            place.insert(chance.randint(0, len(place)), element)
        case "wrap":
            wrapper = etree.Element(chance.choice(elements).tag)
            parent.replace(element, wrapper)
            wrapper.append(element)
        case "forge":
            element.text = EVIL
        case "drop":
            parent.remove(element)
        case "rename":
            element.tag = chance.choice(elements).tag
        case "swap":
            parent.insert(0, element)
