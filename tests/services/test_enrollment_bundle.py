"""An office's code never becomes a path in an archive of enrollment bundles."""

import io
import tomllib
import zipfile
from pathlib import PureWindowsPath

from axis.services.systems.enrollment.bundle import EnrollmentBundle

BUNDLE = EnrollmentBundle(
    url="https://a.example", office="", log_key="", ca="", crl_urls=[], anchors=[], intermediates=[]
)


def extract(codes):
    with zipfile.ZipFile(io.BytesIO(BUNDLE.encode_archive(dict.fromkeys(codes, "x")))) as archive:
        return {tomllib.loads(archive.read(n).decode())["office"]: n for n in archive.namelist()}


def test_a_stored_code_becomes_one_distinct_file_name():
    assert extract(["H41.1", "CON"]) == {"H41.1": "H41.1.toml", "CON": "_CON.toml"}
    codes = ["../../agent", "/etc/x", "c:\\x", "a/b", "a_b", "A_B", "a\nb", "x" * 300]
    names = extract(codes)
    assert list(names) == codes
    assert len({name.lower() for name in names.values()}) == len(codes)
    for name in names.values():
        assert (PureWindowsPath(name).name, name.isprintable(), len(name) < 255) == (
            name,
            True,
            True,
        )
