"""The JDK's javax.xml.crypto accepts the signatures that signxml makes for us."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from axis.trust.pki import KeyKind, issue_certificate
from axis.trust.sign import create_signer, sign_package
from axis.trust.values import SignatureShape
from tests.support.signing import CONTENT, NOW, Office, package


def test_java_accepts_each_algorithm_and_shape_unless_the_package_was_changed(
    offices: dict[KeyKind, Office], authority: Path, tmp_path: Path
) -> None:
    if shutil.which("java") is None or shutil.which("javac") is None:
        pytest.skip("needs a JDK")
    signers = [office.signer for kind, office in offices.items() if kind is not KeyKind.ED25519]
    signers.append(create_signer(*issue_certificate(authority, name="PSS", now=NOW), pss=True))
    (tmp_path / "a").write_bytes(CONTENT)
    names: list[str] = []
    for signer in signers:
        for shape in SignatureShape:
            signed = sign_package(package({"a": CONTENT}), signer, shape)
            for body in (signed, signed.replace(b">7816<", b">7817<")):
                names.append(f"{len(names)}.xml")
                (tmp_path / names[-1]).write_bytes(body)
    source = Path(__file__).with_name("VerifySignatures.java")
    command = ["java", "-XX:TieredStopAtLevel=1", str(source), *names]
    output = subprocess.check_output(command, cwd=tmp_path, text=True)
    assert output.split() == ["true", "false"] * (len(names) // 2)
