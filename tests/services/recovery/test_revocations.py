"""Access that has ended stays ended after a restore, and all other access keeps working."""

import base64
import json
import random
import shutil
import sqlite3
import subprocess
from contextlib import closing, suppress
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from cryptography.hazmat.primitives.hashes import SHA1
from cryptography.hazmat.primitives.twofactor.totp import TOTP

import cli
from adapters.gateway.callers import CallerAuthenticator
from adapters.tools.servers.postgresql import find_postgresql
from axis.errors import AxisError
from axis.services.accounts import console_accounts as accounts
from axis.services.accounts import os_account, sessions
from axis.services.accounts.admin_actions import find_tampered_admin_actions
from axis.services.certificates.trust_source import open_trust_folder
from axis.services.installation.resources import (
    upgrade_database,
    use_database,
)
from axis.services.recovery.credentials import KIND_TEXTS
from axis.services.recovery.revocations import open_watched_database, synchronize_record
from axis.services.systems.enrollment.steps import offer_enrollment, submit_enrollment_request
from axis.store import access, trust
from axis.store.dossiers import select_dossier_grants
from axis.store.engine import transaction
from axis.store.grants import GRANT_KINDS
from axis.store.signature_policies import select_weak_system_ids
from axis.store.tables import METADATA
from axis.store.webhooks import WebhookRecord, list_webhooks, save_webhook
from axis.workers.serve.prepare import prepare_installation
from tests.support.backup_site import Site, read_tree
from tests.support.installation import build

KEY, OFFICE = b"k" * 32, "000.00.00.H41"
TERMS = sessions.SessionTimeouts(idle=timedelta(hours=1), whole=timedelta(hours=1))
RESUME = "recovery resume --yes --why lost"


def now():
    return datetime.now(UTC)


class Axis(Site):
    """Each ``grant_`` method returns a way to try that access, and steps that end or return it."""

    def __init__(self, root, url, monkeypatch):
        super().__init__(root, url)
        self.monkeypatch, self.secrets, self.sign_ins = monkeypatch, [], 0
        with self.connect() as engine:
            build(self.home, engine, "amqp://127.0.0.1:1", now=now())
            with transaction(engine) as connection:
                self.certificates = trust.select_registered_certificates(connection)
        prepare_installation(self.settings)
        self.engine = open_watched_database(self.settings)  # as in the gateway
        self.call("admin add an --all")
        self.call("admin add binh --all")
        self.work()

    def call(self, line, who="an"):
        environment = self.environment | {"AXIS_CONFIG": str(self.config), "AXIS_LANG": "en"}
        environment |= {"SUDO_UID": "54321", "SUDO_USER": who}
        self.monkeypatch.setattr(os_account, "_is_service", True)
        self.result = CliRunner().invoke(cli.axis, line.split(), env=environment)
        if self.result.exception and not line.startswith("recovery status"):
            print(self.result.output)
            raise self.result.exception
        return [json.loads(row) for row in self.result.stdout.splitlines() if "--json" in line]

    def ask(self, line, who="an"):
        with pytest.raises(AxisError) as asked:
            self.call(line, who)
        return asked.value.facts["request"]

    def query(self, function, *arguments, **options):
        with transaction(self.engine) as connection:
            return function(connection, *arguments, **options)

    def restore(self, *options, is_lost=False):
        self.engine.dispose()
        if is_lost:
            shutil.rmtree(self.home)
        assert self.run("restore", self.backup, "--yes", *options) == "ok"

    def review(self, state, who="an"):
        rows = self.call("recovery status --credentials --json", who)
        return {(row["kind"], row["name"]) for row in rows if row["state"] == state}

    @property
    def callers(self):
        found = CallerAuthenticator(
            self.engine, self.settings.path(self.settings.access.key).read_bytes
        )
        found.refresh()
        return found

    def grant_token(self, system="vpcp", days=0):
        (made,) = self.call(f"system token new {system} --json")
        self.secrets.append(made["token"])
        return (
            lambda: self.callers.authenticate_token(made["token"], now() + timedelta(days)),
            f"system token revoke --yes {made['id']}",
        )

    def grant_rotated_token(self):
        return self.grant_token("nghean", days=15)[0], "system token new nghean --rotate"

    def grant_system(self):
        states = (f"system set khac --state {state}" for state in ("suspended", "active"))
        return self.grant_token("khac")[0], *states

    def grant_secret(self):
        (made,) = self.call("system secret new vpcp --json")
        self.secrets.append(made["secret"])
        return (
            lambda: self.callers.list_secrets("vpcp", now()),
            f"system secret revoke --yes {made['id']}",
        )

    def grant_client_certificate(self):
        digest = self.certificates[0].sha256
        self.call(bind := f"system certificate bind vpcp {digest.hex()}")
        release = bind.replace("bind", "release")
        return lambda: self.callers.authenticate_certificate(digest, now()), release, bind

    def grant_certificate(self, index=1):
        known, material = self.certificates[index], open_trust_folder(self.settings).load().material

        def sign():
            registry = self.query(trust.load_certificate_registry, material)
            return registry.admit(known.sha256, office_id=known.bindings[0].office_id, at=now())

        return sign, f"cert revoke --yes {known.sha256.hex()} --why lost"

    def grant_signing_right(self):
        digest, office = self.certificates[2].sha256, self.certificates[2].bindings[0].office_id
        return (
            self.grant_certificate(2)[0],
            lambda: self.query(trust.end_certificate_bindings, digest, [office], at=now()),
            lambda: self.query(trust.insert_certificate_binding, digest, office, valid_from=now()),
        )

    def grant_policy(self):
        until = (now() + timedelta(30)).date()
        self.call(weak := f"policy signing vpcp legacy-sha1 --until {until} --why old")
        strict = "policy signing vpcp strict"
        return lambda: self.query(select_weak_system_ids, now()), strict, weak

    def grant_dossiers(self):
        self.call(grant := f"system dossiers grant nghean {OFFICE}")
        return lambda: self.query(select_dossier_grants), grant.replace("grant", "revoke"), grant

    def grant_webhook(self):
        self.secrets.append("hidden-path")
        url = "https://office.example/hidden-path"
        self.query(
            save_webhook, WebhookRecord(system_id="vpcp", url=url, set_at=now(), set_by="an")
        )
        return lambda: self.query(list_webhooks), "system webhook remove --yes vpcp"

    def grant_role(self):
        self.call(add := "admin add chi --role reader")
        return lambda: self.call("admin requests", "chi") == [], "admin remove --yes chi", add

    def grant_commands(self):
        self.call(add := "admin add em --role reader")
        return lambda: self.call("system list", "em") == [], "admin remove --yes em", add

    def grant_enrollment(self):
        names = {"office_code": "000.09.09.H41", "system_id": "xa", "by": "an"}
        code = offer_enrollment(self.engine, **names, now=now(), days=1)
        request = SimpleNamespace(spki=b"key", request_pem="", certificate=None)

        def enroll():
            return submit_enrollment_request(
                self.engine, code.text, lambda: request, now=now(), token_days=1
            )

        enroll()
        return enroll, f"enrollment reject --yes {code.id} --why stolen"

    def add_account(self, name, key):
        kind = accounts.ConsoleAccountKind.AUDITOR
        return accounts.add_account(
            self.engine, name, kind, office=None, key=key, by="an", now=now()
        )

    def grant_account(self, name="dung"):
        self.add_account(name, None)
        person = SimpleNamespace(name=name, issuer="provider", subject=name)
        return (
            lambda: accounts.resolve_openid_account(self.engine, person),
            lambda: accounts.close_account(self.engine, name, by="an", now=now()),
        )

    def grant_openid(self):
        attempt, _ = self.grant_account("giang")
        return attempt, lambda: accounts.reset_account(self.engine, "giang", key=KEY)

    def grant_password(self):
        made = self.add_account("hoa", KEY)
        self.secrets += [made.password, made.totp, "argon2"]

        def sign_in():
            self.sign_ins += 1
            at = now() + timedelta(hours=self.sign_ins)  # each code works once
            code = TOTP(base64.b32decode(made.totp), 6, SHA1(), 30).generate(at.timestamp())
            return accounts.authenticate_with_password(
                self.engine, "hoa", made.password, code.decode(), key=lambda: KEY, now=at
            )

        new = "con mèo trèo cây cau 81"
        return sign_in, lambda: accounts.change_password(self.engine, "hoa", made.password, new)


def works(attempt):
    with suppress(AxisError):
        return bool(attempt())
    return False


@pytest.fixture
def axis(tmp_path, sqlite_template, monkeypatch):
    shutil.copy(sqlite_template, tmp_path / "axis.db")
    made = Axis(tmp_path, f"sqlite:///{tmp_path}/axis.db", monkeypatch)
    yield made
    made.engine.dispose()


def check_history(axis, seed, back_up, restore):
    """Access works after a restore exactly if it worked both at the backup and at the end."""
    chance = random.Random(seed)
    grants = {name: getattr(axis, name)() for name in vars(Axis) if name.startswith("grant_")}

    def try_all():
        return {name for name, (attempt, *_) in grants.items() if works(attempt)}

    valid = try_all()
    assert valid == set(grants)
    history = [*grants, None]
    if seed:
        history = [None, *chance.choices(list(grants), k=24)]
        history.insert(chance.randrange(12), history.pop(0))
    else:  # everything ends after the backup
        history.reverse()
    for name in history:
        if name is None:
            back_up()
            saved = set(valid)
        elif steps := grants[name][1 if name in valid else 2 :]:
            axis.call(steps[0]) if isinstance(steps[0], str) else steps[0]()
            valid ^= {name}
    for _ in range(2):
        restore()
        assert try_all() == saved & valid
        assert len(axis.review("revoked")) >= len(saved - valid)
    assert not list(find_tampered_admin_actions(axis.engine))
    record = b"".join(read_tree(axis.home / "revocations").values()).decode()
    assert not [secret for secret in axis.secrets if secret in record]


SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 4))]


@pytest.mark.system
@pytest.mark.parametrize("seed", SEEDS)
def test_a_lost_machine_keeps_its_revocations(axis, seed):
    def restore():
        assert axis.run("backup", "files") == "ok"
        axis.restore(is_lost=True)

    check_history(axis, seed, lambda: axis.run("backup"), restore)


@pytest.mark.system
@pytest.mark.parametrize("seed", [4, pytest.param(5, marks=pytest.mark.slow)])
def test_a_snapshot_of_the_database_keeps_revocations(axis, seed):
    def copy(*names):
        old, new = (sqlite3.connect(axis.root / name) for name in names)
        with closing(old), closing(new):
            old.backup(new)
        axis.engine.dispose()
        axis.engine = open_watched_database(axis.settings)

    check_history(axis, seed, lambda: copy("axis.db", "old.db"), lambda: copy("old.db", "axis.db"))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 6])
def test_a_running_process_keeps_revocations_after_pg_restore(
    own_postgresql, tmp_path, monkeypatch, seed
):
    url, dump = own_postgresql.create_database("axis"), tmp_path / "dump"
    with use_database(url) as engine:
        upgrade_database(engine)
    axis = Axis(tmp_path, url, monkeypatch)

    def run(program, *words):
        subprocess.run([find_postgresql() / program, *words], check=True)

    def restore():
        run("dropdb", "--force", "--maintenance-db", own_postgresql.url, "axis")
        run("pg_restore", "--create", "-d", own_postgresql.url, dump)
        works(lambda: axis.callers)  # this query may find its connection broken

    check_history(axis, seed, lambda: run("pg_dump", "-Fc", "-f", dump, url), restore)
    axis.engine.dispose()


@pytest.mark.parametrize("is_whole_machine", [False, True])
def test_a_snapshot_does_not_let_a_departed_person_run_a_first_command(axis, is_whole_machine):
    names = ["axis.db", "home"] if is_whole_machine else ["axis.db"]
    axis.run("backup")
    axis.run("backup", "verify")
    axis.engine.dispose()
    subprocess.run(["tar", "cf", "snapshot", *names], cwd=axis.root, check=True)
    axis.call("admin remove --yes binh")
    axis.run("backup", "files")
    subprocess.run(["rm", "-rf", "axis.db-wal", "axis.db-shm", *names], cwd=axis.root, check=True)
    subprocess.run(["tar", "xf", "snapshot"], cwd=axis.root, check=True)
    if is_whole_machine:
        assert axis.run("backup", "repair") == "ok"
        synchronize_record(axis.engine, axis.settings)  # as the scheduler does
    with pytest.raises(AxisError) as refused:
        axis.call("office list", "binh")
    assert refused.value.code == "admin.departed"


def test_an_older_restore_takes_nothing_from_a_newer_one(axis):
    axis.run("backup")
    (kept, _), (ended, revoke) = axis.grant_token(), axis.grant_token()
    axis.run("backup")
    axis.call(revoke)
    axis.restore("--generation", axis.list_generations()[0].name)
    axis.restore()
    assert (works(kept), works(ended)) == (True, False)


@pytest.mark.parametrize("departed", [["binh"], ["an", "binh"]])
def test_only_the_present_administrators_can_resume(axis, departed):
    axis.run("backup")
    axis.call("admin add chi --all")
    for name in departed:
        axis.call(f"admin remove --yes {name}", "chi")
    axis.restore()
    axis.environment["AXIS_PEOPLE_TWO_PERSONS"] = "admin"
    first, add = "root" if "an" in departed else "an", "admin add chi --all"
    assert axis.review("appointed", first) == ({("role", "root")} if first == "root" else set())
    request = axis.ask(RESUME, first)
    for line in (f"admin approve {request}", "admin add binh --all"):
        assert not works(lambda line=line: axis.call(line, "binh") == [])
    axis.call(f"admin approve {axis.ask(add, first)}", "chi")
    axis.call(add, first)
    axis.call(f"admin approve {request}", "chi")
    axis.call(RESUME, first)
    assert not axis.inspect()[1]


def test_a_restore_ends_sessions_and_approvals(axis):
    axis.add_account("dung", None)
    secret = sessions.begin_session(axis.engine, "dung", terms=TERMS, now=now())
    axis.environment["AXIS_PEOPLE_TWO_PERSONS"] = "system"
    axis.call(f"admin approve {axis.ask('system token new vpcp')}", "binh")
    axis.run("backup")
    axis.restore()
    assert axis.ask("system token new vpcp")
    with pytest.raises(AxisError):
        sessions.authenticate_session(axis.engine, secret, terms=TERMS, now=now())


def test_a_token_without_a_record_is_shown_and_can_be_revoked_during_the_stop(axis):
    attempt, revoke = axis.grant_token("khac")
    name = f"khac {revoke.split()[-1]}"
    with transaction(axis.engine) as connection:
        (row,) = connection.execute(sa.select(access.ACCESS_TOKEN)).mappings()
        others = [{**row, "id": str(n), "system_id": f"xa-{n}"} for n in range(3000)]
        connection.execute(sa.insert(access.ACCESS_TOKEN), others)
    axis.run("backup")
    axis.call(revoke)
    axis.restore(is_lost=True)
    assert works(attempt)
    assert {("token", name), ("token", "xa-2999 2999")} <= axis.review("valid")
    axis.call("recovery status --credentials")
    assert "xa-2999" in axis.result.stdout
    axis.ask(RESUME)
    for line in ("recovery status", "recovery resume --why lost", "admin requests --json"):
        axis.call(line, "binh")
        assert name in axis.result.output
        assert len(axis.result.output) < 4000
    axis.call(revoke)
    assert not works(attempt)


@pytest.mark.parametrize("folders", [["home"], ["backup/files"], ["home", "backup/files"]])
def test_a_damaged_record_is_replaced_by_its_copy_or_reported(axis, folders):
    attempt, revoke = axis.grant_token()
    axis.run("backup")
    axis.call(revoke)
    axis.run("backup", "files")
    for folder in folders:
        max((axis.root / folder).glob("revocations/2*")).write_text("{}")
    axis.restore()
    assert works(attempt) == bool(axis.review("damaged")) == (len(folders) == 2)


def test_a_revocation_is_recorded_only_after_its_commit_and_survives_a_failed_write(axis):
    attempt, revoke = axis.grant_token()
    axis.run("backup")
    with suppress(KeyError), transaction(axis.engine) as connection:
        access.revoke_system_tokens(connection, "vpcp", at=now())
        raise KeyError
    axis.restore()
    assert works(attempt)
    (folder := axis.home / "revocations").rename(axis.root / "aside")
    folder.touch()
    axis.call(revoke)
    folder.unlink()
    synchronize_record(axis.engine, axis.settings)
    axis.restore()
    assert not works(attempt)


def test_every_table_that_looks_like_access_has_a_kind_with_a_label():
    marks = {"revoked_at", "removed_at", "taken_at", "expires_at", "scopes", "sealed", "password"}
    tables = {name for name, table in METADATA.tables.items() if marks & set(table.c.keys())}
    others = {"body_purge", "ledger_notary", "ledger_record", "part_upload"}
    assert tables - {kind.table.name for kind in GRANT_KINDS.values()} == others
    assert set(GRANT_KINDS) < set(KIND_TEXTS)
