"""Describe the reasons why a delivery is held, parked or ended, and the next steps.

A cause is a code that is stored with the delivery and recorded as ``reason`` in the ledger.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from axis.bilingual import BilingualText, keep_former_fields, localize
from axis.errors import FaultCategory, Lang, Refusal, load_error_catalogue


class ResponsibleParty(StrEnum):
    """The party that is responsible for the next step of a delivery."""

    AXIS = "axis"  #: the axis, automatically
    OPERATOR = "operator"
    RECEIVER = "receiver"
    SENDER = "sender"
    NOBODY = "nobody"  #: nobody: the delivery has ended


#: Names of the responsible parties, in English and Vietnamese.
RESPONSIBLE_PARTY_NAMES: Final[Mapping[ResponsibleParty, BilingualText]] = {
    ResponsibleParty.AXIS: localize("the axis"),
    ResponsibleParty.OPERATOR: localize("the operator"),
    ResponsibleParty.RECEIVER: localize("the recipient"),
    ResponsibleParty.SENDER: localize("the sender"),
    ResponsibleParty.NOBODY: localize("nobody"),
}


@keep_former_fields(text="", next_step="next_")
@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryCause:
    """The reason why a delivery stopped, with the responsible party and the next step."""

    owner: ResponsibleParty
    text: BilingualText
    next_step: BilingualText  #: what happens next automatically, or what the owner can do

    def get_text(self, lang: Lang) -> str:
        """Return the reason why the delivery stopped, in the given language."""
        return self.text.in_language(lang)

    def get_next_step(self, lang: Lang) -> str:
        """Return the next step in the given language."""
        return self.next_step.in_language(lang)


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryExplanation:
    """The explanation of a delivery's state."""

    text: str
    owner: ResponsibleParty  #: the party that must act
    next: str  #: what happens automatically, or what the owner can do
    cause: str = ""  #: its code
    summary: str = ""  #: ``text`` without the details of one system, if it has any


class LinkCause(StrEnum):
    """What is known about a delivery over a VXP link, which has no proof from the other axis."""

    WAITING = "national-waiting"
    SENDING = "national-sending"
    REFUSED = "national-refused"  #: the link tries again
    UNKNOWN = "national-unknown"
    HANDED_OVER = "national-axis"
    REPORTED = "reported"
    REPORTED_BY_RECIPIENT = "reported-by-recipient"
    INVALID = "national-invalid"
    UNSENDABLE = "national-unsendable"
    FAILURE_REPORTED = "national-failure"
    MISSED = "national-missed"
    UNCONFIRMED = "national-unconfirmed"
    RETURNED = "national-returned"  #: a national package for an office that has moved back


REPORTED_CAUSE: Final = LinkCause.REPORTED.value  #: kept for programs written against 1.0.0
#: The reasons of the ledger entries about copies that the link may have caused.
DUPLICATE_CAUSE: Final = "possible-duplicate"
UNWANTED_COPY_CAUSE: Final = "possible-copy"
NATIONAL_SENDER_CAUSE: Final = "national-sender"
#: The cause of a recalled delivery whose fetch a restore may have lost.
UNKNOWN_RECEPTION_CAUSE: Final = "reception-unknown"

#: The outcomes in which the package has certainly not reached the office.
UNREACHED_LINK_CAUSES: Final = frozenset(
    {LinkCause.WAITING, LinkCause.REFUSED, LinkCause.INVALID}
    | {LinkCause.UNSENDABLE, LinkCause.MISSED, LinkCause.RETURNED}
)
#: The outcomes that end a delivery as refused.
FAILED_LINK_CAUSES: Final = frozenset(
    {LinkCause.INVALID, LinkCause.UNSENDABLE, LinkCause.FAILURE_REPORTED, LinkCause.MISSED}
)

#: The text of such a cause is also the name of the delivery's state.
LINK_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    LinkCause.WAITING.value: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("waiting for the link to the national axis"),
        next_step=localize(
            "the link sends it automatically, after any earlier package of the same document; if "
            "this takes long, the operator should check `axis peer status` and `axis stuck`"
        ),
    ),
    LinkCause.SENDING.value: DeliveryCause(
        owner=ResponsibleParty.AXIS,
        text=localize("being sent to the national axis"),
        next_step=localize(
            "no action is needed; contact the axis operator if this takes more than a few minutes"
        ),
    ),
    LinkCause.REFUSED.value: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("refused by the national axis"),
        next_step=localize(
            "correct the reason that the national axis gave, and the link sends it again"
        ),
    ),
    LinkCause.UNKNOWN.value: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("outcome unknown at the national axis"),
        next_step=localize(
            "the link looks for the package there, and otherwise sends it again; if this lasts, "
            "ask the operator of the national axis"
        ),
    ),
    LinkCause.HANDED_OVER.value: DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        text=localize("handed over to the national axis"),
        next_step=localize(
            "the national axis has not reported receipt yet; if that takes long, ask the recipient "
            "whether the document has arrived"
        ),
    ),
    LinkCause.REPORTED.value: DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        text=localize("reported as received by the national axis"),
        next_step=localize("no action is needed"),
    ),
    LinkCause.REPORTED_BY_RECIPIENT.value: DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        text=localize("reported as received in the recipient's status"),
        next_step=localize("no action is needed"),
    ),
    LinkCause.INVALID.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("permanently refused by the national axis"),
        next_step=localize("the sender should correct the package and send it again"),
    ),
    LinkCause.UNSENDABLE.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("cannot be sent through the national axis"),
        next_step=localize(
            "the sender should follow the given reason, or deliver the content by other means"
        ),
    ),
    LinkCause.FAILURE_REPORTED.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("failed according to the national axis, but the recipient may have a copy"),
        next_step=localize(
            "the sender should check with the recipient, and resend the document only if it did "
            "not arrive"
        ),
    ),
    LinkCause.MISSED.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("not passed on by the national axis"),
        next_step=localize(
            "the sender should check the office's code, and address to it either the document, or "
            "a recall if the office was removed"
        ),
    ),
    LinkCause.RETURNED.value: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("left to the national axis, which the office uses directly"),
        next_step=localize("no action is needed unless `axis peer held` lists the package"),
    ),
    LinkCause.UNCONFIRMED.value: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("sent to the national axis, but never reported as received"),
        next_step=localize(
            "the sender should check with the recipient, and resend the document only if it did "
            "not arrive"
        ),
    ),
}

DELIVERY_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    "no-system": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        text=localize("the recipient's system is not connected yet"),
        next_step=localize(
            "the delivery is released automatically when the recipient's system connects"
        ),
    ),
    "sent-again": DeliveryCause(
        owner=ResponsibleParty.AXIS,
        text=localize("the document was resent"),
        next_step=localize("delivery resumes automatically within a few seconds"),
    ),
    "divided": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("the recipient office has been divided"),
        next_step=localize("set a routing rule for the divided office, or redirect the delivery"),
    ),
    "rule": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("a routing rule requires a manual decision"),
        next_step=localize("redirect the delivery to the appropriate office"),
    ),
    "no-successor": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("the recipient office has been closed"),
        next_step=localize("redirect the delivery, or cancel it and give the sender a reason"),
    ),
    "suspended": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        text=localize("the recipient office is suspended"),
        next_step=localize("the delivery is released automatically when the suspension ends"),
    ),
    "not-taken": DeliveryCause(
        owner=ResponsibleParty.AXIS,
        text=localize("repeated attempts to notify the recipient's queue failed"),
        next_step=localize(
            "the delivery is released automatically when the recipient's queue accepts "
            "notifications again"
        ),
    ),
    "not-confirmed": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize(
            "the recipient's system did not confirm receipt after repeated notifications"
        ),
        next_step=localize("contact the recipient; the delivery will be released automatically"),
    ),
    "by-operator": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("parked by the operator"),
        next_step=localize("the delivery stays parked until it is released manually or expires"),
    ),
    "quarantined": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize(
            "quarantined because an attachment may be harmful; the operator can release a safe one"
        ),
        next_step=localize("check the attachment, then release or cancel the delivery"),
    ),
    "earlier-version": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("waiting for an earlier version of the document, which is held or parked"),
        next_step=localize(
            "release or cancel the earlier version; this delivery then follows automatically"
        ),
    ),
    "superseded": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        text=localize("the recipient already has a later version of the document"),
        next_step=localize("no action is needed; the earlier version will not be delivered"),
    ),
    "expired-parked": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("the delivery expired while it was parked"),
        next_step=localize(
            "the sender should ask the operator for the reason, then resend the document"
        ),
    ),
    "expired": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("the delivery expired before the recipient fetched it"),
        next_step=localize(
            "the sender should send the same package again, or deliver it by other means"
        ),
    ),
    "unconfirmed": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("the recipient's system fetched the document but never confirmed receipt"),
        next_step=localize(
            "the sender should check with the recipient, and resend the document only if it did "
            "not arrive"
        ),
    ),
    "given-up": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("cancelled by the operator"),
        next_step=localize("the sender should deliver the document by other means"),
    ),
    "refused-by-system": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("the recipient's system refused the document"),
        next_step=localize(
            "the sender should ask the recipient for the reason, then resend this package"
        ),
    ),
    "recalled": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        text=localize("the sender recalled the document before it was fetched"),
        next_step=localize("no action is needed; the document will not be delivered"),
    ),
    UNKNOWN_RECEPTION_CAUSE: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize(
            "recalled; it is unknown whether the recipient fetched it before the axis was restored"
        ),
        next_step=localize(
            "unless the recipient answers the recall, ask it whether it has the document"
        ),
    ),
    "same-office": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        text=localize("the office receives the same package under another address"),
        next_step=localize("no action is needed; track the office's other delivery instead"),
    ),
    "resubmission-refused": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("the document was resent, but it no longer passes validation"),
        next_step=localize(
            "the sender should upload the attachments again, or sign the package with a valid "
            "certificate, and then resend the document"
        ),
    ),
    "content-deleted": DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("the office needs this package again, but its content has been deleted"),
        next_step=localize("the sender should send the same file again, or a new update"),
    ),
    "redirected": DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        text=localize("redirected to another office"),
        next_step=localize("no action is needed; track the new delivery instead"),
    ),
    **LINK_CAUSES,
}

#: The API of the packages that a VXP link has downloaded. No request can claim it.
VXP_LINK_DOOR: Final = "vxp-link"
#: The API of the local systems that use VXP.
VXP_DOOR: Final = "vxp"

#: The causes whose text replaces the name of a delivery's state.
OUTCOME_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    **LINK_CAUSES,
    UNKNOWN_RECEPTION_CAUSE: DELIVERY_CAUSES[UNKNOWN_RECEPTION_CAUSE],
}

QUARANTINED_CAUSE: Final = "quarantined"
EARLIER_VERSION_CAUSE: Final = "earlier-version"
SUPERSEDED_CAUSE: Final = "superseded"
EXPIRED_PARKED_CAUSE: Final = "expired-parked"
CONTENT_DELETED_CAUSE: Final = "content-deleted"

#: Causes of deliveries that are parked until their system's queue works again.
QUEUE_CAUSES: Final = ("not-taken", "not-confirmed")

#: The cause of a failure that has not been reported to the sender beyond a VXP link.
UNREPORTED_FAILURE_CAUSE: Final = "national-unreported-failure"

#: Causes of deliveries that have ended without reaching their office, although they should have.
FAILURE_CAUSES: Final = frozenset(
    {"expired", "unconfirmed", "given-up", "refused-by-system", "resubmission-refused"}
    | {EXPIRED_PARKED_CAUSE, UNREPORTED_FAILURE_CAUSE, LinkCause.UNCONFIRMED, LinkCause.RETURNED}
    | {CONTENT_DELETED_CAUSE, *FAILED_LINK_CAUSES}
)

#: The cause of deliveries whose system's queue rejects notices.
QUEUE_REJECTS_CAUSE: Final = "queue-takes-nothing"

#: Causes for waiting deliveries. They are not stored, but derived from the delivery's state.
WAITING_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    "waits-routed": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        text=localize("the recipient's system has not fetched the document"),
        next_step=localize(
            "call the office to check that its system is running and connected; sending the "
            "document again does not help"
        ),
    ),
    "waits-fetched": DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        text=localize(
            "the recipient's system has fetched the document but has not confirmed receipt"
        ),
        next_step=localize(
            "call the office to check whether the document has arrived, and why its system does "
            "not confirm it"
        ),
    ),
    QUEUE_REJECTS_CAUSE: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("the recipient's queue is not accepting notifications"),
        next_step=localize(
            "check RabbitMQ and the account of the recipient's system; the axis retries "
            "automatically"
        ),
    ),
    UNREPORTED_FAILURE_CAUSE: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize(
            "a package from the national axis has not reached its office, and its sender does not "
            "know"
        ),
        next_step=localize(
            "find it with `axis peer held`; correct the cause and run `axis peer retry`, or tell "
            "the sender with `axis peer refuse`"
        ),
    ),
    "waits-held": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("the delivery is held"),
        next_step=localize("release or redirect the delivery"),
    ),
    "waits-parked": DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("the delivery is parked"),
        next_step=localize("release the delivery once the problem is resolved"),
    ),
}


class UnroutedCause(StrEnum):
    """Why a package that has reached the axis has no delivery to a recipient."""

    PENDING = "validating"
    SET_ASIDE = "set-aside"
    HELD = "link-held"
    GIVEN_UP = "link-refused"
    LEFT = "link-returned"


UNROUTED_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    UnroutedCause.PENDING: DeliveryCause(
        owner=ResponsibleParty.AXIS,
        text=localize("the axis has received the package, and has not validated it yet"),
        next_step=localize(
            "no action is needed; if this takes more than a few minutes, run `axis doctor`"
        ),
    ),
    UnroutedCause.SET_ASIDE: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("an internal error prevented the axis from validating the package"),
        next_step=localize(
            "fix the problem reported by `axis doctor`, then run `axis requeue` to validate the "
            "packages again"
        ),
    ),
    UnroutedCause.HELD: DeliveryCause(
        owner=ResponsibleParty.OPERATOR,
        text=localize("held by the link to the national axis"),
        next_step=localize("see each reason and its remedy with `axis peer held`"),
    ),
    UnroutedCause.GIVEN_UP: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("refused by the operator on the link to the national axis"),
        next_step=localize(
            "the sender should send it again or by other means; `axis peer retry` can still "
            "deliver it"
        ),
    ),
    UnroutedCause.LEFT: DeliveryCause(
        owner=ResponsibleParty.NOBODY,
        text=localize("left to the national axis, which the office uses directly"),
        next_step=localize("ask the recipient whether the document has arrived"),
    ),
}

#: Another installation of the axis has refused the package, which is sent again later.
PEER_REFUSED_CAUSE: Final = "peer-refused"
RETURNED_CAUSE: Final = "returned"
UNANSWERED_CAUSE: Final = "recall-unanswered"
#: Causes that are derived from a recipient's statuses.
RECIPIENT_CAUSES: Final[Mapping[str, DeliveryCause]] = {
    RETURNED_CAUSE: DeliveryCause(
        owner=ResponsibleParty.SENDER,
        text=localize("the recipient refused the document with status 02"),
        next_step=localize(
            "the sender should correct what the recipient objects to, then resend the document"
        ),
    ),
    UNANSWERED_CAUSE: DeliveryCause(
        owner=ResponsibleParty.RECEIVER,
        text=localize("the recipient has not answered the recall"),
        next_step=localize("call the recipient, and ask it to accept or decline the recall"),
    ),
}

#: The causes by which deliveries and unrouted packages can be selected.
SELECTABLE_CAUSES: Final = (*DELIVERY_CAUSES, *WAITING_CAUSES, *map(str, UNROUTED_CAUSES))


def describe_reason(reason: str, lang: Lang) -> str:
    """Return a readable description of the reason code in a ledger entry.

    The code is either a delivery cause or an error code.
    """
    if reason in DELIVERY_CAUSES:
        return DELIVERY_CAUSES[reason].get_text(lang)
    if reason in load_error_catalogue():
        return Refusal(code=reason, fault=FaultCategory.INPUT).title(lang)
    return reason
