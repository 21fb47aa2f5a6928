"""Parse ``type.toml``, the rule file with a message type's field paths and rules.

A path consists of names only, such as ``Dossier/Number`` or ``Applicant/@id``. It starts at the
root element of the payload, and all names are in the namespace of the type. There are no conditions
and no wildcards, so that the file shows exactly what is read.
"""

from __future__ import annotations

from typing import Annotated, Final, Literal

import msgspec

from axis.bilingual import BilingualText
from axis.directory.values import OfficeLevel
from axis.formats.forms import read_form

RULES_FILENAME: Final = "type.toml"

TypeName = Annotated[str, msgspec.Meta(pattern=r"^[a-z][a-z0-9\-]{0,15}$")]
TypeVersion = Annotated[str, msgspec.Meta(pattern=r"^[0-9]{1,4}(\.[0-9]{1,4}){0,2}$")]
FieldPath = Annotated[str, msgspec.Meta(pattern=r"^(@[\w.\-]+|[\w.\-]+(/[\w.\-]+)*(/@[\w.\-]+)?)$")]
NonEmptyText = Annotated[str, msgspec.Meta(min_length=1)]
StatusCodeText = Annotated[str, msgspec.Meta(pattern=r"^(0[1-6]|13|15|16)$")]


class _RuleFileTable(msgspec.Struct, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The base class for the tables in ``type.toml``.

    Unknown keys are rejected.
    """


class BilingualLabel(
    BilingualText, kw_only=True, forbid_unknown_fields=True, array_like=False, frozen=True
):
    """A bilingual text in ``type.toml``, where neither language may be empty."""

    en: NonEmptyText
    vi: NonEmptyText


class FieldPathRules(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The XML paths from which a message's sender, recipients and other fields are read."""

    sender: FieldPath  #: the code of the office that sends; exactly one is required
    recipients: FieldPath  #: the codes of the offices that receive; at least one is required
    #: the sender's id of the message; built from the key and revision if absent
    id: FieldPath | None = None
    number: FieldPath | None = None  #: the human-readable reference number
    subject: FieldPath | None = None
    urgency: FieldPath | None = None  #: 0 normal … 4 express at a set hour
    due: FieldPath | None = None  #: due date, which means 17:00 in Vietnam, or a timestamp
    reply_to: FieldPath | None = (
        None  #: ids of the messages or documents that it answers; may repeat
    )
    step: FieldPath | None = None  #: its step within the business case
    #: further fields that lists show, by name
    facts: dict[str, FieldPath] = msgspec.field(default_factory=dict)


class RevisionRules(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The rules for a message type in which each message is a numbered revision.

    Each revision is accepted once, and only after the previous one.
    """

    key: list[
        FieldPath
    ]  #: identifies the revised item, such as a dossier's number; joined by ``/``
    revision: FieldPath  #: a whole number
    first: Annotated[int, msgspec.Meta(ge=0)] = 1


class CaseRules(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The rules that group related messages into a case.

    A trace shows all the messages of a case together.
    """

    key: list[FieldPath]  #: joined by ``/``
    type: TypeName | None = None  #: the type of the case, if it belongs to another message type
    #: every value of the first path is the key of a case, so a message can belong to several cases
    each: bool = False


class SenderRules(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The restrictions on who may send a message type, and how.

    Without ``levels``, offices of every level may send it.
    """

    levels: list[OfficeLevel] = msgspec.field(default_factory=list)
    #: exceptions for single steps
    steps: dict[str, list[OfficeLevel]] = msgspec.field(default_factory=dict)
    #: systems that have the permission for unsigned packages may use it for this type
    unsigned: bool = False
    api: NonEmptyText | None = None  #: the only API that may submit it, apart from peers


class ReceiverRules(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The restrictions on which offices may receive a message type.

    Without ``levels``, offices of every level may receive it.
    """

    levels: list[OfficeLevel] = msgspec.field(default_factory=list)
    declared: bool = True  #: only offices that have declared that they accept this version


class MessageTypeLimits(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The size limits for a message type.

    They apply in addition to the general package limits.
    """

    package_bytes: Annotated[int, msgspec.Meta(ge=1)] | None = None
    attachments: Annotated[int, msgspec.Meta(ge=0)] | None = None
    recipients: Annotated[int, msgspec.Meta(ge=1)] | None = None


class DeadlineRules(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The rules for when a message is due and which event meets its deadline."""

    #: ``day-close``: 17:00 of the day on which it was sent; ``due``: the date in the message
    by: Literal["day-close", "due"]
    done: Literal["confirmed", "completed", "answered"] = "confirmed"
    #: days before the due date on which a reminder is sent
    remind_days: Annotated[int, msgspec.Meta(ge=0, le=60)] = 0


class RankingRules(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The rules for tracking which offices have responded to a request.

    The receivers of the ``ask`` step are expected to send the ``answer`` step.
    """

    ask: str
    answer: str
    #: a step that extends its receivers' deadline to the due date that it states
    extend: str | None = None


class CountingRules(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The settings for how a message type is counted in lists and reports."""

    paper: bool = True  #: a document in its own right; False if it only reports on another message
    #: official correspondence: counted in weekly and monthly reports and registers
    letter: bool = False


class MessageTypeRules(_RuleFileTable, kw_only=True, forbid_unknown_fields=True, frozen=True):
    """The rules of one message type version, parsed from ``type.toml``."""

    format: Literal[1]
    type: TypeName
    version: TypeVersion
    namespace: NonEmptyText
    root: NonEmptyText
    schema: NonEmptyText  #: XSD 1.0; every message is validated against it
    diagnosis: NonEmptyText | None = None  #: XSD 1.1; used only by ``axis type test``
    name: BilingualLabel
    about: BilingualLabel
    read: FieldPathRules
    order: RevisionRules | None = None
    story: CaseRules | None = None
    steps: dict[str, BilingualLabel] = msgspec.field(default_factory=dict)
    labels: dict[str, BilingualLabel] = msgspec.field(default_factory=dict)  #: labels of the facts
    send: SenderRules = msgspec.field(default_factory=SenderRules)
    receive: ReceiverRules = msgspec.field(default_factory=ReceiverRules)
    statuses: list[StatusCodeText] = msgspec.field(default_factory=list)
    counts: CountingRules = msgspec.field(default_factory=CountingRules)
    keep: Literal["documents", "statuses"] = "documents"  #: the retention class
    limits: MessageTypeLimits = msgspec.field(default_factory=MessageTypeLimits)
    deadline: DeadlineRules | None = None
    league: RankingRules | None = None

    @property
    def id(self) -> str:
        """The message type's name and version, such as ``dossier/1``."""
        return f"{self.type}/{self.version}"

    def paths(self) -> dict[str, str]:
        """Return all field paths from ``type.toml``, keyed by setting name."""
        read = self.read
        paths = {
            f"read.{name}": value
            for name in read.__struct_fields__
            if name != "facts" and (value := getattr(read, name)) is not None
        }
        paths |= {f"read.facts.{name}": path for name, path in read.facts.items()}
        if self.order is not None:
            paths["order.revision"] = self.order.revision
            paths |= {f"order.key[{place}]": path for place, path in enumerate(self.order.key)}
        if self.story is not None:
            paths |= {f"story.key[{place}]": path for place, path in enumerate(self.story.key)}
        return paths


def parse_type_rules(data: bytes) -> MessageTypeRules:
    """Parse a message type's ``type.toml`` rule file.

    Raises:
        AxisError: ``type.rules-invalid``: the data is not TOML, or not a valid rule file.
    """
    return read_form(MessageTypeRules, data, code="type.rules-invalid", source=RULES_FILENAME)
