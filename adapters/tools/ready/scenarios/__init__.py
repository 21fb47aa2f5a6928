"""List the scenarios that ``axis ready`` runs, in order, with one table per topic.

To add a scenario, add an entry to a table. The steps are in :mod:`adapters.tools.ready.steps`. The
requirements and their fixes are in :mod:`adapters.tools.ready.requirements`.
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
