"""An error response has a next step, even if a proxy sent it instead of the axis."""

import pytest

from adapters.client.errors import ProblemError, get_message_and_hint
from adapters.client.problem import parse_problem
from axis.errors import AxisError


@pytest.mark.parametrize("lang", ["en", "vi"])
@pytest.mark.parametrize("body", [b"", b"<h1>Bad Gateway</h1>", b'{"message": "no upstream"}'])
def test_a_response_without_problem_details_has_a_next_step(body, lang):
    error = ProblemError(parse_problem(502, body))
    expected = AxisError("client.unexplained", status=502).refusal
    assert error.code == "client.refused"
    assert error.refusal.hint(lang) == expected.hint(lang)
    assert get_message_and_hint(error, lang) == (expected.text(lang), expected.hint(lang))


def test_the_texts_of_the_axis_are_kept():
    error = ProblemError(parse_problem(403, b'{"code": "a.b", "title": "no", "hint": "ask"}'))
    assert (error.code, get_message_and_hint(error, "en")) == ("a.b", ("no", "ask"))
