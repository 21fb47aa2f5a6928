"""Let the caller of a slow report stop it, without a parameter in every layer between them."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar
from typing import Final

#: A function that raises an exception if the caller has cancelled the work.
CANCELLATION_CHECK: Final[ContextVar[Callable[[], None]]] = ContextVar(
    "cancellation check", default=lambda: None
)


def raise_if_cancelled() -> None:
    """Call the current context's check. Slow loops do this for each row or page."""
    CANCELLATION_CHECK.get()()
