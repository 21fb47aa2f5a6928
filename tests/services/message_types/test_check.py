"""A type folder is checked whole: each problem has its code, and all are told at once."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

import pytest
from msgspec.structs import replace

from axis.delivery.admission.types import enforce_type_rules
from axis.directory.snapshot import Directory
from axis.envelope.errors import EnvelopeError, TypeUnknownError
from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.package import parse_package
from axis.envelope.prescan import prescan_package
from axis.envelope.reader import read_envelope
from axis.envelope.tree import parse_tree
from axis.envelope.types.check import (
    AcceptedMessageSample,
    check_message_type,
    diagnose_payload,
    read_payload,
)
from axis.envelope.types.compose import MessageAttachmentFile, wrap_payload
from axis.envelope.types.errors import TypeRefusedError
from axis.envelope.types.folder import get_bundled_type_folder, read_type_files
from axis.envelope.types.paths import parse_payload_path
from axis.envelope.types.registry import (
    OFFICE_SCOPE,
    SYSTEM_SCOPE,
    TypeRegistry,
    TypeRegistryEntry,
    TypeVersionState,
    load_built_in_rules,
    load_bundled_types,
)
from axis.envelope.values import CustomMessage, DocumentEnvelope
from axis.errors import AxisError, Refusal
from axis.services.retention.classes import build_retention_rules
from axis.settings import RetentionSettings
from axis.trust.inspection.inspect import PackageInspection
from axis.workers.relay.isolation import InspectionProcessPool
from tests.support.documents import G22, H14, H41, document, package
from tests.support.messages import dossier, framed, report, task

Files = dict[str, bytes]
TASK = read_type_files(get_bundled_type_folder("task", "1"))


def changed(*pairs: tuple[str, str], file: str = "type.toml") -> Files:
    text = TASK[file].decode()
    for old, new in pairs:
        assert old in text, old
        text = text.replace(old, new)
    return {**TASK, file: text.encode()}


def without(name: str) -> Files:
    return {key: data for key, data in TASK.items() if key != name}


_STEP = '<xs:simpleType name="Step">'

FLAWS: dict[str, tuple[Files, str]] = {
    "no rule file": (without("type.toml"), "type.file-missing"),
    "a key that there is not": (changed(("[about]", "[abuot]")), "type.rules-invalid"),
    "a text in one language": (changed(('vi = "Nhiệm vụ giao"', "")), "type.rules-invalid"),
    "a rule file that is no TOML": ({**TASK, "type.toml": b"\xff = ["}, "type.rules-invalid"),
    "a schema that is not there": (without("task.xsd"), "type.file-missing"),
    "a schema that does not compile": (
        changed(('type="Key"/>', 'type="Clef"/>'), file="task.xsd"),
        "type.schema-broken",
    ),
    "a schema that asks for the network": (
        changed(
            (_STEP, '<xs:include schemaLocation="http://x/"/>' + _STEP),
            file="task.xsd",
        ),
        "type.schema-broken",
    ),
    "a root that the schema has not": (changed(('root = "Task"', 'root = "Tusk"')), "type.name"),
    "another version than the folder": (changed(('version = "1"', 'version = "2"')), "type.name"),
    "a path to nowhere": (changed(('subject = "Title"', 'subject = "Titel"')), "type.path-nowhere"),
    "a sender that may be absent": (
        changed(('sender = "Sender"', 'sender = "Content"')),
        "type.path-count",
    ),
    "a day that is a word": (changed(('due = "DueAt"', 'due = "Title"')), "type.path-form"),
    "a step without words": (changed(("[steps.close]", "[steps.klose]")), "type.steps"),
    "a label for nothing": (changed(("[labels.percent]", "[labels.part]")), "type.rules-invalid"),
    "an extension by no step": (changed(('"give-extension"\n', '"grant"\n')), "type.steps"),
    "answers that are due at 17:00": (
        changed(('by = "due"', 'by = "day-close"')),
        "type.rules-invalid",
    ),
    "answers that nobody asks for": (
        changed(
            ('done = "completed"', 'done = "answered"'),
            ('[league]\nask = "assign"\nanswer = "complete"\nextend = "give-extension"\n', ""),
        ),
        "type.rules-invalid",
    ),
    "no example": (
        {key: data for key, data in TASK.items() if "/" not in key},
        "type.file-missing",
    ),
    "an example that does not pass": (
        changed(("<Step>assign", "<Step>asign"), file="examples/assign.xml"),
        "type.example",
    ),
    "a refused example that passes": (
        changed(("160", "60"), file="examples/refused/percent-over-100.xml"),
        "type.example",
    ),
}  # fmt: skip


@pytest.mark.parametrize("flaw", FLAWS)
def test_each_flaw_of_a_folder_has_its_code(flaw: str) -> None:
    files, code = FLAWS[flaw]
    _, problems = check_message_type(files, name="task", version="1")
    assert code in {problem.code for problem in problems}, problems
    for problem in problems:
        assert problem.text("en") != problem.text("vi") or code == "type.rules-invalid"


def test_all_problems_are_told_at_once_and_the_shipped_types_have_none() -> None:
    files = changed(('subject = "Title"', 'subject = "Titel"'), ('due = "DueAt"', 'due = "Code"'))
    _, problems = check_message_type(
        files, name="task", version="2", others=load_built_in_rules().values()
    )
    assert {problem.code for problem in problems} == {
        "type.name",
        "type.path-nowhere",
        "type.path-form",
    }
    refused = TypeRefusedError(type_id="task/2", problems=problems)
    assert (refused.facts["count"], refused.code) == (3, "type.refused")
    for name in ("dossier", "portal-call", "report", "task"):
        files = read_type_files(get_bundled_type_folder(name, "1"))
        others = [
            *load_built_in_rules().values(),
            *load_bundled_types().named("report" if name == "task" else "task"),
        ]
        found, problems = check_message_type(files, name=name, version="1", others=others)
        assert problems == []
        assert found is not None
        for file, payload in files.items():
            if file.startswith("examples/") and "refused" not in file:
                assert diagnose_payload(found, payload) == [], file
    cells = report("report", sender=H41, to=(G22,)).replace(b"</N>", b"</N><E/>")
    assert (
        diagnose_payload(load_bundled_types().type_of("report", "1"), cells) != []
    )  # XSD 1.1 counts cells


def test_a_version_that_carried_messages_must_read_them_as_before() -> None:
    body = framed(task("A-1", "assign", sender=G22, to=H41), "task/1")
    said = parse_package(body, types=load_bundled_types()).envelope
    assert isinstance(said, CustomMessage)
    stored = [AcceptedMessageSample("p1", body, said)]
    assert check_message_type(TASK, name="task", version="1", stored=stored)[1] == []
    for files in (
        changed(('type="Percent" minOccurs="0"', 'type="Percent"'), file="task.xsd"),
        changed(('key = ["Code"]\n', 'key = ["Code", "Sender"]\n')),
    ):  # fmt: skip
        examples = {key: data for key, data in files.items() if "examples" not in key}
        examples["examples/a.xml"] = TASK["examples/progress.xml"]
        _, problems = check_message_type(examples, name="task", version="1", stored=stored)
        assert [problem.code for problem in problems] == ["type.breaks-stored"]


def test_the_rules_of_documents_say_where_their_own_reader_reads() -> None:
    tree = parse_tree(package(document(to=(H41, H14), priority=2)))
    envelope = read_envelope(tree)
    assert isinstance(envelope, DocumentEnvelope)
    rules = load_built_in_rules()["document"]
    read_by_rule = {
        key: [found.text for found in parse_payload_path(path, rules.namespace).find(tree)]
        for key, path in rules.paths().items()
    }
    assert read_by_rule["read.sender"] == [envelope.sender.organ_id]
    assert read_by_rule["read.recipients"] == list(envelope.addresses)
    assert read_by_rule["read.id"] == [envelope.document_id]
    assert read_by_rule["read.subject"] == [envelope.subject]
    assert read_by_rule["read.urgency"] == [str(envelope.priority)]


BAD: dict[str, tuple[bytes, str]] = {
    "type.wrong-payload": (wrap_payload(b"<Dossier/>", "task", "1"), "type.wrong-payload"),
    "no payload in the payload": (wrap_payload(b"", "task", "1"), "schema.missing-element"),
    "two things in the payload": (
        wrap_payload(b"<A/><B/>", "task", "1"),
        "schema.unexpected-element",
    ),
    "a version that nobody has": (framed(dossier("A", 1), "dossier/9"), "type.unknown"),
    "an attachment that is not listed": (
        framed(
            dossier("A", 1), "dossier/1", MessageAttachmentFile(content_id="a", name="a", data=b"a")
        ).replace(b"cid:a", b"cid:b"),
        "attachment.unlisted",
    ),
    "a name that deceives": (
        framed(
            dossier("A", 1),
            "dossier/1",
            MessageAttachmentFile(content_id="a", name="a\u202e.pdf", data=b"a"),
        ),
        "attachment.name-unsafe",
    ),
    "an xsi attribute": (
        framed(dossier("A", 1), "dossier/1").replace(
            b"<Number>",
            b'<Number xmlns:i="http://www.w3.org/2001/XMLSchema-instance" i:type="x">',
        ),
        "envelope.schema-instance",
    ),
    "more receivers than the type has": (
        framed(dossier("A", 1), "dossier/1").replace(
            b"<Recipient>", b"<Recipient>x</Recipient>" * 21 + b"<Recipient>"
        ),
        "schema.unexpected-element",
    ),
}


@pytest.mark.parametrize("flaw", BAD)
def test_a_bad_message_is_refused_by_a_code_of_its_own(flaw: str) -> None:
    body, code = BAD[flaw]
    with pytest.raises(AxisError) as caught:
        parse_package(body, types=load_bundled_types())
    assert caught.value.code == code, caught.value


def test_what_is_not_active_is_refused_with_what_is_and_can_still_be_read() -> None:
    files = read_type_files(get_bundled_type_folder("dossier", "1"))
    body = framed(dossier("A", 1), "dossier/1")
    for state in (TypeVersionState.ADDED, TypeVersionState.RETIRED):
        book = TypeRegistry({("dossier", "1"): TypeRegistryEntry(state, files)})
        with pytest.raises(EnvelopeError, match=r"^type\.not-active:") as caught:
            parse_package(body, types=book)
        assert caught.value.facts["expected"] == "document/1.0, status/1.0"
        tree = parse_tree(body)
        assert (
            book.type_of("dossier", "1")
            .read(tree, None, prescan_package(body), DEFAULT_LIMITS)
            .sign
            == "A"
        )
    with pytest.raises(TypeUnknownError):
        TypeRegistry().type_of("dossier", "1")
    small = dict(files)
    small["type.toml"] = small["type.toml"].replace(b"attachments = 50", b"attachments = 0")
    whole = framed(
        dossier("A", 1), "dossier/1", MessageAttachmentFile(content_id="a", name="a.pdf", data=b"a")
    )
    with pytest.raises(AxisError) as limit:
        parse_package(
            whole,
            types=TypeRegistry(
                {("dossier", "1"): TypeRegistryEntry(TypeVersionState.ACTIVE, small)}
            ),
        )
    assert limit.value.code == "type.over-limit"


class _Offices:
    """As much of a directory as the rules of a type ask."""

    def __init__(self, **levels: str) -> None:
        self._levels = levels

    def get_office(self, office_id: str, at: datetime) -> object:
        from types import SimpleNamespace

        from axis.directory.values import OfficeLevel

        return SimpleNamespace(level=OfficeLevel(self._levels[office_id]))


def test_levels_and_takers_decide_who_sends_what_to_whom() -> None:
    directory: Directory = _Offices(xa="commune", tinh="provincial", bo="central")  # type: ignore[assignment]
    entries = dict(load_bundled_types().entries())
    rules = TASK["type.toml"].replace(b"[receive]", b'[receive]\nlevels = ["commune"]')
    entries["task", "2"] = TypeRegistryEntry(
        TypeVersionState.ACTIVE,
        {**TASK, "type.toml": rules.replace(b'version = "1"', b'version = "2"')},
    )
    takes = {
        (OFFICE_SCOPE, "tinh"): frozenset({"task/1"}),
        (SYSTEM_SCOPE, "s"): frozenset({"task/1", "task/2"}),
    }
    book = TypeRegistry(entries, takes)
    found = read_payload(book.type_of("task", "1"), task("A", "assign", sender="x", to="y"))

    def code(message: CustomMessage, sender: str, office: str, system: str | None) -> str | None:
        receivers = [("y", office, system)]
        try:
            enforce_type_rules(
                book, message, sender, receivers, directory=directory, at=datetime.now(UTC)
            )
        except AxisError as error:
            return error.code
        return None

    kept = {
        rule.kind: rule.name
        for rule in build_retention_rules(RetentionSettings(), book.keeps())
        if rule.accepted
    }
    assert kept == {
        "document": "documents",
        "status": "statuses",
        **dict.fromkeys(("dossier", "portal-call", "report", "task"), "documents"),
    }
    assert code(found, "bo", "tinh", None) is None
    assert code(found, "bo", "xa", "s") is None
    assert code(found, "bo", "xa", None) == "type.not-accepted"
    assert code(found, "xa", "tinh", None) == "type.sender-level"
    assert code(replace(found, step="progress"), "xa", "tinh", None) is None
    assert code(replace(found, version="2"), "bo", "tinh", "s") == "type.receiver-level"
    assert book.accepts("tinh", None) == ["document/1.0", "status/1.0", "task/1"]


def test_documents_have_their_values_by_the_words_of_all_types() -> None:
    found: Callable[..., CustomMessage] = lambda payload: read_payload(  # noqa: E731
        load_bundled_types().type_of("report", "1"), payload
    )
    one = found(report("request", sender=G22, to=(H41, H14, H41), due="2026-03-05T18:30:00Z"))
    assert one.addresses == (H41, H14)
    assert (str(one.due_on), one.does, one.is_change) == ("2026-03-06", "type=report", False)
    day = read_payload(
        load_bundled_types().type_of("task", "1"),
        task("A", "assign", sender=G22, to=H41, due="2026-03-20"),
    )
    assert day.due_at == datetime(2026, 3, 20, 10, tzinfo=UTC)  # 17:00 in Vietnam


def test_examining_processes_know_the_types_of_now() -> None:
    body = framed(dossier("A", 1), "dossier/1")
    with InspectionProcessPool(workers=1, limits=DEFAULT_LIMITS) as pool:
        (refusal,) = pool.submit_many([body], TypeRegistry())
        assert isinstance(refusal, Refusal)
        assert refusal.code == "type.unknown"
        before = pool.pids()
        (found, document_too) = pool.submit_many([body, package(document())], load_bundled_types())
        assert isinstance(found, PackageInspection)
        assert isinstance(document_too, PackageInspection)
        assert (found.envelope.type, found.envelope.sign) == ("dossier", "A")
        assert isinstance(found.signature, AxisError)  # nobody has signed it
        assert found.weak is None
        assert pool.pids() != before


def test_a_folder_is_read_as_windows_leaves_it(tmp_path: Path) -> None:
    for name in ("type.toml.txt", "a.xsd", "Thumbs.db", "~$a.docx", "examples/desktop.ini"):
        path = tmp_path / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(b"x")
    assert set(read_type_files(tmp_path)) == {"type.toml", "a.xsd"}
