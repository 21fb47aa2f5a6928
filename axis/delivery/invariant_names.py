"""Name the delivery invariants, for the check in production and for the simulators' oracles.

The oracles must share no rule with the product, so this module imports nothing from the axis.
"""

from enum import StrEnum


class DeliveryInvariant(StrEnum):
    """A promise that holds for every document and office."""

    ARRIVAL = "arrival"
    RIGHT_OFFICE = "right-office"
    ONCE = "once"
    ORDER = "order"
    RECALL_STOPS = "recall-stops"
    RECALL_REACHES = "recall-reaches"
    ABLE_TO_ACT = "able-to-act"
    TRUE_RECEPTION = "true-reception"
    TRUE_ANSWERS = "true-answers"
    TRUE_INTENT = "true-intent"
    REST = "rest"
