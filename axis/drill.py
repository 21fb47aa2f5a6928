"""Define the marker and names that separate a copy of ``axis restore --drill`` from production.

A marker in the home overrides the settings whenever they are loaded. Servers that only the database
names, such as links and webhooks, are refused where connections are opened.
"""

from __future__ import annotations

from typing import Final

import msgspec

MARKER_FILE: Final = "drill.json"
BROKER_NAME: Final = "axis-drill"  #: of its account and its virtual host
ORIGIN_PREFIX: Final = "drill.invalid/"
#: A drill continues the ledger in this segment. Earlier logs keep production's origin and key.
DRILL_SEGMENT: Final = 70
#: The database record that lists the credentials of production.
DRILL_RECORD: Final = "drill"


class DrillMarker(msgspec.Struct, frozen=True):
    """The content of the file that makes a home a drill."""

    production_broker: str = ""
    broker_password: str = ""  #: for the drill's own account on this machine's RabbitMQ
