"""The context of a CLI invocation, with its language, settings and lazily opened database."""

from __future__ import annotations

import os
from datetime import UTC, datetime
from functools import cached_property
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, cast

from axis.trust.actions import ACTIONS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sqlalchemy import Engine

    from axis.delivery.visibility import DocumentAccess
    from axis.errors import Lang
    from axis.ledger.entry import EntrySealer
    from axis.sections import ProxySettings
    from axis.services.search.selection import SelectionResolver
    from axis.settings import Settings
    from axis.workers.serve.processes import AdapterProcesses


class CommandSession:
    """The context of one command-line invocation."""

    def __init__(self, *, lang: str, config: str | None, adapters: AdapterProcesses) -> None:
        self.adapters = adapters
        self.lang = cast("Lang", lang)
        self.access: DocumentAccess | None = None  #: set once the account may read documents
        self.is_access_recorded = False
        self.words: Sequence[str] = ()  #: of the command line, without the global options
        self.admits_departed = False  #: the command itself decides about people who have left
        self._config = Path(config) if config else None

    @cached_property
    def settings(self) -> Settings:
        """The installation's settings, loaded on first use.

        Raises:
            AxisError: ``settings.invalid``: a key is unknown or a value has the wrong type.
        """
        return self._load_settings(ignore_running=False)

    def load_configured_settings(self) -> Settings:
        """Load the configured settings, ignoring values that a running server has added.

        Raises:
            AxisError: ``settings.invalid``: a key is unknown or a value has the wrong type.
        """
        return self._load_settings(ignore_running=True)

    def find_settings_file(self) -> Path | None:
        """Return the absolute path of the settings file, which may be missing."""
        from axis.settings import find_settings_file

        path = self._config or find_settings_file()
        return path and path.absolute()

    def find_proxy(self, source: str) -> ProxySettings | str:
        """Return the proxy settings for reading a file or a URL, which needs no installation.

        Raises:
            AxisError: ``settings.invalid``: a key is unknown or a value has the wrong type.
        """
        if not source.startswith(("http://", "https://")):
            return ""
        from axis.settings import load_settings

        file = self.find_settings_file()
        is_readable = file is None or os.access(file, os.R_OK)
        return load_settings(self._config, anew=True).proxy if is_readable else ""

    def _load_settings(self, *, ignore_running: bool) -> Settings:
        from axis.services.accounts.os_account import assume_service_account
        from axis.settings import load_settings

        config = self.find_settings_file()
        settings = load_settings(self._config, anew=ignore_running)
        assume_service_account(settings.home, config)  # no command finds the home without this
        self._refuse_departed_caller(settings)
        return settings

    def _refuse_departed_caller(self, settings: Settings) -> None:
        from axis.services.accounts.os_account import get_os_account
        from axis.services.accounts.os_groups import is_machine_account

        if self.admits_departed or find_spec("axis.store") is None:  # an office's PC has no server
            return
        if not is_machine_account(name := get_os_account()):
            from axis.services.accounts.departures import refuse_departed_account
            from axis.services.recovery.revocations import open_watched_database

            # The arguments may be secret, so only the words of a known command are recorded.
            starts = (" ".join(self.words[:count]) for count in (3, 2, 1))
            command = f"axis {next(filter(ACTIONS.__contains__, starts), '')}".strip()
            refuse_departed_account(settings, name, open_watched_database, command)

    @cached_property
    def engine(self) -> Engine:
        """The database engine, opened on first use and closed when the command ends."""
        from axis.services.recovery.revocations import open_watched_database

        return open_watched_database(self.settings)

    @cached_property
    def resolver(self) -> SelectionResolver:
        """Turns the codes, names and times in the command's arguments into a selection."""
        from axis.services.search.selection import SelectionResolver

        now = datetime.now(UTC)
        return SelectionResolver(
            engine=self.engine, settings=self.settings, now=now, lang=self.lang
        )

    def renew_resolver(self) -> SelectionResolver:
        """Replace the resolver, so that a command that waits sees the present."""
        self._refuse_departed_caller(self.settings)
        vars(self).pop("resolver", None)
        return self.resolver

    @cached_property
    def sealer(self) -> EntrySealer:
        """The sealer that creates the salted hashes in ledger entries.

        Its key is created if there is no ledger yet.

        Raises:
            AxisError: the key cannot be used.
        """
        from axis.services.installation.resources import open_sealer

        if not self.settings.path(self.settings.notary.salt_key).exists():
            from axis.services.ledger.signing import create_missing_keys

            create_missing_keys(self.settings, is_salt_only=True)
        return open_sealer(self.settings)

    @cached_property
    def auditing(self) -> Engine:
        """The database engine with an auditor's privileges, opened on first use.

        It is closed together with ``engine``.
        """
        from axis.services.installation.resources import open_database

        return open_database(self.settings.audit_database_url)

    def close(self) -> None:
        """Close any open database connections."""
        for name in ("engine", "auditing"):
            if name in vars(self):
                getattr(self, name).dispose()
