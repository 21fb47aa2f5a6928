"""Declare administration forms: their fields, and the plan that a filled-in form leads to."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date
from enum import StrEnum
from typing import Any, Final

from adapters.console.request import ConsoleRequest
from adapters.web.uploads import UploadedFile
from axis.bilingual import BilingualText, VietnameseFirstText
from axis.errors import Refusal
from axis.services.accounts.action_texts import get_action_title
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.trust.effects import ChangeEffect

_DECLARED_TITLE: Final = BilingualText(en="", vi="")
REGISTRARS: Final = (ConsoleAccountKind.REGISTRAR,)
OPERATORS: Final = (ConsoleAccountKind.OPERATOR,)


class FieldKind(StrEnum):
    """The kind of input control for a field."""

    TEXT = "text"
    DATE = "date"
    NUMBER = "number"  #: a whole number from 1 to the field's ``maximum``
    SECRET = "password"  # noqa: S105  the value is left out of the audit record
    CHOICE = "choice"
    CHOICES = "choices"  #: any number of the choices; read it with ``FormInput.split``
    CHECKBOX = "checkbox"
    FILE = "file"


@dataclass(frozen=True, slots=True)
class FormField:
    """One field of a form. Its name should be that of the equivalent command's parameter."""

    name: str
    label: BilingualText
    kind: FieldKind = FieldKind.TEXT
    required: bool = True
    help: BilingualText | None = None
    choices: Sequence[tuple[str, BilingualText]] = ()
    #: returns (value, label) pairs that a text field suggests
    suggest: Callable[[ConsoleRequest], Sequence[tuple[str, str]]] | None = None
    #: console URL that answers the parameter ``q`` with a JSON list of [value, label] pairs
    lookup: str = ""
    is_list: bool = False  #: whether ``lookup`` completes the last of several values
    max_length: int = 200
    #: returns whether a field that is optional in general must be filled in on this page
    is_needed: Callable[[ConsoleRequest], bool] | None = field(default=None, kw_only=True)
    #: returns the name of what the field's value identifies, which the form shows below it
    explain: Callable[[ConsoleRequest, str], str] | None = field(default=None, kw_only=True)
    accept: str = ""  #: file name extensions that the browser offers, such as ``.csv,.xlsx``
    maximum: int = 1_000_000
    #: returns the part of an uploaded file that the form uses, or raises AxisError; no other part
    #: is recorded or sent back to the browser
    extract: Callable[[UploadedFile], UploadedFile] | None = None

    def __post_init__(self) -> None:
        _put_vietnamese_first(self, "label", "help", "choices")


@dataclass(frozen=True, slots=True)
class FormInput:
    """The values of a submitted form. Required fields are present and choices are valid."""

    values: Mapping[str, str]
    files: Mapping[str, UploadedFile]
    why: str
    secret_names: Collection[str] = ()  #: the fields whose values must not be recorded

    def __getitem__(self, name: str) -> str:
        return self.values[name]

    def get_date(self, name: str) -> date | None:
        """Return a date field, or None if it is empty."""
        return date.fromisoformat(self[name]) if self[name] else None

    def get_number(self, name: str) -> int | None:
        """Return a number field, or None if it is empty."""
        return int(self[name]) if self[name] else None

    def split(self, name: str) -> list[str]:
        """Return the distinct items of a field that are separated by commas or spaces."""
        return list(dict.fromkeys(self[name].replace(",", " ").replace(";", " ").split()))

    def as_arguments(self) -> dict[str, Any]:
        """Return the arguments for the audit record. A file is represented by its digest."""
        arguments: dict[str, Any] = {
            name: "…" if name in self.secret_names else value
            for name, value in self.values.items()
            if value
        }
        for name, file in self.files.items():
            digest = hashlib.sha256(file.content).hexdigest()
            arguments[name] = {"path": file.name, "sha256": digest}
        return arguments

    def encode_secrets(self) -> bytes:
        """Encode the secret values, so that an approval can cover them. Empty if there are none."""
        secrets = {name: self[name] for name in sorted(self.secret_names) if self[name]}
        return json.dumps(secrets).encode() if secrets else b""


@dataclass(frozen=True, slots=True, kw_only=True)
class SummaryTable:
    """A table in a preview or result. Only its first rows are shown if it is long."""

    title: str
    columns: Sequence[str]
    rows: Sequence[Sequence[object]]


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionResult:
    """The result of an action, with texts in the user's language."""

    message: str
    secrets: Sequence[tuple[str, str]] = ()  #: labels and values that are shown only once
    qr_code: str = ""  #: text to show as a QR code
    download: UploadedFile | None = None  #: a small file that is offered only once
    tables: Sequence[SummaryTable] = ()
    links: Sequence[tuple[str, str]] = ()  #: texts and URLs of the next steps
    offers_installer: bool = False  #: whether the agent's installer is shown beside the download
    is_failure: bool = False  #: the action was carried out, but the message reports a problem


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionPlan:
    """What a form will change, with texts in the user's language, and the function that does it."""

    apply: Callable[[], ActionResult]
    summary: str
    facts: Sequence[tuple[str, object]] = ()
    tables: Sequence[SummaryTable] = ()
    warnings: Sequence[Refusal | str] = ()
    #: identifies the effect; if it differs from the preview's, the user has to confirm again
    fingerprint: str = ""
    #: the effect, if planning has checked it already; otherwise it is found by rehearsing ``apply``
    effect: ChangeEffect | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class AdminForm:
    """An administrative action that is filled in, previewed and then confirmed.

    ``prepare`` runs for the preview and again on confirmation. It validates the input and changes
    nothing. If ``is_scoped`` is true, it must show nothing outside ``request.scope``. The guard in
    the services decides what the account may change.
    """

    path: str  #: such as ``/admin/system/add``
    command: str  #: the equivalent command, which determines the role and the need for approval
    section: BilingualText  #: heading under which the administration page lists the form
    title: BilingualText = _DECLARED_TITLE  #: default: that of the command
    description: BilingualText
    fields: Sequence[FormField]
    prepare: Callable[[ConsoleRequest, FormInput], ActionPlan]
    #: returns the initial values of the fields that the URL does not set
    prefill: Callable[[ConsoleRequest], Mapping[str, str]] | None = None
    links: Sequence[
        tuple[BilingualText, str]
    ] = ()  #: texts and console URLs to show above the fields
    is_scoped: bool = False
    is_listed: bool = True  #: False if the form is only reached from the object's own page
    kinds: tuple[ConsoleAccountKind, ...] = REGISTRARS
    included_commands: tuple[str, ...] = ()  #: no longer used; approval follows the effect
    #: its input or result is secret, so only the requester carries it out
    has_secrets: bool = False
    #: returns whether this installation has a use for the form; otherwise it is not listed
    is_relevant: Callable[[ConsoleRequest], bool] = lambda _: True

    def __post_init__(self) -> None:
        if self.title is _DECLARED_TITLE:
            object.__setattr__(self, "title", get_action_title(self.command))
        _put_vietnamese_first(self, "section", "title", "description", "links")

    @property
    def has_files(self) -> bool:
        """Whether the form uploads a file."""
        return any(each.kind is FieldKind.FILE for each in self.fields)

    def accepts(self, names: Collection[str]) -> bool:
        """Return whether arguments with these names are a complete input of the form."""
        required = {each.name for each in self.fields if each.required}
        return required <= set(names) <= {each.name for each in self.fields}


def _put_vietnamese_first(owner: object, *names: str) -> None:
    """Keep the labels of forms and fields usable as the ``(vi, en)`` pairs of earlier releases."""

    def convert(value: object) -> object:
        if isinstance(value, BilingualText):
            return VietnameseFirstText.from_text(value)
        return type(value)(map(convert, value)) if isinstance(value, tuple | list) else value

    for name in names:
        object.__setattr__(owner, name, convert(getattr(owner, name)))
