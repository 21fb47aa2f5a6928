"""An administrator who submits random forms and runs random commands in two provinces."""

import random
from collections import Counter

import click

from adapters.console.admin.forms import FieldKind, FormField
from axis.errors import AxisError
from cli import axis as root_command
from tests.support import two_provinces as two
from tests.support.commands import call
from tests.support.documents import H14, H41
from tests.support.system_admin import as_upload


class RandomUser:
    """Fills in any form with values from both provinces. An unknown field gets any such value."""

    def __init__(self, country, seed):
        self.country, self.random = country, random.Random(seed)
        self.own_codes = [*two.A_OFFICES, H41, two.LEAVING, two.MERGING]
        self.done, self.log = Counter(), []

    def submit(self, form, account=None):
        country, values, files = self.country, {}, {}
        for field in form.fields:
            if field.required or self.random.random() < (0.7 if field.name in USUAL else 0.25):
                if field.kind is FieldKind.FILE:
                    files[field.name] = self._make_file(field.name)
                else:
                    values[field.name] = self._make_value(form.path, field)
        registrars = country.query(
            "select name from console_account where kind = 'registrar' and removed_at is null"
        )
        own = country.list_own_accounts()
        names = [name for name in own if name in registrars and self.random.random() < 0.95]
        client = country.sign_in(account or self.random.choice(names or own))
        page = client.get(form.path)
        if page.status == 200:
            page = page.submit(files=files, why="thử", **values)
            assert account or two.SECRET not in page.text  # a national account may see it
            if page.find("//button[@value='confirm']"):
                page = page.confirm()
        assert page.status < 500, (form.path, values)
        if page.status == 200:
            self.done[form.path] += 1
            self.log.append((form.path, values, files))
            new = (values.get(name, "") for name in ("code", "new_code"))
            self.own_codes += [code for code in new if code and code not in self.own_codes]

    def run_command(self, words):
        """Run a command as the current account on the server. Its parameters describe the input."""
        command, axis, arguments = root_command, self.country.world.axis, []
        for word in words.split():
            command = command.get_command(click.Context(root_command), word)
        is_vxp = self.random.random() < 0.7
        for parameter in command.params:
            name, is_argument = parameter.name, isinstance(parameter, click.Argument)
            if name in ("protocol", "vxp_system_id"):
                arguments += [parameter.opts[0], "vxp"] * is_vxp
            elif getattr(parameter, "is_flag", False):
                is_set = name == "yes" or (name in ("below", "back") and self.random.random() < 0.3)
                arguments += parameter.opts[:1] * is_set
            elif parameter.required or is_argument or name in {*USUAL, "why", "until", "member"}:
                value = self._make_argument(words, parameter)
                arguments += [value] if is_argument else [parameter.opts[0], value]
        result = call(axis, *words.split(), *arguments)
        assert isinstance(result.exception, AxisError | SystemExit | None), result.exc_info
        assert getattr(result.exception, "code", "") != "admin.unreviewed", result.exception
        if result.exit_code == 0:
            self.done[words] += 1
            self.log.append((words, arguments))

    def _make_argument(self, words, parameter):
        name = FIELD_NAMES.get(parameter.name, parameter.name)
        if isinstance(parameter.type, click.Path):
            file_name, content = self._make_file(name)
            path = self.country.world.axis.settings.path(file_name)
            path.write_bytes(content)
            return str(path)
        if name == "link" or (words == "peer add" and name == "system_id"):
            return self._pick(["vdxp"], ["truc-khac"])
        choices = [(each, each) for each in getattr(parameter.type, "choices", ())]
        kind = FieldKind.DATE if name in DATES else FieldKind.TEXT
        return self._make_value(words.replace(" ", "/"), FormField(name, "", kind, choices=choices))

    def _pick(self, own, foreign):
        return self.random.choice(own if own and self.random.random() < 0.7 else foreign)

    def _code(self):
        foreign = (*two.FOREIGN_OFFICES, two.LEAVING, two.MERGING, "H14.8", *two.FOREIGN_GROUPS)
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

    def _make_value(self, path, field):
        rng, name, is_new = self.random, field.name, path.endswith(("add", "group/set"))
        if field.choices:
            return rng.choice([value for value, _ in field.choices if value])
        makers = {
            "code": self._new_code if is_new else self._code,
            "new_code": self._new_code,
            "group_id": lambda: rng.choice((self._new_code(), "NHOM-A", *two.FOREIGN_GROUPS)),
            "new_offices": lambda: f"{self._new_code()}=Xã Mới",
            "into": lambda: ",".join({self._code() for _ in range(1 + ("split" in path))}),
            "parent_code": lambda: self._pick([H41, H41, self._code()], [H14]),
            "rule": lambda: self._pick([f"below={H41}"], [f"below={H14}", "level=commune"]),
            "system_id": lambda: self._pick(
                [f"moi-{rng.randrange(9)}"] if is_new else self.country.list_own_systems(),
                (*two.FOREIGN_SYSTEMS, "moi-b"),
            ),
            "system": lambda: self._pick(["sys-a"], two.FOREIGN_SYSTEMS),
            "name": lambda: self._pick(
                [f"tk{rng.randrange(3)}"] if "account" in path else ["Tên mới"],
                two.FOREIGN_ACCOUNTS,
            ),
            "subunits": lambda: f"Thôn 1={self._code()}",
            "document_types": lambda: f"Công văn={self._code()}",
            "version": lambda: self._stored("version", "directory_change"),
            "token_id": lambda: self._stored("id", "access_token"),
            "secret_id": lambda: self._stored("id", "access_secret"),
            "digest": lambda: self._pick(
                [self._stored("sha256", "certificate")],
                [self.country.client.certificate.sha256.hex()],
            ),
            "enrollment_id": lambda: self._stored("id", "enrollment"),
            "url": lambda: f"https://truc{rng.randrange(9)}.invalid",
            "link": lambda: "vdxp",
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
        signers = *self.country.unregistered, self.country.client, *self.country.signers.values()
        signer = rng.choice(signers[:7])
        return as_upload(signer.certificate)["file"]


#: Optional fields without which a form does little.
USUAL = {"office", "parent_code", "parent", "into", "default", "rule"}
#: The form fields that correspond to parameters of commands.
FIELD_NAMES = {"vxp_system_id": "system", "files": "file", "list_": "members"}
DATES = {"on_text", "from_text", "since", "until"}
