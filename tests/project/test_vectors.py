"""The test vectors have the results that they state, on any day and for independent verifiers."""

import json
import re
import runpy
import shutil
import subprocess
from datetime import datetime

import pytest
from click.testing import CliRunner

from cli import axis
from tests.project.vectors import FOLDER, write_vectors
from tests.support.paths import CHECKOUT
from tests.support.specification import read_exchanges

SCRIPT = runpy.run_path(str(CHECKOUT / "docs/verify_receipt.py"))
EXPECTED = json.loads((FOLDER / "expected.json").read_bytes())


@pytest.fixture
def call(tmp_path):
    return lambda *words: CliRunner(env={"AXIS_HOME": str(tmp_path)}).invoke(axis, words)


def test_the_vectors_are_the_packages_of_the_specification_and_have_no_private_key(tmp_path):
    for each in filter(lambda exchange: exchange.file, read_exchanges()):
        signed = (FOLDER / each.file).read_text("utf-8")
        assert re.sub("<Signature .*</Signature>", "", signed) == each.xml
    (home := tmp_path / "home").mkdir()
    write_vectors(new := tmp_path / "vectors", home)
    # The entries of one transaction have no fixed order, so their indexes can differ.
    texts = (re.sub(r"-\d{8}", "", (each / "expected.json").read_text()) for each in (FOLDER, new))
    assert len(set(texts)) == 1
    for folder in (FOLDER, new):
        files = [path for path in folder.rglob("*") if path.is_file()]
        assert not any(b"PRIVATE KEY" in path.read_bytes() for path in files)
        listed = {path.relative_to(folder).as_posix() for path in files}
        listed = {name for name in listed if name.endswith((".edxml", ".tlog-proof"))}
        expected = json.loads((folder / "expected.json").read_bytes())
        assert listed == {*expected["packages"], *expected["receipts"]}
    assert {name[9:13] for name in EXPECTED["receipts"] if "receipts/" in name} == {"2026", "2027"}


@pytest.mark.parametrize(("name", "code"), EXPECTED["packages"].items())
def test_the_axis_gives_each_package_its_code(call, name, code):
    options = "--trust", str(FOLDER / "trust"), "--at", EXPECTED["time"], "--json"
    done = call("envelope", "verify", str(FOLDER / name), *options)
    assert (json.loads(done.stdout).get("code"), done.exit_code) == (code, int(bool(code)))


@pytest.mark.parametrize(("name", "code"), EXPECTED["packages"].items())
def test_xmlsec1_agrees_about_each_signature(name, code):
    if shutil.which("xmlsec1") is None:
        pytest.skip("the command xmlsec1 is not installed (apt install xmlsec1)")
    trust = "--trusted-pem", "trust/anchors/root.pem"
    trust += "--untrusted-pem", "trust/intermediates/issuing.pem"
    at = f"{datetime.fromisoformat(EXPECTED['time']):%F %T}"
    words = ["xmlsec1", "--verify", *trust, "--verification-time", at, name]
    done = subprocess.run(words, cwd=FOLDER, capture_output=True, check=False)
    assert (done.returncode != 0) == (code or "").startswith("signature."), done.stderr


@pytest.mark.parametrize(("name", "result"), EXPECTED["receipts"].items())
def test_both_verifiers_agree_about_each_receipt(call, name, result):
    key, receipt = FOLDER / "axis.vkey", FOLDER / name
    body = [str(FOLDER / result["body"])] if result.get("body") else []
    options = ["--key", str(key), *["--body"] * bool(body), *body]
    exit_code = int(not result["valid"])
    assert call("receipt", "verify", str(receipt), *options).exit_code == exit_code
    assert SCRIPT["main"](["verify_receipt.py", str(key), str(receipt), *body]) == exit_code
    if not result["valid"]:
        reasons = "another ledger", "signature is wrong", "not in the log", "committed to"
        with pytest.raises(SCRIPT["InvalidError"], match=reasons[result["step"] - 1]):
            SCRIPT["verify"](receipt.read_bytes(), key.read_text())
