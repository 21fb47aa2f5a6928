"""Define a scenario as a sequence of steps that are run against the vendor's system."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.tools.ready.practice import VendorApi
from adapters.tools.ready.steps import ScenarioStep
from axis.bilingual import BilingualText

#: The APIs whose requests can be interrupted individually.
HTTP_BASED_APIS: Final = frozenset({VendorApi.HTTP, VendorApi.VXP, VendorApi.WEBHOOK})


@dataclass(frozen=True, slots=True, kw_only=True)
class VendorScenario:
    """A test scenario that models an everyday exchange with the vendor's system."""

    name: str
    title: BilingualText
    steps: Sequence[ScenarioStep]
    hint: BilingualText  #: a common pitfall, shown when the scenario fails
    apis: Collection[VendorApi] = frozenset(VendorApi)  #: the APIs to which the scenario applies
