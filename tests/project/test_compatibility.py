"""Programs that were written against an earlier release keep working."""

from __future__ import annotations

import ast
import dataclasses
import importlib
import inspect
import pickle
import pkgutil
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

import msgspec
import pytest

import axis
from axis import _moved
from axis._moved import find_current_path, load_alias_table
from axis.bilingual import BilingualText
from axis.delivery.model import ids
from axis.envelope.limits import PackageLimits
from axis.envelope.package import parse_package, parse_package_in_steps, run_steps
from axis.errors import AxisError
from axis.services.reports.columns import ReportColumn
from axis.trust.pki import init_authority, issue_certificate
from axis.trust.sign import create_signer, sign_package
from axis.trust.verify import verify_package_signature, verify_signature_in_steps
from axis.workers.relay.batches import BatchOutcome
from tests.project.surface import check_python_line, describe_all, read_snapshot
from tests.support.paths import CHECKOUT
from tests.support.releases import unpack_source
from tests.support.signing import NOW, package

ALIASES = load_alias_table()

pytestmark = pytest.mark.filterwarnings("ignore:.* has been (renamed|replaced) :DeprecationWarning")


@pytest.fixture(scope="module")
def surface():
    return describe_all()


def test_no_recorded_interface_is_removed(surface):
    recorded = [line for line in read_snapshot() if not line.startswith(("python ", "json "))]
    assert [line for line in recorded if line not in surface] == []


def test_every_recorded_python_call_is_still_accepted():
    broken = []
    for line in read_snapshot():
        if line.startswith("python "):
            try:
                check_python_line(line)
            except (ImportError, AttributeError, TypeError) as error:
                broken.append(f"{line}: {error}")
    assert broken == []


def test_new_interfaces_are_recorded(surface):
    assert surface - set(read_snapshot()) == set(), "run: python -m tests.project.surface"


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("python axis.trust.nothing sign", ImportError),
        ("python axis.trust.sign nothing", AttributeError),
        ("python adapters.client Client.nothing", AttributeError),
        ("python adapters.client Client.verdict (self, *, nothing=)", TypeError),
        ("python axis.trust.sign sign ()", TypeError),
    ],
)
def test_a_break_is_detected(line, error):
    with pytest.raises(error):
        check_python_line(line)


def test_a_former_path_gives_the_module_and_names_the_new_path():
    for former in ALIASES["modules"]:
        current = find_current_path(former)
        sys.modules.pop(former, None)
        with pytest.warns(DeprecationWarning, match=f"^{former} has been renamed to {current}$"):
            module = importlib.import_module(former)
        assert module is importlib.import_module(current)
        assert module.__spec__.name == current


def test_a_former_name_gives_the_object_and_names_the_new_name():
    for path, names in ALIASES["names"].items():
        module = importlib.import_module(path)
        for former, target in names.items():
            if inspect.ismodule(vars(module).get(former)):
                delattr(module, former)  # bound by the import of a former submodule in another test
            home, _, current = target.rpartition(":")
            with pytest.warns(DeprecationWarning, match=" has been renamed to "):
                found = getattr(module, former)
            assert found is getattr(importlib.import_module(home or path), current)


def test_a_former_package_still_offers_the_modules_that_went_elsewhere():
    from axis.services.search.trace import history, unconfirmed, waiting

    assert history.load_document_history
    assert unconfirmed.explain_unconfirmed_deliveries
    assert waiting.explain_delivery


def test_a_module_can_move_twice_with_one_new_line(monkeypatch):
    table = {
        "modules": {"axis.first": "axis.second", "axis.second": "axis.delivery.model.ids"},
        "names": {
            "axis.second": {"identify": "derive_package_id"},
            "axis.delivery.errors": {"identify": "axis.first:derive_delivery_id"},
        },
        "errors": {},
    }
    monkeypatch.setattr(_moved, "load_alias_table", lambda: table)
    monkeypatch.setattr(_moved, "_index_by_current_path", _moved._index_by_current_path.__wrapped__)
    try:
        assert importlib.import_module("axis.first").identify is ids.derive_package_id
    finally:
        del sys.modules["axis.first"], axis.first
    assert importlib.import_module("axis.delivery.errors").identify is ids.derive_delivery_id


def list_public_names(source):
    for node in ast.parse(source).body:
        targets = getattr(node, "targets", [getattr(node, "target", None)])
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            yield node.name
        elif isinstance(node, ast.Assign | ast.AnnAssign):
            yield from (
                n.id
                for t in targets
                for n in ast.walk(t)
                if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)
            )


def test_every_public_name_of_the_last_release_resolves_or_is_listed_as_retired(tmp_path):
    source, missing = unpack_source("ff58e70", tmp_path), set()
    for file in (*source.glob("axis/**/*.py"), *source.glob("adapters/**/*.py")):
        if file.stem == "__main__":
            continue
        path = ".".join(file.relative_to(source).with_suffix("").parts).removesuffix(".__init__")
        try:
            module = importlib.import_module(path)
        except ModuleNotFoundError:
            missing.add(path)
            continue
        names = list_public_names(file.read_bytes())
        missing |= {f"{path}:{n}" for n in names if n[0] != "_" and not hasattr(module, n)}
    lines = Path(__file__).with_name("retired_names.txt").read_text("utf-8").splitlines()
    assert missing == {line for line in lines if line and not line.startswith("#")}


def test_a_former_exception_class_catches_exactly_the_errors_with_its_code():
    for path, names in ALIASES["errors"].items():
        for name, code in names.items():
            former = getattr(importlib.import_module(path), name)
            error = AxisError(code)
            assert isinstance(error, former)
            assert isinstance(pickle.loads(pickle.dumps(error)), former)
            assert not isinstance(AxisError("admin.no-reason"), former)


@pytest.mark.parametrize("first", ["axis.types.compose", "axis.envelope.types.compose"])
def test_both_paths_give_the_same_class_in_either_order(first):
    code = (
        f"import {first}, pickle\n"
        "from axis.types.registry import TypeRegistry as old\n"
        "from axis.envelope.types.registry import TypeRegistry as new\n"
        "assert old is new\n"
        "assert pickle.loads(pickle.dumps(old)) is new\n"
    )
    subprocess.run([sys.executable, "-c", code], cwd=CHECKOUT, check=True)


def test_a_renamed_argument_or_field_keeps_its_former_name():
    with pytest.warns(DeprecationWarning, match="^again has been renamed to postponed$"):
        outcome = BatchOutcome(again=["first"])
    assert outcome.again is outcome.postponed
    outcome.aside = ["second"]
    changed = dataclasses.replace(outcome, again=[])
    assert (changed.postponed, changed.set_aside) == ([], ["second"])


def test_the_generators_of_earlier_releases_give_the_same_results(tmp_path):
    init_authority(tmp_path, now=NOW)
    signer = create_signer(*issue_certificate(tmp_path, name="Cơ quan", now=NOW))
    body = sign_package(package(), signer)
    parsed = run_steps(parse_package_in_steps(body, PackageLimits()))
    assert parsed.envelope == parse_package(body).envelope
    signature, _ = run_steps(verify_signature_in_steps(parsed.tree))
    assert signature == verify_package_signature(parsed.tree)


def test_a_label_can_still_be_used_as_a_pair():
    with pytest.warns(DeprecationWarning, match="no longer the tuple"):
        english, vietnamese = BilingualText(vi="khẩn", en="urgent")
    assert (english, vietnamese) == ("urgent", "khẩn")


def test_a_text_can_still_be_given_and_read_as_a_pair_of_fields():
    column = ReportColumn(key="late", vi="Muộn", en="Late", about_vi="quá hạn", about_en="overdue")
    assert column.description == BilingualText(en="overdue", vi="quá hạn")
    assert (column.en, column.vi, column.about_en) == ("Late", "Muộn", "overdue")
    assert dataclasses.replace(column, en="Slow", vi="Chậm").title("vi") == "Chậm"


def find_labels(value):
    """Yield the labels in a table, a form or a field."""
    if isinstance(value, BilingualText):
        yield value
    elif dataclasses.is_dataclass(value):
        yield from find_labels([getattr(value, each.name) for each in dataclasses.fields(value)])
    elif isinstance(value, Mapping | tuple | list):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from find_labels(item)


@pytest.mark.filterwarnings("ignore:a label is no longer the tuple")
@pytest.mark.parametrize(
    "name",
    [
        "adapters.agent.staff_notes:STATUS_DESCRIPTIONS",
        "adapters.console.admin.accounts:ROLE_LABELS",
        "adapters.console.admin.credentials:SCOPE_LABELS",
        "adapters.console.admin.directory.fields:OFFICE_LABEL",
        "adapters.console.admin.index:ADMIN_FORMS",
        "adapters.console.admin.systems:SERVER_STEPS",
        "adapters.console.render:DURATION_UNITS",
        "axis.services.reports.columns:LEVEL_NAMES",
        "axis.services.reports.presentation:PROVINCE_HEADING",
        "axis.services.reports.presentation:PROVINCE_SUMMARY_TITLE",
        "axis.services.reports.tasks:TASK_LABELS",
    ],
)
def test_a_table_of_vietnamese_and_english_pairs_keeps_its_order(name):
    labels = list(find_labels(pkgutil.resolve_name(name)))
    assert labels
    for label in labels:
        plain = BilingualText(vi=label.vi, en=label.en)
        assert (label[0], label[1]) == tuple(label) == (label.vi, label.en)
        assert {plain: 1}[label] == {label: 1}[plain]
        assert (plain != label, label != plain) == (False, False)
        assert msgspec.json.encode(label) == msgspec.json.encode(plain)


def test_a_path_or_name_that_never_existed_is_not_found():
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("axis.types.nothing")
    assert not hasattr(importlib.import_module("axis.errors"), "Nothing")
