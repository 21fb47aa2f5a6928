"""Auditors download every log of the ledger from the console."""

from __future__ import annotations

import io
import zipfile
from pathlib import Path

import pytest

from adapters.console import ledger
from axis.services.recovery.stop import record_restore
from axis.workers.notary.process import sequence_pending_entries
from tests.adapters.console.troubles import FOREIGN_ACCOUNT, FOREIGN_SYSTEM, Troubles
from tests.support.admin_console import AdminConsole
from tests.support.documents import H14, H41
from tests.support.restorable_axis import state_gap


def unpack(content: bytes) -> dict[str, bytes]:
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def test_an_auditor_downloads_and_verifies_the_logs_before_and_after_a_gap(
    own_troubles: Troubles, tmp_path: Path
) -> None:
    axis, run = own_troubles.world.axis, own_troubles.run
    record_restore(axis.engine, axis.settings, is_proven=False, now=own_troubles.world.now)
    state_gap(axis)
    sequence_pending_entries(axis.engine, axis.settings)
    console = AdminConsole(axis, None, own_troubles.users["auditor"].app)
    auditor = console.sign_in("later", "auditor", province=H41)  # a restore ends all sessions
    rows = auditor.get("/ledger").find("//section[@aria-labelledby='logs']//tbody/tr")
    logs = [row.findtext("th") for row in rows]
    assert int(logs[0]) == int(logs[1]) + 100
    kept, key, copy = files = [tmp_path / name for name in ("kept", "key", "copy.zip")]
    for log, row in zip(logs, rows, strict=True):
        for file, link in zip(files, row.xpath(".//a/@href"), strict=True):
            file.write_bytes(auditor.request("GET", link.removeprefix("/console")).content)
        source = ("--source", str(copy), "--key", str(key))
        (verdict,) = run("ledger", "verify", *source)
        assert (verdict["entries"], verdict["gaps"]) == (int(row.findtext("td")), [int(logs[0])])
        assert run("ledger", "consistency", str(kept), *source)[0]["consistent"]

        folder, packed = tmp_path / log, tmp_path / f"{log}.zip"
        for output in (folder, packed):
            run("ledger", "export", "--log", log, "--output", str(output))
        paths = filter(Path.is_file, folder.rglob("*"))
        exported = {str(path.relative_to(folder)): path.read_bytes() for path in paths}
        assert f"gap-{logs[0]}.tlog-proof" in exported
        assert unpack(copy.read_bytes()) == unpack(packed.read_bytes()) == exported
    copy.write_bytes(auditor.get("/ledger/copy").content)
    assert run("ledger", "verify", *source)[0]["other_logs"] == [int(logs[1])]
    assert run("ledger", "verify", *source, "--log", logs[1])[0]["good"]


def test_the_copy_tells_a_provincial_auditor_no_names_or_ids(troubles: Troubles) -> None:
    files = unpack(troubles.users["auditor"].get("/ledger/copy").content)
    entries = b"".join(content for name, content in files.items() if "entries" in name)
    package = troubles.world.package(troubles.packages["foreign"])
    assert b"SubmissionAcceptance" in entries
    for value in (H14, FOREIGN_SYSTEM, FOREIGN_ACCOUNT, package.id, package.sign):
        assert str(value).encode() not in entries


def test_only_auditors_get_the_copy(troubles: Troubles) -> None:
    for user in (troubles.users["national"], troubles.users["registrar"]):
        assert user.get("/ledger/copy").codes == ["signin.forbidden"]
        assert not user.get("/ledger").find("//a[contains(@href, '/ledger/copy')]")
        assert user.get("/ledger/checkpoint").status == user.get("/ledger/key").status == 200


def test_a_log_beyond_a_limit_is_refused(
    troubles: Troubles, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ledger, "MAX_COPY_ENTRIES", -1)
    assert troubles.users["auditor"].get("/ledger/copy").codes == ["download.ledger-too-large"]


def test_an_unknown_log_is_refused(troubles: Troubles) -> None:
    for name in ("checkpoint", "key", "copy"):
        page = troubles.users["auditor"].get(f"/ledger/{name}?log=1999")
        assert page.codes == ["ledger.no-checkpoint"]
