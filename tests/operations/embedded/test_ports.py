"""Ports for private servers."""

import socket
from pathlib import Path

import pytest

from axis.operations.embedded.ports import find_free_ports, reserve_port

OUTGOING_PORTS = Path("/proc/sys/net/ipv4/ip_local_port_range")


def test_a_port_is_not_returned_again_before_its_server_starts():
    ports = find_free_ports(3)
    assert len(set(ports)) == 3
    assert not any(reserve_port(port) for port in ports)


def test_a_reserved_port_refuses_connections_until_a_server_listens():
    (port,) = find_free_ports(1)
    address = ("127.0.0.1", port)
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(address)
    with socket.create_server(address), socket.create_connection(address):
        assert not reserve_port(port)


@pytest.mark.skipif(not OUTGOING_PORTS.exists(), reason="needs Linux's /proc")
def test_outgoing_connections_cannot_take_a_reserved_port():
    assert max(find_free_ports(20)) < int(OUTGOING_PORTS.read_text().split()[0])
