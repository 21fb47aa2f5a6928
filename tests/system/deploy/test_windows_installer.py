"""The built Windows installer installs, upgrades and removes the agent under Wine."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from urllib.parse import urlsplit

import httpx
import pytest
from playwright.sync_api import expect

from adapters.tools.proxy import FaultInjectingProxy
from adapters.tools.signed_pdfs import create_pdf
from axis import __version__
from tests.adapters.agent.commands import UNSERVED, call, config, listed
from tests.adapters.agent.web.test_browser import fill_document, press, wait_for_state
from tests.adapters.console.conftest import browser
from tests.support.agent import FORM, open_office, sender, world
from tests.support.chromium import WIDE, check_page
from tests.support.documents import G22, H41
from tests.support.mailbox import QUICK, open_mailbox, sign_in, wait_for, wait_for_link
from tests.support.paths import CHECKOUT
from tests.support.wine import USER, start_wine, to_windows_path
from tests.system.deploy.windows_computer import (
    PROGRAM,
    PROGRAM_ENTRY,
    RECORD,
    SERVICE,
    SHORTCUT,
    WindowsComputer,
    build_installer,
)

__all__ = ["browser", "config", "sender", "world"]
pytestmark = [pytest.mark.system, pytest.mark.deploy, pytest.mark.timeout(1500)]
AXIS = rf"{PROGRAM}\Scripts\axis.exe"
PATIENCE = {"timeout": 180_000}


@pytest.fixture(scope="module")
def first(tmp_path_factory):
    return build_installer(tmp_path_factory.mktemp("first"), REVISION="9", COMPRESSION="zlib")


@pytest.fixture(scope="module")
def second(tmp_path_factory):
    """A later build, signed by the certificate beside it."""
    folder = tmp_path_factory.mktemp("second")
    request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=Test -keyout key.pem -out signer.pem"
    usage = ["-addext", "extendedKeyUsage=codeSigning"]
    subprocess.run(["openssl", *request.split(), *usage], cwd=folder, check=True)
    sign = folder / "sign"
    command = f"osslsigncode sign -certs {folder}/signer.pem -key {folder}/key.pem"
    sign.write_text(f'#!/bin/sh\n{command} -in "$1" -out "$1.signed" && mv "$1.signed" "$1"\n')
    sign.chmod(0o755)
    return build_installer(folder, REVISION="10", COMPRESSION="zlib", SIGN=str(sign))


@pytest.fixture
def computer(tmp_path):
    with start_wine(tmp_path / "wine") as wine:
        yield WindowsComputer(wine)


def read_files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def list_subjects(clerk):
    rows = clerk.page("/incoming").xpath("//tbody/tr")
    return sorted(re.search(r"Thư \w+", row.text_content())[0] for row in rows)


def enroll(page, computer, config, world, url, bundle):
    call(config, "enrollment", "new", UNSERVED, "--url", url, "--output", str(bundle))
    page.goto(computer.double_click_shortcut())
    page.set_input_files("[name=bundle]", bundle)
    check_page(page, "windows-enroll")
    press(page, "Gửi yêu cầu đăng ký")
    fingerprint = page.inner_text("#fingerprint")
    check_page(page, "windows-fingerprint")
    proof = ("--fingerprint", fingerprint, "--authority", str(world.anchors))
    assert call(config, "enrollment", "approve", listed(config)[0]["id"], *proof).exit_code == 0
    page.wait_for_url(re.compile("/incoming$"))


def check_register_downloads(page):
    page.click("nav a[href$='/registers']")
    for button, start in (("Tải tệp PDF", b"%PDF"), ("Tải tệp Excel", b"PK")):
        with page.expect_download() as download:
            page.get_by_role("button", name=button).click()
        assert download.value.path().read_bytes().startswith(start)


def register_newest(page, sign):
    """Register an incoming document, and return its number."""
    page.click("nav a[href$='/incoming']")
    page.locator("tbody a", has_text=sign).click()
    press(page, "Vào sổ")
    return page.locator("dt:text-is('Số đến') + dd").inner_text()


def reply(page, sign, subject):
    page.click("nav a[href$='/incoming']")
    page.locator("tbody a", has_text="4440").click()
    press(page, "Soạn văn bản trả lời")
    fill_document(page, sign, subject, create_pdf("Báo cáo"))
    press(page, "Xem lại trước khi gửi")
    press(page, "Ký và gửi")


def test_a_clerk_installs_works_upgrades_and_reinstalls_without_loss(
    first, second, computer, browser, world, config, shared, tmp_path
):
    home = computer.path(r"C:\Truc")
    decision = (shared / "data/government/documents/decision-4440.pdf").read_bytes()
    centre = open_office(tmp_path / "centre", world, G22, "vpcp", **QUICK)
    with (
        FaultInjectingProxy(lambda: urlsplit(world.url).port) as line,
        open_mailbox(centre.home) as ministry,
        browser.new_context(viewport=WIDE, reduced_motion="reduce") as context,
    ):
        context.set_default_timeout(PATIENCE["timeout"])
        page = context.new_page()
        assert computer.install(first) == 0
        assert computer.read_registry(PROGRAM_ENTRY)["DisplayVersion"] == f"{__version__}-9"
        assert computer.read_registry(RECORD)["clerks"].endswith(USER)
        assert computer.read_registry(SERVICE)["ObjectName"] == r"NT AUTHORITY\LocalService"

        enroll(page, computer, config, world, line.url, tmp_path / "Đăng ký.toml")

        ministry.send({"decision-4440.pdf": decision}, recipients=UNSERVED, sign="4440/QĐ-BYT")
        assert register_newest(page, "4440") == "1"
        assert [file.read_bytes() for file in home.glob("inbox/*/decision-4440.pdf")] == [decision]
        reply(page, "1/BC-UBND", "Thư một")
        wait_for_state(page, "delivered")
        keys = read_files(home / "keys")

        # One letter is queued in the mailbox, and one is a file that still lacks its form.
        line.disconnect()
        reply(page, "2/BC-UBND", "Thư hai")
        (home / "outbox/Thư ba.pdf").write_bytes(create_pdf("Thư ba"))
        assert computer.install(second) == 0
        assert computer.read_registry(PROGRAM_ENTRY)["DisplayVersion"] == f"{__version__}-10"
        assert computer.install(first) == 2
        assert list_subjects(ministry) == ["Thư một"]
        line.reconnect()
        form = FORM.replace(H41, G22).replace("V/v thử nghiệm", "Thư ba")
        (home / "outbox/Thư ba.toml").write_text(form)
        wait_for(lambda: len(ministry.list("/incoming")) == 3, 300)

        computer.wine.switch_off()
        computer.wine.boot()
        page.goto(computer.double_click_shortcut())
        check_register_downloads(page)
        computer.wine.run(AXIS, "agent", "doctor", "--folder", r"C:\Truc")

        documents = read_files(home / "inbox")
        computer.uninstall()
        assert computer.list_programs() == []
        assert computer.read_registry(SERVICE) == {}
        assert not computer.program.exists()
        assert not computer.path(SHORTCUT).exists()
        assert read_files(home / "inbox") == documents

        ministry.send(recipients=UNSERVED, sign="4441/QĐ-BYT")
        assert computer.install(second) == 0
        page.goto(computer.double_click_shortcut())
        assert register_newest(page, "4441") == "2"
        page.click("nav a[href$='/outgoing']")
        expect(page.locator("tbody tr")).to_have_count(3, **PATIENCE)
        assert list_subjects(ministry) == ["Thư ba", "Thư hai", "Thư một"]
        assert read_files(home / "keys") == keys


def test_wrong_choices_change_nothing_and_the_agent_can_run_in_the_desktop(first, computer, sender):
    private = computer.path(r"C:\Tài liệu\đơn.docx")
    private.parent.mkdir()
    private.write_text("đơn")
    for option, named in (
        (r"/FOLDER=C:\Tài liệu", r"C:\Tài liệu"),
        (r"/FOLDER=C:\Program Files\Axis Agent\Truc", r"Axis Agent\Truc"),
        (r"/FOLDER=Q:\Truc", r"Q:\Truc"),
        ("/CLERKS=Nobody", "Nobody"),
        ("/FOLDR=x", "/FOLDR=x"),
    ):
        assert computer.install(first, option) == 2
        assert named in computer.read_registry(RECORD)["error"]
        assert computer.read_registry(PROGRAM_ENTRY) == computer.read_registry(SERVICE) == {}
    assert read_files(private.parent) == {private: "đơn".encode()}

    folder = r"C:\Văn thư\Trục"
    home = shutil.copytree(sender.home, computer.path(folder))
    assert computer.install(first, f"/FOLDER={folder}", "/START=signin") == 0
    assert "error" not in computer.read_registry(RECORD)
    assert computer.read_registry(SERVICE) == {}
    for _ in range(2):
        assert httpx.get(computer.double_click_shortcut()).cookies
    wait_for(lambda: len(computer.list_programs()) == 1)
    computer.wine.switch_off()
    computer.wine.boot()
    wait_for_link(home)

    assert computer.install(first, r"/FOLDER=C:\Truc") == 2
    assert folder in computer.read_registry(RECORD)["error"]
    wait_for_link(home)

    settings = (home / "agent.toml").read_bytes()
    (home / "agent.toml").write_text("url = ")
    assert computer.install(first, "/START=boot") == 3
    assert "agent.settings" in computer.read_registry(RECORD)["error"]
    (home / "agent.toml").write_bytes(settings)
    wait_for_link(home)
    (running,) = computer.list_programs()
    assert running.endswith("boot")

    computer.wine.run("net", "stop", "AxisAgent")
    wait_for(lambda: not computer.list_programs())  # Wine's command does not wait
    moved = home.rename(computer.path(r"C:\Moved"))
    computer.wine.run("net", "start", "AxisAgent")
    assert computer.install(first) == 2
    assert not home.exists()
    (log := computer.program / "install.log").unlink()
    log.mkdir()  # it cannot be written
    with ThreadPoolExecutor(1) as pool:
        upgrade = pool.submit(computer.install, first, r"/FOLDER=C:\Moved")
        wait_for((computer.program / "runtime.new/Lib/site-packages/__pycache__").exists, 300)
        assert computer.install(first) == 1618 % 256
        assert upgrade.result() == 0
    wait_for_link(moved)


def test_every_binary_is_signed_and_ignores_the_users_packages(second, computer, tmp_path):
    wine, marker = computer.wine, computer.path(r"C:\loaded")
    site = wine.drive / "users" / USER / "AppData/Roaming/Python/Python311/site-packages"
    site.mkdir(parents=True)
    for name in ("user.pth", "usercustomize.py", "sitecustomize.py", "msgspec.py"):
        (site / name).write_text("import os; open('C:/loaded', 'w').close()\n")
    wine.variables |= dict.fromkeys(("PYTHONPATH", "PYTHONHOME"), to_windows_path(site))
    assert computer.install(second) == 0
    assert computer.double_click_shortcut()
    assert __version__ in wine.run(AXIS, "--version").stdout  # its script precedes the signature
    # The service and child processes are these two programs, without any isolating option.
    for name in ("python", "pythonw"):
        wine.run(rf"{PROGRAM}\runtime\{name}.exe", "-c", "import msgspec, site")
    assert not marker.exists()
    wine.run(rf"{PROGRAM}\runtime\python.exe", "-c", "import site; site.main()")
    assert marker.exists()  # the packages are where an ordinary Python finds them

    subprocess.run(["7z", "x", f"-o{tmp_path}/plugins", second, "$PLUGINSDIR"], check=True)
    files = read_files(computer.program) | read_files(tmp_path / "plugins")
    binaries = [path for path, content in files.items() if content.startswith(b"MZ")]
    assert {p.name for p in binaries} > {"uninstall.exe", "axis.exe", "_ssl.pyd", "nsExec.dll"}
    verify = ["osslsigncode", "verify", "-CAfile", second.with_name("signer.pem"), "-in"]
    for binary in (second, *binaries):
        subprocess.run([*verify, binary], check=True, stdout=subprocess.DEVNULL)


def test_the_installer_takes_over_the_installation_of_the_script(first, computer, world, tmp_path):
    """PowerShell does not run under Wine, so the test performs the script's steps."""
    python, folder = r"C:\Program Files\Python311", r"C:\users\Public\Truc"
    libraries = re.findall(r"(?m)^\w.*", (CHECKOUT / "deploy/windows/requirements.txt").read_text())
    argv = [sys.executable, "deploy/windows/runtime.py", computer.path(python), *libraries]
    subprocess.run(argv, cwd=CHECKOUT, check=True)
    (computer.path(python) / "python311._pth").unlink()
    venv = ("-I", "-m", "venv", "--without-pip", PROGRAM)
    computer.wine.run(rf"{python}\python.exe", *venv)
    paths = [to_windows_path(CHECKOUT), rf"{python}\Lib\site-packages"]
    (computer.program / "Lib/site-packages/axis.pth").write_text("\n".join(paths))
    script = (CHECKOUT / "deploy/windows/install-agent.ps1").read_text()
    task = re.search(r"(?s)<Task .*</Task>", script)[0].format(AXIS, folder)
    computer.path(r"C:\task.xml").write_text(task, "utf-16")
    computer.wine.run("schtasks", "/create", "/tn", "AxisAgent", "/xml", r"C:\task.xml")
    task_file = computer.path(r"C:\windows\system32\tasks\AxisAgent")
    # Wine drops the task's action, so the folder is unknown until the file is as on Windows.
    assert computer.install(first) == 2
    assert "/FOLDER" in computer.read_registry(RECORD)["error"]
    task_file.write_text(task, "utf-16")

    home = open_office(computer.path(folder), world, G22, "vpcp", **QUICK).home
    other = open_office(tmp_path / "other", world, H41, "nghean", **QUICK).home
    arguments = ("-m", "cli", "agent", "run", "--folder", folder, "--enroll")
    argv = ["wine", rf"{PROGRAM}\Scripts\python.exe", *arguments]
    streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with (
        subprocess.Popen(argv, env=computer.wine.env, cwd=home, **streams) as task_process,
        ExitStack() as stack,
        open_mailbox(other) as province,
    ):
        stack.callback(task_process.kill)
        wait_for((home / ".mailbox-address").exists, 180)
        with sign_in(home) as clerk:
            clerk.send(recipients=H41, subject="Thư một")
        assert computer.install(first) == 0
        assert computer.read_registry(RECORD)["folder"] == folder
        assert not task_file.exists()
        assert [command for command in computer.list_programs() if "-m cli" in command] == []
        assert not (computer.program / "Lib").exists()
        shutil.rmtree(computer.path(python))
        with sign_in(home) as clerk:
            clerk.send(recipients=H41, subject="Thư hai", sign="16/BC-UBND")
            assert len(clerk.list("/outgoing")) == 2
        province.wait_for_documents(2)
        assert list_subjects(province) == ["Thư hai", "Thư một"]
    assert __version__ in computer.wine.run(AXIS, "--version").stdout
