"""List the scenarios that ``axis ready`` runs, in order, with one table per topic.

To add a scenario, add an entry to a table. The steps are in :mod:`adapters.tools.ready.steps`. The
requirements and their fixes are in :mod:`adapters.tools.ready.requirements`.
"""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.scenarios.changes import CHANGE_SCENARIOS
from adapters.tools.ready.scenarios.contents import CONTENT_SCENARIOS
from adapters.tools.ready.scenarios.interruptions import INTERRUPTION_SCENARIOS
from adapters.tools.ready.scenarios.offices import OFFICE_SCENARIOS
from adapters.tools.ready.scenarios.quantities import VOLUME_SCENARIOS
from adapters.tools.ready.scenarios.sending import SENDING_SCENARIOS

VENDOR_SCENARIOS: Final = (
    *CONTENT_SCENARIOS,
    *OFFICE_SCENARIOS,
    *CHANGE_SCENARIOS,
    *INTERRUPTION_SCENARIOS,
    *SENDING_SCENARIOS,
    *VOLUME_SCENARIOS,
)
