"""``axis setup`` refuses an unusable answer before it changes the machine."""

from __future__ import annotations

import ssl
import subprocess
from datetime import timedelta
from functools import partial
from pathlib import Path

import pytest
from click.testing import CliRunner

import cli
from axis.errors import AxisError
from axis.operations.setup import answers
from axis.operations.setup.backups import build_override
from axis.operations.setup.machine import run_program
from axis.services.accounts.os_account import get_os_account
from axis.settings import parse_settings
from tests.support.paths import CHECKOUT


def find_code(function, *arguments, **options) -> str:
    with pytest.raises(AxisError) as caught:
        function(*arguments, **options)
    return caught.value.code


def create_certificate(folder: Path, name: str, names: str, bits: int = 2048) -> tuple[Path, Path]:
    certificate, key = folder / f"{name}.pem", folder / f"{name}.key"
    subprocess.run(
        [
            *("openssl", "req", "-x509", "-newkey", f"rsa:{bits}"),
            *("-nodes", "-days", "2", "-subj", f"/CN={name}", "-out", certificate, "-keyout", key),
            *("-addext", f"subjectAltName={names}"),
        ],
        capture_output=True,
        check=True,
    )
    return certificate, key


def test_a_host_name_cannot_carry_anything_else_into_a_configuration_file():
    assert answers.parse_host(" Truc.NgheAn.gov.vn ") == "truc.nghean.gov.vn"
    assert answers.parse_host("10.0.0.5") == "10.0.0.5"
    for text in ("", "https://a.vn", "a.vn:443", "a.vn;", "a\nb", "a..vn", "-a.vn", "a.", "a" * 64):
        assert find_code(answers.parse_host, text) == "setup.host"


def test_a_province_is_found_by_its_code_or_its_name_as_people_type_it():
    for text in ("H41", "h41", "000.00.00.H41", "Nghệ An", "tỉnh Nghệ An", "nghe an"):
        assert answers.parse_province(text) == "Nghệ An"
    assert (
        answers.parse_province("TP. Hồ Chí Minh")
        == answers.parse_province("TP.HCM")
        == "Hồ Chí Minh"
    )
    assert answers.parse_province("national") == answers.parse_province("Quốc gia") == ""
    for text in ("", "Hà Giang", "Hoàng Sa"):
        assert find_code(answers.parse_province, text) == "setup.province"


def test_the_administrators_are_two_different_people():
    assert answers.parse_administrators("hoa, nam.tran") == ("hoa", "nam.tran")
    for text in ("hoa", "hoa,hoa", "a,b,c", "root,hoa", "nobody,hoa", "-x,hoa", "Hòa,nam"):
        assert find_code(answers.parse_administrators, text) == "setup.administrators"


def test_a_backup_folder_must_be_writable_for_the_sandboxed_services():
    options = {"is_new": True, "user": get_os_account()}
    for text in ("", "b", "/", "/home", "/tmp/b", "/var/lib/axis/b", "/mnt/a b", "/mnt/%i"):
        assert find_code(answers.parse_backup_folder, text, **options) == "setup.backup-folder"


def test_a_new_axis_is_kept_out_of_an_existing_backup(monkeypatch, tmp_path):
    monkeypatch.setattr(answers, "_UNSUITABLE_FOLDERS", ())
    # The caller stands in for the service, which would not own the parent of a real backup folder.
    monkeypatch.setattr(answers, "can_replace", lambda *_: False)
    parse = partial(answers.parse_backup_folder, user=get_os_account())
    assert parse(f"{tmp_path}/sao-lưu/", is_new=True) == tmp_path / "sao-lưu"
    assert list(tmp_path.iterdir()) == []
    (tmp_path / "wal").mkdir()
    (file := tmp_path / "wal/000000010000000000000001").touch()
    assert parse(str(tmp_path), is_new=False) == tmp_path
    assert find_code(parse, str(tmp_path), is_new=True) == "setup.backup-exists"
    assert find_code(parse, f"{file}/b", is_new=True) == "setup.backup-folder"


def test_a_typed_path_can_start_in_the_home_folder(monkeypatch, tmp_path):
    monkeypatch.setenv("HOME", str(tmp_path))
    assert find_code(answers.parse_file, "~/a.pem") == "setup.file-missing"
    (tmp_path / "a.pem").touch()
    assert answers.parse_file("~/a.pem ") == tmp_path / "a.pem"


@pytest.mark.parametrize(
    "path",
    [
        path
        for path in sorted((CHECKOUT / "deploy/systemd").glob("axis*.service"))
        if "/srv/backup" in path.read_text()
    ],
)
def test_a_drop_in_replaces_every_use_of_the_default_backup_folder(path):
    unit, values = path.read_text(), {}
    for line in (unit + build_override(unit, Path("/mnt/b"))).splitlines():
        key, _, value = line.partition("=")
        values[key] = f"{values.get(key, '')} {value}" if value else ""
    assert "/mnt/b" in values["RequiresMountsFor"]
    assert "/mnt/b" in values["ReadWritePaths"]
    assert "/srv/backup" not in values["ReadWritePaths"] + values["ExecStart"]


def test_a_chain_is_reordered_and_never_keeps_a_private_key(tmp_path):
    certificate, key = create_certificate(tmp_path, "own", "DNS:*.example.vn")
    other, _ = create_certificate(tmp_path, "ca", "DNS:ca.example.vn")
    (both := tmp_path / "both").write_text(
        "".join(p.read_text() for p in (other, key, certificate))
    )
    chain, private = answers.load_tls_files(both, both, "truc.example.vn")
    assert chain == certificate.read_bytes() + other.read_bytes()
    (tmp_path / "chain").write_bytes(chain)
    (tmp_path / "private").write_bytes(private)
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(
        tmp_path / "chain", tmp_path / "private"
    )


def test_a_certificate_that_clients_would_reject_is_refused(tmp_path, time_machine):
    certificate, key = create_certificate(tmp_path, "own", "DNS:*.example.vn,IP:10.0.0.5")
    _, other_key = create_certificate(tmp_path, "other", "DNS:truc.example.vn")
    load = answers.load_tls_files
    assert load(certificate, key, "10.0.0.5")
    for wrong in (other_key, certificate, tmp_path / "missing", tmp_path):
        assert find_code(load, certificate, wrong, "truc.example.vn") == "setup.tls-key"
    for host in ("example.vn", "a.truc.example.vn", "10.0.0.6"):
        assert find_code(load, certificate, key, host) == "setup.tls-name"
    weak = create_certificate(tmp_path, "weak", "DNS:truc.example.vn", bits=1024)
    assert find_code(load, *weak, "truc.example.vn") == "setup.tls-weak"
    time_machine.move_to(timedelta(days=3))
    assert find_code(load, certificate, key, "truc.example.vn") == "setup.tls-name"


def test_an_option_may_repeat_an_earlier_answer_but_not_contradict_it():
    text = '[gateway]\nurl = "https://a.vn"\n[backup]\npath = "/mnt/b"\n[console]\nname = "{}"'
    settings = parse_settings(text.format(answers.build_name("Huế")), {}, source="test")
    same = {"host": "A.vn", "province": "H57", "backup": "/mnt/b/"}
    same |= {"database_url": None, "amqp_url": None, "admins": "nam,hoa"}
    answers.require_same_answers(same, settings, {"hoa", "nam"})
    for name in same:
        given = same | {name: "hoa,lan" if name == "admins" else "national"}
        assert (
            find_code(answers.require_same_answers, given, settings, {"hoa", "nam"})
            == "setup.conflict"
        )


def test_a_failed_program_is_reported_with_its_output():
    with pytest.raises(AxisError) as caught:
        run_program("sh", "-c", "cat >&2; exit 1", text="disk full")
    assert (caught.value.code, caught.value.facts["reason"]) == (
        "setup.program-failed",
        "disk full",
    )
    assert find_code(run_program, "/nonexistent") == "setup.program-failed"


@pytest.mark.parametrize("words", [[], ["--upgrade"]])
def test_setup_changes_nothing_outside_the_package(words):
    assert CliRunner().invoke(cli.axis, ["setup", *words]).exception.code == "setup.unsupported"
