"""Write the settings file, which also tells a repeated setup what has been decided."""

from __future__ import annotations

import os
import pwd
import secrets
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from axis.directory.provinces import PROVINCE_TILES
from axis.errors import AxisError
from axis.formats.forms import edit_settings
from axis.operations.backup import confirmation
from axis.operations.backup.folder import hold_folder_lock
from axis.operations.setup.answers import build_name
from axis.operations.setup.backups import is_in_use
from axis.operations.setup.machine import CONFIG, CONNECTION_FILE, HOME, is_current_release
from axis.operations.setup.servers import check_broker, find_cluster
from axis.privileges import act_as, can_change, require_protected
from axis.services.installation.resources import use_database
from axis.settings import parse_settings
from axis.store.engine import require_durability


def create_settings_file(
    host: str, province: str, backup: Path, database_url: str | None, amqp_url: str | None
) -> None:
    """Write the settings, with random passwords for the servers that have no URL.

    Raises:
        AxisError: a given server is unusable, or the local one already has an axis's database.
    """
    cluster, port = None if database_url else find_cluster(), ""
    if cluster:
        port = cluster.port
        if "axis" in cluster.list_databases():
            raise AxisError("setup.database-exists", path=str(CONFIG))
    database, broker = (f"axis:{secrets.token_hex(24)}@127.0.0.1" for _ in range(2))
    code = next((tile.code for tile in PROVINCE_TILES if tile.name == province), "")
    content = msgspec.toml.encode(
        {
            "home": str(HOME),
            "database": {"url": database_url or f"postgresql://{database}:{port}/axis"},
            "amqp": {"url": amqp_url or f"amqp://{broker}:5672/axis"},
            "notary": {"origin": f"{host}/ledger"},
            "gateway": {"port": 8040, "url": f"https://{host}", "proxies": ["127.0.0.1"]},
            "console": {"name": build_name(province), "province": code},
            "metrics": {"port": 8049},
            "backup": {"path": str(backup)},
        }
    )
    settings = parse_settings(content, {}, source="axis setup")
    if database_url:
        with use_database(settings.database_url) as engine:
            require_durability(engine)
    if amqp_url:
        check_broker(amqp_url)
    _save(content)


def add_backup_folder(backup: Path) -> None:
    """Add ``[backup] path`` to the settings of an installation that was made by hand."""
    text = CONFIG.read_text("utf-8")
    before, _, after = text.partition("\n[backup]\n")
    content = f'{before}\n[backup]\npath = "{backup}"\n{after}'.encode()
    parse_settings(content, {}, source=str(CONFIG))
    _save(content)


def save_ledger_publication(*, is_published: bool) -> None:
    """Set ``[gateway] publish_ledger``, and keep the other settings and the comments."""
    changes = {"gateway": {"publish_ledger": is_published}}
    _save(edit_settings(CONFIG.read_bytes(), changes, code="settings.invalid", source=str(CONFIG)))


def replace_settings(text: str) -> None:
    """Validate and save an edited settings file."""
    parse_settings(text.encode(), {}, source=str(CONFIG))
    _save(text.encode())


@contextmanager
def hold_settings() -> Iterator[None]:
    """Keep other setups out, and give root the settings if the service could write them.

    Raises:
        AxisError: ``settings.unprotected`` or ``settings.unconfirmed``: nothing has changed.
    """
    service = pwd.getpwnam("axis")
    for path in (CONFIG.parent, CONNECTION_FILE):
        require_protected(service, path)
    with hold_folder_lock(CONFIG.parent):
        if was_writable := can_change(service, CONFIG):
            _take_over(service)
        try:
            yield
        finally:
            if was_writable and not is_current_release():  # the earlier doctor demands mode 600
                os.chown(CONFIG, service.pw_uid, -1)
                CONFIG.chmod(0o600)


def _take_over(service: pwd.struct_passwd) -> None:
    with act_as(service):
        content = CONFIG.read_bytes()
    settings = confirmation.parse_file_values(content, CONFIG)
    text = CONNECTION_FILE.read_text() if CONNECTION_FILE.exists() else ""
    connection = dict(word.partition("=")[::2] for word in shlex.split(text, comments=True))
    folder = settings.path(settings.backup.path)
    confirmed = [("[backup] path", str(folder))] if is_in_use(folder) else []
    confirmation.require_confirmed(
        settings, service, CONFIG, confirmed=confirmed, connection=connection
    )
    _save(content)


def _save(content: bytes) -> None:
    confirmation.write_settings(CONFIG, content, pwd.getpwnam("axis"))
