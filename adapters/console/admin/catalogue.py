"""The list of all administration forms."""

from __future__ import annotations

from typing import Final

from adapters.console.admin import (
    accounts,
    certificates,
    communes,
    credentials,
    enrollments,
    first_steps,
    links,
    office_moves,
    quarantine,
    signature_policies,
    systems,
)
from adapters.console.admin.directory import (
    groups,
    imports,
    offices,
    reorganisations,
    reversal,
    routing_rules,
)
from adapters.console.admin.forms import AdminForm

ADMIN_FORMS: Final[tuple[AdminForm, ...]] = (
    *offices.FORMS,
    *reorganisations.FORMS,
    *routing_rules.FORMS,
    *imports.FORMS,
    *reversal.FORMS,
    *groups.FORMS,
    *systems.FORMS,
    *signature_policies.FORMS,
    *links.FORMS,
    *office_moves.FORMS,
    *first_steps.FORMS,
    *credentials.FORMS,
    *certificates.FORMS,
    *communes.FORMS,
    *enrollments.FORMS,
    *accounts.FORMS,
    *quarantine.FORMS,
)
