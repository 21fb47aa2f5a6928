"""Create the tables, folders and keys that an installation needs to start."""

from __future__ import annotations

import os
import re
import secrets
from pathlib import Path
from typing import Final

import msgspec

from axis.addresses import redact_values
from axis.durable import create_folder
from axis.formats.decoding import decode_text
from axis.formats.forms import resolve_saved_path
from axis.manual import resolve_manual_references
from axis.services.installation.key_files import replace_private_file, write_key_file
from axis.services.installation.resources import use_database
from axis.services.ledger.signing import create_missing_keys
from axis.services.systems.webhooks.keys import create_webhook_key
from axis.settings import RUNNING_SETTINGS_FILE, Settings
from axis.store.engine import require_durability
from axis.store.migrate import upgrade_schema
from axis.trust.access.sealing import KEY_BYTES
from axis.workers.process import call_in_fork

#: Settings lines written by earlier releases that would override the current private RabbitMQ. They
#: hold the old address with a generated password, and an empty management API address.
_LEGACY_BROKER_LINES: Final = re.compile(
    r'^(url = "amqp://axis:[\w-]{24}@127\.0\.0\.1:(?!5672/)\d+/"|management = "")\n', re.MULTILINE
)

_NEW_CONFIG_HEADER: Final = """\
# Settings for the axis. Every setting is described in docs/settings.md.
# Changes take effect after a restart.
"""


def prepare_installation(settings: Settings) -> None:
    """Create any tables, folders and keys that the installation is missing.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
        AxisError: ``ledger.key-lost``: the ledger exists, but one of its keys is missing.
        AxisError: ``store.unsafe``: the database could lose a commit.
    """
    create_missing_keys(settings)
    trust = settings.trust
    for name in (settings.bodies.path, trust.anchors, trust.intermediates, trust.crls):
        create_folder(settings.path(name))
    with use_database(settings.database_url) as engine:
        upgrade_schema(engine)
        require_durability(engine)
    access = settings.path(settings.access.key)
    if not access.exists():
        write_key_file(access, secrets.token_bytes(KEY_BYTES))
    courier = settings.path(settings.courier.key)
    if not courier.exists():
        create_webhook_key(courier)


def prepare_installation_in_fork(settings: Settings) -> None:
    """Prepare the installation without leaving new keys or Alembic in this process's memory.

    The caller must not have an open connection. After a failure, this process repeats the
    preparation, and so raises the errors of :func:`prepare_installation`.
    """
    call_in_fork(lambda: prepare_installation(settings))


def write_running_settings(settings: Settings) -> Path:
    """Save the active settings so that other commands can find the private RabbitMQ server.

    The result is the configuration file path to pass to ``--config``. Users edit that file, so it
    is created if missing. Otherwise only the lines that earlier releases wrote about their private
    RabbitMQ are removed.
    """
    config = resolve_saved_path(settings.path("axis.toml"))
    if config.exists():
        text = decode_text(config.read_bytes()).text
        kept = _LEGACY_BROKER_LINES.sub("", text)
        if kept != text:
            replace_private_file(config, kept.encode())
    else:
        replace_private_file(config, resolve_manual_references(_NEW_CONFIG_HEADER).encode())
    home = str(Path(settings.home).absolute())
    values = msgspec.to_builtins(msgspec.structs.replace(settings, home=home))
    # Commands cannot work without the passwords of these sections, which are in no other file.
    needed = {"amqp", "hub"} | ({"database"} if "AXIS_DATABASE_URL" in os.environ else set())
    for name, section in values.items():
        for key, value in list(section.items()) if isinstance(section, dict) else ():
            if name not in needed and redact_values(value, key) != value:
                del section[key]
    content = msgspec.toml.encode(values)
    replace_private_file(config.with_name(RUNNING_SETTINGS_FILE), content)
    return config
