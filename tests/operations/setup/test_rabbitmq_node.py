"""Setup recognises a dedicated RabbitMQ by its files, and keeps the administrator's settings."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from axis.durable import write_durably
from axis.operations.setup.rabbitmq_node import RabbitNodeFiles

NODE = "var/lib/rabbitmq/mnesia/rabbit@old-name"
#: RabbitMQ's folder for the virtual host "/".
DEFAULT_VHOST = f"{NODE}/msg_stores/vhosts/628WB79CIFDYO9LJI6DKMI09L"


@pytest.fixture
def node(tmp_path: Path) -> RabbitNodeFiles:
    members = b"{['rabbit@old-name'],['rabbit@old-name']}.\n"
    write_durably(tmp_path / NODE / "cluster_nodes.config", members)
    write_durably(tmp_path / DEFAULT_VHOST / ".vhost", b"/")
    return RabbitNodeFiles(tmp_path)


@pytest.mark.parametrize(
    ("path", "content", "is_dedicated"),
    [
        (f"{NODE}/msg_stores/vhosts/A1/.vhost", b"system.g22", True),
        (f"{DEFAULT_VHOST}/.vhost", b"\xff\0damaged", True),
        (f"{NODE}/cluster_nodes.config", b"\0\0", True),
        ("etc/rabbitmq/rabbitmq.conf", b"# cluster_formation.node_type = disc", True),
        ("etc/rabbitmq/rabbitmq.conf", b"cluster_formation.node_type = disc", False),
        ("etc/rabbitmq/rabbitmq-env.conf", b"RABBITMQ_MNESIA_BASE=/srv", False),
        (f"{NODE}/cluster_nodes.config", b"{[rabbit@a,\n 'rabbit@b-1'],[rabbit@a]}.", False),
        (f"{NODE}/msg_stores/vhosts/A1/.vhost", b"payroll", False),
        (f"{DEFAULT_VHOST}/queues/B2/.queue_name", b"", False),
        (f"{NODE}/quorum/rabbit@old-name/2F_JOBS1/config", b"", False),
    ],
)
def test_other_nodes_and_applications_are_found(node, tmp_path, path, content, is_dedicated):
    write_durably(tmp_path / path, content)
    assert node.is_dedicated(["axis"], "system.") is is_dedicated


def test_the_last_used_name_is_pinned_once(node):
    write_durably(earlier := node.data / "rabbit@template/cluster_nodes.config", b"")
    os.utime(earlier, (0, 0))
    for path, text in (node.plan_name() | node.plan_listeners(is_public=False)).items():
        write_durably(path, text.encode())
    node.set_data_aside()
    assert node.find_name() == "rabbit@old-name"
    assert node.plan_name() | node.plan_listeners(is_public=False) == {}


def test_the_administrators_listeners_are_kept(node):
    own = b"listeners.tcp.1 = 10.0.0.1:5672\nmanagement.tcp.ip = 10.0.0.1\n"
    write_durably(node.config / "rabbitmq.conf", own)
    planned = node.plan_listeners(is_public=False)
    assert [path for path, text in planned.items() if "127.0.0.1" in text] == [node.epmd_override]


def test_an_interrupted_move_overwrites_nothing(node):
    write_durably(node.moving / "rabbit@old-name/schema.DAT", b"first")
    folder = node.set_data_aside()
    assert list(node.data.iterdir()) == [folder]
    assert (folder / "rabbit@old-name/schema.DAT").read_bytes() == b"first"
    assert len(list(folder.glob("*/cluster_nodes.config"))) == 1
