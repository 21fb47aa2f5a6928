"""Set up an installation with message types and settings for three example systems."""

from __future__ import annotations

import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import msgspec

from adapters.tools.country import ConnectedSystem, enable_bundled_type
from adapters.tools.demo.country import GOVERNMENT_OFFICE, OFFICES_CSV, PROVINCE
from adapters.tools.demo.installation import START_TIMEOUT_S, DemoAxis
from axis.operations.embedded.ports import find_free_ports
from axis.settings import AmqpSettings, GatewaySettings, RelaySettings, Settings

MESSAGE_TYPES: Final = ("dossier", "report", "task")
EXAMPLES_FOLDER: Final = Path(__file__).parents[4] / "examples"

#: An additional office, which the other demos do not need.
PORTAL: Final = "000.00.00.G99"

SYSTEMS: Final = (
    ConnectedSystem(system_id="vpcp", name="Thu thập báo cáo", offices=(GOVERNMENT_OFFICE,)),
    ConnectedSystem(system_id="mot-cua", name="Hệ thống một cửa tỉnh Nghệ An", offices=(PROVINCE,)),
    ConnectedSystem(system_id="cong-dvc", name="Cổng dịch vụ công", offices=(PORTAL,)),
)
#: Each system's program, and the office that it acts for.
PROGRAMS: Final = {
    "report_collector": ("vpcp", GOVERNMENT_OFFICE),
    "procedure_system": ("mot-cua", PROVINCE),
    "portal": ("cong-dvc", PORTAL),
}


class MessageTypesDemoAxis(DemoAxis):
    """An installation for the message types demo.

    It has the demo's message types and a folder for each example system.
    """

    def __init__(self, home: Path, amqp_url: str) -> None:
        super().__init__(
            Settings(
                home=str(home),
                amqp=AmqpSettings(url=amqp_url),
                relay=RelaySettings(workers=1, examiners=0),  # enough for a few messages
                gateway=GatewaySettings(port=find_free_ports(1)[0]),
            ),
            SYSTEMS,
            offices=f"{OFFICES_CSV}{PORTAL},Cổng Dịch vụ công quốc gia,central,,central-body\n",
        )
        self.home = home
        for name in MESSAGE_TYPES:
            self._add_type(name)
        for program, (system_id, code) in PROGRAMS.items():
            self._configure_example(program, system_id, code)

    def run_example(self, program: str, *words: str) -> subprocess.CompletedProcess[str]:
        """Run an example system and wait until it exits."""
        return subprocess.run(
            [
                sys.executable,
                str(EXAMPLES_FOLDER / f"{program}.py"),
                str(self.home / f"{program}.toml"),
                *words,
            ],
            capture_output=True,
            text=True,
            timeout=START_TIMEOUT_S,
            check=False,
        )

    def _add_type(self, name: str) -> None:
        """Install and activate a bundled message type.

        All systems are recorded as accepting it.
        """
        systems = [system.system_id for system in SYSTEMS]
        enable_bundled_type(self.engine, self.settings, name, systems, now=get_current_time())

    def _configure_example(self, program: str, system_id: str, code: str) -> None:
        """Write the token and settings files for an example system."""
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


def get_current_time() -> datetime:
    """Return the current time in whole seconds."""
    return datetime.now(UTC).replace(microsecond=0)
