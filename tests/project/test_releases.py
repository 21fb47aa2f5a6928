"""Installations of earlier releases can be opened: nothing is lost, and deliveries continue."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tarfile
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa
from click.testing import CliRunner

import cli
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from adapters.tools.servers.postgresql import find_postgresql
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.ledger.note import parse_verifier_key
from axis.services.deliveries.mailbox import (
    confirm_delivery,
    fetch_delivery,
    list_pending_deliveries,
)
from axis.services.installation.key_files import read_key_file
from axis.services.ledger.rotation import find_retiring_key, rotate_ledger_key
from axis.settings import DatabaseSettings, NotarySettings, Settings
from axis.store.bodies import DiskBodyStore
from axis.store.engine import open_engine
from tests.project.surface import describe_json, read_snapshot

ARCHIVES = Path(__file__).with_name("releases")
#: The archive of each stored installation, and its folder in the archive.
INSTALLATIONS = [
    pytest.param(("11b8b0a", "."), id="11b8b0a-sqlite"),
    pytest.param(("11b8b0a-postgresql", "postgresql"), id="11b8b0a-postgresql"),
    pytest.param(("b09d604", "sqlite"), id="b09d604-sqlite"),
    pytest.param(("b09d604", "postgresql"), id="b09d604-postgresql"),
    pytest.param(("4e83cd5", "sqlite"), id="4e83cd5-sqlite"),
    pytest.param(("4e83cd5", "postgresql"), id="4e83cd5-postgresql"),
    pytest.param(("a0322d0", "sqlite"), id="a0322d0-sqlite"),
    pytest.param(("a0322d0", "postgresql"), id="a0322d0-postgresql"),
    pytest.param(("21511fd", "sqlite"), id="21511fd-sqlite"),
    pytest.param(("21511fd", "postgresql"), id="21511fd-postgresql"),
    pytest.param(("ff58e70", "sqlite"), id="ff58e70-sqlite"),
    pytest.param(("ff58e70", "postgresql"), id="ff58e70-postgresql"),
]
PRESERVED = (
    "select id, system_id, digest, accepted, document_id, sign from package order by id",
    "select id, package_id, address, office_id, system_id, state from delivery order by id",
    "select log, leaf_index, leaf from ledger_entry order by log, leaf_index",
)
WITHOUT_RECIPIENT = """
select d.id from delivery d join package p on p.id = d.package_id
left join document_link l on l.package_id = p.id and l.is_part
where p.kind <> 'status' and not exists (
  select 1 from recipient r
  where r.document_id = coalesce(l.document_id, p.id) and r.office_id = d.office_id
)"""


class StoredInstallation:
    """An unpacked installation that has not been upgraded yet."""

    def __init__(self, folder, url):
        self.folder, self.home, self.url = folder, folder / "home", url
        self.engine = open_engine(url)

    def query(self, statement):
        with self.engine.connect() as connection:
            return [tuple(row) for row in connection.execute(sa.text(statement))]

    def run(self, *words, exit_codes=(0,)):
        """Run a command as the operator would, and return its standard output."""
        env = {name: None for name in os.environ if name.startswith("AXIS")}
        env |= {"AXIS_HOME": str(self.home), "AXIS_DATABASE_URL": self.url}
        result = CliRunner().invoke(cli.axis, words, env=env, catch_exceptions=False)
        assert result.exit_code in exit_codes, result.output
        return result.stdout


@pytest.fixture
def stored(request, tmp_path, time_machine):
    """A stored installation one day after it was written, because its certificates expire."""
    release, name = request.param
    with tarfile.open(ARCHIVES / f"release-{release}.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # absent in 3.11.2
        archive.extractall(tmp_path)
        written = datetime.fromtimestamp(max(member.mtime for member in archive), UTC)
    time_machine.move_to(written + timedelta(days=1))
    folder = tmp_path / name
    url = f"sqlite:///{folder / 'home' / 'axis.db'}"
    if name == "postgresql":
        url = request.getfixturevalue("postgresql_url")
        psql = shutil.which("psql", path=find_postgresql())
        # A psql from before August 2025 does not know these commands.
        dump = re.sub(rb"(?m)^\\(un)?restrict .*", b"", (folder / "axis.sql").read_bytes())
        load = [psql, "-X", "-q", "-v", "ON_ERROR_STOP=1", url]
        subprocess.run(load, input=dump, check=True, capture_output=True)
        url = url.replace("postgresql://", "postgresql+psycopg://", 1)
    installation = StoredInstallation(folder, url)
    yield installation
    installation.engine.dispose()


@pytest.mark.parametrize("stored", INSTALLATIONS, indirect=True)
def test_an_installation_of_an_earlier_release_is_upgraded_without_loss(stored):
    before = [stored.query(query) for query in PRESERVED]
    assert all(before)
    stored.run("db", "upgrade")
    stored.run("db", "check")
    assert [stored.query(query) for query in PRESERVED] == before
    stored.run("ledger", "verify")
    assert not stored.query(WITHOUT_RECIPIENT)

    sealer = EntrySealer(read_key_file(stored.home / "salt.key"))
    bodies = DiskBodyStore(stored.home / "bodies")
    receivers = stored.query("select distinct system_id from delivery where state = 'routed'")
    assert receivers
    for (system_id,) in receivers:
        for row in list_pending_deliveries(stored.engine, system_id):
            delivery = row.delivery
            step = {"delivery_id": delivery.id, "system_id": system_id}
            step["now"] = delivery.fetched_at or delivery.routed_at
            _, body = fetch_delivery(stored.engine, bodies, sealer, **step)
            assert len(body) == row.size_bytes
            confirm_delivery(stored.engine, sealer, **step)
    assert stored.query("select count(*) from delivery where state = 'routed'") == [(0,)]
    ((sign,),) = stored.query("select min(sign) from package where accepted and kind = 'document'")
    assert sign in stored.run("trace", sign)

    evidence = str(stored.folder / "evidence.zip")
    stored.run("evidence", "make", sign, "--output", evidence, "--why", "upgrade")
    key = stored.run("ledger", "key").strip()
    assert sign in stored.run("evidence", "verify", evidence, "--key", key)


def test_every_archive_is_tested():
    archives = {f"release-{case.values[0][0]}.tar.xz" for case in INSTALLATIONS}
    assert archives == {path.name for path in ARCHIVES.glob("*.tar.xz")}


@pytest.mark.parametrize("stored", [INSTALLATIONS[1], *INSTALLATIONS[2::2]], indirect=True)
def test_the_spool_of_an_earlier_agent_can_be_read(stored):
    with AgentSpool(stored.folder / "agent" / ".agent" / "spool.db") as spool:
        assert spool.check_integrity() == "ok"
        for kind in (SendJob, SpooledDelivery):
            assert len(spool.list_all(kind)) == sum(spool.count_by_state(kind).values()) > 0


@pytest.mark.parametrize("stored", INSTALLATIONS[2:3], indirect=True)
def test_the_json_output_of_commands_keeps_its_fields(stored):
    stored.run("db", "upgrade")
    recorded = {line for line in read_snapshot() if line.startswith("json ")}
    current = set()
    for command in {line.removeprefix("json ").partition(": ")[0] for line in recorded}:
        output = stored.run(*command.split(), "--json", exit_codes=(0, 1))
        current.update(describe_json(command, output))
    assert recorded
    assert recorded - current == set()


@pytest.mark.parametrize("is_lost", [False, True])
@pytest.mark.parametrize("stored", INSTALLATIONS[4:5], indirect=True)
def test_the_ledger_of_an_earlier_release_continues_under_a_new_key(stored, is_lost):
    stored.run("db", "upgrade")
    ((sign,),) = stored.query("select min(sign) from package where accepted and kind = 'document'")
    before, after = (str(stored.folder / name) for name in ("before.zip", "after.zip"))
    stored.run("evidence", "make", sign, "--output", before, "--why", "test")
    old = stored.run("ledger", "key").strip()
    audits = [str(stored.folder / f"audit-{name}.zip") for name in ("before", "after")]
    export = "audit", "export", "--until", "2030", "--why", "test"
    stored.run("notary", "--once")
    stored.run(*export, audits[0])
    notary = NotarySettings(origin=parse_verifier_key(old).name.rpartition("/")[0])
    settings = Settings(
        home=str(stored.home), database=DatabaseSettings(url=stored.url), notary=notary
    )
    if is_lost:
        (stored.home / "notary.key").unlink()
    retiring = find_retiring_key(stored.engine, settings, parse_verifier_key(old), is_lost=is_lost)
    options = {"is_lost": is_lost, "overlap": timedelta(days=1), "now": datetime.now(UTC)}
    sealer = EntrySealer(read_key_file(stored.home / "salt.key"))
    rotate_ledger_key(stored.engine, settings, sealer, retiring, **options)
    stored.run("ledger", "verify")
    stored.run("evidence", "make", sign, "--output", after, "--why", "test")
    (new := stored.folder / "new.key").write_text(stored.run("ledger", "key"), "utf-8")
    for file, key in ((before, old), (before, str(new)), (after, str(new))):
        assert sign in stored.run("evidence", "verify", file, "--key", key)
    with pytest.raises(AxisError) if is_lost else nullcontext():
        stored.run("evidence", "verify", after, "--key", old)
    stored.run("notary", "--once")
    stored.run(*export, audits[1])
    stored.run("audit", "verify", *audits, "--key", str(new))
    with pytest.raises(AxisError, match=r"^audit\.other-key") if is_lost else nullcontext():
        stored.run("audit", "verify", audits[1], "--key", old)
