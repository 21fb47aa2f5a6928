"""The choice of an outgoing proxy. No test here makes a connection."""

import traceback

import pytest

from axis.errors import AxisError
from axis.proxy import choose_proxy, parse_proxy_setting
from axis.settings import parse_settings
from tests.support.outgoing_proxy import EXCEPTIONS

SERVER = "https://truc.example.vn"


def choose(url=SERVER, setting="", **variables):
    proxy = choose_proxy(url, setting, variables)
    return proxy and proxy.url


def test_the_variable_of_the_scheme_precedes_all_proxy_and_lower_case_precedes_upper_case():
    names = ["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"]
    variables = {name: f"p{number}:1" for number, name in enumerate(names)} | {"http_proxy": "h:1"}
    assert choose("http://truc.example.vn", **variables) == "http://h:1"
    for number, name in enumerate(names):
        assert choose(**variables) == f"http://p{number}:1"
        variables[name] = ""
    assert choose(**variables) is None


def test_a_request_header_cannot_choose_the_proxy_of_a_cgi_program():
    assert choose("http://truc.example.vn", HTTP_PROXY="p:1", REQUEST_METHOD="GET") is None


@pytest.mark.parametrize("name", ["no_proxy", "NO_PROXY"])
def test_no_proxy_lists_domains_ports_addresses_and_networks(name):
    assert [
        (url, text, choose(url, HTTPS_PROXY="p:1", **{name: text}) is None)
        for url, text, _ in EXCEPTIONS
    ] == EXCEPTIONS


def test_a_setting_overrides_every_variable():
    assert choose(setting="own:3128", HTTPS_PROXY="p:1", NO_PROXY="*") == "http://own:3128"
    assert choose(setting="None", HTTPS_PROXY="socks5://p:1") is None


@pytest.mark.parametrize("url", ["http://localhost:1", "http://127.0.0.2:1", "http://[::1]:1"])
def test_a_local_server_is_reached_directly_unless_a_local_proxy_is_requested(url):
    local = "http://127.0.0.1:3128"
    assert choose(url, HTTP_PROXY=local) is choose(url, ALL_PROXY="socks5://p:1") is None
    assert choose(url, "remote:1") is choose(url, HTTP_PROXY="remote:1", NO_PROXY="") is None
    assert choose(url, local) == choose(url, HTTP_PROXY=local, NO_PROXY="") == local


def test_credentials_are_decoded_and_kept_out_of_the_printed_value():
    proxy = parse_proxy_setting(" HTTP://dom%5Can:s3cr3t%2F@x@[2001:db8::1]/ ")
    assert (proxy.url, proxy.credentials) == ("http://[2001:db8::1]:80", ("dom\\an", "s3cr3t/@x"))
    assert "s3cr3t" not in repr(proxy)


@pytest.mark.parametrize(
    "text",
    [
        *("socks5://u:s3cr3t@p:1", "http://u:s3cr3t", "http://u:12/s3cr3t@p:1", "u:s3cr3t#@p"),
        *("http://u:s3cr3t@", "http://u:s3cr3t@p:99999", "http://[s3cr3t@p", "u:s3cr3t@a b"),
        "u:s3cr3t@10.0.0.300:1",
    ],
)
def test_an_unusable_proxy_is_refused_by_the_name_of_its_source_without_its_password(text):
    for source, attempt in {
        "ALL_PROXY": lambda: choose(ALL_PROXY=text),
        "[peer] proxy": lambda: parse_settings(f'[peer]\nproxy = "{text}"', {}, source="x"),
        "[portal] forward_proxy": lambda: parse_settings(
            "", {"AXIS_PORTAL_FORWARD_PROXY": text}, source="x"
        ),
    }.items():
        with pytest.raises(AxisError) as caught:
            attempt()
        assert caught.value.code == "client.proxy-invalid"
        assert caught.value.facts == {"source": source}
        assert "s3cr3t" not in "".join(traceback.format_exception(caught.value))
