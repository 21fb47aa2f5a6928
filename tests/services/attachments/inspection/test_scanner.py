"""A faulty ClamAV daemon delays files, and the doctor finds out what a real one cannot scan."""

import re
import signal

import pytest

from axis.errors import AxisError
from axis.operations.doctor.runner import run_checks
from axis.sections import AttachmentSettings
from axis.services.attachments.inspection.clamd import ClamdScanner
from axis.settings import Settings
from tests.support.clamd import PROGRAM, running_clamd
from tests.support.paths import CHECKOUT

pytestmark = pytest.mark.skipif(PROGRAM is None, reason="needs clamd from clamav-daemon")


def diagnose(address):
    settings = Settings(attachments=AttachmentSettings(clamd=address))
    (outcome,) = run_checks(settings, ["scanner"])
    subjects = (each.facts.get("format") or each.facts.get("setting") for each in outcome.troubles)
    return set(outcome.facts["scans"].split(", ")), set(subjects)


def test_the_doctor_names_what_the_daemon_would_pass_unscanned(clamd_folder):
    with running_clamd(clamd_folder) as (_, address):
        scanned, problems = diagnose(address)
    assert scanned - {"rar"} == {"plain", "zip", "7z"}
    assert problems - {"RAR"} == {"AlertEncryptedArchive", "AlertExceedsMax"}
    assert ("rar" in scanned) != ("RAR" in problems)  # Debian's build lacks the unpacker
    with running_clamd(clamd_folder, "ScanArchive no\n") as (_, address):
        assert diagnose(address)[0] == {"plain"}


def test_the_settings_in_the_manual_start_the_daemon_and_satisfy_the_doctor(clamd_folder):
    manual = (CHECKOUT / "docs/reference/attachments.md").read_text(encoding="utf-8")
    (options,) = re.findall(r"(?s)`clamd.conf`[^`]*```text\n(.*?)```", manual)
    with running_clamd(clamd_folder, options) as (_, address):
        assert diagnose(address)[1] <= {"RAR"}


def test_the_doctor_reports_a_daemon_that_finds_nothing(clamd_folder):
    found = set()
    for option in ("ScanArchive no\n", "MaxFileSize 1\n"):
        with running_clamd(clamd_folder, option) as (_, address):
            settings = Settings(attachments=AttachmentSettings(clamd=address))
            found |= {each.code for each in run_checks(settings, ["scanner"])[0].troubles}
    assert found == {"doctor.scanner-blind", "doctor.scanner-format", "doctor.scanner-setting"}


def test_a_paused_or_broken_daemon_is_an_outage_and_not_a_finding(clamd_folder):
    def scan(timeout_s):
        return ClamdScanner(address, timeout_s=timeout_s).scan([b"clean"])

    with running_clamd(clamd_folder) as (process, address):
        process.send_signal(signal.SIGSTOP)
        with pytest.raises(AxisError, match="scanner-unavailable"):
            scan(0.1)
        process.send_signal(signal.SIGCONT)
        assert scan(60) is None
        (clamd_folder / "tmp").rename(clamd_folder / "gone")
        with pytest.raises(AxisError, match="scanner-unavailable"):
            scan(60)
