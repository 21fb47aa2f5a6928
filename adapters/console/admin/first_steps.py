"""The forms of a new installation: the copies of its keys, its alerts and a test document."""

from __future__ import annotations

from contextlib import nullcontext
from functools import lru_cache, partial
from typing import Any, Final

from adapters.console.admin import links
from adapters.console.admin.forms import (
    OPERATORS,
    ActionPlan,
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
)
from adapters.console.admin.office_fields import build_office_field
from adapters.console.naming import get_current_directory, make_office_lookup_by_code
from adapters.console.request import ConsoleRequest
from axis.background import BackgroundCall
from axis.bilingual import localize, untranslated
from axis.errors import AxisError
from axis.operations.alerts.recipients import MAIL_RECORD, load_mail_settings, merge_mail_settings
from axis.operations.alerts.send import check_alert_settings
from axis.operations.alerts.targets import parse_mail_addresses
from axis.operations.alerts.watch import send_test_alerts
from axis.operations.doctor.machine import list_secret_files
from axis.proxy import is_loopback_host
from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.installation.records import name_secret_file, replace_secret_file, save_record
from axis.services.peers.trial_document import find_test_system, send_test_document
from axis.settings import Settings

SECTION: Final = localize("Installation and alerts")
#: The console has few threads, so a page does not wait for a server that hangs.
_TEST_PATIENCE_S: Final = 5.0
_SERVER_LABEL: Final = localize("Mail server (SMTP)")
_MAIL_LABEL: Final = localize("Recipients of alerts")
_SENDER_LABEL: Final = localize("Local sender")
_RECIPIENT_LABEL: Final = localize("Outside recipient")


def _prepare_keys(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say = request.say
    if given["first_place"].casefold() == given["second_place"].casefold():
        raise AxisError("console.same-place", field="second_place")
    files = dict.fromkeys(path for _, path in list_secret_files(request.installation.settings))
    return ActionPlan(
        # The record of the action is the whole result.
        apply=lambda: ActionResult(message=say("Your statement was recorded.")),
        summary=say("You confirm that each of the two places has a copy of these files."),
        facts=[
            *((say("Place"), place) for place in given.values.values()),
            *((say("File"), path) for path in files),
        ],
    )


def _prefill_alerts(request: ConsoleRequest) -> dict[str, str]:
    alerts = load_mail_settings(request.installation.engine, request.installation.settings).alerts
    names = "smtp_host", "smtp_port", "smtp_security", "smtp_user", "mail_from"
    return {"mail_to": ", ".join(alerts.mail_to)} | {n: str(getattr(alerts, n)) for n in names}


def _prepare_alerts(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, settings, host = request.say, request.installation.settings, given["smtp_host"]
    if settings.alerts.smtp_host:
        raise AxisError("alert.set-on-server")
    password = given["smtp_password"].encode()
    is_exposed = given["smtp_security"] == "none" and not is_loopback_host(host)
    if bool(password) != bool(given["smtp_user"]) or (password and is_exposed):
        raise AxisError("alert.login", field="smtp_password")
    path = name_secret_file(settings, "smtp", password)
    recipients = parse_mail_addresses(given.split("mail_to"))
    values = {
        **given.values,
        "mail_to": recipients,
        "smtp_port": given.get_number("smtp_port"),
        "smtp_password": str(path) if password else "",
    }
    # The doctor reports the recipients in the settings file, which this form cannot correct.
    entered = {"mail_to": given.split("mail_to") or [""], "escalate_to": (), "webhooks": ()}
    check_alert_settings(merge_mail_settings(settings, values | entered).alerts)

    def apply() -> ActionResult:
        with replace_secret_file(path, password) if password else nullcontext():
            save_record(request.installation.engine, MAIL_RECORD, values)
        return _test_alerts(request)

    return ActionPlan(
        apply=apply,
        summary=say("Alerts will be sent to these addresses, starting with a test message."),
        facts=[
            (say(_MAIL_LABEL), ", ".join(recipients)),
            (say(_SERVER_LABEL), f"{host}:{given['smtp_port']}"),
        ],
    )


@lru_cache(maxsize=1)
def _get_test_call(_: Settings) -> BackgroundCall[list[tuple[Any, AxisError | None]]]:
    """Return the call that all tests of the same settings share."""
    return BackgroundCall("test alerts")


def _test_alerts(request: ConsoleRequest) -> ActionResult:
    engine, settings = request.installation.engine, request.installation.settings
    try:
        results = _get_test_call(load_mail_settings(engine, settings)).run(
            partial(send_test_alerts, engine, settings), timeout_s=_TEST_PATIENCE_S
        )
    except TimeoutError:
        message = request.say(
            "A server has not answered yet. Sending continues, and the overview shows any failure."
        )
        return ActionResult(message=message, is_failure=True)
    if error := next((error for _, error in results if error), None):
        text = request.say("Correct the settings")
        return ActionResult(
            message=error.refusal.text(request.lang),
            is_failure=True,
            links=[(text, request.link("/admin/alert/set"))],
        )
    message = request.say("The test alert was sent. Ask its recipients whether it has arrived.")
    return ActionResult(message=message)


def _prepare_test_document(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    installation, say, directory = request.installation, request.say, get_current_directory(request)
    name = make_office_lookup_by_code(directory, request.now)
    sender, recipient = name(given["sender"].upper()), name(given["recipient"].upper())
    system_id = find_test_system(
        installation.engine, directory, sender.code, recipient.code, request.now
    )

    sent = list_admin_actions(installation.engine, who=None, command="send", since=None, limit=1)

    def apply() -> ActionResult:
        package_id = send_test_document(
            installation.engine, installation.settings, system_id, sender.code, recipient.code
        )
        text = say("Follow the document")
        return ActionResult(
            message=say("The test document was submitted."),
            links=[(text, request.link(f"/document/{package_id}"))],
        )

    return ActionPlan(
        apply=apply,
        summary=say(
            "An unsigned document that is marked as a test will really be sent to the recipient."
        ),
        facts=[(say(_SENDER_LABEL), sender), (say(_RECIPIENT_LABEL), recipient)],
        # It changes with each document, so that a reloaded page does not send another one.
        fingerprint=str(sent[0].id) if sent else "first",
    )


_optional: Final = partial(FormField, required=False)
FORMS: Final = (
    AdminForm(
        path="/admin/keys/confirm",
        command="keys confirm",
        section=SECTION,
        description=localize(
            "The key files that were listed at the end of the set-up cannot be recreated, and the "
            "console never hands them out. Record where their two offline copies are kept."
        ),
        fields=(
            FormField("first_place", localize("First safe")),
            FormField("second_place", localize("Second safe")),
        ),
        prepare=_prepare_keys,
    ),
    AdminForm(
        path="/admin/alert/set",
        command="alert set",
        section=SECTION,
        description=localize(
            "The axis sends a message when a problem needs you. Separate addresses by commas."
        ),
        fields=(
            FormField("mail_to", _MAIL_LABEL, max_length=500),
            FormField("mail_from", localize("Sender’s address")),
            FormField("smtp_host", _SERVER_LABEL),
            FormField("smtp_port", localize("Port"), FieldKind.NUMBER, maximum=65535),
            FormField(
                "smtp_security",
                localize("Encryption"),
                FieldKind.CHOICE,
                choices=[
                    ("starttls", untranslated("STARTTLS")),
                    ("tls", untranslated("TLS")),
                    ("none", localize("none", context="encryption")),
                ],
            ),
            _optional("smtp_user", localize("User name")),
            _optional("smtp_password", localize("Password"), FieldKind.SECRET),
        ),
        prepare=_prepare_alerts,
        prefill=_prefill_alerts,
        has_secrets=True,
    ),
    AdminForm(
        path="/admin/alert/test",
        command="alert test",
        section=SECTION,
        description=localize("Find out whether alerts reach their recipients."),
        fields=(),
        prepare=lambda request, _: ActionPlan(
            apply=partial(_test_alerts, request),
            summary=request.say("Each recipient gets a message."),
        ),
        kinds=OPERATORS,
    ),
    AdminForm(
        path="/admin/peer/test",
        command="send",
        section=links.SECTION,
        title=localize("Send a test document"),
        description=localize(
            "Agree on the test with the recipient first, and ask for a document in return."
        ),
        fields=(
            build_office_field("sender", _SENDER_LABEL),
            build_office_field("recipient", _RECIPIENT_LABEL),
        ),
        prepare=_prepare_test_document,
        kinds=OPERATORS,
        is_relevant=lambda request: bool(links.list_links(request)),
    ),
)
