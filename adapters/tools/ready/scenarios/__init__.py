"""The situations that ``axis ready`` plays, in this order; each topic has a table of its own.

To add one, add an entry to a table; steps are in :mod:`adapters.tools.ready.steps`, and what a
system must do, with the correction, in :mod:`adapters.tools.ready.requirements`.
"""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.scenarios.changes import CHANGES
from adapters.tools.ready.scenarios.contents import CONTENTS
from adapters.tools.ready.scenarios.interruptions import INTERRUPTIONS
from adapters.tools.ready.scenarios.offices import OFFICES
from adapters.tools.ready.scenarios.quantities import QUANTITIES
from adapters.tools.ready.scenarios.sending import SENDING

SITUATIONS: Final = (*CONTENTS, *OFFICES, *CHANGES, *INTERRUPTIONS, *SENDING, *QUANTITIES)
