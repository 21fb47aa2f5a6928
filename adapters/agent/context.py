"""The resources that the threads of an agent and its VXP API share."""

from __future__ import annotations

from functools import cached_property
from pathlib import Path

from adapters.agent.folders import AgentFolders
from adapters.agent.settings import (
    AgentSettings,
    load_agent_settings,
    open_signer,
    read_configured_file,
)
from adapters.agent.spool import AgentSpool, SpoolStateStore
from adapters.agent.trust_refresh import RefreshingTrust
from adapters.agent.vxp_endpoint import resolve_listen_address
from adapters.client import Client
from axis.trust.sign import Signer


class AgentContext:
    """The folders, settings, key and connections shared by all components of an agent."""

    def __init__(self, home: Path, *, listen: str | None = None) -> None:
        """Load the settings and create the folders without contacting the server.

        Args:
            home: the agent's root folder.
            listen: address of the VXP API, which overrides the settings.

        Raises:
            AxisError: the settings are invalid.
        """
        self.places = AgentFolders(home.absolute())
        self.settings: AgentSettings = load_agent_settings(self.places.home)
        self.listening = resolve_listen_address(self.settings.vxp, listen=listen)
        self.places.prepare()

    @cached_property
    def signer(self) -> Signer:
        """The signer for the office's key.

        It is opened on first use. If the PKCS#11 token is unavailable, the next use tries again.
        """
        return open_signer(self.settings, self.places.home)

    def open_spool(self) -> AgentSpool:
        """Open a new connection to the spool database."""
        return AgentSpool(self.places.state / "spool.db")

    def create_client(self, spool: AgentSpool, *, patience_s: float = 20.0) -> Client:
        """Create a client for the server's REST API.

        Raises:
            AxisError: a file named in the settings is missing.
        """
        settings, home = self.settings, self.places.home
        return Client(
            settings.url,
            token=read_configured_file(home, settings.token_file),
            trust=RefreshingTrust(settings, self.places),
            log_key=read_configured_file(home, settings.log_key),
            memory=SpoolStateStore(spool),
            patience_s=patience_s,
            lang=settings.lang,
            ca=home / settings.ca if settings.ca else None,
        )
