"""The clients in other languages behind a real proxy."""

import json
import shutil
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, pkcs12

from tests.support.client_programs import QUICK_JAVA, command, install_javascript, install_php, run
from tests.support.outgoing_proxy import EXCEPTIONS, VARIABLES, run_https_server, run_proxy
from tests.support.paths import CHECKOUT
from tests.support.ports import REFUSING

pytestmark = pytest.mark.system
PROGRAMS = Path(__file__).parent / "programs"


def build_java(folder, monkeypatch):
    if shutil.which("javac") is None:
        pytest.skip("there is no JDK on this machine")
    sources = [*(CHECKOUT / "clients/java").rglob("*.java"), PROGRAMS / "ThroughProxy.java"]
    run(["javac", "-J-XX:TieredStopAtLevel=1", "-encoding", "UTF-8", "-d", ".", *sources], folder)
    ca = pkcs12.PKCS12Certificate(
        x509.load_pem_x509_certificate((folder / "ca.pem").read_bytes()), b"ca"
    )
    store = pkcs12.serialize_java_truststore([ca], BestAvailableEncryption(b"store"))
    (folder / "ca.p12").write_bytes(store)
    trust = ["-Djavax.net.ssl.trustStore=ca.p12", "-Djavax.net.ssl.trustStorePassword=store"]
    basic = "-Djdk.http.auth.tunneling.disabledSchemes="
    return [*QUICK_JAVA, *trust, basic, "-cp", ".", "axis.client.ThroughProxy"]


def build_javascript(folder, monkeypatch):
    install_javascript(folder)
    monkeypatch.setenv("NODE_EXTRA_CA_CERTS", str(folder / "ca.pem"))
    return ["node", shutil.copy(PROGRAMS / "through-proxy.mjs", folder)]


def build_php(folder, monkeypatch):
    install_php(folder)
    return ["php", "-d", "curl.cainfo=ca.pem", PROGRAMS / "through-proxy.php"]


def build_dotnet(folder, monkeypatch):
    if shutil.which("mcs") is None or shutil.which("mono") is None:
        pytest.skip("Mono and its compiler are not on this machine")
    words = command(CHECKOUT / "clients/dotnet/README.md", "mcs")
    references = [word for word in words if word.startswith(("-r:", "-langversion"))]
    sources = [*(CHECKOUT / "clients/dotnet").glob("*.cs"), PROGRAMS / "ThroughProxy.cs"]
    run(["mcs", *references, "-out:proxy.exe", *sources], folder)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(folder))  # the place of Mono's trust store
    run(["cert-sync", "--user", "ca.pem"], folder)
    return ["mono", "proxy.exe"]


@pytest.mark.parametrize("build", [build_java, build_javascript, build_php, build_dotnet])
@pytest.mark.slow
def test_a_client_uses_the_variables_or_its_option_and_reports_a_failing_proxy(
    build, tmp_path, monkeypatch
):
    with (
        run_https_server(tmp_path) as server,
        run_proxy() as usual,
        run_proxy() as own,
        run_proxy() as closed,
    ):
        program = build(tmp_path, monkeypatch)
        server.body = json.dumps({"items": [], "next": None, "version": 1}).encode()
        own.needs_password, closed.status = True, 403
        for name in VARIABLES:
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv("https_proxy", usual.url)
        stopped, invalid = f"u:s3cr3t@127.0.0.1:{REFUSING}", "http://u:s3cr3t/@127.0.0.1:1"
        options = ["", own.url, own.login_url, closed.login_url, stopped, invalid]
        lines = run([*program, server.url, *options], tmp_path).splitlines()
        down = "client.unreachable"
        denied = "client.refused" if build is build_dotnet else down  # Mono returns the 403
        codes = [line.partition(":")[0] for line in lines]
        assert codes == ["ok", down, "ok", denied, down, "client.proxy-invalid"], lines
        assert ("407" in lines[1], "403" in lines[3]) == (True, True), lines
        assert "s3cr3t" not in "".join(lines)
        assert (len(usual.requests), len(server.requests)) == (1, 2)
        assert b"axt_x" not in usual.seen + own.seen
        assert [r for r in server.requests if "proxy-authorization" in r] == []

        monkeypatch.setenv("http_proxy", usual.url)
        run([*program, f"https://127.0.0.1:{REFUSING}", "", "none"], tmp_path)
        run([*program, f"http://127.0.0.1:{REFUSING}", "", usual.url], tmp_path)
        assert len(usual.requests) == 1
    if build in (build_java, build_javascript):  # the others leave NO_PROXY to their platform
        pairs = [word for url, text, _ in EXCEPTIONS for word in (url, text)]
        answers = run([*program, "exceptions", *pairs], tmp_path).split()
        assert answers == [json.dumps(is_direct) for *_, is_direct in EXCEPTIONS]
