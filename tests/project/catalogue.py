"""Update the translations of the command line: ``python -m tests.project.catalogue``.

Texts are collected from the commands, from calls of ``translate`` in the code, and from click.
Existing translations are kept and unused ones removed; new texts are added without a translation,
and a test lists them.
"""

from __future__ import annotations

import ast
import io
import sys
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import click
from babel.messages.catalog import Catalog
from babel.messages.mofile import write_mo
from babel.messages.pofile import read_po, write_po

from axis.commands.support.confirmation import CONFIRMATION_WARNINGS
from axis.commands.support.language import GETTEXT_DOMAIN, LOCALE_FOLDER, iter_help_texts
from axis.commands.support.output import humanize_identifier
from axis.delivery.transport import states
from axis.delivery.transport.lanes import PriorityLane
from axis.directory import values
from axis.directory.column_names import OFFICE_COLUMNS, PLAN_COLUMNS
from axis.envelope.types.registry import TypeVersionState
from axis.ledger.commitments import COMMITMENT_NAMES
from axis.ledger.events import LedgerEvent
from axis.operations.doctor.values import CheckStatus
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.deliveries.reconciliation import DiscrepancyKind
from axis.services.peers.link_status import LinkState
from axis.store.access_log import SigninEvent
from axis.trust.inspection.explain import InspectionOutcome
from axis.trust.registry import CertificateState
from cli import SECTIONS, SUMMARIES, SUMMARIES_BELOW, axis
from tests.support.project import commands, committed, list_nodes

FILE: Final = LOCALE_FOLDER / "vi" / "LC_MESSAGES" / f"{GETTEXT_DOMAIN}.po"
COMPILED: Final = FILE.with_suffix(".mo")
HEADER: Final = """\
What the command line says, in Vietnamese. A text in English is its own key.
Renew with: .venv/bin/python -m tests.project.catalogue"""

#: Functions whose first argument is a text for people.
SPEAKERS: Final = frozenset({"translate", "print_message", "print_result"})

#: Functions that print a table; ``columns=`` are its headings.
TABLES: Final = frozenset({"print_rows"})

#: Functions that print an object; the names of its fields are in a dict in the same function.
SHEETS: Final = frozenset({"print_fields"})

#: Texts that are translated through a variable: click's own, verdicts, and names of fields.
BY_VARIABLE: Final = (
    "required",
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
    for path in sorted(Path(click.__file__).parent.glob("*.py")):
        for text in _arguments(path.read_text(encoding="utf-8"), {"_", "ngettext"}):
            yield text, "click"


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
    fresh = Catalog(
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
    for key, place in said().items():
        before = known.get(key if isinstance(key, str) else key[0])
        empty = ("",) if isinstance(key, tuple) else ""
        fresh.add(key, before.string if before else empty, auto_comments=[place])
    return fresh


def po(catalog: Catalog) -> bytes:
    """Return a catalogue as a file for people."""
    opened = io.BytesIO()
    write_po(opened, catalog, width=100, ignore_obsolete=True)
    return opened.getvalue()


def mo(catalog: Catalog) -> bytes:
    """Return a catalogue as the file that gettext reads."""
    opened = io.BytesIO()
    write_mo(opened, catalog)
    return opened.getvalue()


def renew() -> list[str]:
    """Write both files; return what has no translation yet."""
    catalog = renewed(read())
    FILE.write_bytes(po(catalog))
    COMPILED.write_bytes(mo(read()))
    return untranslated(catalog)


def untranslated(catalog: Catalog) -> list[str]:
    """Return the texts without a translation."""
    return [
        str(message.id) for message in catalog if message.id and not all(_strings(message.string))
    ]


def _strings(string: str | tuple[str, ...]) -> tuple[str, ...]:
    return (string,) if isinstance(string, str) else string


if __name__ == "__main__":
    for waiting in renew():
        print(f"not translated: {waiting}", file=sys.stderr)
