"""Map errors and alarms to console pages, because a browser cannot run suggested commands."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final, NamedTuple

from adapters.console.request import ConsoleRequest
from axis.bilingual import BilingualText, localize
from axis.errors import Lang, Refusal, load_error_catalogue


class _NextStepTemplate(NamedTuple):
    text: BilingualText
    path: str = ""  #: path of the page, or empty if there is none
    field: str = ""  #: the query parameter that receives the value of ``fact``
    fact: str = ""


class NextStepLink(NamedTuple):
    """A suggested next step after an error, with a link to the relevant page."""

    text: str
    link: str | None


_FIND_OFFICE_STEP: Final = _NextStepTemplate(
    localize("Find the office by name or code"),
    "/offices",
    "q",
    "code",
)
_SHOW_SYSTEMS_STEP: Final = _NextStepTemplate(localize("View systems"), "/systems")
_MOVE_OFFICE_STEP: Final = _NextStepTemplate(
    localize("Move an office to this axis"),
    "/admin/peer/move",
)
_SHOW_CERTIFICATES_STEP: Final = _NextStepTemplate(localize("View certificates"), "/certificates")

_LINK_ALERTS: Final = (
    *("delayed", "down", "further-failure", "held", "offices", "policy"),
    *("refused", "undelivered", "unlisted"),
)
_REVOKE_CHANGE_TEXTS: Final = localize(
    "Open the office to see its history and revoke the other change"
)

_STEPS_BY_ERROR_CODE: Final[Mapping[str, _NextStepTemplate]] = {
    "directory.already-closed": _NextStepTemplate(_REVOKE_CHANGE_TEXTS, "/offices", "q", "code"),
    "directory.change-unknown": _NextStepTemplate(
        localize("Find the number of the change in the office's history"),
        "/offices",
    ),
    "directory.differs": _NextStepTemplate(
        localize("Correct the row, or open the office to change it"),
        "/offices",
        "q",
        "code",
    ),
    "directory.successor-missing": _NextStepTemplate(
        localize(
            "Check the code and the effective date. To create a new office, also enter its name."
        ),
    ),
    "directory.later-facts": _NextStepTemplate(_REVOKE_CHANGE_TEXTS, "/offices", "q", "office"),
    "access.secret-weak": _NextStepTemplate(
        localize("Enter a longer secret, or leave the field empty to generate one."),
    ),
    "access.unknown": _SHOW_SYSTEMS_STEP,
    "certificate.not-found": _SHOW_CERTIFICATES_STEP,
    "doctor.certificate-ends": _SHOW_CERTIFICATES_STEP,
    "doctor.certificate-urgent": _SHOW_CERTIFICATES_STEP,
    "doctor.most-disconnected": _NextStepTemplate(localize("View disconnected systems"), "/reach"),
    "doctor.parked-deliveries": _NextStepTemplate(
        localize("View these deliveries"),
        "/stuck",
        "cause",
        "reason",
    ),
    "doctor.path-invalid": _NextStepTemplate(
        localize("View certificates", context="console"), "/certificates"
    ),
    **dict.fromkeys(
        (f"doctor.peer-{name}" for name in _LINK_ALERTS),
        _NextStepTemplate(
            localize("Resolve it on the link’s page"),
            "/link",
            "system",
            "system",
        ),
    ),
    "doctor.system-failing": _SHOW_SYSTEMS_STEP,
    "doctor.system-not-fetching": _NextStepTemplate(
        localize("View these deliveries"),
        "/stuck",
        "system",
        "system",
    ),
    "doctor.system-quiet": _SHOW_SYSTEMS_STEP,
    "doctor.system-unreached": _NextStepTemplate(
        localize("View disconnected offices"),
        "/reach",
        "system",
        "system",
    ),
    "doctor.urgent-waiting": _NextStepTemplate(
        localize("View these deliveries"),
        "/stuck",
        "system",
        "system",
    ),
    "document.unknown": _NextStepTemplate(localize("Search documents"), "/search", "q", "name"),
    "enrollment.certificate": _NextStepTemplate(
        localize(
            "Upload the certificate that the CA issued for the office’s signing request (CSR)."
        ),
    ),
    "enrollment.state": _NextStepTemplate(
        localize("View enrollments"),
        "/admin/enrollments",
    ),
    "enrollment.system": _NextStepTemplate(
        localize("Create the enrollment with an unused system id."),
    ),
    "http.parameter": _NextStepTemplate(localize("Go back and correct this value.")),
    "office.unknown": _FIND_OFFICE_STEP,
    "peer.check-not-local": _MOVE_OFFICE_STEP,
    "peer.check-offices": _MOVE_OFFICE_STEP,
    "peer.not-held": _NextStepTemplate(localize("View the held packages"), "/link"),
    "peer.test-unsigned": _NextStepTemplate(
        localize("Send the document from that system, or allow it to send unsigned packages"),
        "/admin/system/policy",
        "system_id",
        "system_id",
    ),
    "recipient.unknown": _FIND_OFFICE_STEP,
    "system.unknown": _SHOW_SYSTEMS_STEP,
}


#: Error messages for form fields, keyed by the field's name or by its expected format.
_FIELD_ERROR_MESSAGES: Final[Mapping[str, BilingualText]] = {
    "dd/mm/yyyy": localize("the date is not valid (day/month/year)"),
    "redirect": localize(
        "the new recipient's office code is required for a redirection and must be empty for other "
        "actions"
    ),
    "id": localize("no deliveries are selected"),
    "act": localize("no action is selected"),
    "why": localize("the reason must be 3 to 500 characters long"),
    "from": localize(
        "the start date must not be after the end date, and the period must not exceed 92 days"
    ),
}


def get_error_message(visit: ConsoleRequest, refusal: Refusal) -> str:
    """Return an error message for console users.

    The message avoids mentioning URL parameter names.
    """
    if refusal.code == "http.parameter":
        for fact in ("reason", "name"):
            if pair := _FIELD_ERROR_MESSAGES.get(str(refusal.facts.get(fact))):
                return pair.in_language(visit.lang)
    return refusal.text(visit.lang)


def explain_stored_error(text: str | None, lang: Lang) -> str:
    """Return an error that was stored as ``CODE: English message`` in a language, without its code.

    Its facts are recovered from the message. If that fails, the message stays in English.
    """
    code, _, message = (text or "").partition(": ")
    if (entry := load_error_catalogue().get(code)) is None:
        return text or ""
    parts = re.split(r"\{(\w+)\}", entry.text("en"))
    if found := re.fullmatch("(.*?)".join(map(re.escape, parts[::2])), message, re.DOTALL):
        facts = dict(zip(parts[1::2], found.groups(), strict=True))
        message = Refusal(code=code, fault=entry.fault, facts=facts).text(lang)
    return message[:1].upper() + message[1:]


def find_next_step(visit: ConsoleRequest, refusal: Refusal) -> NextStepLink | None:
    """Return the suggested next step for an error or alarm, or None if none is defined."""
    step = _STEPS_BY_ERROR_CODE.get(refusal.code)
    if step is None:
        return None
    fields = {step.field: str(refusal.facts.get(step.fact) or "")} if step.field else {}
    link = visit.link(step.path, **fields) if step.path else None
    return NextStepLink(visit.say(step.text), link)
