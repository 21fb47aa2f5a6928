"""The reference's rules for the statuses that recipients report."""

from __future__ import annotations

from typing import Final

from adapters.tools.chaos.model.packages import MESSAGES
from adapters.tools.chaos.model.reference.changes import (
    ExpectedRefusalError,
    find_packages,
    is_given_back,
    record_request,
)
from adapters.tools.chaos.model.reference.documents import (
    get_reference,
    is_update,
    list_orphans,
    list_parts,
    list_versions,
)
from adapters.tools.chaos.model.reference.transport import (
    OfficeCopy,
    ReferenceAxis,
    ReferenceRequest,
)
from axis.delivery.states import DeliveryState as State
from axis.delivery.status_rules import ChangeOutcome as Outcome
from axis.envelope.values import DocumentEnvelope, StatusEnvelope

_ADVANCE: Final = "advance"
_REPEAT: Final = "repeat"
_NEVER_GIVEN: Final = frozenset(
    {State.HELD, State.PARKED, State.RECALLED, State.REDIRECTED, State.UNDELIVERABLE}
)


def apply_progress(axis: ReferenceAxis, status: StatusEnvelope) -> None:
    """Apply one of the statuses 01 to 06."""
    code = status.status_code.value
    packages = _find_named(axis, status)
    if not packages and axis.directory.is_remote(status.addresses[0]):
        return  # the sender's axis decides
    if not packages:
        raise ExpectedRefusalError("status.unknown-document")
    own = [copy for name in packages for copy in _list_own_copies(axis, status, name)]
    if not own:
        raise ExpectedRefusalError("status.not-addressed")
    own = [copy for copy in own if copy.is_fetched] or own
    advancing = [copy for copy in own if _get_effect(copy, code) == _ADVANCE]
    if code == "02" and len({list_parts(axis, c.package)[0] for c in advancing}) > 1:
        raise ExpectedRefusalError("status.ambiguous")
    fitting = advancing or [copy for copy in own if _get_effect(copy, code) == _REPEAT]
    if not fitting:
        raise ExpectedRefusalError(_get_effect(own[-1], code))
    reporter, document = status.sender.organ_id, list_parts(axis, fitting[-1].package)
    latest = [copy for copy in fitting if copy.package == fitting[-1].package]
    main = max(reversed(latest), key=lambda copy: copy.office == reporter)
    further = [
        copy
        for copy in own
        if copy.package in document
        and (copy.package == main.package or code >= "03")
        and copy.state in {State.FETCHED, State.CONFIRMED}
        and not (axis.is_returned(copy) or main.status == "02")
        and (copy.status or "") < code
    ]
    for copy in (main, *further):
        copy.status = max(copy.status or "", code)
        if code == "02":  # it has arrived before the versions of its batch were routed
            copy.refused_at = axis.now - axis.now.resolution


def _find_named(axis: ReferenceAxis, status: StatusEnvelope) -> list[str]:
    """Return the packages that a status names, or the updates that stand for their original."""
    reference, sender = status.response_for, status.addresses[0]
    orphans = list_orphans(axis, reference.document_id, sender)
    return find_packages(axis, reference, sender) or orphans


def _list_own_copies(axis: ReferenceAxis, status: StatusEnvelope, package: str) -> list[OfficeCopy]:
    """Return the reporter's copies of a document: of its original, or else of its updates."""
    reporter = status.sender.organ_id
    own = [
        copy
        for copy in axis.list_copies(*list_versions(axis, package))
        if axis.directory.inherits_from(reporter, copy.office)
    ]
    return [copy for copy in own if copy.package == package] or own


def _get_effect(copy: OfficeCopy, code: str) -> str:
    """Return the entry of the specification's table of statuses."""
    current = copy.status or "00"
    if copy.status is None and copy.state in _NEVER_GIVEN and not copy.is_fetched:
        return "status.never-given"
    if current == "02" and code > "02":
        return "status.refused-before"
    if current > "02" and code == "02":
        return "status.registered-before"
    if current < "03" < code:
        return "status.before-registration"
    return _ADVANCE if code > current else _REPEAT


def apply_answer(axis: ReferenceAxis, status: StatusEnvelope) -> None:
    """Apply status 15 or 16, which names either the change or its target."""
    answer = Outcome.AGREED if status.status_code.value == "15" else Outcome.REFUSED
    named = _find_named(axis, status)
    about = {name for package in named for name in list_versions(axis, package)}
    reporter = status.sender.organ_id
    own = [r for r in axis.requests if axis.directory.inherits_from(reporter, r.office)]
    requests = [r for r in own if r.change in named or r.copy.package in about]
    carried = find_packages(axis, status.response_for, status.addresses[0])
    since = min((axis.received_at[name] for name in carried), default=None)
    changes = [
        copy
        for copy in _list_change_copies(axis, status)
        if since is None or copy.package in about or axis.received_at[copy.package] > since
    ]
    if pending := [request for request in requests if request.outcome is Outcome.PENDING]:
        last = pending[-1]
        if len({list_parts(axis, request.copy.package)[0] for request in pending}) > 1 and any(
            request.change != last.change for request in pending
        ):
            raise ExpectedRefusalError("status.ambiguous")
        document = list_parts(axis, last.copy.package)
        for request in own:
            is_same = request.change == last.change or (
                request.is_withdrawal and last.is_withdrawal and request.copy.package in document
            )
            if is_same and request.outcome is Outcome.PENDING:
                request.outcome = answer
                request.is_current |= request.copy.is_fetched  # it concerns what the office has
        if answer is Outcome.AGREED:
            _close_needless_requests(axis, last)
    elif unasked := [
        copy
        for copy in changes
        if _is_given_to(axis, copy, reporter)
        if all(axis.received_at[r.change] < axis.received_at[copy.package] for r in requests)
    ]:
        record_request(axis, unasked[-1].package, unasked[-1], answer, is_withdrawal=False)
    elif requests:
        if all(r.outcome in {Outcome.AGREED, Outcome.REFUSED} - {answer} for r in requests):
            raise ExpectedRefusalError("status.answered-before")
    else:
        copies = [*axis.list_copies(*about), *changes]
        is_recipient = any(axis.directory.inherits_from(reporter, copy.office) for copy in copies)
        problem = (
            "no-request" if is_recipient else "not-addressed" if copies else "unknown-document"
        )
        raise ExpectedRefusalError(f"status.{problem}")


def _close_needless_requests(axis: ReferenceAxis, agreed: ReferenceRequest) -> None:
    """End the requests that an office need not answer after a withdrawal or replacement."""
    is_replacement = not (agreed.is_withdrawal or is_update(agreed.change))
    replaced = [r.copy for r in axis.requests if r.change == agreed.change and is_replacement]
    for request in (r for r in axis.requests if r.outcome is Outcome.PENDING):
        own = [c for c in axis.list_copies(request.change) if c.office == request.office]
        is_replaced = request.copy in replaced and request.office == agreed.office
        is_undone = any(r.outcome is Outcome.AGREED for c in own for r in axis.list_withdrawals(c))
        if is_undone or (
            not request.is_withdrawal
            and (is_given_back(axis, request.copy) or (is_replaced and is_update(request.change)))
        ):
            request.outcome = Outcome.MOOT


def _list_change_copies(axis: ReferenceAxis, status: StatusEnvelope) -> list[OfficeCopy]:
    """Return the copies of the changes that a status can be about."""
    named = status.response_for
    changes = [
        (copy, change.document_id, get_reference(change))
        for copy in axis.copies
        if isinstance(change := MESSAGES[copy.package], DocumentEnvelope) and change.is_change
    ]
    by_id = [
        copy for copy, own, target in changes if named.document_id in {own, target.document_id}
    ]
    if by_id or _find_named(axis, status):
        return by_id
    return [copy for copy, _, target in changes if target.code == named.code]


def _is_given_to(axis: ReferenceAxis, copy: OfficeCopy, office: str) -> bool:
    is_given = copy.is_fetched or copy.state not in _NEVER_GIVEN
    return is_given and axis.directory.inherits_from(office, copy.office)
