"""Whatever forms a province submits, nothing changes for others and nothing leaks to it.

``ISOLATION_SEEDS=100-200`` runs more sequences.
"""

import os
import random
from collections import Counter

import pytest

from adapters.console.admin.directory import changes
from adapters.console.admin.forms import FieldKind
from adapters.console.admin.index import ADMIN_FORMS
from axis.trust.effects import ChangeEffect
from tests.support import two_provinces as two
from tests.support.documents import H14, H41
from tests.support.system_admin import as_upload

FIRST, LAST = map(int, os.environ.get("ISOLATION_SEEDS", "1-2").split("-"))
STEPS = 4 * len(ADMIN_FORMS)


@pytest.fixture(scope="module")
def untouched(two_provinces, tmp_path_factory):
    return two.observe(two_provinces.copy(tmp_path_factory.mktemp("untouched")))


class RandomUser:
    """Fills in any form with values from both provinces. An unknown field gets any such value."""

    def __init__(self, country, seed):
        self.country, self.random = country, random.Random(seed)
        self.own_codes = [*two.A_OFFICES, H41, two.LEAVING]
        self.done, self.log = Counter(), []

    def submit(self, form):
        country, values, files = self.country, {}, {}
        for field in form.fields:
            if field.required or self.random.random() < (0.7 if field.name in USUAL else 0.25):
                if field.kind is FieldKind.FILE:
                    files[field.name] = self._make_file(field.name)
                else:
                    values[field.name] = self._make_value(form, field)
        registrars = country.query(
            "select name from console_account where kind = 'registrar' and removed_at is null"
        )
        own = country.list_own_accounts()
        names = [name for name in own if name in registrars and self.random.random() < 0.95]
        client = country.sign_in(self.random.choice(names or own))
        page = client.get(form.path)
        if page.status == 200:
            page = page.submit(files=files, why="thử", **values)
            assert two.SECRET not in page.text
            if page.find("//button[@value='confirm']"):
                page = page.confirm()
        assert page.status < 500, (form.path, values)
        if page.status == 200:
            self.done[form.path] += 1
            self.log.append((form.path, values, files))
            new = (values.get(name, "") for name in ("code", "new_code"))
            self.own_codes += [code for code in new if code and code not in self.own_codes]

    def _pick(self, own, foreign):
        return self.random.choice(own if own and self.random.random() < 0.7 else foreign)

    def _code(self):
        foreign = (*two.FOREIGN_OFFICES, two.LEAVING, "H14.8", *two.FOREIGN_GROUPS)
        return self._pick(self.own_codes, foreign)

    def _new_code(self):
        foreign = (*two.UNUSED_FOREIGN_CODES, *two.FOREIGN_GROUPS, "h14.5", "H14", "bo", "H14.1")
        return self._pick([f"H41.{self.random.randrange(20, 60)}"], foreign)

    def _day(self):
        return two.day(self.random.choice((-100, -30, -1, 0, 0, 1, 10, 30, 45)))

    def _stored(self, column, table):
        values = self.country.query(f"select {column} from {table} order by 1") or ["0"]
        value = self.random.choice(values)
        return value.hex() if isinstance(value, bytes) else str(value)

    def _make_value(self, form, field):
        rng, name, is_new = self.random, field.name, form.path.endswith(("add", "group/set"))
        if field.choices:
            return rng.choice([value for value, _ in field.choices if value])
        makers = {
            "code": self._new_code if is_new else self._code,
            "new_code": self._new_code,
            "group_id": lambda: rng.choice((self._new_code(), "NHOM-A", *two.FOREIGN_GROUPS)),
            "new_offices": lambda: f"{self._new_code()}=Xã Mới",
            "into": lambda: ",".join({self._code() for _ in range(1 + ("split" in form.path))}),
            "parent_code": lambda: self._pick([H41, H41, self._code()], [H14]),
            "rule": lambda: self._pick([f"below={H41}"], [f"below={H14}", "level=commune"]),
            "system_id": lambda: self._pick(
                [f"moi-{rng.randrange(9)}"] if is_new else self.country.list_own_systems(),
                (*two.FOREIGN_SYSTEMS, "moi-b"),
            ),
            "system": lambda: self._pick(["sys-a"], two.FOREIGN_SYSTEMS),
            "name": lambda: self._pick(
                [f"tk{rng.randrange(3)}"] if "account" in form.path else ["Tên mới"],
                two.FOREIGN_ACCOUNTS,
            ),
            "subunits": lambda: f"Thôn 1={self._code()}",
            "document_types": lambda: f"Công văn={self._code()}",
            "version": lambda: self._stored("version", "directory_change"),
            "token_id": lambda: self._stored("id", "access_token"),
            "secret_id": lambda: self._stored("id", "access_secret"),
            "digest": lambda: self._stored("sha256", "certificate"),
            "enrollment_id": lambda: self._stored("id", "enrollment"),
            "url": lambda: "https://truc.invalid",
            "email": lambda: "van-thu@example.org",
            FieldKind.DATE: self._day,
            FieldKind.NUMBER: lambda: "30",
            FieldKind.CHECKBOX: lambda: "1",
            FieldKind.SECRET: lambda: rng.randbytes(24).hex(),
        }
        return makers.get(name, makers.get(field.kind, self._code))()

    def _make_file(self, name):
        rng = self.random
        if name == "source":
            kind = rng.choice(("committee", "ministry", "department"))
            other = rng.choice(("", f"other:{self._new_code()}"))
            row = f"{self._new_code()},Mới,commune,{kind},{self._code()},{other},{self._day()}"
            return (
                "a.csv",
                f"code,name,level,kind,parent_code,other_codes,valid_from\n{row}".encode(),
            )
        if name == "plan":
            kinds = rng.choices(("merge", "move", "close", "recode"), k=rng.randint(1, 2))
            targets = {"recode": self._new_code, "close": str}
            rows = (
                f"{kind},{self._code()},{targets.get(kind, self._code)()},{self._day()},NQ"
                for kind in kinds
            )
            return "b.csv", "\n".join(("kind,from,to,effective,legal_basis", *rows)).encode()
        if name == "members":
            return "c.csv", f"code\n{self._code()}\n".encode()
        signer = rng.choice([*self.country.unregistered, *self.country.signers.values()][:6])
        return as_upload(signer.certificate)["file"]


#: Optional fields without which a form does little.
USUAL = {"office", "parent_code", "parent", "into", "default", "rule"}


def run_sequence(two_provinces, untouched, home, seed):
    """Return the user, and every difference or leak that its forms have caused."""
    country = two_provinces.copy(home)
    user = RandomUser(country, seed)
    for form in user.random.sample(ADMIN_FORMS * 4, STEPS):
        user.submit(form)
    leaks, seen = two.list_leaks(country), two.observe(country)
    country.engine.dispose()
    changed = [
        (key, untouched.get(key), seen.get(key))
        for key in seen | untouched
        if seen.get(key) != untouched.get(key)
    ]
    return user, [*leaks, *changed]


def test_the_observer_sees_working_offices(untouched):
    assert untouched["sends", 0] == untouched["sends", 50] == ["accepted", "accepted"]
    for days, address, systems in (
        (0, "BO", {"vpcp"}),
        (0, two.MOVED, {"sys-b"}),
        (0, two.DIVIDED, {"sys-b"}),
        (50, two.LEAVING, {None}),
        (50, "H14.5", set()),
    ):
        _, routes = untouched["receives", days, address]
        assert {system for system, _ in routes.values()} == systems, address


@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
@pytest.mark.system
def test_no_sequence_of_forms_affects_others(two_provinces, untouched, tmp_path, seed):
    user, violations = run_sequence(two_provinces, untouched, tmp_path, seed)
    assert not violations, "\n".join(map(str, (*violations, *user.log)))
    assert len(user.done) >= 8, user.done


@pytest.mark.system
def test_the_observer_notices_a_missing_guard(two_provinces, untouched, tmp_path, monkeypatch):
    monkeypatch.setattr(ChangeEffect, "require_within", lambda *_: None)
    monkeypatch.setattr(changes, "find_scope_violations", lambda *_, **__: set())
    assert run_sequence(two_provinces, untouched, tmp_path, 1)[1]
