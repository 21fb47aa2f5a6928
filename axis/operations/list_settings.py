"""Find the entries of list settings that name nothing, and would therefore never take effect.

Such an entry does not stop the axis, and stays in its list, so that an allow-list is never emptied.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import ExitStack, suppress
from datetime import UTC, datetime
from difflib import get_close_matches
from functools import partial
from ipaddress import ip_network
from typing import Final

import sqlalchemy as sa

from axis.addresses import redact_refused_address
from axis.delivery.admission.policy import PolicyRule, find_named_office, parse_policy
from axis.errors import AxisError
from axis.ledger.note import parse_verifier_key
from axis.operations.alerts.targets import is_mail_entry, iter_setting_problems
from axis.proxy import is_valid_exception
from axis.sections import URL_PATTERN
from axis.services.accounts.os_account import has_os_account
from axis.services.ledger.cosigning import parse_witness
from axis.services.message_types.registry import list_message_types
from axis.services.reports.schedule import parse_schedule_entry
from axis.settings import Settings
from axis.store.access_log import select_account_names
from axis.store.directory import load_directory_part, select_office_codes, select_system_names
from axis.store.engine import open_read_connection, open_read_only_engine
from axis.trust.roles import RULE_NAMES

_is_url: Final = URL_PATTERN.fullmatch
_DESTINATION: Final = re.compile(r"[^\s:]*:[^\s:]*:[^\s:]+:[^\s:]*")
_SCOPE: Final = re.compile(r"[!#-\[\]-~]+")  # RFC 6749, section 3.3
_parse_network: Final = partial(ip_network, strict=False)
_NameSource = Callable[[sa.Engine, Sequence[str]], Collection[str]]


def list_entry_problems(settings: Settings) -> tuple[list[AxisError], bool]:
    """Return the problems, also those of ``[alerts]``, and whether all entries were checked."""
    problems = [error for _, error in iter_setting_problems(settings.alerts)]
    try:
        engine = open_read_only_engine(settings.database_url, answer_s=2)
        with ExitStack() as cleanup:
            cleanup.callback(engine.dispose)
            problems.extend(iter_entry_problems(settings, engine))
    except (AxisError, ValueError, sa.exc.SQLAlchemyError):
        return problems, False
    return problems, True


def iter_entry_problems(settings: Settings, engine: sa.Engine) -> Iterator[AxisError]:
    """Yield an error for each invalid entry.

    Raises:
        DatabaseUnavailableError: after the other problems, if an entry names something stored.
    """
    portal, trust = settings.portal, settings.trust
    yield from _require_known("[people] two_persons", settings.people.two_persons, RULE_NAMES)
    recipients = [entry for report in settings.reports.schedule for entry in report.mail_to]
    formats: dict[str, tuple[Iterable[object], Callable[[str], object], str]] = {
        "[proxy] direct": (settings.proxy.direct, is_valid_exception, "example.vn, 10.0.0.0/8"),
        "[trust] crl_urls": (trust.crl_urls, _is_url, "http://ca.example.vn/ca.crl"),
        "[trust] ocsp_urls": (trust.ocsp_urls, _is_url, "http://ocsp.example.vn"),
        "[notary] tsa_crl_urls": (settings.notary.tsa_crl_urls, _is_url, "http://…/ca.crl"),
        "[console] openid_scopes": (settings.console.openid_scopes, _SCOPE.fullmatch, "email"),
        "[portal] destinations": (portal.destinations, _DESTINATION.fullmatch, "VN:GOV:G22:dvc"),
        "[portal] routes": (portal.routes, re.compile(r"[^\s=]+=\S+").fullmatch, "DSTCODE=G22"),
        "[doctor] certificate_days": (settings.doctor.certificate_days, str.isdigit, "30"),
        "[witness] logs": (settings.witness.logs, parse_verifier_key, "NAME+HASH+KEY"),
        "[notary] witnesses": (settings.notary.witnesses, parse_witness, "URL NAME+HASH+KEY"),
        "[courier] allow": (settings.courier.allow, _parse_network, "10.1.0.0/16"),
        "[gateway] proxies": (settings.gateway.proxies, _parse_network, "127.0.0.1"),
        "[policy] rules": (
            settings.policy.rules,
            _is_effective_rule,
            "deny any from office=A to any",
        ),
        "[[reports.schedule]] mail_to": (recipients, is_mail_entry, "NAME@DOMAIN"),
    }
    for key, (entries, is_valid, example) in formats.items():
        for entry in map(str, entries):
            with suppress(AxisError, ValueError):
                if is_valid(entry):
                    continue
            shown = redact_refused_address(entry) if "@" in entry and "/" in entry else entry
            yield AxisError("settings.entry-format", key=key, entry=shown, example=example)
    for report in settings.reports.schedule:
        try:
            parse_schedule_entry(report)
        except AxisError as error:
            yield error
    for key, names, list_known in _list_stored_names(settings):
        if names:
            yield from _require_known(key, names, list_known(engine, names))


def _list_stored_names(settings: Settings) -> list[tuple[str, Sequence[str], _NameSource]]:
    """Return the entries that name something in the database, with the source of those names."""
    portal, rules = settings.portal, list[PolicyRule]()
    with suppress(AxisError):  # a syntax error is reported already
        rules += parse_policy(settings.policy.rules).rules
    served = [name for entry in portal.services for name in entry.split()[2:] if name != "*"]
    targets = [route.partition("=")[2] for route in portal.routes if "=" in route]
    codes = [code for rule in rules for code in rule.list_codes()]
    types = [name for rule in rules for name in sorted(rule.types) if name.startswith("type=")]
    people = [name for name in settings.audit.people if not has_os_account(name)]
    return [
        ("[attachments] reject_systems", settings.attachments.reject_systems, _list_systems),
        ("[portal] early_clients", portal.early_clients, _list_systems),
        ("[portal] services", served, _list_systems),
        ("[portal] routes", targets, _list_codes),
        ("[policy] rules", codes, partial(_list_codes, is_open=True)),
        ("[policy] rules", types, _list_types),
        ("[audit] people", people, _list_accounts),
    ]


def _list_systems(engine: sa.Engine, _names: Sequence[str]) -> Collection[str]:
    with open_read_connection(engine) as connection:
        return select_system_names(connection)


def _list_accounts(engine: sa.Engine, _names: Sequence[str]) -> Collection[str]:
    """Return the accounts that are on record, by which alone a container knows its host's."""
    with open_read_connection(engine) as connection:
        return select_account_names(connection, only_readers=False)


def _list_types(engine: sa.Engine, _names: Sequence[str]) -> Collection[str]:
    return {f"type={each.rules.type}" for each in list_message_types(engine)}


def _list_codes(engine: sa.Engine, codes: Sequence[str], is_open: bool = False) -> Collection[str]:
    """Return the given codes that offices have, and all others only if a suggestion is needed."""
    with open_read_connection(engine) as connection:
        directory = load_directory_part(connection, (), codes=codes, is_brief=True)
        known = set(filter(directory.get_code_holders, codes))
        others = set() if known.issuperset(codes) else select_office_codes(connection) - known
    if is_open:  # a rule does not follow a merger
        known = {code for code in known if find_named_office(directory, code, datetime.now(UTC))}
    return known | others


def _require_known(key: str, entries: Iterable[str], known: Collection[str]) -> Iterator[AxisError]:
    for entry in dict.fromkeys(entries):
        if entry not in known:
            by_spelling = {name.lower(): name for name in known}
            similar = get_close_matches(entry.lower(), by_spelling, 1)
            yield AxisError(
                "settings.entry-unknown",
                problem="settings.entry-similar" if similar else None,
                key=key,
                entry=entry,
                similar=by_spelling[similar[0]] if similar else None,
            )


def _is_effective_rule(text: str) -> bool:
    return parse_policy([text]).rules[0].is_effective
