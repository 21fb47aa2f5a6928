"""Create the tables, folders and keys that an installation needs to start."""

from __future__ import annotations

import re
import secrets
from pathlib import Path
from typing import Final

import msgspec

from axis.formats.decoding import decode
from axis.formats.forms import as_saved
from axis.services.installation.key_files import (
    make_notary_key,
    make_salt_key,
    replace_private,
    write_key_file,
)
from axis.services.ledger.signing import has_key
from axis.services.systems.webhooks.keys import make_courier_key
from axis.settings import RUNNING, Settings
from axis.store.engine import check_durability, open_engine
from axis.store.migrate import upgrade
from axis.trust.access.sealing import KEY_BYTES

#: Settings lines written by earlier releases that would override the current private RabbitMQ. They
#: hold the old address with a generated password, and an empty management API address.
_OF_EARLIER_BROKER: Final = re.compile(
    r'^(url = "amqp://axis:[\w-]{24}@127\.0\.0\.1:(?!5672/)\d+/"|management = "")\n', re.MULTILINE
)

_NEW_FILE: Final = """\
# Settings of this axis. `./run docs` builds a page with every key, settings.html.
# A change counts from the next start.
"""


def prepare(settings: Settings) -> None:
    """Create the missing tables, folders and keys of an installation, replacing nothing.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
        AxisError: ``store.unsafe``: the database could lose a commit.
    """
    trust = settings.trust
    for name in (settings.bodies.path, trust.anchors, trust.intermediates, trust.crls):
        settings.path(name).mkdir(parents=True, exist_ok=True)
    engine = open_engine(settings.database_url)
    try:
        upgrade(engine)
        check_durability(engine)
    finally:
        engine.dispose()
    access = settings.path(settings.access.key)
    if not access.exists():
        write_key_file(access, secrets.token_bytes(KEY_BYTES))
    salt = settings.path(settings.notary.salt_key)
    if not salt.exists():
        make_salt_key(salt)
    courier = settings.path(settings.courier.key)
    if not courier.exists():
        make_courier_key(courier)
    if not has_key(settings):
        make_notary_key(settings.path(settings.notary.key))


def tell_commands(settings: Settings) -> Path:
    """Write the settings that let other commands find a private RabbitMQ; return the path.

    The path is for ``--config``. Users edit that file, so it is created if missing. Otherwise only
    the lines that earlier releases wrote about their private RabbitMQ are removed.
    """
    config = as_saved(settings.path("axis.toml"))
    if config.exists():
        text = decode(config.read_bytes()).text
        kept = _OF_EARLIER_BROKER.sub("", text)
        if kept != text:
            replace_private(config, kept.encode())
    else:
        replace_private(config, _NEW_FILE.encode())
    home = str(Path(settings.home).absolute())
    content = msgspec.toml.encode(msgspec.structs.replace(settings, home=home))
    replace_private(config.with_name(RUNNING), content)
    return config
