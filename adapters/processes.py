"""The processes of the protocol adapters; each is imported only when it is started."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from multiprocessing.synchronize import Event

    from axis.settings import Settings


def serve_gateway(settings: Settings, listening: Event | None = None) -> None:
    """Serve the HTTP APIs until the process receives SIGTERM or SIGINT.

    The ``listening`` event is set once the APIs accept connections.
    """
    from adapters.apis import run_gateway

    run_gateway(settings, listening)


def check_gateway_address(settings: Settings) -> None:
    """Check that the HTTP APIs can listen on their address.

    Raises:
        AxisError: ``gateway.address``, the address cannot be used.
    """
    from adapters.gateway.serve import check_address

    check_address(settings.gateway)


def check_gateway_settings(settings: Settings) -> None:
    """Raise an ``AxisError`` if a rate limit or a TLS file cannot be used."""
    from adapters.gateway.serve import check_settings

    check_settings(settings)


def serve_hub(settings: Settings) -> None:
    """Serve the AMQP API until the process receives SIGTERM or SIGINT."""
    from adapters.amqp.hub import run_hub

    run_hub(settings)


def serve_peers(settings: Settings) -> None:
    """Maintain the peer links until the process receives SIGTERM or SIGINT."""
    from adapters.peer.process import run_peer_links

    run_peer_links(settings)


def serve_portal(settings: Settings) -> None:
    """Forward calls to the Portal until the process receives SIGTERM or SIGINT."""
    from adapters.portal.forwarder import run_portal_forwarder

    run_portal_forwarder(settings)
