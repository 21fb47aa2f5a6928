"""A small directory of offices around 1 July 2025, and its reorganisations."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from axis.directory.change import DirectoryFacts
from axis.directory.importing import plan_office_import
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.snapshot import Directory
from axis.directory.succession import plan_reorganisation
from axis.directory.values import SuccessionKind, to_micros

BASIS = "NQ 202/2025/QH15"


def act(kind: str, old: str, at: datetime, *new: str, **rest) -> OfficeReorganisation:
    successors = tuple(
        SuccessorOffice(code=code, name=name)
        for code, _, name in (word.partition("=") for word in new)
    )
    return OfficeReorganisation(
        kind=SuccessionKind(kind),
        old=tuple(old.split()),
        at=to_micros(at),
        legal_basis=BASIS,
        new=successors,
        **rest,
    )


def reorganise(directory: Directory, *acts: OfficeReorganisation) -> Directory:
    plan = plan_reorganisation(directory, acts, source="test")
    result = directory.advance(plan.change, directory.version + 1)
    assert list(result.iter_records()) == list(plan.draft.iter_records())
    return result


COUNTRY = """\
code,name,level,parent_code,valid_from,other_codes
G22,Văn phòng Chính phủ,central,,,qcvn102:000.00.00.G22
H44,Tỉnh Phú Thọ,provincial,,,qcvn102:000.00.00.H44 statistics:25
H62,Tỉnh Vĩnh Phúc,provincial,,,qcvn102:000.00.00.H62 statistics:26
H44.1,Xã Hy Cương,commune,H44,,
H62.1,Xã Định Trung,commune,H62,,
"""


@pytest.fixture
def before() -> datetime:
    return datetime(2025, 6, 30, 12, tzinfo=UTC)


@pytest.fixture
def reform() -> datetime:
    return datetime(2025, 6, 30, 17, tzinfo=UTC)  # midnight of 1 July in Vietnam


@pytest.fixture
def after() -> datetime:
    return datetime(2025, 7, 2, 5, tzinfo=UTC)


@pytest.fixture
def country(before: datetime) -> Directory:
    empty = Directory.build(0, DirectoryFacts())
    plan = plan_office_import(empty, COUNTRY.encode(), before, source="country.csv")
    return empty.advance(plan.change, 1)


@pytest.fixture
def merged(country: Directory, reform: datetime) -> Directory:
    """The province H62 was merged into H44."""
    plan = plan_reorganisation(country, [act("merge", "H62", reform, "H44")], source="test")
    return country.advance(plan.change, country.version + 1)
