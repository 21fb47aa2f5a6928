"""The resources that the threads of an agent and its VXP API share."""

from __future__ import annotations

import time
from functools import cached_property
from pathlib import Path

from adapters.agent.folders import AgentFolders
from adapters.agent.settings import (
    AgentSettings,
    find_token_login,
    load_agent_settings,
    load_office_certificate,
    open_signer,
    read_configured_file,
)
from adapters.agent.spool import AgentSpool, SpoolStateStore
from adapters.agent.trust_refresh import RefreshingTrust
from adapters.agent.vxp_endpoint import resolve_listen_address
from adapters.client import Client
from axis.errors import AxisError
from axis.trust.certificates import Certificate
from axis.trust.sign import Signer
from axis.trust.token_login import TokenLogin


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

    @property
    def signer(self) -> Signer:
        """The signer for the office's key.

        It is opened on first use and kept in ``vars(self)["signer"]``. If the PKCS#11 token is
        unavailable or its PIN has not been entered, the next use tries again.
        """
        signer: Signer | None = vars(self).get("signer")
        if signer is None or self.uses_typed_pin:  # a login can end at any time
            signer = vars(self)["signer"] = open_signer(self.settings, self.places.home)
        return signer

    @property
    def certificate(self) -> Certificate:
        """The office's certificate, which is available even if the key is not."""
        return load_office_certificate(self.settings, self.places.home)

    @property
    def uses_typed_pin(self) -> bool:
        """Whether the key is on a USB token whose PIN is typed in the web mailbox."""
        return self.settings.pkcs11 is not None and not self.settings.pkcs11.pin_file

    @cached_property
    def token_login(self) -> TokenLogin | None:
        """The login to the USB token, or None unless its PIN is typed."""
        token = self.settings.pkcs11
        return find_token_login(token, self.certificate) if token and self.uses_typed_pin else None

    @property
    def needs_pin(self) -> bool:
        """Whether nothing can be signed until the PIN is entered."""
        try:
            return self.token_login is not None and not self.token_login.is_active()
        except AxisError:  # the certificate is unreadable, which unlock_token reports
            return True

    def unlock_token(self, pin: str) -> None:
        """Log in to the USB token. This has no effect unless the agent uses a typed PIN.

        Raises:
            AxisError: the PIN is wrong, or the token is missing, locked or has one attempt left.
        """
        if self.token_login is not None:
            self.token_login.log_in(pin, now_s=time.monotonic())

    def lock_token(self) -> None:
        """Log out of the USB token. This has no effect unless the agent uses a typed PIN."""
        if self.token_login is not None:
            self.token_login.log_out()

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
            proxy=settings.proxy,
        )
