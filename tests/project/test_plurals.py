"""English messages agree with a count of one."""

import re

import pytest

import adapters.gateway.refusals  # noqa: F401  registers the adapters' errors
from axis.commands.support.language import translate
from axis.errors import AxisError, load_error_catalogue
from axis.plurals import MessageTemplate, inflect_counts
from tests.project.catalogue import list_labels, said
from tests.support.paths import CHECKOUT

#: Words in -s that are no plurals, and plurals after a field that is no count.
_NOT_COUNTED = set(
    """is has was does its this as axis status yes archives acts appears belongs contains
    contradicts depends differs exists holds keeps lets loses needs occurs proves replaces requires
    resolves sets signs takes""".split()  # noqa: SIM905
)
_PLURAL_AFTER_FIELD = re.compile(
    r"(?:\{\w+\}|%[ds])"
    r"(?: (?!(?:a|and|are|as|at|by|for|from|has|in|is|may|of|on|or|the|to|with|without|would) )"
    r"[a-z]+)"
    r"{0,2}? ([a-z]+(?:(?<!s)s|\(e?s\))|are|have|were)(?![\w=-])"
)


def _list_templates():
    yield from (text for e in load_error_catalogue().values() for text in (e.en, e.hint_en))
    yield from (text for text in said() if isinstance(text, str))
    for path in (CHECKOUT / "adapters/console/templates").rglob("*.html"):
        yield from (text for text, _ in list_labels(path))


def test_no_message_keeps_a_plural_after_a_count_of_one():
    found = {
        match[0]
        for text in _list_templates()
        for match in _PLURAL_AFTER_FIELD.finditer(inflect_counts(text, _ones(text)))
        if match[1] not in _NOT_COUNTED
    }
    assert sorted(found) == []


def _ones(text):
    return dict.fromkeys([*re.findall(r"\{(\w+)\}", text), *range(text.count("%"))], 1)


@pytest.mark.parametrize(
    ("template", "values", "expected"),
    [
        ("%d deliveries are parked", 1, "1 delivery is parked"),
        ("%d deliveries are parked", 11, "11 deliveries are parked"),
        ("%s more rows are hidden", "1", "1 more row is hidden"),
        ("%s of %s offices are silent", ("1", "9"), "1 of 9 offices is silent"),
        ("%s has %d days", ("Lot 1 files", 1), "Lot 1 files has 1 day"),
    ],
)
def test_noun_and_verb_follow_their_own_count(template, values, expected):
    assert MessageTemplate(template) % values == expected


def test_errors_and_command_output_are_inflected():
    refusal = AxisError("doctor.parked-deliveries", count=1, reason="rule", hours=2).refusal
    assert "1 delivery is" in refusal.text("en")
    assert refusal.text("en").startswith(refusal.summary("en"))
    assert translate("{n} files of {m} offices").format(n=1, m=2) == "1 file of 2 offices"
