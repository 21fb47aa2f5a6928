"""The command line: a table of all commands, each of which is imported only when it is called."""

from __future__ import annotations

import atexit
import gc
import io
import logging
import os
import sys
from collections.abc import Mapping, Sequence
from typing import Final

import click

from adapters import processes as adapter_processes
from axis import __version__
from axis.addresses import redact_passwords
from axis.commands.support.files import convert_file_error, print_service_account_hint
from axis.commands.support.language import (
    activate_language,
    detect_locale_language,
    detect_requested_language,
    move_global_options_first,
    translate,
)
from axis.commands.support.lazy_groups import CommandTableEntry, LazyCommandGroup
from axis.commands.support.session import CommandSession
from axis.errors import AxisError, FaultCategory, Lang

#: Command → module and click command; a subgroup has a table of its own.
COMMANDS: Final[Mapping[str, CommandTableEntry]] = {
    "demo": "adapters.tools.demo.command:demo",
    "ready": "adapters.tools.ready.command:ready",
    "setup": "axis.commands.setup:setup",
    "init": "axis.commands.init:init",
    "serve": "axis.commands.serve:serve",
    "send": "axis.commands.send:send",
    "inbox": "axis.commands.mailbox:inbox",
    "fetch": "axis.commands.mailbox:fetch",
    "confirm": "axis.commands.mailbox:confirm",
    "status": "axis.commands.status:status",
    "trace": "axis.commands.trace:trace",
    "search": "axis.commands.search:search",
    "relay": "axis.commands.serve:relay",
    "hub": "adapters.amqp.command:hub",
    "gateway": "axis.commands.gateway:gateway",
    "reach": "axis.commands.reach:reach",
    "stuck": "axis.commands.stuck:stuck",
    "retry": "axis.commands.deliveries:retry",
    "release": "axis.commands.deliveries:release",
    "park": "axis.commands.deliveries:park",
    "redirect": "axis.commands.deliveries:redirect",
    "give-up": "axis.commands.deliveries:give_up",
    "requeue": "axis.commands.requeue:requeue",
    "recovery": {
        "status": "axis.commands.recovery:status",
        "resume": "axis.commands.recovery:resume",
        "dismiss": "axis.commands.recovery:dismiss",
        "scan": "axis.commands.recovery:scan",
        "close": "axis.commands.recovery:close",
    },
    "reconcile": "axis.commands.reconcile:reconcile",
    "hold": "axis.commands.retention:hold",
    "purge": "axis.commands.retention:purge",
    "clock": "axis.commands.clock:clock",
    "courier": "axis.commands.courier:courier",
    "portal": "adapters.portal.command:portal",
    "report": {
        "daily": "axis.commands.report.periods:daily",
        "weekly": "axis.commands.report.periods:weekly",
        "monthly": "axis.commands.report.periods:monthly",
        "correct": "axis.commands.report.periods:correct",
        "deadlines": "axis.commands.report.deadlines:deadlines",
        "tasks": "axis.commands.report.tasks:tasks",
        "hours": "axis.commands.report.hours:hours",
        "weak-signatures": "axis.commands.report.signatures:weak_signatures",
    },
    "type": {
        "list": "axis.commands.type.registry:list_",
        "show": "axis.commands.type.registry:show",
        "add": "axis.commands.type.registry:add",
        "test": "axis.commands.type.check:test",
        "activate": "axis.commands.type.registry:activate",
        "retire": "axis.commands.type.registry:retire",
        "accept": "axis.commands.type.subscribers:accept",
        "decline": "axis.commands.type.subscribers:decline",
        "frame": "axis.commands.type.subscribers:frame",
        "day": "axis.commands.type.reports:day",
        "unsynced": "axis.commands.type.reports:unsynced",
        "league": "axis.commands.type.reports:league",
    },
    "envelope": {
        "new": "axis.commands.envelope.packages:new",
        "show": "axis.commands.envelope.packages:show",
        "lint": "axis.commands.envelope.packages:lint",
        "mend": "axis.commands.envelope.repair:mend",
        "sign": "axis.commands.envelope.signature:sign",
        "verify": "axis.commands.envelope.signature:verify",
    },
    "attachment": {
        "check": "axis.commands.attachment:check",
        "block": "axis.commands.attachment:block",
        "unblock": "axis.commands.attachment:unblock",
        "recheck": "axis.commands.attachment:recheck",
        "blocked": "axis.commands.attachment:blocked",
    },
    "cert": {
        "init-ca": "axis.commands.cert.authority:init_ca",
        "issue": "axis.commands.cert.authority:issue",
        "crl": "axis.commands.cert.authority:crl",
        "trust": "axis.commands.cert.anchors:trust",
        "register": "axis.commands.cert.registry:register",
        "list": "axis.commands.cert.registry:list_",
        "show": "axis.commands.cert.registry:show",
        "revoke": "axis.commands.cert.registry:revoke",
        "expiring": "axis.commands.cert.registry:expiring",
        "check": "axis.commands.cert.registry:check",
        "fetch": "axis.commands.cert.registry:fetch",
    },
    "policy": {
        "check": "axis.commands.policy:check",
        "list": "axis.commands.policy:list_",
        "signing": "axis.commands.policy:signing",
    },
    "office": {
        "import": "axis.commands.office.directory:import_",
        "export": "axis.commands.office.directory:export",
        "list": "axis.commands.office.directory:list_",
        "show": "axis.commands.office.directory:show",
        "merge": "axis.commands.office.reorganisation:merge",
        "split": "axis.commands.office.reorganisation:split",
        "rename": "axis.commands.office.reorganisation:rename",
        "recode": "axis.commands.office.reorganisation:recode",
        "move": "axis.commands.office.reorganisation:move",
        "close": "axis.commands.office.reorganisation:close",
        "apply": "axis.commands.office.reorganisation:apply",
        "revoke": "axis.commands.office.reorganisation:revoke",
        "history": "axis.commands.office.history:history",
        "successors": "axis.commands.office.history:successors",
        "resolve": "axis.commands.office.history:resolve",
        "diff": "axis.commands.office.history:diff",
        "rehearse": "axis.commands.office.planning:rehearse",
        "rule": "axis.commands.office.planning:rule",
        "search": "axis.commands.office.search:search",
        "changes": "axis.commands.office.search:changes",
        "snapshot": "axis.commands.office.search:snapshot",
        "suspend": "axis.commands.office.maintenance:suspend",
        "resume": "axis.commands.office.maintenance:resume",
        "contact": "axis.commands.office.maintenance:contact",
    },
    "group": {
        "set": "axis.commands.group:set_",
        "list": "axis.commands.group:list_",
        "show": "axis.commands.group:show",
    },
    "system": {
        "add": "axis.commands.system.registry:add",
        "assign": "axis.commands.system.registry:assign",
        "list": "axis.commands.system.listing:list_",
        "show": "axis.commands.system.listing:show",
        "set": "axis.commands.system.registry:set_",
        "provision": "adapters.amqp.command:provision",
        "dossiers": {
            "grant": "axis.commands.system.dossiers:grant",
            "revoke": "axis.commands.system.dossiers:revoke",
            "list": "axis.commands.system.dossiers:list_",
        },
        "webhook": {
            "set": "axis.commands.system.webhook:set_",
            "show": "axis.commands.system.webhook:show",
            "test": "axis.commands.system.webhook:test",
            "replay": "axis.commands.system.webhook:replay",
            "remove": "axis.commands.system.webhook:remove",
        },
        "token": {
            "new": "axis.commands.system.token:new",
            "list": "axis.commands.system.token:list_",
            "revoke": "axis.commands.system.token:revoke",
        },
        "secret": {
            "new": "axis.commands.system.secret:new",
            "list": "axis.commands.system.secret:list_",
            "revoke": "axis.commands.system.secret:revoke",
        },
        "certificate": {
            "bind": "axis.commands.system.certificate:bind",
            "list": "axis.commands.system.certificate:list_",
            "release": "axis.commands.system.certificate:release",
        },
    },
    "doctor": "axis.commands.doctor:doctor",
    "backup": "axis.commands.backup:backup",
    "restore": "axis.commands.restore:restore",
    "metrics": "axis.commands.metrics:metrics",
    "alert": {
        "list": "axis.commands.alert.listing:list_",
        "ack": "axis.commands.alert.actions:ack",
        "silence": "axis.commands.alert.actions:silence",
        "end": "axis.commands.alert.listing:end",
        "test": "axis.commands.alert.actions:test",
    },
    "peer": {
        "add": "adapters.peer.command:add",
        "list": "adapters.peer.command:list_",
        "status": "adapters.peer.command:status",
        "sync": "adapters.peer.command:sync",
        "check": "adapters.peer.check.command:check",
        "move": "adapters.peer.command_move:move",
        "held": "adapters.peer.command:held",
        "retry": "adapters.peer.command:retry",
        "refuse": "adapters.peer.command:refuse",
        "run": "adapters.peer.command:run",
    },
    "enrollment": {
        "new": "axis.commands.enrollment:new",
        "list": "axis.commands.enrollment:list_",
        "approve": "axis.commands.enrollment:approve",
        "reject": "axis.commands.enrollment:reject",
    },
    "agent": {
        "enroll": "adapters.agent.command:enroll",
        "install": "adapters.agent.command_office:install",
        "send": "adapters.agent.command_office:send",
        "run": "adapters.agent.command:run",
        "open": "adapters.agent.command:open_",
        "vxp": "adapters.agent.command:vxp",
        "status": "adapters.agent.command:status",
        "list": "adapters.agent.command:list_",
        "doctor": "adapters.agent.command:doctor",
        "backup": "adapters.agent.command:backup",
        "restore": "adapters.agent.command:restore",
    },
    "bench": {
        "day": "adapters.tools.bench.commands.day:day",
        "ledger": "adapters.tools.bench.commands.ledger:ledger",
        "examine": "adapters.tools.bench.commands.validation:examine",
        "relay": "adapters.tools.bench.commands.relay:relay",
        "floor": "adapters.tools.bench.commands.relay:floor",
        "fairness": "adapters.tools.bench.commands.fairness:fairness",
        "growth": "adapters.tools.bench.commands.growth:growth",
        "fanout": "adapters.tools.bench.commands.relay:fanout",
        "directory": "adapters.tools.bench.commands.relay:directory",
        "doors": "adapters.tools.bench.commands.apis:doors",
        "http": "adapters.tools.bench.commands.http:http",
        "portal": "adapters.tools.bench.commands.http:portal",
        "parts": "adapters.tools.bench.commands.validation:parts",
        "scale": "adapters.tools.bench.commands.scale:scale",
        "search": "adapters.tools.bench.commands.search:search",
    },
    "chaos": {
        "cluster": "adapters.tools.chaos.command:cluster",
        "model": "adapters.tools.chaos.command:model",
        "search": "adapters.tools.chaos.command:search",
        "soak": "adapters.tools.chaos.command:soak",
    },
    "db": {
        "upgrade": "axis.commands.db:upgrade",
        "check": "axis.commands.db:check",
    },
    "ledger": {
        "head": "axis.commands.ledger.proofs:head",
        "key": "axis.commands.ledger.proofs:key",
        "list": "axis.commands.ledger.entries:list_entries",
        "show": "axis.commands.ledger.entries:show",
        "proof": "axis.commands.ledger.proofs:proof",
        "consistency": "axis.commands.ledger.proofs:consistency",
        "verify": "axis.commands.ledger.verify:verify_",
        "verify-conflict": "axis.commands.ledger.proofs:verify_conflict",
        "export": "axis.commands.ledger.verify:export_",
        "timestamp": "axis.commands.ledger.timestamp:timestamp",
        "watch": "axis.commands.ledger.verify:watch",
    },
    "notary": "axis.commands.notary:notary",
    "witness": {
        "init": "axis.commands.witness:init",
        "serve": "axis.commands.witness:serve",
        "list": "axis.commands.witness:list_",
        "suspects": "axis.commands.witness:suspects",
    },
    "audit": {
        "consistency": "axis.commands.audit.consistency:consistency",
        "export": "axis.commands.audit.export:export",
        "init": "axis.commands.audit.keys:init",
        "key": "axis.commands.audit.keys:key",
        "readings": "axis.commands.audit.access_log:readings",
        "report": "axis.commands.audit.report:report",
        "signins": "axis.commands.audit.access_log:signins",
        "verify": "axis.commands.audit.verify:verify",
    },
    "admin": {
        "add": "axis.commands.admin.accounts:add",
        "role": "axis.commands.admin.accounts:role",
        "remove": "axis.commands.admin.accounts:remove",
        "list": "axis.commands.admin.accounts:list_",
        "acts": "axis.commands.admin.accounts:acts",
        "personal-data": "axis.commands.admin.personal_data:personal_data",
        "requests": "axis.commands.admin.accounts:requests",
        "approve": "axis.commands.admin.accounts:approve",
        "refuse": "axis.commands.admin.accounts:refuse",
    },
    "console": {
        "account": {
            "add": "axis.commands.console:add",
            "list": "axis.commands.console:list_",
            "remove": "axis.commands.console:remove",
            "reset": "axis.commands.console:reset",
        },
    },
    "evidence": {
        "make": "axis.commands.evidence:make",
        "verify": "axis.commands.evidence:verify",
    },
    "completion": "axis.commands.completion:completion",
    "receipt": {
        "get": "axis.commands.receipt:get",
        "verify": "axis.commands.receipt:verify",
    },
}

#: The commands that ``axis --help`` shows.
EVERYDAY: Final = frozenset(
    {"status", "search", "stuck", "trace", "doctor", "office", "system", "cert", "admin"}
    | {"serve", "retry", "redirect", "report", "backup", "audit"}
)
#: What ``axis help --all`` shows: a heading, and one line for each command below it.
SECTIONS: Final[Mapping[str, Mapping[str, str]]] = {
    "Start here": {
        "status": "Show the state of the axis, a document or an office.",
        "search": "List, export or follow documents by any criterion.",
        "stuck": "List stuck deliveries, their causes and who must act.",
        "trace": "Show the history of a document.",
        "doctor": "Check the installation for problems and suggest fixes.",
    },
    "Documents": {
        "send": "Send signed packages and print the results.",
        "inbox": "List the pending deliveries of a system.",
        "fetch": "Download the original package of a delivery.",
        "confirm": "Confirm that a system has stored a delivery.",
        "receipt": "Get a document's receipts and verify them offline.",
        "evidence": "Export all evidence on a document as one file for court.",
        "envelope": "Create, sign, verify and read packages.",
        "attachment": "Verify PDF signatures and block harmful files.",
    },
    "Offices and systems": {
        "office": "Import, look up, merge, divide and rename offices.",
        "group": "Manage recipient groups and their effective dates.",
        "system": "Manage eOffice systems and assign them to offices.",
        "enrollment": "Manage the enrollment of offices with one-time codes.",
        "agent": "Send and receive through folders with the office agent.",
        "type": "Manage message types, subscribers and pending messages.",
        "peer": "Manage peers and the connections to them.",
    },
    "Trust": {
        "cert": "Manage office certificates and the trial CA.",
        "policy": "Manage sending rules and weak-signature exemptions.",
        "admin": "Manage administrators, review actions and approve requests.",
        "console": "Manage the web console for administrators and auditors.",
    },
    "Operate": {
        "setup": "Set up the axis on a machine with the Debian package.",
        "init": "Create the tables, keys and queues of an installation.",
        "serve": "Run all axis processes in a single process tree.",
        "alert": "Manage alerts about the axis and its dependencies.",
        "reach": "Show which offices are connected or disconnected.",
        "retry": "Notify systems again of their pending deliveries.",
        "release": "Release held or parked deliveries.",
        "park": "Park deliveries until they are released.",
        "redirect": "Redirect deliveries to another office.",
        "give-up": "Abandon deliveries that cannot be completed.",
        "requeue": "Rebuild the delivery queues from the database.",
        "recovery": "Resume service after a restore, and list what is missing.",
        "reconcile": "Compare an office's register with the delivery records.",
        "report": "Report on traffic, deadlines and weak signatures.",
        "hold": "Place or lift a legal hold on a document.",
        "purge": "Delete content whose retention period has ended.",
        "backup": "Back up the installation, and verify the backup.",
        "restore": "Restore the database or a lost machine from a backup.",
        "db": "Create and check the database schema.",
    },
    "Audit": {
        "ledger": "Read and verify the ledger, and generate proofs.",
        "audit": "Create and verify exports for auditors.",
        "witness": "Verify that other ledgers are append-only and cosign them.",
    },
    "Individual processes": {
        "relay": "Run the relay, which validates and routes packages.",
        "gateway": "Run the gateway, which serves the HTTP APIs.",
        "hub": "Run the AMQP hub, which serves the AMQP API.",
        "notary": "Run the notary, which sequences and signs the ledger.",
        "clock": "Run the scheduler for retries, expiry and other timed jobs.",
        "courier": "Run the webhook sender, which notifies systems.",
        "portal": "Forward dossiers to the National Public Service Portal.",
        "metrics": "Serve metrics for Prometheus.",
    },
    "Testing and benchmarking": {
        "ready": "Test an eOffice system against a trial installation.",
        "demo": "Run a demo document exchange and verify every step.",
        "bench": "Benchmark the axis on this machine.",
        "chaos": "Inject faults and check for data loss.",
        "completion": "Set up shell completion for commands and options.",
    },
}
SUMMARIES: Final[Mapping[str, str]] = {
    word: line for section in SECTIONS.values() for word, line in section.items()
}

#: The same for subgroups.
SUMMARIES_BELOW: Final[Mapping[str, str]] = {
    "console account": "Manage console accounts.",
    "system dossiers": "Manage the rights to synchronize dossiers with the Portal.",
    "system webhook": "Manage webhooks that notify systems of new deliveries.",
    "system token": "Manage bearer tokens for HTTP authentication.",
    "system secret": "Manage shared secrets for signing request headers.",
    "system certificate": "Manage client certificates for TLS authentication.",
}

#: Common guesses at command names, with the commands to suggest.
GUESSES: Final[Mapping[str, Sequence[str]]] = {
    guess: calls.split(", ")
    for guesses, calls in (
        ("list ls documents docs find query lookup history", "search, stuck, office list"),
        ("show get where info check describe document track", "status DOCUMENT, trace DOCUMENT"),
        ("health overview dashboard summary ping", "status, doctor"),
        ("wait", "status DOCUMENT --wait"),
        ("watch follow tail monitor live top", "search --follow"),
        ("resend redeliver resubmit notify", "retry, release"),
        ("cancel abort drop", "give-up"),
        ("forward reroute", "redirect"),
        (
            "log logs journal events",
            "trace DOCUMENT, admin acts, audit readings, audit signins, ledger list",
        ),
        ("audit-log audit-logs", "audit readings, audit signins, admin acts"),
        ("login logins logon signin signins sign-in sign-ins", "audit signins"),
        ("audit-login audit-logins audit-failed admin-logins console-logins", "audit signins"),
        ("export download excel xlsx csv dump", "search -o FILE.xlsx, audit export"),
        ("agencies agency offices units", "office list, reach, status --office OFFICE"),
        ("offline online connections connected", "reach --state offline"),
        ("queue queues pending backlog waiting overdue late", "stuck, status --office OFFICE"),
        ("refused rejected errors failed", "search --state refused, search --state failed"),
        ("recall recalled recalls", "search --state recalled, stuck --requests"),
        ("return returned", "search --state returned"),
        ("phone contact contacts call", "status --office OFFICE, stuck --by office"),
        ("deadline deadlines due tasks", "report tasks --overdue, report deadlines"),
        ("stats statistics count", "status, report daily"),
        ("version", "--version"),
    )
    for guess in guesses.split()
}

EXIT_BY_FAULT: Final = {FaultCategory.INPUT: 1, FaultCategory.OUTAGE: 3, FaultCategory.AXIS: 70}


@click.pass_context
def _open_session(context: click.Context, lang: str | None, config: str | None) -> None:
    lang = detect_locale_language() if lang is None else lang
    session = CommandSession(lang=lang, config=config, adapters=adapter_processes)
    context.obj = session
    context.call_on_close(session.close)
    session.words = words = context.meta["axis.words"]
    # A person who returns may be the only one who can approve the new roles.
    session.admits_departed = words[:2] == ["admin", "approve"]
    if "SUDO_UID" in os.environ and os.name == "posix" and os.getuid() != 0:
        try:  # the settings tell whether sudo's caller is to be believed
            session.load_configured_settings()
        except AxisError as error:
            if error.code == "admin.departed":  # any command could use the service's files
                raise


axis = LazyCommandGroup(
    "axis",
    COMMANDS,
    sections=SECTIONS,
    everyday=EVERYDAY,
    guesses=GUESSES,
    summaries={**SUMMARIES, **SUMMARIES_BELOW},
    callback=_open_session,
    help="Send, relay and trace official documents, and prove their delivery, on the document "
    "interconnection axis.",
    no_args_is_help=True,
    params=[
        click.Option(
            ["--lang"],
            type=click.Choice(["vi", "en"]),
            envvar="AXIS_LANG",
            help="Language of messages and help; default: AXIS_LANG if set, otherwise the "
            "system locale.",
        ),
        click.Option(
            ["--config"],
            type=click.Path(exists=True),
            help="Path to the settings file; default: axis.toml.",
        ),
    ],
)
axis = click.version_option(__version__, prog_name="axis")(axis)


class _RedactingFormatter(logging.Formatter):
    """Hides passwords in the warnings of commands that do not configure a log."""

    def format(self, record: logging.LogRecord) -> str:
        return redact_passwords(super().format(record))


def main() -> None:
    """Run the command-line interface and exit.

    The exit code is 0 for yes, 1 for no, 2 for a usage error, 3 if the result cannot be determined
    now, and 70 for an internal error.
    """
    gc.set_threshold(50_000)  # the default would search all that a command imports, many times
    atexit.register(gc.freeze)  # and so would the interpreter when it ends
    for stream in (sys.stdout, sys.stderr):
        # Windows gives files and pipes a code page without Vietnamese letters.
        if isinstance(stream, io.TextIOWrapper) and stream.encoding.lower() != "utf-8":
            stream.reconfigure(encoding="utf-8", errors=stream.errors)
    if logging.lastResort:
        logging.lastResort.setFormatter(_RedactingFormatter())
    lang = detect_requested_language(move_global_options_first(sys.argv[1:]))
    with activate_language(lang):
        code = _run(lang)
    sys.exit(code)


def _run(lang: Lang) -> int:
    try:
        # click returns the code of ``context.exit`` here, else the command's result, which is None.
        code = axis.main(prog_name="axis", standalone_mode=False)
    except click.ClickException as error:
        vars(error)["message"] = redact_passwords(error.message)
        error.show()
        if isinstance(getattr(getattr(error, "param", None), "type", None), click.Path):
            print_service_account_hint()
        return error.exit_code
    except click.Abort:
        click.echo(translate("aborted; no further changes were made"), err=True)
        return 130
    except AxisError as error:
        from axis.commands.support.output import print_refusal

        print_refusal(error.refusal, lang)
        if isinstance(error.__context__, PermissionError):
            print_service_account_hint()
        return EXIT_BY_FAULT[error.fault]
    except BrokenPipeError:
        return 0
    except OSError as error:
        from axis.commands.support.output import print_refusal

        refused = convert_file_error(error, sys.argv[1:])
        if refused is None:
            return _show_bug(lang)
        print_refusal(refused.refusal, lang)
        print_service_account_hint()
        return EXIT_BY_FAULT[refused.fault]
    except Exception:
        return _show_bug(lang)
    return code if isinstance(code, int) else 0


def _show_bug(lang: Lang) -> int:
    """Print the traceback of an unexpected error and return the internal-error exit code."""
    from traceback import format_exc

    click.echo(redact_passwords(format_exc()), err=True, nl=False)
    bug = AxisError().refusal
    click.echo(f"{bug.code}: {bug.text(lang)} → {bug.hint(lang)}", err=True)
    return EXIT_BY_FAULT[FaultCategory.AXIS]


if __name__ == "__main__":
    main()
