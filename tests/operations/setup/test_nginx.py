"""Setup notices when a new TLS certificate would lock out agents that trust the former CA."""

from __future__ import annotations

import shutil
import subprocess

import pytest

from axis.operations.setup.nginx import has_new_issuer


@pytest.mark.skipif(not shutil.which("openssl"), reason="openssl is not installed")
def test_only_a_renewal_by_the_same_ca_keeps_the_issuer(tmp_path):
    def issue(file: str, name: str, ca: str = "") -> bytes:
        words = f"openssl req -x509 -newkey ed25519 -nodes -subj /CN={name} -keyout {file}.key"
        words += f" -out {file}" + (f" -CA {ca} -CAkey {ca}.key" if ca else "")
        subprocess.run(words.split(), cwd=tmp_path, capture_output=True, check=True)
        return (tmp_path / file).read_bytes()

    ca, namesake = issue("ca", "CA"), issue("namesake", "CA")
    installed = issue("installed", "truc", "ca") + ca
    assert not has_new_issuer(installed, issue("renewed", "truc", "ca"))
    assert has_new_issuer(installed, issue("other", "truc", "namesake"))
    assert has_new_issuer(installed, None)
    assert has_new_issuer(ca, namesake)
    assert not has_new_issuer(ca, ca)
    assert not has_new_issuer(b"damaged", installed)
