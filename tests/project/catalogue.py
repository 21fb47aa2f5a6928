"""Update the catalogue of translations: ``python -m tests.project.catalogue``.

Texts are collected from the commands, from calls of ``localize``, ``say`` and ``translate`` in the
code and the templates, and from click. Existing translations are kept and unused ones removed. New
texts are added without a translation, and a test lists them.
"""

from __future__ import annotations

import ast
import io
import sys
from collections.abc import Iterator
from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

import click
import jinja2
from babel.messages.catalog import Catalog, Message
from babel.messages.mofile import write_mo
from babel.messages.pofile import read_po, write_po

from axis.commands.support.confirmation import CONFIRMATION_WARNINGS
from axis.commands.support.language import CLICK_DOMAIN, iter_help_texts
from axis.commands.support.output import humanize_identifier
from axis.delivery.transport import states
from axis.delivery.transport.lanes import PriorityLane
from axis.directory import values
from axis.directory.column_names import OFFICE_COLUMNS, PLAN_COLUMNS
from axis.envelope.types.registry import TypeVersionState
from axis.ledger.commitments import COMMITMENT_NAMES
from axis.ledger.events import LedgerEvent
from axis.operations.doctor.values import CheckStatus
from axis.services.accounts.action_texts import SENTENCE_CONTEXT, TITLE_CONTEXT
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.deliveries.reconciliation import DiscrepancyKind
from axis.services.peers.link_status import LinkState
from axis.store.access_log import SigninEvent
from axis.translations import GETTEXT_DOMAIN, LOCALE_FOLDER
from axis.trust.actions import ACTIONS
from axis.trust.inspection.explain import InspectionOutcome
from axis.trust.registry import CertificateState
from cli import SECTIONS, SUMMARIES, SUMMARIES_BELOW, axis
from tests.support.paths import CHECKOUT
from tests.support.project import commands, committed, list_nodes

FILE: Final = LOCALE_FOLDER / "vi" / "LC_MESSAGES" / f"{GETTEXT_DOMAIN}.po"
HEADER: Final = """\
The Vietnamese labels and sentences. An English text, with its context if any, is the key.
An entry that is marked as fuzzy awaits a translator, and users see its English text.
Renew with: .venv/bin/python -m tests.project.catalogue"""

#: Functions whose first argument is a text for people.
SPEAKERS: Final = frozenset({"translate", "print_message", "print_result"})

#: In these folders, ``say`` gives a text in the language of a page.
PAGE_FOLDERS: Final = ("adapters/agent/web/", "adapters/console/", "adapters/web/")

_REFERENCES: Final = (
    *(ast.Name, ast.Attribute, ast.Subscript, ast.Call),
    *(jinja2.nodes.Name, jinja2.nodes.Getattr, jinja2.nodes.Getitem),
)

#: Functions that print a table; ``columns=`` are its headings.
TABLES: Final = frozenset({"print_rows"})

#: Functions that print an object; the names of its fields are in a dict in the same function.
SHEETS: Final = frozenset({"print_fields"})

#: Texts that are translated through a variable: verdicts, and names of fields.
BY_VARIABLE: Final = (
    *(verdict.value for verdict in CheckStatus),
    *(outcome.value for outcome in InspectionOutcome),
    *("event", "time", "index", "log", "prev", "reason", "status", "weak", "leaf", "leaf hash"),
    *(name.replace("_", " ") for name in COMMITMENT_NAMES),
    *(
        humanize_identifier(value.value)
        for kind in (
            *(
                states.DeliveryState,
                SigninEvent,
                PriorityLane,
                values.OfficeState,
                values.OfficeLevel,
                values.OfficeKind,
                values.SystemState,
                values.SuccessionKind,
            ),
            *(
                values.ReceiveMethod,
                TypeVersionState,
                DiscrepancyKind,
                LedgerEvent,
                ConsoleAccountKind,
                CertificateState,
                LinkState,
            ),
        )
        for value in kind
    ),
    *("revoked", "expired", "over", "rejected", "approved", "waiting"),
    *("check", "verdict", "found", "looks at"),  # headings and figures of ``axis doctor``
    *("home", "gateway", "files", "sync ms", "file system", "mb per day", "free mb of bodies"),
    *("free mb of root", "rabbitmq ms", "database ms", "registered", "systems", "lists", "answers"),
    *("issuers", "unsigned", "signed at", "witnesses", "quorum", "version", "cluster", "takes"),
    *("queues", "wanted", "policies", "express waiting", "normal waiting", "express by"),
    *(
        "normal by",
        "parked",
        "unrouted",
        "server",
        "tables",
        "connections",
        "most",
        "user",
        "roles",
    ),
    # steps of ``axis system provision``
    *("create", "change", "keep", "remove", "virtual host", "permissions of", "permissions in"),
    *("exchange", "routing keys of", "limit user", "limit vhost", "bytes of queues", "topic"),
    *("by password", "by certificate", "by password, a new one", "for the next step"),
    "who made the virtual host",
    # fields of an office, of an address and of a new account, shown below one another
    *("office id", "codes", "names", "accepts", "contacts", "written", "assigned to"),
    *("candidates", "via", "password", "totp", "uri", "url", "directory version"),
    *("acting", "says", "recorded by", "built in", "all"),
    *(name.replace("_", " ") for name in (*OFFICE_COLUMNS, *PLAN_COLUMNS)),
    *("founded", "closed", "successions", "acts", "served by"),  # of a plan
    *("none", "there", "runs", "held", "unjudged", "set aside", "silent offices"),
    *("agreed", "disagreed", "unchecked"),
    *("pending", "in transit", "overdue", "failed", "received", "package"),
    *("without system", "express untold s", "normal untold s"),
)

Key = str | tuple[str, str]


class LabelCall(NamedTuple):
    """A call of ``localize`` or ``say``. Its text or context is None if it is not a literal."""

    text: str | None
    context: str | None
    values: set[str]  #: the names of the values that fill the text
    may_be_label: bool  #: it is a ``say`` whose argument has no text of its own


@cache
def said() -> dict[Key, str]:
    """Return every text of the command line with its places; a pair is singular and plural."""
    found: dict[Key, str] = {}
    for text, place in _texts():
        if text:
            found.setdefault(text, place)
    return found


def _texts() -> Iterator[tuple[Key, str]]:
    for text in iter_help_texts(axis):
        yield text, "axis"
    for title in SECTIONS:
        yield title, "axis"
    for words, text in {**SUMMARIES, **SUMMARIES_BELOW}.items():
        yield text, f"axis {words}"
    for words, text in CONFIRMATION_WARNINGS.items():
        yield text, f"axis {words}"
    for words, command in commands():
        for text in iter_help_texts(command):
            yield text, f"axis {words}"
    speaking = (
        "axis/commands/*.py",
        "adapters/tools/bench/*.py",
        "adapters/*/command*.py",
        "cli.py",
    )
    for path in committed(*speaking):
        source = path.read_text(encoding="utf-8")
        if any(f"{name}(" in source for name in SPEAKERS):
            for text in _arguments(source, SPEAKERS):
                yield text, "said"
        for text in _headings(source):
            yield text, "heading"
        for text in _fields(source):
            yield text, "field"
    for text in BY_VARIABLE:
        yield text, "word"
    for text in _list_click_texts():
        yield text, "click"


@cache
def _list_click_texts() -> list[Key]:
    texts: list[Key] = ["required"]  # click translates it through a variable
    for path in sorted(Path(click.__file__).parent.glob("*.py")):
        texts += _arguments(path.read_text(encoding="utf-8"), {"_", "ngettext"})
    return texts


@cache
def collect_texts() -> dict[tuple[Key, str], str]:
    """Return every text with its context, and the first place where it is used."""
    found = {(text, ""): place for text, place in said().items()}
    for words, action in ACTIONS.items():
        sentences = [
            (each, SENTENCE_CONTEXT) for each in (action.sentence, *action.variants.values())
        ]
        for text, context in ((action.title, TITLE_CONTEXT), *sentences):
            if text:
                found.setdefault((text, context), f"axis {words}")
    labels = {}
    for path in committed("axis/*.py", "adapters/*.py", "adapters/*.html"):
        for key in list_labels(path):
            labels.setdefault(key, "/".join(path.parent.relative_to(CHECKOUT).parts[:3]))
    # In alphabetical order, the contexts of a text are adjacent, and moved code changes little.
    return found | {key: labels[key] for key in sorted(labels.keys() - found.keys())}


def list_labels(path: Path) -> list[tuple[str, str]]:
    """Return the texts of a module or a template, with their contexts."""
    calls = list_label_calls(path)
    return [(call.text, call.context) for call in calls if None not in (call.text, call.context)]


@cache
def list_label_calls(path: Path) -> list[LabelCall]:
    """Return the calls that look up a text in a module or a template."""
    source = path.read_text(encoding="utf-8")
    is_page = path.relative_to(CHECKOUT).as_posix().startswith(PAGE_FOLDERS)
    names = ("localize", "say") if is_page else ("localize",)
    if not any(f"{name}(" in source for name in names):
        return []
    if path.suffix == ".html":
        calls = [
            (call.node, call.args, {each.key: each.value for each in call.kwargs})
            for call in jinja2.Environment().parse(source).find_all(jinja2.nodes.Call)
        ]
    else:
        calls = [
            (call.func, call.args, {each.arg: each.value for each in call.keywords})
            for call in list_nodes(source)
            if isinstance(call, ast.Call)
        ]
    return [
        LabelCall(
            text=_read_literal(arguments[0]) if len(arguments) == 1 else None,
            context=_read_literal(keywords["context"]) if "context" in keywords else "",
            values=keywords.keys() - {"context"},
            may_be_label=name == "say" and isinstance(arguments[-1], _REFERENCES),
        )
        for function, arguments, keywords in calls
        if (name := _read_name(function)) in names
    ]


def _read_name(node: object) -> str:
    return getattr(node, "attr", "") or getattr(node, "id", "") or getattr(node, "name", "")


def _read_literal(node: object) -> str | None:
    return node.value if isinstance(node, ast.Constant | jinja2.nodes.Const) else None


def _arguments(source: str, names: frozenset[str] | set[str]) -> Iterator[Key]:
    for node in list_nodes(source):
        if not isinstance(node, ast.Call) or not isinstance(node.func, ast.Name):
            continue
        if node.func.id not in names:
            continue
        texts = [
            argument.value
            for argument in node.args[:2]
            if isinstance(argument, ast.Constant) and isinstance(argument.value, str)
        ]
        if node.func.id == "ngettext":
            yield texts[0], texts[1]
        elif texts:
            yield texts[0]


def _headings(source: str) -> Iterator[str]:
    """Return the headings of tables, from ``columns=``, ``headings=`` or the tuples named."""
    nodes = list_nodes(source)
    named: dict[str, list[ast.expr]] = {}
    for node in nodes:
        if isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
            for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                if isinstance(target, ast.Name):
                    named.setdefault(target.id, []).append(node.value)
    for node in nodes:
        if not isinstance(node, ast.Call) or ast.unparse(node.func) not in TABLES:
            continue
        for word in node.keywords:
            if word.arg in ("columns", "headings"):
                given = [word.value]
                if isinstance(word.value, ast.Name):
                    given = named.get(word.value.id, [])
                for value in given:
                    for part in ast.walk(value):
                        if isinstance(part, ast.Constant) and isinstance(part.value, str):
                            yield part.value.replace("_", " ")


def _fields(source: str) -> Iterator[str]:
    """Return the names of the fields of objects, in functions that print one."""
    for function in list_nodes(source):
        if not isinstance(function, ast.FunctionDef):
            continue
        nodes = list(ast.walk(function))
        calls = [ast.unparse(call.func) for call in nodes if isinstance(call, ast.Call)]
        if SHEETS.isdisjoint(calls):
            continue
        for node in nodes:
            if isinstance(node, ast.Dict):
                for key in node.keys:
                    if isinstance(key, ast.Constant) and isinstance(key.value, str):
                        yield key.value.replace("_", " ")


def read() -> Catalog:
    """Return the committed catalogue."""
    with FILE.open("rb") as opened:
        return read_po(opened, locale="vi", domain=GETTEXT_DOMAIN)


def renewed(known: Catalog) -> Catalog:
    """Return a catalogue of exactly the texts in use, with the known translations."""
    fresh = _create_catalogue()
    for (key, context), place in collect_texts().items():
        before = known.get(key if isinstance(key, str) else key[0], context or None)
        empty = ("",) if isinstance(key, tuple) else ""
        message = fresh.add(
            key,
            before.string if before else empty,
            flags=["fuzzy"] if before and before.fuzzy else [],
            auto_comments=[place],
            context=context or None,
        )
        if "% " in key:  # Babel takes "50% of" for a placeholder, and other tools then reject it
            message.flags.discard("python-format")
    return fresh


def _create_catalogue() -> Catalog:
    return Catalog(
        locale="vi",
        domain=GETTEXT_DOMAIN,
        project="axis",
        version="1",
        last_translator="axis",
        language_team="vi",
        msgid_bugs_address="",
        header_comment="\n".join(f"# {line}" for line in HEADER.splitlines()),
        creation_date=datetime(2026, 1, 1, tzinfo=UTC),
        revision_date=datetime(2026, 1, 1, tzinfo=UTC),
        fuzzy=False,
    )


def po(catalog: Catalog) -> bytes:
    """Return a catalogue as a file for people."""
    opened = io.BytesIO()
    write_po(opened, catalog, width=100, ignore_obsolete=True)
    return opened.getvalue()


def compile_catalogue(catalog: Catalog) -> dict[Path, bytes]:
    """Return the compiled files of the axis and of click, without the fuzzy entries."""
    own, clicks = _create_catalogue(), _create_catalogue()
    for message in catalog:
        if message.id and not message.pluralizable:
            # Babel would sort by the text first, but a lookup needs the order of the whole keys.
            key = f"{message.context}\x04{message.id}" if message.context else message.id
            own.add(key, message.string, flags=message.flags)
        if not message.context and message.id in _list_click_texts():
            clicks[message.id] = message
    files = {}
    for domain, part in ((GETTEXT_DOMAIN, own), (CLICK_DOMAIN, clicks)):
        write_mo(opened := io.BytesIO(), part)
        files[FILE.with_name(f"{domain}.mo")] = opened.getvalue()
    return files


def renew() -> list[str]:
    """Write the catalogue and its compiled files; return the texts without a translation."""
    catalog = renewed(read())
    FILE.write_bytes(po(catalog))
    for path, compiled in compile_catalogue(read()).items():
        path.write_bytes(compiled)
    return untranslated(catalog)


def untranslated(catalog: Catalog) -> list[str]:
    """Return the texts that have no translation, and are not marked as awaiting one."""
    return [
        str(message.id)
        for message in catalog
        if message.id and not message.fuzzy and not get_translation(message)
    ]


def get_translation(message: Message) -> str:
    """Return the translation of an entry. Vietnamese has only one plural form."""
    return message.string if isinstance(message.string, str) else message.string[0]


if __name__ == "__main__":
    for waiting in renew():
        print(f"not translated: {waiting}", file=sys.stderr)
