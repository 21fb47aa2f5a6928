"""A reader of the backup finds no secret, and the recovery key brings all of them back."""

from __future__ import annotations

import hashlib
import os
import pwd
import re
import shutil
import subprocess
from pathlib import Path

import pyrage
import pytest

from axis.commands import setup
from axis.errors import AxisError
from axis.operations.backup import generations
from axis.operations.backup.recovery_key import provide_recovery_key, read_recovery_key
from axis.operations.backup.versions import VersionWriter
from axis.operations.doctor.runner import run_checks
from axis.operations.setup import machine, upgrade
from axis.settings import load_settings, parse_settings
from tests.support.backup_site import Site, find_secrets, read_tree, site

__all__ = ["site"]

PASSWORD = b"mat-khau-may-chu-thu"


def change_key(site: Site, name: str = "safe", *words: object) -> Path:
    assert site.run("backup", "key", "--yes", "--output", site.root / name, *words) == "ok"
    site.settings = load_settings(site.config)
    return site.root / name


def lose_machine(site: Site) -> tuple[dict[str, bytes], bytes]:
    before = read_tree(site.home), site.config.read_bytes()
    shutil.rmtree(site.home)
    site.config.unlink()
    return before


def restore(site: Site, key: Path, *words: str) -> str:
    return site.run("restore", site.backup, "--yes", "--recovery-key", key, *words)


def list_codes(site: Site) -> list[str]:
    return [problem.code for problem in run_checks(site.settings, ["backup"])[0].troubles]


def flip_bit(path: Path, at: int) -> None:
    content = bytearray(path.read_bytes())
    content[at % len(content)] ^= 1
    path.write_bytes(content)


@pytest.mark.parametrize("order", [1, -1])
def test_the_backup_selects_its_key_from_a_file_with_several(site, order):
    old = change_key(site, "old")
    assert site.run("backup") == "ok"
    new = change_key(site, "new", "--recovery-key", old)
    (both := site.root / "both").write_text("".join(p.read_text() for p in (old, new)[::order]))
    assert site.run("backup", "verify", "--recovery-key", both) == "ok"
    assert site.run("backup", "key", "--yes", "--output", both) == "backup.key-ambiguous"
    lose_machine(site)
    assert restore(site, both) == "ok"


def test_a_key_file_that_cannot_be_written_changes_nothing(site):
    before, target = site.config.read_bytes(), Path("/sys/recovery.key")
    with pytest.raises(AxisError) as refused:
        provide_recovery_key(target, site.settings)
    assert refused.value.facts["problem"] == "key.unwritable"
    assert site.run("backup", "key", "--yes", "--output", target) == refused.value.code
    assert site.config.read_bytes() == before


def test_only_the_recovery_key_opens_a_backup_that_began_unencrypted(site, monkeypatch):
    for name in ("unknown.txt", "removed.txt"):
        (site.home / name).write_bytes(PASSWORD)
    site.config.write_bytes(site.config.read_bytes() + b"# " + PASSWORD + b"\n")
    assert site.run("backup") == "ok"
    (site.home / "removed.txt").unlink()
    site.rotate()
    site.work()
    secrets = [PASSWORD, hashlib.sha256(PASSWORD).digest()[:8]]
    secrets += [path.read_bytes() for path in site.home.glob("*.key*") if path.is_file()]
    assert site.run("backup", "key") == "ok"
    assert len(find_secrets(site.backup, secrets)) == 7
    assert "doctor.backup-unencrypted" in list_codes(site)

    key, scans, verify_log = change_key(site), [], generations.verify_log
    versions = set(site.backup.rglob("*.age"))

    def scan_and_verify(*args, **options):
        scans.append(find_secrets(site.backup, secrets))
        return verify_log(*args, **options)

    monkeypatch.setattr(generations, "verify_log", scan_and_verify)
    for words in ([], ["verify"], ["verify", "--recovery-key", key]):
        assert site.run("backup", *words) == "ok"
        assert ("--recovery-key" in site.output) == (words == ["verify"])
    assert (scans, list_codes(site), set(site.backup.rglob("*.age"))) == ([[], []], [], versions)
    assert site.run("restore", site.backup, "--yes") == "ok"  # this machine lacks no file

    before = lose_machine(site)
    (typed := site.root / "typed").write_text(key.read_text()[:-2])
    assert restore(site, typed) == "backup.key-invalid"
    assert site.run("restore", site.backup, "--yes") == "backup.key-needed"
    assert (site.home.exists(), site.config.exists()) == (False, False)
    assert restore(site, key) == "ok"
    assert (read_tree(site.home), site.config.read_bytes()) == before

    lose_machine(site)
    assert restore(site, key, "--drill") == "ok"
    assert find_secrets(site.home, []) == [site.home / "drill.key"]
    shutil.rmtree(site.home)
    load_settings(site.config)  # this ends the isolation of the process


def test_a_printed_key_can_be_typed_from_paper(site):
    assert site.run("backup", "key", "--yes") == "ok"
    (key,) = re.findall(r"AGE-SECRET\S+", site.output)
    grouped = re.sub("(.{8})", "\\1 \r\n", key.lower().replace("0", "O").replace("l", "1"))
    for encoding in ("utf-8-sig", "utf-16"):
        (typed := site.root / "typed").write_bytes(f"Khóa khôi phục:\r\n{grouped}".encode(encoding))
        assert str(read_recovery_key(typed)) == key


@pytest.mark.skipif(not shutil.which("age"), reason="age is not installed")
def test_the_program_age_reads_and_writes_the_same_keys_and_files(site):
    salt = (site.home / "salt.key").read_bytes()
    subprocess.run(["age-keygen", "-o", site.root / "theirs"], check=True)
    for name in ("ours", "theirs"):
        key = change_key(site, name)
        (saved,) = site.backup.glob("files/*/salt.key/*")
        assert subprocess.check_output(["age", "-d", "-i", key, saved]) == salt
    assert site.run("backup") == "ok"
    saved.write_bytes(subprocess.check_output(["age", "-e", "-i", key], input=salt))
    lose_machine(site)
    assert (restore(site, key), (site.home / "salt.key").read_bytes()) == ("ok", salt)


@pytest.mark.parametrize("has_old_key", [True, False])
def test_a_replaced_key_opens_nothing_even_after_an_interruption(site, has_old_key, monkeypatch):
    old, old_settings = change_key(site, "old"), site.config.read_bytes()
    site.rotate()
    site.work()
    assert site.run("backup") == "ok"
    versions, words = set(site.backup.rglob("*.age")), ["--recovery-key", old] * has_old_key
    with monkeypatch.context() as patch:
        patch.setattr(VersionWriter, "write", lambda *_: (site.root / "missing").stat())
        assert site.run("backup", "key", "--yes", *words) == "backup.file-error"
    assert site.run("backup", "files") == "backup.key-changed"
    new = change_key(site, "new", *words)
    assert not any(map(Path.exists, versions))
    assert len(list(site.backup.glob("files/*/notary.key/*"))) == 1 + has_old_key
    assert site.run("backup", "verify", "--recovery-key", new) == "ok"
    assert site.run("backup", "verify", "--recovery-key", old) == "backup.key-wrong"
    assert list_codes(site) == []
    before = lose_machine(site)
    site.config.write_bytes(old_settings)
    assert (restore(site, old), restore(site, new)) == ("backup.key-wrong", "ok")
    assert (read_tree(site.home), site.config.read_bytes()) == before


def test_changes_that_would_expose_or_lose_a_key_are_refused(site):
    (site.backup / "etc").mkdir()
    key, words = change_key(site), ("backup", "key", "--yes", "--output")
    assert "doctor.backup-exposed" in list_codes(site)
    before = read_tree(site.backup)
    assert site.run(*words, key) == "backup.key-unchanged"
    assert site.run(*words, site.backup / "key") == "backup.key-location"
    site.environment["AXIS_BACKUP_RECIPIENT"] = ""
    assert site.run("backup", "files") == "backup.key-changed"
    assert site.run(*words, site.root / "new") == "backup.key-settings"
    (site.home / "access.key").unlink()
    assert site.run(*words, site.root / "new") == "backup.key-needed"
    assert read_tree(site.backup) == before


def test_an_interrupted_setup_shows_the_same_key_again(tmp_path, monkeypatch, capsys):
    new = Site(tmp_path, "sqlite:///axis.db")
    monkeypatch.setattr(machine, "CONFIG", new.config)
    for _ in range(2):
        setup._give_out_recovery_key(load_settings(new.config), None)
    setup._release_pending_key()
    setup._give_out_recovery_key(load_settings(new.config), None)
    shown = re.findall(r"AGE-SECRET\S+", capsys.readouterr().out)
    assert (len(shown), len(set(shown)), find_secrets(tmp_path, [])) == (3, 1, [])


def test_setup_saves_the_key_in_a_file_and_an_upgrade_encrypts_its_copies(site, monkeypatch):
    shutil.rmtree(site.home / "notary.key.signed")  # as after a key ceremony
    for module in (machine, upgrade):
        monkeypatch.setattr(module, "CONFIG", site.config)
    monkeypatch.setattr(upgrade, "_SAVED", site.root / "saved")
    monkeypatch.setattr(pwd, "getpwnam", lambda _: pwd.getpwuid(os.getuid()))
    setup._give_out_recovery_key(site.settings, key := site.root / "safe")
    folder = upgrade._dump_installation(load_settings(site.config))
    salt, (saved,) = (site.home / "salt.key").read_bytes(), folder.rglob("salt.key.age")
    assert find_secrets(folder, [salt]) == []
    assert pyrage.decrypt(saved.read_bytes(), [read_recovery_key(key)]) == salt


@pytest.mark.parametrize("is_encrypted", [True, False])
@pytest.mark.parametrize(
    "at", [-9, *(pytest.param(n, marks=pytest.mark.slow) for n in range(0, 120, 11))]
)
def test_every_damaged_file_is_copied_again(site, is_encrypted, at):
    site.work(300)
    words = ["--recovery-key", change_key(site)] if is_encrypted else []
    assert site.run("backup") == "ok"
    for name, content in read_tree(site.backup / "files").items():
        if content and (is_encrypted or name != "manifest.json"):
            flip_bit(site.backup / "files" / name, at)
    assert (site.run("backup", "verify"), site.run("backup")) == ("ok", "ok")
    before = lose_machine(site)
    assert site.run("restore", site.backup, "--yes", *words) == "ok"
    assert (read_tree(site.home), site.config.read_bytes()) == before


def test_a_damaged_original_replaces_no_copy(site):
    site.work(300)
    key = change_key(site)
    assert site.run("backup") == "ok"
    before = read_tree(site.home)
    for name, content in before.items():
        if name.startswith("bodies") or "/tile/" in name:
            flip_bit(site.home / name, -1)
        elif name.endswith("checkpoint") or ".signed/" in name:
            (site.home / name).write_bytes(content.replace(b"\n", b"\n9", 1))
        elif name in ("access.key", "courier.key"):
            (site.home / name).write_bytes(content[:20])
    assert site.run("backup", "verify") == "ok"
    lose_machine(site)
    assert (restore(site, key), read_tree(site.home)) == ("ok", before)


def test_damaged_ciphertext_without_an_original_is_found_without_the_key(site):
    key = change_key(site)
    assert site.run("backup") == "ok"
    (site.home / "access.key").unlink()
    flip_bit(next(site.backup.glob("files/*/access.key/*")), -1)
    assert site.run("backup", "verify") == restore(site, key) == "backup.damaged"


def test_a_secret_key_in_the_settings_is_refused_without_being_quoted():
    with pytest.raises(AxisError) as refused:
        parse_settings(b'[backup]\nrecipient = "AGE-SECRET-KEY-1Q"', {}, source="axis.toml")
    assert refused.value.facts == {"problem": "backup.recipient"}


def test_a_verification_with_the_key_finds_other_content_under_a_valid_name(site):
    key = change_key(site)
    assert site.run("backup") == "ok"
    forged = pyrage.encrypt(b"# no rules", [read_recovery_key(key).to_public()])
    (saved := max(site.backup.glob("files/config/*"))).write_bytes(forged)
    saved.rename(f"{str(saved)[:-20]}{hashlib.sha256(forged).hexdigest()[:16]}.age")
    assert site.run("backup", "verify", "--recovery-key", key) == "backup.damaged"


@pytest.mark.parametrize("damage", ["{", "{}"])
def test_a_restore_survives_a_damaged_manifest_and_names_a_missing_key(site, damage):
    key = change_key(site)
    assert site.run("backup") == "ok"
    home, _ = lose_machine(site)
    (site.backup / "files/manifest.json").write_text(damage)
    shutil.rmtree(site.backup / "files/home" / "access.key")
    assert restore(site, key) == "ok"
    assert site.output.count("backup.key-missing") == 1
    assert home.keys() - read_tree(site.home).keys() == {"access.key"}
