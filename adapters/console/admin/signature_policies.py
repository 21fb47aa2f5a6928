"""Allow a system to send weakly signed or unsigned packages for a time."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from adapters.console.admin import forms
from adapters.console.admin.system_access import require_visible_system
from adapters.console.admin.system_fields import (
    SYSTEM_FIELD,
    SYSTEM_LABEL,
    build_system_link,
    format_system,
    get_day_start,
)
from adapters.console.admin.systems import SECTION
from adapters.console.request import ConsoleRequest
from adapters.web.rendering import format_date
from axis.bilingual import localize
from axis.errors import AxisError
from axis.services.systems.policies import set_signature_policy
from axis.trust.registry import SignaturePolicy

_POLICY_LABEL: Final = localize("Accepted packages")
_POLICIES: Final = {
    "legacy-unsigned": localize("also unsigned ones"),
    "legacy-sha1": localize("also those with SHA-1"),
    "strict": localize("only properly signed ones"),
}
UNTIL_FIELD: Final = forms.FormField(
    "until",
    localize("Last day"),
    forms.FieldKind.DATE,
    required=False,
    help=localize("An exemption needs a last day."),
)


def read_policy_end(request: ConsoleRequest, given: forms.FormInput) -> datetime:
    """Return the end of the day in the field ``until``, which must not have passed."""
    start = get_day_start(given.get_date("until"))
    if start is None or start + timedelta(days=1) <= request.now:
        raise AxisError("console.last-day", field="until")
    return start + timedelta(days=1)


def _prepare(request: ConsoleRequest, given: forms.FormInput) -> forms.ActionPlan:
    say, now, policy = request.say, request.now, SignaturePolicy(given["policy"])
    system = require_visible_system(request, given["system_id"])
    is_strict, key = policy is SignaturePolicy.STRICT, system.system_id
    end = now if is_strict else read_policy_end(request, given)

    def apply() -> forms.ActionResult:
        engine = request.installation.engine
        set_signature_policy(engine, key, policy, until=end, reason=given.why, now=now)
        message = say("The signature policy was set.")
        return forms.ActionResult(message=message, links=[build_system_link(request, key)])

    return forms.ActionPlan(
        apply=apply,
        summary=say("The signature policy will change."),
        facts=[
            (say(SYSTEM_LABEL), format_system(system)),
            (say(_POLICY_LABEL), say(_POLICIES[policy])),
            (say(UNTIL_FIELD.label), "–" if is_strict else format_date(given.get_date("until"))),
        ],
    )


FORMS: Final = (
    forms.AdminForm(
        path="/admin/system/policy",
        command="policy signing",
        section=SECTION,
        title=localize("Set a signature policy"),
        description=localize(
            "Let a system send unsigned or weakly signed packages for a time. Their recipients see "
            "a warning."
        ),
        fields=(
            SYSTEM_FIELD,
            forms.FormField(
                "policy", _POLICY_LABEL, forms.FieldKind.CHOICE, choices=list(_POLICIES.items())
            ),
            UNTIL_FIELD,
        ),
        prepare=_prepare,
    ),
)
