"""Define the small scenarios whose events every test run tries in every order."""

from __future__ import annotations

from typing import Final

from adapters.tools.chaos.model.permutations import ModelScenario

_CITY_RECEIVE_EVENTS: Final = ("the city's system fetches", "the city's system confirms")
_TOWN_RECEIVE_EVENTS: Final = ("the town's system fetches", "the town's system confirms")
_REMOTE_RECEIVE_EVENTS: Final = (
    "the far office's system fetches",
    "the far office's system confirms",
)
_REMOTE_REDIRECT_EVENT: Final = (
    "the operator redirects to another office what the far office's system has not taken"
)

SCENARIOS: Final = {
    scene.name: scene
    for scene in (
        ModelScenario(
            name="recall",
            start=("send the circular",),
            events=(
                "the town's system fetches",
                "send the recall",
                "send status 13 to the town",
                "send status 15 of the town",
            ),
        ),
        ModelScenario(
            name="statuses",
            start=("send the circular",),
            events=(
                *_TOWN_RECEIVE_EVENTS,
                "send status 01 of the town",
                "send status 02 of the town",
                "send status 03 of the town",
            ),
        ),
        ModelScenario(
            name="second sending",
            events=(
                "send the circular",
                "send the circular again",
                "the town's system fetches",
                "the town's system refuses",
                "61 days pass",
            ),
        ),
        ModelScenario(
            name="returned",
            start=("send the circular", "the town's system fetches", "the town's system confirms"),
            events=(
                "send status 02 of the town",
                "send the recall",
                "send status 15 of the town",
                "send the circular again",
            ),
        ),
        ModelScenario(
            name="one DocumentId",
            events=(
                "send the circular",
                "send its corrected copy",
                "send the recall",
                "the town's system fetches",
            ),
        ),
        ModelScenario(
            name="one batch",
            events=(
                "hand over the circular",
                "hand over the recall",
                "hand over its corrected copy",
                "the relay judges what waits",
            ),
        ),
        ModelScenario(
            name="urgent recall",
            events=(
                "hand over the circular",
                "hand over the urgent recall",
                "the relay judges what waits",
            ),
        ),
        ModelScenario(
            name="update",
            start=("send the circular",),
            events=(
                "61 days pass",
                "the town's system fetches",
                "send the update that adds the town",
                "send the update that removes the town",
            ),
        ),
        ModelScenario(
            name="replacement",
            start=("send the circular",),
            events=("the town's system fetches", "send the replacement", "send the recall"),
        ),
        ModelScenario(
            name="rewritten list",
            start=("send the circular",),
            events=(
                "the town's system fetches",
                "send the update that lists the town as removed and as added",
            ),
        ),
        ModelScenario(
            name="purge",
            start=("send the circular", *_CITY_RECEIVE_EVENTS, *_TOWN_RECEIVE_EVENTS),
            events=(
                "31 days pass, and bodies that are over are purged",
                "send the update that adds the ward",
                "send the circular again",
            ),
        ),
        ModelScenario(
            name="merger",
            start=("send the circular",),
            events=(
                *_TOWN_RECEIVE_EVENTS,
                "the town is merged into the city",
                "send the recall from the town",
                "send status 15 of the city about the recall from the town",
            ),
        ),
        ModelScenario(
            name="merger and status 13",
            start=("send the circular",),
            events=(
                "the town's system fetches",
                "the town is merged into the city",
                "send the recall from the city",
                "send status 13 to the town",
            ),
        ),
        ModelScenario(
            name="division",
            events=(
                "send the circular",
                "the town is divided, and its Công văn go to the city",
                "all systems empty their mailboxes",
            ),
        ),
        ModelScenario(
            name="division and status 13",
            start=(
                "the town is divided, and its Công văn go to the city",
                "send the circular",
                *_CITY_RECEIVE_EVENTS,
            ),
            events=("send status 13 to the town", "the clock does what is due"),
        ),
        ModelScenario(
            name="second sending and late confirmation",
            start=("send the circular", "the town's system fetches", "61 days pass"),
            events=("send the circular again", "the town's system confirms", "send the recall"),
        ),
        ModelScenario(
            name="group",
            events=(
                "send the letter to the group",
                "the town leaves the group",
                "the town's system fetches",
                "send the recall from the group",
            ),
        ),
        ModelScenario(
            name="new eOffice",
            events=(
                "send the circular",
                "the town gets a new eOffice",
                *_TOWN_RECEIVE_EVENTS,
                "the new eOffice fetches",
                "1 day passes",
            ),
        ),
        ModelScenario(
            name="ward",
            events=("send the letter to the ward", "the ward is connected", "59 days pass"),
        ),
        ModelScenario(
            name="wrong clock",
            events=(
                "send the circular",
                "the machine's clock is a year ahead for one round",
                "the town's system fetches",
            ),
        ),
        ModelScenario(
            name="operator",
            start=("send the circular",),
            events=(
                "the operator sets aside what the town's system has not taken",
                "the operator releases what the town's system has not taken",
                "59 days pass",
                "the town's system fetches",
            ),
        ),
        ModelScenario(
            name="redirection",
            start=("send the circular",),
            events=(
                "the operator redirects to another office what the town's system has not taken",
                "the town's system fetches",
                "send status 13 to the town",
                "send the update that adds the town",
            ),
        ),
        ModelScenario(
            name="silence",
            start=("send the circular",),
            events=(
                *_CITY_RECEIVE_EVENTS,
                "notices are repeated for a day",
                "send the recall from the city",
            ),
        ),
        ModelScenario(
            name="late confirmation",
            start=("send the circular",),
            events=(*_CITY_RECEIVE_EVENTS, "61 days pass", "send the recall from the city"),
        ),
        ModelScenario(
            name="endpoint",
            start=("send the circular", "endpoints refuse notices"),
            events=(
                "the operator sets aside what the town's system has not taken",
                "endpoints refuse notices",
                "the operator releases what the town's system has not taken",
                "endpoints take notices",
            ),
        ),
        ModelScenario(
            name="link",
            start=("send the letter",),
            events=(
                "the link works",
                *_REMOTE_RECEIVE_EVENTS,
                "send the recall of the letter",
                "send status 03 of the far office",
            ),
        ),
        ModelScenario(
            name="update over the link",
            start=("send the letter",),
            events=("the link works", "send the update of the letter that adds the town"),
        ),
        ModelScenario(
            name="office added over the link",
            start=("send the circular",),
            events=(
                "send the update that adds the far office",
                "the link works",
                *_REMOTE_RECEIVE_EVENTS,
            ),
        ),
        ModelScenario(
            name="replacement over the link",
            start=("send the circular", "send the update that adds the far office"),
            events=("send the replacement", "the link works"),
        ),
        ModelScenario(
            name="office removed over the link",
            start=("send the letter", "the link works"),
            events=(
                "send the update of the letter that removes the far office",
                "the link works",
                "the far office's system fetches",
            ),
        ),
        ModelScenario(
            name="proxy",
            start=("send the letter", "the link works"),
            events=(
                "a proxy answers for the other axis, or stops to",
                "the far office's system fetches",
                "the link works",
            ),
        ),
        ModelScenario(
            name="new office",
            events=("send the letter to a new office", "the link works"),
        ),
        ModelScenario(
            name="redirection at the peer",
            start=("send the letter", "the link works"),
            events=(
                _REMOTE_REDIRECT_EVENT,
                "the link works",
                "send the recall of the letter",
            ),
        ),
        ModelScenario(
            name="answers",
            start=("send the circular", "the town's system fetches"),
            events=(
                "send the recall from the town",
                "send status 15 of the town",
                "send status 16 of the town",
            ),
        ),
        ModelScenario(
            name="early status",
            start=("send the circular", "send status 05 of the town"),
            events=("send status 03 of the town", "send status 05 of the town again"),
        ),
        ModelScenario(
            name="second sender",
            start=("send the circular", "send the city's circular"),
            events=(
                "send the city's recall of the ministry's circular",
                "send the recall by number",
                "send status 03 of the town by number",
            ),
        ),
        ModelScenario(
            name="same number next year",
            start=("send the circular",),
            events=(
                "send next year's circular",
                "send the recall by number",
                "send status 03 of the town by number",
            ),
        ),
        ModelScenario(
            name="revoked merger",
            start=("the town is merged into the city", "send the circular"),
            events=(
                "the city's system fetches",
                "the merger is revoked",
                "the clock does what is due",
                "send the recall from the town",
            ),
        ),
        ModelScenario(
            name="merger before fetching",
            start=("send the circular", "the town is merged into the city"),
            events=(
                "the city's system fetches",
                "the clock does what is due",
                "the merger is revoked",
            ),
        ),
        ModelScenario(
            name="growing group",
            start=("send the letter to the group",),
            events=("the ward joins the group", "send the letter to the group again"),
            has_clock_fault=True,
        ),
        ModelScenario(
            name="missing attachment",
            start=("send the report with a detached attachment",),
            events=("upload the attachment", "send the report with a detached attachment again"),
        ),
        ModelScenario(
            name="purged attachment",
            start=(
                "upload the attachment",
                "send the report with a detached attachment",
                *_CITY_RECEIVE_EVENTS,
                "the town's system refuses",
            ),
            events=(
                "31 days pass, and bodies that are over are purged",
                "upload the attachment",
                "send the report with a detached attachment again",
            ),
        ),
        ModelScenario(
            name="update without attachments",
            start=("send the circular", *_CITY_RECEIVE_EVENTS, "the town's system refuses"),
            events=(
                "31 days pass, and bodies that are over are purged",
                "send the bare update that adds the town",
                "send the bare update that adds the new office",
            ),
        ),
        ModelScenario(
            name="update before its document",
            events=(
                "send the bare update that adds the new office",
                "send the circular",
                "send the recall",
            ),
        ),
        ModelScenario(
            name="quarantine",
            start=("the operator blocks the attachment of the circular", "send the circular"),
            events=(
                "send the urgent extension",
                "the operator releases the quarantined deliveries",
                "the operator gives up the quarantined deliveries",
                "the town's system fetches",
            ),
        ),
        ModelScenario(
            name="office added after a revision",
            start=("send the circular", "send the revised version"),
            events=(
                "the operator blocks the attachment of the revised version",
                "send the recall of the revised version",
                "send the bare update that adds the new office",
            ),
        ),
        ModelScenario(
            name="returned twice",
            start=("send the circular", "the town's system fetches", "send status 02 of the town"),
            events=("send the revised version", "send status 02 of the town with another reason"),
        ),
        ModelScenario(
            name="resubmission during a link outage",
            start=(
                *("send the letter", "the link works", "the far office's system refuses"),
                *("the link works", "a proxy answers for the other axis, or stops to"),
                *("send the letter again", "the link works"),
            ),
            events=("a proxy answers for the other axis, or stops to", "the link works"),
        ),
        ModelScenario(
            name="dossier",
            start=("send revision 1 of the town",),
            events=(
                "the town is merged into the city",
                "send revision 2 of the town",
                "send revision 2 of the city",
                "send revision 3 of the city",
            ),
        ),
        ModelScenario(
            name="recall before its letter over the link",
            events=("send the recall of the letter", "send the letter", "the link works"),
        ),
        ModelScenario(
            name="versions before their document over the link",
            events=(
                "send the revised version",
                "send the update that adds the far office",
                "send the circular",
            ),
        ),
        ModelScenario(
            name="due date before its document",
            events=(
                "hand over the urgent extension",
                "hand over the update that adds the ward",
                "send the circular",
            ),
        ),
        ModelScenario(
            name="late confirmation of an early update",
            start=("send the update that adds the town", "the town's system fetches"),
            events=(
                "the operator sets aside what the town's system has not taken",
                "send the circular",
                "the town's system confirms",
            ),
        ),
        ModelScenario(
            name="status of a failed delivery",
            start=("send the circular",),
            events=("61 days pass", "send status 03 of the town", "send the circular again"),
        ),
        ModelScenario(
            name="redirection during a merger",
            start=("send the circular",),
            events=(
                "the town is merged into the city",
                "send the urgent extension",
                "the operator redirects to another office what the town's system has not taken",
            ),
        ),
        ModelScenario(
            name="addition during a revocation",
            start=("the town is merged into the city", "send the circular"),
            events=(
                "the merger is revoked",
                "send the update that adds the town",
                "the clock does what is due",
            ),
        ),
        ModelScenario(
            name="early removal after a redirection",
            start=(
                "send the revised version",
                "the operator redirects to another office what the town's system has not taken",
                "send the update that removes the town",
            ),
            events=(
                "send the circular",
                "send the recall from the city",
                "the operator redirects to another office what the town's system has not taken",
            ),
        ),
        ModelScenario(
            name="answer to a repeated change",
            start=("send the circular", "send the replacement", *_CITY_RECEIVE_EVENTS),
            events=(
                "send the urgent extension",
                "the operator sets aside what the city's system has not taken",
                "send status 15 of the city",
            ),
        ),
        ModelScenario(
            name="status of a repeated update",
            start=("send the revised version", *_TOWN_RECEIVE_EVENTS),
            events=(
                "send the circular",
                "the operator sets aside what the town's system has not taken",
                "send status 03 of the town",
                "send status 15 of the town",
            ),
        ),
        ModelScenario(
            name="recall of the only due date",
            start=("send its corrected copy", "send the revised version"),
            events=("the town's system fetches", "send the recall of the revised version"),
        ),
        ModelScenario(
            name="resubmission and wrong clock",
            start=("send the update that removes the town",),
            events=("send the circular", "send the circular again"),
            has_clock_fault=True,
        ),
        ModelScenario(
            name="answer before the document",
            events=("send the replacement", "send status 15 of the town", "send the circular"),
            has_clock_fault=True,
        ),
        ModelScenario(
            name="repeated removal",
            start=("send the circular", "send the update that removes the town"),
            events=(
                "send the bare update that adds the town",
                "send the update that removes the town again",
                "the town's system fetches",
            ),
        ),
        ModelScenario(
            name="answer in the batch of a change",
            start=("send the circular", "send the urgent extension"),
            events=("hand over the revised version", "send status 15 of the city"),
        ),
        ModelScenario(
            name="recalled removal",
            start=("send the circular", "send the revised version"),
            events=(
                "send the update that removes the town",
                "send the recall of the revised version",
            ),
        ),
        ModelScenario(
            name="return before a new eOffice",
            start=("send the circular", "send the revised version"),
            events=("send status 02 of the town", "the town gets a new eOffice"),
        ),
        ModelScenario(
            name="resubmission for a successor",
            start=(
                "the town is merged into the city",
                "send the circular",
                "send the recall from the city",
            ),
            events=(
                "send the update that removes the town",
                "send the circular again",
                "send status 13 to the town",
            ),
        ),
        ModelScenario(
            name="cancellation at another office",
            start=("send the circular", "send the urgent extension"),
            events=(
                "the operator gives up what the city's system has not taken",
                "send the recall",
                "send the circular again",
            ),
        ),
        ModelScenario(
            name="redirection of an early addition",
            start=("send the bare update that adds the town",),
            events=(
                "the operator redirects to another office what the town's system has not taken",
                "send the circular",
                "send the recall from the town",
                "all systems empty their mailboxes",
            ),
        ),
        ModelScenario(
            name="agreement before fetching",
            start=("send the circular",),
            events=("send status 01 of the town", "send the recall", "send status 15 of the town"),
        ),
        ModelScenario(
            name="revocation after a purge",
            start=(
                "send the circular",
                "the town is merged into the city",
                "the clock does what is due",
            ),
            events=(
                "all systems empty their mailboxes",
                "31 days pass, and bodies that are over are purged",
                "61 days pass",
                "the merger is revoked",
            ),
        ),
        ModelScenario(
            name="early update and early recall",
            start=("send the revised version", "all systems empty their mailboxes"),
            events=("hand over the recall by number", "send the circular"),
        ),
        ModelScenario(
            name="namesake and wrong clock",
            events=(
                "send the bare update that adds the new office",
                "send the circular",
                "send its corrected copy",
            ),
            has_clock_fault=True,
        ),
        ModelScenario(
            name="cancellation and wrong clock",
            start=("send the recall from the town", "the town is merged into the city"),
            events=(
                "the clock does what is due",
                "the operator gives up what the city's system has not taken",
            ),
            has_clock_fault=True,
        ),
        ModelScenario(
            name="large letter",
            start=("send the letter", "the link works", *_REMOTE_RECEIVE_EVENTS),
            events=(
                "send the large letter",
                "the other axis takes small packages only",
                "the link works",
            ),
        ),
    )
}
