"""Errors that the client itself raises, and refusals received from the axis."""

from __future__ import annotations

from adapters.client.problem import ProblemDetails
from axis.errors import AxisError, FaultCategory, Lang


class ProblemError(AxisError):
    """The server returned an error response.

    The error carries the server's error code, fault category and messages.
    """

    code = "client.refused"
    retry_after_s = 0.0  #: how long a busy server has asked the client to wait

    def __init__(self, problem: ProblemDetails) -> None:
        # The facts of the axis's own code are not transmitted, so its texts cannot be rebuilt.
        texts = "client.refused" if _is_explained(problem) else "client.unexplained"
        super().__init__(
            status=problem.status, title=problem.title, hint=problem.hint, problem=texts
        )
        self.problem = problem
        if problem.code:
            self.code = problem.code
        self.fault = (
            FaultCategory(problem.fault)
            if problem.fault in set(FaultCategory)
            else FaultCategory.INPUT
        )

    def __str__(self) -> str:
        return f"{self.code}: {self.problem.title}"


class UnreachableError(AxisError):
    """The server did not respond, even after retries."""

    code = "client.unreachable"


class NotAddressedError(AxisError):
    """A delivery's address is missing from the package's signed recipient list."""

    code = "client.not-addressed"


class ForeignOfficeError(AxisError):
    """The delivery is addressed to an office that this client is not configured for."""

    code = "client.not-ours"


class ReceiptPendingError(AxisError):
    """A ledger entry exists, but its receipt has not been signed yet."""

    code = "client.receipt-pending"


class LedgerGapError(AxisError):
    """The axis has lost packages. This is raised once for each gap; repeat the call."""

    code = "client.ledger-gap"


def get_message_and_hint(error: AxisError, lang: Lang) -> tuple[str, str]:
    """Return an error's message and hint.

    For an error response, the texts that the server sent are used.
    """
    if isinstance(error, ProblemError) and _is_explained(error.problem):
        return error.problem.title, error.problem.hint
    return error.refusal.text(lang), error.refusal.hint(lang)


def _is_explained(problem: ProblemDetails) -> bool:
    """Return whether a response has an error code or a hint, which a proxy's error page lacks."""
    return bool(problem.code or problem.hint)
