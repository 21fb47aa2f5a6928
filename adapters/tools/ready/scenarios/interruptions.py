"""Scenarios in which the axis, the connection or the credentials fail temporarily."""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.recorder import ALL_REQUESTS, SUBMIT_REQUESTS, RequestInterruption
from adapters.tools.ready.requirements import (
    MUST_CONFIRM,
    MUST_FETCH,
    MUST_KEEP_POLLING,
    MUST_REFETCH,
    MUST_REPORT_STATUS,
    MUST_RESEND,
)
from adapters.tools.ready.scenario import HTTP_BASED_APIS, VendorScenario
from adapters.tools.ready.steps import (
    require,
    restart_apis,
    send_document,
    start_interruption,
    stop_apis,
    stop_interruptions,
)
from axis.bilingual import localize

_REQUIRE_STATUS: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS)

INTERRUPTION_SCENARIOS: Final = (
    VendorScenario(
        name="later",
        title=localize("the axis is busy and asks your system to retry later"),
        steps=(
            send_document(interrupted=RequestInterruption.LATER),
            require(MUST_FETCH, MUST_CONFIRM),
        ),
        hint=localize(
            "HTTP 429 and 503 are temporary errors, not refusals; the Retry-After header says when "
            "to retry"
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="cut-line",
        title=localize("the connection drops during a download"),
        steps=(
            send_document(interrupted=RequestInterruption.CUT),
            require(MUST_REFETCH, MUST_CONFIRM),
        ),
        hint=localize("a truncated file can be mistaken for a complete file"),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="away",
        title=localize("the axis is temporarily unreachable"),
        steps=(stop_apis(), send_document(), restart_apis(), _REQUIRE_STATUS),
        hint=localize("your system must reconnect automatically, without being restarted"),
    ),
    VendorScenario(
        name="credentials",
        title=localize("your credentials expire, and the operator renews them shortly afterwards"),
        steps=(
            start_interruption(ALL_REQUESTS, RequestInterruption.DENIED),
            send_document(),
            require(MUST_KEEP_POLLING),
            stop_interruptions(),
            require(MUST_FETCH, MUST_CONFIRM),
        ),
        hint=localize(
            "a common mistake is to stop polling after HTTP 401 (VXP: ErrorCode 15) until the "
            "system is restarted"
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="send-later",
        title=localize("the axis is busy when your system submits a package"),
        steps=(
            start_interruption(SUBMIT_REQUESTS, RequestInterruption.LATER),
            send_document(),
            _REQUIRE_STATUS,
        ),
        hint=localize(
            "keep every outgoing package, including statuses, until you receive its validation "
            "result"
        ),
        apis=HTTP_BASED_APIS,
    ),
    VendorScenario(
        name="send-lost",
        title=localize("the response to a submission is lost"),
        steps=(
            start_interruption(SUBMIT_REQUESTS, RequestInterruption.CUT),
            send_document(),
            require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS, MUST_RESEND),
        ),
        hint=localize(
            "the axis has already received the package; resending the identical file does not "
            "create a duplicate"
        ),
        apis=HTTP_BASED_APIS,
    ),
)
