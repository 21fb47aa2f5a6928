"""One file and variables; what is unknown or of the wrong kind is refused, not ignored."""

from __future__ import annotations

from pathlib import Path

import pytest

from axis.errors import AxisError
from axis.settings import Settings, load_settings, parse_settings
from tests.support.kubernetes import build_service_variables


def _refused(text: str, **variables: str) -> AxisError:
    with pytest.raises(AxisError, match=r"^settings\.invalid:") as refused:
        parse_settings(text, variables, source="axis.toml")
    assert refused.value.code == "settings.invalid"
    return refused.value


def test_nothing_said_means_the_defaults():
    assert parse_settings("", {}, source="axis.toml") == Settings()


def test_a_variable_overrides_the_file():
    text = "[relay]\nworkers = 2\nbatch = 10\n"
    settings = parse_settings(text, {"AXIS_RELAY_WORKERS": "3"}, source="axis.toml")
    assert (settings.relay.workers, settings.relay.batch) == (3, 10)


@pytest.mark.parametrize(
    "text",
    [
        "[relay]\nworker = 2\n",
        "[relais]\nworkers = 2\n",
        "relay = 2\n",
        '[relay]\nworkers = "many"\n',
        "[relay\nworkers = 2\n",
    ],
)
def test_a_file_that_says_something_unknown_is_refused(text: str):
    assert _refused(text).facts["source"] == "axis.toml"


@pytest.mark.parametrize(
    "name", ["AXIS_RELAY_WORKER", "AXIS_RELAYS_WORKERS", "AXIS_WORKERS", "AXIS_RELAY"]
)
def test_a_variable_that_is_unknown_is_refused(name: str):
    error = _refused("[relay]\nworkers = 2\n", **{name: "2"})
    assert error.facts["source"] == name
    assert error.facts["problem"] in {"settings.variable", "form.unknown-key"}


@pytest.mark.parametrize("service", ["axis", "axis-gateway", "axis-metrics", "axis-database-rw"])
def test_the_variables_of_a_kubernetes_service_are_ignored(service: str) -> None:
    variables = build_service_variables(service, "10.96.0.7", {"http": 8040, "tcp-tls": 8443})
    text = "[gateway]\nport = 9000\n"
    given = parse_settings(text, variables | {"AXIS_RELAY_WORKERS": "3"}, source="axis.toml")
    assert (given.gateway.port, given.relay.workers) == (9000, 3)
    assert given.metrics == Settings().metrics


def test_a_port_variable_that_is_not_a_service_address_is_still_a_setting() -> None:
    assert parse_settings("", {"AXIS_GATEWAY_PORT": "9000"}, source="").gateway.port == 9000
    assert _refused("", AXIS_GATEWAY_PORT="http://a:1").facts["source"] == "AXIS_GATEWAY_PORT"
    assert _refused("", AXIS_PORT="9000").facts["source"] == "AXIS_PORT"


def test_a_wrong_value_names_the_variable_that_it_came_from():
    error = _refused("[relay]\nworkers = 2\n", AXIS_RELAY_WORKERS="many")
    assert error.facts["source"] == "AXIS_RELAY_WORKERS"


def test_a_file_saved_as_unicode_with_typographic_quotes_is_read(tmp_path: Path):
    path = tmp_path / "axis.toml"
    path.write_bytes("[console]\r\nname = “Trục liên thông”\r\n".encode("utf-16"))
    assert load_settings(path).console.name == "Trục liên thông"


def test_the_reason_names_the_key():
    assert "worker" in str(_refused("[relay]\nworker = 2\n").facts["reason"])


def test_relative_paths_stand_under_home(tmp_path: Path):
    settings = parse_settings("", {"AXIS_HOME": str(tmp_path)}, source="axis.toml")
    assert settings.path("bodies") == tmp_path / "bodies"
    assert settings.path("/elsewhere") == Path("/elsewhere")
    assert settings.database_url == f"sqlite:///{tmp_path / 'axis.db'}"


def test_a_postgresql_url_is_read_by_the_driver_that_we_use():
    text = '[database]\nurl = "postgresql://axis@db/axis"\n'
    settings = parse_settings(text, {}, source="axis.toml")
    assert settings.database_url == "postgresql+psycopg://axis@db/axis"


@pytest.mark.parametrize("url", ["not a url", "", "mysql://host/axis", "postgres://host/axis"])
def test_a_url_of_another_database_is_refused(url: str):
    settings = parse_settings(f'[database]\nurl = "{url}"', {}, source="axis.toml")
    with pytest.raises(AxisError) as raised:
        _ = settings.database_url
    assert raised.value.code == "settings.database-url"


def test_a_file_that_cannot_be_read_is_refused(tmp_path: Path):
    with pytest.raises(AxisError, match=r"^settings\.invalid:") as refused:
        load_settings(tmp_path / "missing.toml")
    assert refused.value.code == "settings.invalid"


def test_the_file_that_the_environment_names_is_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    path = tmp_path / "axis.toml"
    path.write_text('home = "/srv/axis"\n', encoding="utf-8")
    monkeypatch.setenv("AXIS_CONFIG", str(path))
    assert load_settings().home == "/srv/axis"


def test_a_variable_can_hold_a_list_as_the_file_does() -> None:
    given = {"AXIS_AUDIT_PEOPLE": '["an", "bình"]'}
    assert parse_settings("", given, source="test").audit.people == ("an", "bình")
    with pytest.raises(AxisError, match=r"^settings\.invalid:"):
        parse_settings("", {"AXIS_AUDIT_PEOPLE": '["an"'}, source="test")
