"""Errors that the client itself raises, and refusals received from the axis."""

from __future__ import annotations

from adapters.client.problem import Problem
from axis.errors import AxisError, Fault, Lang


class ProblemError(AxisError):
    """The axis refused; ``code``, the fault and the words are the axis's own."""

    code = "client.refused"

    def __init__(self, problem: Problem) -> None:
        # The facts of the axis's own code are not transmitted, so its texts cannot be rebuilt.
        super().__init__(
            status=problem.status, title=problem.title, hint=problem.hint, problem="client.refused"
        )
        self.problem = problem
        if problem.code:
            self.code = problem.code
        self.fault = Fault(problem.fault) if problem.fault in set(Fault) else Fault.INPUT

    def __str__(self) -> str:
        return f"{self.code}: {self.problem.title}"


class UnreachableError(AxisError):
    """The axis did not answer, however often it was asked."""

    code = "client.unreachable"


class NotAddressedError(AxisError):
    """The sender did not sign this address: the delivery is not for whom it was delivered to."""

    code = "client.not-addressed"


class NotOursError(AxisError):
    """The delivery is to an office that is none of ours."""

    code = "client.not-ours"


class NotYetSignedError(AxisError):
    """A step is recorded, and its receipt is not there yet."""

    code = "client.receipt-pending"


def words(error: AxisError, lang: Lang) -> tuple[str, str]:
    """Return the error's message and next step; for a refusal by the axis, in the axis's words."""
    if isinstance(error, ProblemError):
        return error.problem.title, error.problem.hint
    return error.refusal.text(lang), error.refusal.hint(lang)
