"""The names of the VXP operations, as they appear in the URL path."""

from __future__ import annotations

from typing import Final

VXP_OPERATION_NAMES: Final = (
    "sendEdoc",
    "getSentEdocList",
    "getReceivedEdocList",
    "getEdoc",
    "downloadEdoc",
    "updateStatus",
    "countReceiveEdoc",
    "countReceiveStatus",
    "getAgenciesList",
    "getAgenciesListQD20",
    "getSynchronizeUnit",
    "registerAgency",
    "deleteAgency",
)
