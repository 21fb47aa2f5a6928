"""Conventions of the project that no linter checks."""

from __future__ import annotations

import re
from graphlib import TopologicalSorter

import grimp
import pytest

from tests.support.paths import CHECKOUT
from tests.support.project import committed


def _code() -> list[str]:
    paths = committed("axis/*.py", "adapters/*.py", "cli.py")
    return [path.relative_to(CHECKOUT).as_posix() for path in paths]


def test_no_module_has_a_catch_all_name():
    vague = re.compile(r"(^|[/_])(utils?|helpers?|common|managers?|misc)([/_.]|$)")
    assert [name for name in _code() if vague.search(name)] == []


def test_every_module_has_a_docstring():
    assert [name for name in _code() if not (CHECKOUT / name).read_text().startswith('"""')] == []


def test_no_modules_import_each_other_in_a_cycle():
    """Imports inside functions count, and so do those for types, which import-linter ignores."""
    graph = grimp.build_graph("axis", "adapters", cache_dir=None)
    # The root package installs the alias hook, which imports a former name's module on demand.
    graph.remove_import(importer="axis", imported="axis._moved")
    imports = {name: graph.find_modules_directly_imported_by(name) for name in graph.modules}
    assert any(imports.values())
    TopologicalSorter(imports).prepare()  # its CycleError names the modules


def test_only_the_boundaries_catch_everything():
    """Only processes and the command line may; other code must let its bugs surface."""
    pattern = re.compile(r"^\s*except(\s+Exception\b[^:]*)?:", re.MULTILINE)
    packages = (
        "envelope",
        "trust",
        "directory",
        "delivery",
        "ledger",
        "store",
    )
    found = [
        name
        for name in _code()
        if name.startswith(tuple(f"axis/{package}/" for package in packages))
        and pattern.search((CHECKOUT / name).read_text())
    ]
    assert found == []


def test_commands_print_text_from_outside_by_the_functions_for_it():
    """The functions of ``support.output`` remove terminal control characters."""
    names = [name for name in _code() if name not in ("cli.py", "axis/commands/support/output.py")]
    assert [name for name in names if 'click.echo(f"' in (CHECKOUT / name).read_text()] == []


@pytest.mark.parametrize(
    ("pattern", "allowed"),
    [
        (r"urlopen|build_opener|\n *(import|from) (requests|aiohttp|urllib3)\b", []),
        (r"ssl\.create_default_context|from ssl import", ["axis/trust/tls.py"]),
        # These call only processes of the same installation, on the loopback address.
        (
            r"http\.client|from http import client",
            ["adapters/agent/web/sessions.py", "axis/operations/embedded/rabbitmq.py"],
        ),
        (r"(import|from) httpcore", ["axis/services/systems/webhooks/transport.py"]),
        # All but the clients of RabbitMQ's management API take build_connection_options.
        (
            r"httpx\.(\w*Client|\w*HTTPTransport|get|post|put|request|stream)\(|from httpx import",
            [
                "adapters/agent/doctor.py",
                "adapters/agent/enrollment.py",
                "adapters/amqp/management.py",
                "adapters/client/asynchronous.py",
                "adapters/client/synchronous.py",
                "adapters/portal/endpoint.py",
                "adapters/vxp/client.py",
                "axis/broker/management.py",
                "axis/http_transport.py",
            ],
        ),
    ],
)
def test_outgoing_connections_use_the_shared_code(pattern, allowed):
    """New code calls ``send_request``, which applies the proxy, the limits and the TLS rules."""
    names = [name for name in _code() if not name.startswith("adapters/tools/")]
    found = [name for name in names if re.search(pattern, (CHECKOUT / name).read_text())]
    assert sorted(found) == allowed


def test_no_file_mentions_the_machine_that_it_was_written_on():
    places = re.compile(r"/root/|/home/(?!linuxbrew)[a-z]|\.pyenv")
    found = []
    for path in committed():
        try:
            text = path.read_text(encoding="utf-8")
        except UnicodeDecodeError:
            continue
        if path.name != "test_style.py" and places.search(text):
            found.append(path.relative_to(CHECKOUT).as_posix())
    assert found == []


def test_no_private_key_is_committed():
    marker = "-----BEGIN " + "(RSA |EC |ENCRYPTED |)PRIVATE KEY-----"
    assert [
        path.name
        for path in committed()
        if path.stat().st_size < 1_000_000 and re.search(marker, path.read_text(errors="replace"))
    ] == []
