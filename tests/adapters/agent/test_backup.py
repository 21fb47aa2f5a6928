"""The mailbox backs itself up, and a restore loses nothing silently and repeats nothing."""

import errno
import hashlib
import json
import random
import shutil
import threading
import unicodedata
import zipfile
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import pytest

from adapters.agent import backup, catch_up, daily_backup, enrollment, folders
from adapters.agent.doctor import run_agent_checks
from adapters.agent.errors import ApprovalPendingError
from adapters.agent.register import DocumentRegister
from adapters.agent.restore import find_restore_notice, restore_backup, restore_mailbox
from adapters.agent.settings import AgentVxpSettings, load_agent_settings
from adapters.agent.spool import SpooledDelivery
from adapters.client import flows
from adapters.client.exchange import ClientRequest
from axis.envelope.values import BusinessType
from axis.errors import AxisError
from tests.adapters.agent import exchanges
from tests.adapters.agent.commands import UNSERVED, bundle_of, call, listed
from tests.adapters.agent.exchanges import build_change, report, send_all, sign, submit
from tests.adapters.agent.web.test_mistakes import agent, clerk, enter_paper, now, receive
from tests.support.agent import FORM, Office, jobs, open_office, states
from tests.support.documents import G22, H41, document
from tests.support.mailbox import (
    PDF,
    QUICK,
    get_error,
    open_mailbox,
    serve_offline,
    sign_in,
    wait_for,
)

__all__ = ["agent", "clerk"]

PASSWORD = "mật khẩu của xã Hòa An"


def run(*words):
    result = call(None, "agent", *map(str, words))
    return getattr(result.exception, "code", None) or json.loads(result.stdout)


def save(home: Path, password: str | None = None) -> Path:
    file = home.with_name(f"{home.name}.zip")
    places, settings = folders.AgentFolders(home), load_agent_settings(home)
    file.write_bytes(b"".join(backup.iter_backup(places, settings, password)))
    return file


def lose_and_restore(home: Path, file: Path):
    """Delete everything but the enrollment, and restore a backup."""
    for name in (".agent", "inbox", "outbox", "sent", "rejected"):
        shutil.rmtree(home / name)
    return run("restore", file, "--folder", home, "--json")


def repack(file: Path, rename) -> Path:
    with zipfile.ZipFile(file) as source, zipfile.ZipFile(f"{file}.zip", "w") as target:
        for name in filter(rename, source.namelist()):
            target.writestr(rename(name), source.read(name))
    return Path(f"{file}.zip")


def list_problems(clerk) -> list[str]:
    return clerk.page("/incoming").xpath("//@data-problem")


def list_sent(world, system: str) -> list[str]:
    with world.client(system) as client:
        return [each.sha256 for each in client.sent()]


def settle(office: Office, count: int) -> None:
    office.take(until=lambda: states(office) == ["done"] * count)
    send_all(office)


def describe(office: Office):
    """Return the documents in the folders, and the registers without numbers and read marks."""
    files = {
        (path.relative_to(office.home), hashlib.sha256(path.read_bytes()).hexdigest())
        for path in office.home.glob("inbox/*/*")
        if path.suffix in (".pdf", ".edxml")
    }
    with office.agent.open_spool() as spool:
        statuses = {
            entry.id: [(s.code, s.comment) for s in DocumentRegister(spool).list_statuses(entry.id)]
            for entry in exchanges.list_entries(office)
        }
    return files, statuses


def test_the_released_function_still_says_whether_keys_were_restored(agent, tmp_path):
    (places := folders.AgentFolders(tmp_path / "new")).prepare()
    assert restore_backup(save(agent.places.home), places) is False


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.slow), 2])
def test_a_restore_brings_back_what_happened_later_and_sends_nothing_again(world, receiver, seed):
    chance, count, unfinished = random.Random(seed), 0, []
    steps = ["letter", "letter", "status", "status", "recall"]
    chance.shuffle(steps)
    steps.insert(chance.randrange(3), "backup")
    for step in ("first", *steps):
        if step == "backup":
            file = save(receiver.home)
        elif step == "status":
            folder, codes = chance.choice(unfinished)
            report(receiver, folder, next(codes))
        else:
            count += 1
            letter = document() if step == "first" else document(count)
            submit(
                world,
                sign(world, build_change(BusinessType.RECALL) if step == "recall" else letter),
            )
            (folder,) = exchanges.receive(receiver, count)
            if step == "recall":
                report(receiver, folder, "16")
            else:
                unfinished.append((folder, iter(["03", "05"])))
    before, sent = describe(receiver), list_sent(world, "nghean")
    if seed == 2:  # as version 1.0.0 wrote it
        file = repack(file, lambda name: name != "backup.json" and name)
    assert lose_and_restore(receiver.home, file)["office"] == H41
    settle(receiver, count)
    assert describe(receiver) == before
    assert list_sent(world, "nghean") == sent


def test_a_later_outgoing_letter_returns_with_its_statuses_and_is_not_sent_again(
    world, sender, receiver
):
    sender.drop("a.toml", FORM)
    sender.drop("a.pdf", PDF)
    file = save(sender.home)
    send_all(sender)
    report(receiver, *exchanges.receive(receiver, 1), "03")
    sent = list_sent(world, "vpcp")
    settle(sender, 2)
    lose_and_restore(sender.home, file)
    assert sender.names("rejected/khoi phuc") == ["a.pdf", "a.toml"]
    settle(sender, 2)
    (entry,) = exchanges.list_entries(sender, "out")
    with sender.agent.open_spool() as spool:
        assert [s.code for s in DocumentRegister(spool).list_statuses(entry.id)] == ["01", "03"]
    assert (entry.summary.sign, list_sent(world, "vpcp")) == ("7816/VPCP-TTĐT", sent)
    assert len(sender.names("sent")) == 1


def test_a_later_outgoing_letter_returns_with_inline_and_detached_attachments(world, tmp_path):
    office = open_office(tmp_path / "office", world, G22, "vpcp", apart_bytes=10_000)
    file, files = save(office.home), {"a.pdf": PDF, "a.csv": b"1,2\n" * 5000}
    for name, content in (files | {"a.toml": FORM}).items():
        office.drop(name, content)
    send_all(office)
    assert [len(job.parts) for job in jobs(office)] == [1]
    lose_and_restore(office.home, file)
    send_all(office)
    assert {path.name: path.read_bytes() for path in office.only("sent").glob("a.*")} == files


def test_documents_in_a_folder_of_the_staff_are_restored_without_its_other_files(world, receiver):
    submit(world, sign(world, document()))
    (folder,) = exchanges.receive(receiver, 1)
    (own := receiver.home / "lưu trữ/2026").mkdir(parents=True)
    (own / "office.key").touch()
    folder = folder.rename(own / "đê điều")
    before, file = {path: path.read_bytes() for path in folder.iterdir()}, save(receiver.home)
    shutil.rmtree(own.parent)
    lose_and_restore(receiver.home, file)
    settle(receiver, 1)
    assert {path: path.read_bytes() for path in own.rglob("*.*")} == before
    assert receiver.names("inbox") == []


@pytest.mark.parametrize("name", ["keys", "trust/anchors", ".agent", "../other", "."])
def test_a_backup_cannot_name_a_private_folder_as_the_staffs(agent, tmp_path, name):
    file = repack(save(agent.places.home), lambda each: each != "backup.json" and each)
    label = {"office": "H41", "made_at": now().isoformat(), "staff_folders": [name]}
    with zipfile.ZipFile(file, "a") as archive:
        archive.writestr("backup.json", json.dumps(label))
    assert run("restore", file, "--folder", tmp_path / "new") == "agent.backup-damaged"


@pytest.mark.slow
def test_a_status_that_was_unsigned_in_the_backup_is_sent_once(world, receiver):
    submit(world, sign(world, document()))
    exchanges.receive(receiver, 1)
    with serve_offline(receiver.home), sign_in(receiver.home) as clerk:
        clerk.post(f"{clerk.list('/incoming')[0]}/status", code="03").raise_for_status()
    file = save(receiver.home)
    send_all(receiver)
    sent = list_sent(world, "nghean")
    lose_and_restore(receiver.home, file)
    settle(receiver, 1)
    assert (len(jobs(receiver)), list_sent(world, "nghean")) == (2, sent)


def test_a_letter_that_arrives_during_the_backup_is_filed_once(world, receiver):
    submit(world, sign(world, document(1)))
    exchanges.receive(receiver, 1)
    chunks = backup.iter_backup(receiver.agent.places, receiver.agent.settings)
    first = next(chunks)  # the spool has been copied
    submit(world, sign(world, document(2)))
    exchanges.receive(receiver, 2)
    (file := receiver.home.with_name("a.zip")).write_bytes(first + b"".join(chunks))
    before = describe(receiver)
    lose_and_restore(receiver.home, file)
    settle(receiver, 2)
    assert describe(receiver) == before


def test_an_unreported_arrival_is_reported_and_not_offered_to_the_eoffice_again(world, tmp_path):
    vxp = AgentVxpSettings(listen="127.0.0.1:8041")  # the test does not serve it
    office = open_office(tmp_path / "office", world, H41, "nghean", vxp=vxp)
    file = save(office.home)
    submit(world, sign(world, document()))
    with world.client("nghean") as client:
        client.confirm(client.fetch(client.waiting().items[0]).delivery)
    lose_and_restore(office.home, file)
    office.take(until=lambda: states(office) == ["agreed"])
    with office.agent.open_receiver() as receiver:
        wait_for(lambda: receiver.settle() and states(office) == ["stored"])
    assert [job.name for job in jobs(office)] == ["01"]


def test_the_list_of_confirmed_deliveries_has_only_ones_own_in_pages(world, receiver):
    def read(system="nghean", **query):
        headers = {"authorization": f"Bearer {world.tokens[system]}"}
        return httpx.get(f"{world.url}/v1/mailbox/confirmed", params=query, headers=headers).json()

    sent = [str(submit(world, sign(world, document(n))).package_id) for n in (1, 2)]
    exchanges.receive(receiver, 2)
    submit(world, sign(world, document(3)))
    first = read(since="1990-01-01", limit=1)
    second = read(since="1990-01-01", limit=1, cursor=first["cursor"])
    assert [page["items"][0]["package_id"] for page in (first, second)] == sent
    assert (first["more"], second["more"]) == (True, False)
    assert read("khac", since="2020-01-01")["items"] == read(since="9999-12-31")["items"] == []
    assert read(since="yesterday")["code"] == "http.parameter"


def test_an_axis_without_the_list_leaves_a_warning(world, receiver, monkeypatch):
    def ask_for_an_unknown_route(*_):
        yield ClientRequest(method="GET", path="/v1/mailbox/unknown")

    monkeypatch.setattr(flows, "list_confirmed_deliveries", ask_for_an_unknown_route)
    lose_and_restore(receiver.home, save(receiver.home))
    submit(world, sign(world, document()))
    exchanges.receive(receiver, 1)
    with receiver.agent.open_spool() as spool:
        assert find_restore_notice(spool).code == "agent.restored-partly"


def test_a_restore_without_keys_keeps_its_settings_and_its_office(world, config, tmp_path):
    def enroll(home):
        bundle = enrollment.read_bundle(bundle_of(world, config, tmp_path))
        with pytest.raises(ApprovalPendingError) as waits:
            enrollment.enroll_office(home, bundle)
        fingerprint = str(waits.value.facts["fingerprint"])
        key = next(row["id"] for row in listed(config) if row["fingerprint"] == fingerprint)
        words = "--authority", str(world.anchors), "--fingerprint", fingerprint
        assert call(config, "enrollment", "approve", key, *words).exit_code == 0
        enrollment.enroll_office(home, bundle)
        shutil.copytree(world.anchors / "crls", home / "trust/crls", dirs_exist_ok=True)
        (tmp_path / f"{UNSERVED}.toml").unlink()
        url, token = f"{world.url}/v1/me", (home / "keys/token").read_text()
        # The gateway caches the tokens for a moment.
        wait_for(
            lambda: httpx.get(url, headers={"authorization": f"Bearer {token}"}).is_success, 20
        )
        return Office(home=home, world=world)

    old, new = enroll(tmp_path / "old"), tmp_path / "new"
    with (old.home / "agent.toml").open("a") as settings:
        settings.write('weak = []\nretry_first_s = 0.05\nproxy = "none"\n')
    file = save(old.home)
    submit(world, sign(world, document(to=(UNSERVED,))))
    exchanges.receive(old, 1)
    assert run("restore", file, "--folder", new, "--json")["keys"] is False
    other = enrollment.AgentEnrollmentBundle(url=world.url, office=G22, code="x", log_key="")
    with pytest.raises(AxisError) as refused:
        enrollment.enroll_office(new, other)
    assert refused.value.code == "agent.restore-other-office"
    settle(office := enroll(new), 1)
    assert describe(office) == describe(old)
    assert (office.agent.settings.weak, office.agent.settings.proxy) == ((), "")


@pytest.mark.parametrize("is_recorded", [True, False])
def test_a_restore_under_another_system_is_reported(world, sender, is_recorded):
    if not is_recorded:  # as in version 1.0.0, where only a sent package reveals the system
        sender.drop("a.edxml", sign(world, document()))
    send_all(sender)
    with sender.agent.open_spool() as spool:
        if not is_recorded:
            spool.set_value(catch_up.SYSTEM_KEY, None)
    file = save(sender.home)
    for system in ("vpcp", "khac"):
        lose_and_restore(sender.home, file)
        (sender.home / sender.agent.settings.token_file).write_text(world.tokens[system])
        send_all(sender)
        with serve_offline(sender.home), sign_in(sender.home) as clerk:
            assert ("agent.restored-other-system" in list_problems(clerk)) == (system == "khac")


def test_a_token_that_the_axis_does_not_know_is_not_shown_as_an_outage(world, tmp_path):
    office = open_office(tmp_path / "office", world, H41, "nghean", **QUICK)
    (office.home / office.agent.settings.token_file).write_text("axt_lost")
    with open_mailbox(office.home) as clerk:
        wait_for(lambda: "access.denied" in list_problems(clerk))
        page = clerk.page("/incoming")
    assert not page.xpath("//*[@id='outage']")
    assert AxisError("agent.access-denied").refusal.hint("vi") in page.text_content()


def test_mistakes_in_a_restore_get_their_next_step(agent, tmp_path):
    file, new = save(agent.places.home, PASSWORD), tmp_path / "new"
    assert run("restore", file, "--folder", file / "x") == "agent.folder-unusable"
    said = call(None, "agent", "restore", str(file), "--folder", str(new)).stderr
    assert AxisError("agent.restore-has-keys").refusal.hint("en") in said
    assert run("list", "--folder", new) == "agent.not-enrolled"
    assert next(run_agent_checks(new)).text.startswith("agent.not-enrolled")


@pytest.mark.parametrize("has_label", [True, False])
def test_another_offices_folder_is_refused_and_left_alone(agent, clerk, tmp_path, has_label):
    enter_paper(clerk, "paper-out", sign="1/UBND").raise_for_status()
    with (agent.places.home / "agent.toml").open("a") as settings:
        settings.write("weak = []\n")
    file = repack(save(agent.places.home), lambda n: (has_label or n != "backup.json") and n)
    (other := tmp_path / "other").mkdir()
    settings = 'url = "https://axis.invalid"\noffice = "H14"\n'
    (other / "agent.toml").write_text(settings)
    assert run("restore", file, "--folder", other) == "agent.restore-other-office"
    assert [path.name for path in other.rglob("*.*") if path.is_file()] == ["agent.toml"]
    (other / "agent.toml").write_text(f'{settings}former = ["H41"]\n')
    assert run("restore", file, "--folder", other, "--json")["office"] == "H41"
    found = load_agent_settings(other)
    assert (found.office, found.weak) == ("H14", () if has_label else None)


@pytest.mark.parametrize("root", ["sao lưu/", "a/b/", "a\\"])
def test_a_backup_that_was_packed_again_is_restored_and_marked(agent, tmp_path, monkeypatch, root):
    key, marked = receive(agent).rpartition("/")[2], []
    agent.places.outbox.joinpath("b.pdf").write_bytes(PDF)
    file = repack(save(agent.places.home), lambda name: root + name.replace("/", root[-1]))
    monkeypatch.setattr(
        "adapters.agent.restore.mark_as_downloaded", marked.append
    )  # it acts only on Windows
    (places := folders.AgentFolders(tmp_path / "new")).prepare()
    restored = restore_mailbox(file, places)
    assert [each.code for each in restored.notices] == ["agent.restored", "agent.restored-unsent"]
    assert (places.inbox / key / "a.pdf").read_bytes() == PDF
    assert places.inbox / key / "a.pdf" in marked


@pytest.mark.parametrize(
    ("made", "typed"), [("NFC", "NFD"), pytest.param("NFD", "NFC", marks=pytest.mark.slow)]
)
def test_a_password_works_from_any_keyboard(agent, tmp_path, monkeypatch, made, typed):
    with monkeypatch.context() as patch:
        patch.setattr(backup, "normalize", lambda _, text: text)  # as in version 1.0.0
        file = save(agent.places.home, unicodedata.normalize(made, PASSWORD))
    (password := tmp_path / "password").write_text(unicodedata.normalize(typed, PASSWORD), "utf-8")
    words = "--folder", tmp_path / "new", "--password-file", password, "--json"
    assert run("restore", file, *words)["keys"] is True


def test_no_number_is_issued_after_a_restore_until_the_clerk_states_it(tmp_path):
    home, year = tmp_path / "agent", now().year
    with serve_offline(home) as agent, sign_in(home) as clerk:
        first, second, third = (receive(agent) for _ in range(3))
        late = receive(agent, at=now().replace(year=year - 1, day=1))
        clerk.post(f"{first}/status", code="03", number="40")
        file = save(home)
    lose_and_restore(home, file)
    with serve_offline(home) as agent, sign_in(home) as clerk:
        assert "agent.restored" in list_problems(clerk)
        assert clerk.page("/compose").xpath("//*[@name='sign']/@placeholder") == [""]
        assert get_error(enter_paper(clerk)) == "agent.numbers-unknown"
        assert clerk.page(second).xpath("//*[@name='number']/@placeholder") == [""]
        for typed in ("", "41"):
            response = clerk.post(f"{second}/status", code="03", number=typed)
            assert get_error(response) == "agent.numbers-unknown"
        with agent.open_spool() as spool:
            key = third.rpartition("/")[2]
            about = {
                "reporter": "H41",
                "to": "H14.1",
                "sign": "1",
                "date": None,
                "document_id": key,
            }
            spool.put(SpooledDelivery(id=key, state="done", target=key, about=about))
        run("status", key, "03", "--folder", home, "--json")
        stated = {"year": str(year), "incoming": "45", "outgoing": "x"}
        assert get_error(clerk.post("/registers/numbers", **stated)) == "agent.next-number-invalid"
        clerk.post("/registers/numbers", **stated | {"outgoing": "17"})
        assert "agent.restored" not in list_problems(clerk)
        assert "17/" in clerk.page("/compose").xpath("string(//*[@name='sign']/@placeholder)")
        assert get_error(clerk.post(f"{late}/status", code="03")) == "agent.numbers-unknown"
        clerk.post(f"{second}/status", code="03")
        assert clerk.page(third).xpath("//*[@id='no-number']")
        lost = {"number": "42", "seen": "0"}
        assert get_error(clerk.post(f"{third}/correct", **lost)) == "agent.number-unexpected"
        clerk.post(f"{third}/correct", **lost, confirmed_number="42")
        numbers = [clerk.page(p).xpath("//*[@name='number']/@value") for p in (second, third)]
        assert numbers == [["45"], ["42"]]
    lose_and_restore(home, save(home))  # the clerk's statement does not outlast a restore
    with serve_offline(home), sign_in(home) as clerk:
        assert get_error(enter_paper(clerk)) == "agent.numbers-unknown"


def back_up(agent, at: datetime) -> str | None:
    with agent.open_spool() as spool:
        daily_backup.back_up_if_due(agent, spool, at, threading.Event())
        return getattr(daily_backup.find_backup_problem(agent, spool, at), "code", None)


def test_the_daily_backup_keeps_seven_days_and_warns_when_it_fails(
    agent, clerk, tmp_path, monkeypatch
):
    def fill_the_disk(*_, **__):
        yield b"PK"
        raise OSError(errno.ENOSPC, "No space left on device")

    disk, start = tmp_path / "usb", datetime(2020, 1, 1, 1, tzinfo=UTC)
    assert list_problems(clerk) == ["agent.backup-unset"]
    for wrong in (str(disk), "x" * 5000, "a\0b"):
        assert get_error(clerk.post("/backup/folder", folder=wrong)) == "agent.backup-folder"
    assert get_error(clerk.post("/backup/folder", folder="sent")) == "agent.backup-inside"
    assert get_error(clerk.post("/backup/folder", folder=" ")) == "agent.backup-unset"
    disk.mkdir()
    (foreign := disk / "sao-luu-H41.1-2019-01-01-000000.zip").touch()
    clerk.post("/backup/folder", folder=f'"{disk}"')
    assert list_problems(clerk) == ["agent.backup-pending"]
    for hours in range(0, 9 * 24, 12):
        assert back_up(agent, start + timedelta(hours=hours)) is None
    kept = sorted(disk.iterdir())
    assert kept == [*(disk / f"sao-luu-H41-2020-01-0{d}-080000.zip" for d in range(3, 10)), foreign]
    assert b"PRIVATE KEY" not in kept[0].read_bytes()
    assert list_problems(clerk) == ["agent.backup-old"]
    with monkeypatch.context() as patch:
        patch.setattr(daily_backup, "iter_backup", fill_the_disk)
        assert back_up(agent, start + timedelta(days=20)) == "agent.backup-failed"
    assert sorted(disk.iterdir()) == kept
    disk.rename(tmp_path / "unplugged")
    assert back_up(agent, start + timedelta(days=21)) == "agent.backup-failed"
    assert (list_problems(clerk), disk.exists()) == (["agent.backup-failed"], False)
    (tmp_path / "unplugged").rename(disk)
    assert back_up(agent, datetime.now(UTC)) is None
    assert list_problems(clerk) == []


def test_an_empty_mount_point_does_not_count_as_the_backup_disk(agent, clerk, tmp_path):
    (tmp_path / "usb").symlink_to("/dev")  # another file system, to which nothing is written
    clerk.post("/backup/folder", folder=str(tmp_path / "usb")).raise_for_status()
    (tmp_path / "usb").unlink()
    (tmp_path / "usb").mkdir()
    assert back_up(agent, datetime.now(UTC)) == "agent.backup-failed"


def test_locked_files_do_not_stop_a_backup(agent, clerk, tmp_path, monkeypatch):
    def refuse_locked(path):
        if path.suffix == ".docx":
            raise PermissionError(errno.EACCES, "in use")
        return folders.open_regular_file(path)

    name = f"inbox/{receive(agent).rpartition('/')[2]}"
    for file in ("~$b.docx", "b.docx"):
        (agent.places.home / name / file).touch()
    monkeypatch.setattr(backup, "open_regular_file", refuse_locked)
    made = run("backup", tmp_path / "a.zip", "--folder", agent.places.home, "--json")
    assert made["skipped"] == [f"{name}/b.docx"]
    assert f"{name}/a.pdf" in zipfile.ZipFile(made["file"]).namelist()
    clerk.post("/backup/folder", folder=str(tmp_path))
    assert back_up(agent, datetime.now(UTC)) == "agent.backup-skipped"


def test_a_running_agent_backs_up_to_the_folder_in_its_settings(world, tmp_path):
    def check():
        return next(
            each.outcome for each in run_agent_checks(office.home) if each.check == "backup"
        )

    office = open_office(tmp_path / "office", world, H41, "nghean", backup_folder="../usb", **QUICK)
    with open_mailbox(office.home) as clerk:
        wait_for(lambda: list_problems(clerk) == ["agent.backup-failed"])
        assert check() == "warning"
        assert get_error(clerk.post("/backup/folder", folder=str(tmp_path))) == "agent.backup-fixed"
        (tmp_path / "usb").mkdir()
        wait_for(lambda: list_problems(clerk) == [])
    assert check() == "ok"
    (file,) = (tmp_path / "usb").iterdir()
    assert run("restore", file, "--folder", tmp_path / "new", "--json")["office"] == H41
