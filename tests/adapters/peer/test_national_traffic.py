"""Seeded traffic crosses the VXP link in both directions with the same fields and files."""

from __future__ import annotations

import io
from collections.abc import Sequence

import pytest

from adapters.agent.unpack import extract_attachments
from axis.envelope.package import parse_package
from tests.adapters.peer.national import Province, province
from tests.support.documents import G22, H41
from tests.support.installation import SYSTEM_OF
from tests.support.rebuilding import rebuild
from tests.support.traffic import Letter, generate_story, read_fields, read_files

__all__ = ["province"]


def extract_files(body: bytes) -> list[tuple[str, bytes]]:
    """Return the files that the agent writes to an office's inbox."""
    envelope, files = parse_package(body).envelope, []
    extracted = {} if envelope.is_status else extract_attachments(body, envelope, {})
    for name, content in extracted.items():
        if callable(content):
            content(file := io.BytesIO())
        files.append((name, file.getvalue() if callable(content) else content))
    return files


async def exchange(province: Province, letters: Sequence[tuple[Letter, bool]]) -> None:
    """Send each letter, signed or not, and run the link until all of them have crossed."""
    axis, nation, outgoing = province.axis, province.nation, []
    expected = len(nation.copies) + len(letters)
    for letter, is_signed in letters:
        body = axis.sign(letter.sender, letter.body) if is_signed else letter.body
        if letter.sender == H41:
            outgoing.append(body)
        else:
            nation.post(body)
    for ticket in await axis.submit_all(outgoing, system=SYSTEM_OF[H41]):
        assert (await axis.verdict(ticket.package_id)).refusal is None
    for _ in letters:
        await province.run_link()
        assert province.list_held() == []
        if len(nation.copies) >= expected and not nation.list_unconfirmed():
            break
    assert len(nation.copies) == expected


@pytest.mark.parametrize(
    ("library", "stories"),
    [("imitation", 16), pytest.param("real", 250, marks=pytest.mark.system)],
)
async def test_seeded_packages_arrive_with_the_same_fields_and_files(
    province, request, library: str, stories: int
):
    nation = province.nation
    nation.rewrite = rebuild if library == "imitation" else request.getfixturevalue("real_rebuild")
    province.allow_weak(SYSTEM_OF[H41])
    # Sixteen seeds combine the four later kinds with both directions, signed and unsigned.
    offices = [(G22, H41) if seed & 4 else (H41, G22) for seed in range(stories)]
    pairs = [generate_story(seed, *each) for seed, each in enumerate(offices)]
    for step in (0, 1):
        await exchange(province, [(pair[step], bool(seed & 8)) for seed, pair in enumerate(pairs)])

    assert {copy.status for copy in nation.select(to=H41)} == {"done"}
    deliveries = province.list_deliveries(H41)
    assert {state for _, state in deliveries} == {"routed", "recalled"}
    arrived = {
        H41: [province.axis.bodies.read(digest) for digest, _ in deliveries],
        G22: [copy.body for copy in nation.select(to=G22)],
    }
    for office, read in ((H41, extract_files), (G22, read_files)):
        sent = [letter for pair in pairs for letter in pair if letter.recipient == office]
        assert sorted(((read_fields(body), read(body)) for body in arrived[office]), key=repr) == (
            sorted(((read_fields(letter.body), letter.files) for letter in sent), key=repr)
        )
