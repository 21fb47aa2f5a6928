"""Which office receives the documents of a closed one."""

from __future__ import annotations

from axis.directory.inheritance import find_inherited_offices
from tests.support.directory import act, reorganise


def holders_before(directory, code, at):
    return find_inherited_offices(directory, directory.find(code, at).office_id, at)


def test_whoever_an_office_was_merged_into_is_its_successor_from_then_on(
    country, reform, before, after
):
    old = country.find("H62", before).office_id
    directory = reorganise(country, act("merge", "H62", reform, "H44"))
    assert holders_before(directory, "H44", before) == frozenset()
    assert holders_before(directory, "H44", after) == {old}


def test_of_a_divided_office_the_successor_is_whom_the_default_names(
    country, reform, before, after
):
    old = country.find("H62.1", before).office_id
    directory = reorganise(country, act("split", "H62.1", reform, "H44", "H44.1", default="H44.1"))
    assert holders_before(directory, "H44", after) == frozenset()
    assert holders_before(directory, "H44.1", after) == {old}


def test_where_a_person_decides_about_each_letter_nobody_is_the_successor(country, reform, after):
    directory = reorganise(country, act("split", "H62.1", reform, "H44", "H44.1", hold="Bà C"))
    assert (
        holders_before(directory, "H44", after)
        == holders_before(directory, "H44.1", after)
        == frozenset()
    )


def test_a_successor_inherits_what_its_predecessor_had_inherited(country, reform, before, after):
    first, second = (country.find(code, before).office_id for code in ("H62.1", "H62"))
    directory = reorganise(
        country, act("merge", "H62.1", reform, "H62"), act("merge", "H62", reform, "H44")
    )
    assert holders_before(directory, "H44", after) == {first, second}
