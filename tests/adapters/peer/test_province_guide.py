"""Follow the guide "Connect a province" from an empty database to the first documents."""

import asyncio
import re
import shlex
from contextlib import chdir
from datetime import UTC, datetime
from pathlib import Path

from axis.envelope.values import StatusCode
from axis.services.installation.resources import open_body_store, open_sealer
from axis.settings import AmqpSettings, DatabaseSettings, Settings
from tests.adapters.peer.national import Province
from tests.support.commands import call
from tests.support.documents import G22, H41, document, package, status
from tests.support.installation import Installation
from tests.support.national_axis import SECRET, SYSTEM, NationalAxis
from tests.support.paths import CHECKOUT
from tests.system.manual.pages import blocks

GUIDE = CHECKOUT / "docs/operate/province.md"


def follow(axis, block, url):
    with chdir(axis.settings.home):
        if found := re.search(r"cat > (\S+) <<'END_OF_FILE'\n(.*)END_OF_FILE", block, re.DOTALL):
            Path(found[1]).write_text(found[2])
        block = block.replace("https://vxp.example.vn", url).replace("id h41", f"id {SYSTEM}")
        block = block.replace("$(date -d '+1 year' +%F)", f"{datetime.now(UTC).year + 1}-12-31")
        results = [call(axis, *shlex.split(line)) for line in re.findall(r"(?m)^axis (.*)", block)]
    assert [result.output for result in results if result.exit_code] == []
    return "".join(result.stdout for result in results)


def test_both_languages_have_the_same_commands():
    assert blocks(GUIDE) == blocks(CHECKOUT / "docs/vi/ket-noi-tinh.md")


async def test_the_guide_leads_to_a_document_in_each_direction(
    postgresql_engine, amqp_url, tmp_path
):
    settings = Settings(
        home=str(tmp_path),
        database=DatabaseSettings(url=postgresql_engine.url.render_as_string(hide_password=False)),
        amqp=AmqpSettings(url=amqp_url),
    )
    axis = Installation(settings, postgresql_engine, None, None, {})
    first, second, third = blocks(GUIDE)
    (tmp_path / "vdxp.secret").write_text(SECRET)
    with NationalAxis({H41}, [{"code": G22, "name": "Văn phòng Chính phủ"}]) as nation:
        await asyncio.to_thread(follow, axis, f"axis init\n{first}{second}", nation.url)
        axis.bodies, axis.sealer = open_body_store(settings), open_sealer(settings)
        async with axis.running():
            nation.post(package(document(7816)))
            letter = package(document(1, sender=H41, to=(G22,)))
            await axis.verdict((await axis.submit(letter, system="eoffice")).package_id)
            await Province(axis, nation).run_link()
        assert "7816" in await asyncio.to_thread(follow, axis, third, nation.url)
        assert [copy.original for copy in nation.select(to=G22)] == [letter]

    old = status(StatusCode.REGISTERED, document(2, sender=H41), reporter=H41, target=H41)
    async with axis.running():
        assert (await axis.verdict((await axis.submit(old, system="eoffice")).package_id)).accepted
