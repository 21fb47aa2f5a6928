"""File names stay distinguishable, and downloads get them in every client."""

import shutil
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import unquote

import pytest

from axis.envelope.filenames import (
    MAX_FILENAME_BYTES,
    format_content_disposition,
    make_safe_filenames,
)

TITLE = "Quyết định phê duyệt kế hoạch lựa chọn nhà thầu " * 4


def test_long_names_keep_their_ends():
    names = make_safe_filenames([f"{TITLE}Phụ lục {number}.pdf" for number in ("IV", "VII")])
    assert [name.rpartition("Phụ lục ")[2] for name in names] == ["IV.pdf", "VII.pdf"]
    assert all(name.startswith("Quyết định") for name in names)
    assert all(len(name.encode()) <= MAX_FILENAME_BYTES for name in names)


@pytest.mark.parametrize(
    "names",
    [
        (f"{TITLE}1{TITLE}.pdf", f"{TITLE}2{TITLE}.pdf"),
        ("a:b.pdf", "a?b.pdf"),
        ("a.pdf", " a.pdf."),
        ("bản.pdf", "bán.pdf"),
        ("a.part", "a.part.part"),
        (None, "..."),
    ],
)
def test_names_that_lose_their_difference_are_numbered(names):
    assert [name[:4] for name in make_safe_filenames(names)] == ["001-", "002-"]


@pytest.mark.skipif(shutil.which("curl") is None, reason="needs curl")
@pytest.mark.parametrize(
    ("name", "saved"),
    [
        ("Quyết định số 5 của Đảng ủy.pdf", "Quyet dinh so 5 cua Dang uy.pdf"),
        ("100%; 报告.xlsx", "100__ __.xlsx"),
        ("cái.bát", "cai.bat_"),
    ],
)
def test_curl_saves_a_download_under_its_name(tmp_path, name, saved):
    header = format_content_disposition(name)
    assert unquote(header.partition("; filename*=UTF-8''")[2]) == name

    class Download(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("content-disposition", header)
            self.end_headers()
            self.wfile.write(b"content")

    with HTTPServer(("127.0.0.1", 0), Download) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}/1"
        subprocess.run(["curl", "-sOJ", "--noproxy", "*", url], cwd=tmp_path, check=True)
    assert [path.name for path in tmp_path.iterdir()] == [saved]


def test_a_name_cannot_add_to_the_header():
    assert format_content_disposition('a"\r\n/b.pdf') == 'attachment; filename="a____b.pdf"'
