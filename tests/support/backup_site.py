"""A machine with its settings, home and backup, on which tests run the commands."""

from __future__ import annotations

import base64
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest
import sqlalchemy as sa
from click.testing import CliRunner

import cli
from axis.errors import AxisError
from axis.operations.doctor.runner import run_checks
from axis.operations.doctor.values import get_problem_status
from axis.operations.embedded.ports import find_free_ports
from axis.services.installation.resources import open_body_store, open_sealer
from axis.services.ledger.rollback import find_rollback
from axis.services.ledger.rotation import find_retiring_key, rotate_ledger_key
from axis.settings import load_settings
from axis.store.engine import open_engine, transaction
from axis.store.ledger import append_ledger_entries
from axis.store.retention import PurgeableBody
from axis.workers.notary.process import sequence_pending_entries
from axis.workers.serve.prepare import prepare_installation
from tests.support.bulk_deliveries import put
from tests.support.ledger import sealed
from tests.support.restorable_axis import state_gap


class Site:
    """A machine with its settings, home and backup."""

    def __init__(self, root: Path, url: str) -> None:
        self.root, self.home, self.backup = root, root / "home", root / "backup"
        self.config, self.count, self.owner = root / "etc/axis.toml", 0, None
        self.environment = dict.fromkeys(n for n in os.environ if n.startswith(("AXIS", "PG")))
        for folder in (self.home, self.backup, self.config.parent):
            folder.mkdir()
            folder.chmod(0o755)
        self.config.write_text(
            f'home = "{self.home}"\n[database]\nurl = "{url}"\n[doctor]\nanswer_s = 60.0\n'
            f"[gateway]\nport = {find_free_ports(1)[0]}\n"
            f'[backup]\npath = "{self.backup}"\ngenerations = 2\n'
        )
        self.config.chmod(0o644)
        self.settings = load_settings(self.config)

    @contextmanager
    def connect(self) -> Iterator[sa.Engine]:
        engine = open_engine(self.settings.database_url)
        try:
            yield engine
        finally:
            engine.dispose()
            if self.owner:
                subprocess.run(["chown", "-R", self.owner, self.home], check=True)

    def work(self, entries: int = 1) -> PurgeableBody:
        """Accept a package, and sign ledger entries."""
        with self.connect() as engine:
            at, body = datetime.now(UTC), f"body {self.count}".encode()
            stored = open_body_store(self.settings).put(body)
            (delivery,) = put(SimpleNamespace(engine=engine), 1, at=at, first=self.count)
            with transaction(engine) as connection:
                connection.execute(sa.text("update package set size_bytes = 6"))
                new = sealed(open_sealer(self.settings), entries, self.count * 1000)
                append_ledger_entries(connection, new)
            sequence_pending_entries(engine, self.settings)
        self.count += 1
        return PurgeableBody(package_id=delivery.package_id, digest=stored.digest, size_bytes=6)

    def resume(self) -> None:
        with self.connect() as engine:
            state_gap(SimpleNamespace(engine=engine, settings=self.settings))
            sequence_pending_entries(engine, self.settings)

    def rotate(self) -> None:
        with self.connect() as engine:
            old = find_retiring_key(engine, self.settings, None, is_lost=True)
            options = {"is_lost": True, "overlap": timedelta(0), "now": datetime.now(UTC)}
            rotate_ledger_key(engine, self.settings, open_sealer(self.settings), old, **options)

    def run(self, *words: object, has_config: bool = True) -> str:
        """Run a command, and return the code of its error or ``ok``."""
        environment = self.environment | {"AXIS_CONFIG": str(self.config) if has_config else None}
        handler = signal.getsignal(signal.SIGTERM)
        result = CliRunner().invoke(cli.axis, [*map(str, words)], env=environment)
        signal.signal(signal.SIGTERM, handler)
        self.output, self.error = result.output, result.exception
        if isinstance(result.exception, AxisError):
            print(result.exception)
            return result.exception.code
        if result.exception:
            raise result.exception
        return "ok"

    def inspect(self) -> tuple[int, bool]:
        """Return the number of packages, and whether the axis is stopped."""
        with self.connect() as engine:
            with transaction(engine) as connection:
                count = connection.scalar(sa.text("select count(*) from package"))
            return count, find_rollback(engine, self.settings) is not None

    def diagnose(self, *, after: timedelta = timedelta(0)) -> list[str]:
        """Return the problems, apart from remarks. An overdue step is named by its command."""
        outcomes = run_checks(self.settings, ["backup"], now=lambda: datetime.now(UTC) + after)
        found = [e for o in outcomes for e in o.troubles if get_problem_status(e) != "remark"]
        return [e.facts["command"] if e.code == "doctor.backup-overdue" else e.code for e in found]

    def list_generations(self) -> list[Path]:
        return sorted(self.backup.glob("base/2*"))


def read_tree(folder: Path) -> dict[str, bytes]:
    """Return a folder's files, apart from the database and from markers."""
    paths = (
        p for p in folder.rglob("*") if p.is_file() and not p.name.startswith((".", "axis.db"))
    )
    return {str(path.relative_to(folder)): path.read_bytes() for path in paths}


def find_secrets(folder: Path, secrets: list[bytes]) -> list[Path]:
    """Return the files with a PEM key, or with a secret in raw, hexadecimal or Base64 form."""
    forms = {b"PRIVATE KEY-----", b"AGE-SECRET-KEY"}
    for secret in secrets:
        is_pem = secret.startswith(b"-----")
        raw = base64.b64decode(secret.split(b"-----")[2])[-32:] if is_pem else secret
        forms |= {raw, raw.hex().encode(), raw.hex().upper().encode()}
        for encode in (base64.b64encode, base64.urlsafe_b64encode):
            forms |= {encode(raw[start:])[:-4] for start in range(3)}
    contents = (
        (path, bytes(path) + path.read_bytes()) for path in folder.rglob("*") if path.is_file()
    )
    return [path for path, content in contents if any(form in content for form in forms)]


@pytest.fixture
def site(tmp_path: Path, sqlite_template: Path) -> Site:
    made = Site(tmp_path, "sqlite:///axis.db")
    shutil.copy(sqlite_template, made.home / "axis.db")
    prepare_installation(made.settings)
    made.work()
    return made
