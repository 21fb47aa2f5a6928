"""A change of the settings keeps what the office's staff have written."""

import pytest
from msgspec.structs import replace

from adapters.agent.run import OfficeAgent
from adapters.agent.settings import Pkcs11TokenSettings, load_agent_settings
from axis.errors import AxisError

TYPED = r"""# Cấu hình của xã
url = "https://axis.invalid"  # the province's axis
office = “H41”
Proxy = "http://an:secret@old.invalid:3128"  # ask Lan
arrived = true  # the default, on purpose
# backup_folder = "D:\cũ"
backup_folder = "E:\temp\new"  # the blue disk

[pkcs11]  # bought in May
# The driver must have 64 bits.
module = "a.dll"  # from the CD
token = "A"

# The clerk has a bookmark.
[web]
port = 8123  # the last line"""
COMMENTS = [line[line.index("#") :] for line in TYPED.splitlines() if "#" in line]
TOKEN = Pkcs11TokenSettings(module="C:\\new\\b.dll", token="B")
CHANGES = (
    {"pkcs11": TOKEN, "certificate": "keys/usb.pem"},
    {"proxy": "http://an:secret@new.invalid:3128"},
    {"pkcs11": None},
    {"pkcs11": TOKEN},
    {"proxy": ""},
)


@pytest.mark.parametrize(
    ("data", "comments"),
    [
        pytest.param(TYPED.encode(), COMMENTS, id="utf-8"),
        pytest.param(TYPED.replace("\n", "\r\n").encode("utf-8-sig"), COMMENTS, id="notepad"),
        pytest.param(TYPED.encode("utf-16"), COMMENTS, id="utf-16"),
        pytest.param(b'url = "u"\nweb.port = 1\noffice = "H41" # end', ["# end"], id="dotted"),
        pytest.param(
            b'{"url": "u", "web": {"port": 1}, "office": "H", "weak": null}', [], id="json"
        ),
    ],
)
def test_changes_keep_all_comments_and_other_values(tmp_path, data, comments):
    (file := tmp_path / "agent.toml").write_bytes(data)
    agent, expected = OfficeAgent(tmp_path), load_agent_settings(tmp_path)
    for changes in CHANGES:
        agent.change_settings(**changes)
        expected, text = replace(expected, **changes), file.read_text("utf-8-sig")
        assert load_agent_settings(tmp_path) == agent.settings == expected
        assert sorted(comments, key=text.index) == comments
        assert "secret" not in text


def test_only_the_changed_value_differs_and_an_invalid_one_changes_nothing(tmp_path):
    before = b'url="u"\r\n\r\nproxy   = ""   # why\r\noffice = \'H41\'\r\n'
    (file := tmp_path / "agent.toml").write_bytes(before)
    OfficeAgent(tmp_path).change_settings(proxy="none")
    with pytest.raises(AxisError) as caught:
        OfficeAgent(tmp_path).change_settings(backup_days=-1)
    assert caught.value.code == "agent.settings"
    assert file.read_bytes() == before.replace(b'""', b'"none"')


def test_a_new_key_does_not_separate_a_section_from_its_comment(tmp_path):
    head, section = 'url = "u"\noffice = "H41"\n', "\n# the mailbox\n[web] # x\nport = 0\n"
    (file := tmp_path / "agent.toml").write_text(head + section)
    OfficeAgent(tmp_path).change_settings(proxy="none")
    assert file.read_text() == f'{head}proxy = "none"\n{section}'
