"""Set up an installation with message types and settings for three example systems."""

from __future__ import annotations

import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import msgspec

from adapters.tools.country import ConnectedSystem
from adapters.tools.demo.country import CENTRE, OFFICES, PROVINCE
from adapters.tools.demo.installation import START_S, DemoAxis
from axis.envelope.types.folder import files_of, folder_of
from axis.envelope.types.registry import SYSTEM, State
from axis.operations.embedded.ports import free_ports
from axis.services.message_types.registry import add_type, change_state
from axis.services.message_types.subscribers import declare_for
from axis.settings import AmqpSettings, GatewaySettings, RelaySettings, Settings

TYPES: Final = ("dossier", "report", "task")
EXAMPLES: Final = Path(__file__).parents[4] / "examples"

#: An additional office, which the other demos do not need.
PORTAL: Final = "000.00.00.G99"

SYSTEMS: Final = (
    ConnectedSystem(system_id="vpcp", name="Thu thập báo cáo", offices=(CENTRE,)),
    ConnectedSystem(system_id="mot-cua", name="Hệ thống một cửa tỉnh Nghệ An", offices=(PROVINCE,)),
    ConnectedSystem(system_id="cong-dvc", name="Cổng dịch vụ công", offices=(PORTAL,)),
)
#: Each system's program, and the office that it acts for.
PROGRAMS: Final = {
    "report_collector": ("vpcp", CENTRE),
    "procedure_system": ("mot-cua", PROVINCE),
    "portal": ("cong-dvc", PORTAL),
}


class Place(DemoAxis):
    """A demo installation with the message types and a folder for each example system."""

    def __init__(self, home: Path, amqp_url: str) -> None:
        super().__init__(
            Settings(
                home=str(home),
                amqp=AmqpSettings(url=amqp_url),
                relay=RelaySettings(workers=1, examiners=0),  # enough for a few messages
                gateway=GatewaySettings(port=free_ports(1)[0]),
            ),
            SYSTEMS,
            offices=f"{OFFICES}{PORTAL},Cổng Dịch vụ công quốc gia,central,,central-body\n",
        )
        self.home = home
        for name in TYPES:
            self._add_type(name)
        for program, (system_id, code) in PROGRAMS.items():
            self._equip(program, system_id, code)

    def run(self, program: str, *words: str) -> subprocess.CompletedProcess[str]:
        """Run an example system and wait until it exits."""
        return subprocess.run(
            [
                sys.executable,
                str(EXAMPLES / f"{program}.py"),
                str(self.home / f"{program}.toml"),
                *words,
            ],
            capture_output=True,
            text=True,
            timeout=START_S,
            check=False,
        )

    def _add_type(self, name: str) -> None:
        """Add and activate a shipped type, and record that all systems accept it."""
        now, files = today(), files_of(folder_of(name, "1"))
        add_type(self.engine, self.settings, files, name=name, version="1", now=now)
        type_id = change_state(self.engine, f"{name}/1", State.ACTIVE, now=now).id
        for system in SYSTEMS:
            declare_for(self.engine, type_id, SYSTEM, system.system_id, takes=True, now=now)

    def _equip(self, program: str, system_id: str, code: str) -> None:
        """Write the token and the settings of an example system."""
        token = self.home / f"{program}.token"
        token.touch(mode=0o600)
        token.write_text(self.tokens[system_id], encoding="ascii")
        certificate, key = self.files[code]
        values = {
            "url": self.url,
            "code": code,
            "token_file": token.name,
            "key": str(key.relative_to(self.home)),
            "certificate": str(certificate.relative_to(self.home)),
            "anchors": "certs",
            "folder": program,
        }
        (self.home / f"{program}.toml").write_bytes(msgspec.toml.encode(values))


def today() -> datetime:
    """Return the current time in whole seconds."""
    return datetime.now(UTC).replace(microsecond=0)
