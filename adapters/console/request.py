"""An HTTP request to the console, with its user, language and validated fields."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from datetime import date, datetime
from http.cookies import CookieError, SimpleCookie
from typing import Any
from urllib.parse import quote, urlencode
from uuid import UUID

from starlette.types import Scope

from adapters.console.labels import get_label
from adapters.gateway.installation import GatewayServices
from adapters.gateway.parameters import parse_uuid_parameter, validate_field_value
from adapters.web.uploads import UploadedFile
from axis.bilingual import BilingualText, localize
from axis.delivery.model.values import Package
from axis.delivery.selection import Selection
from axis.delivery.visibility import DocumentAccess
from axis.directory.scope import ProvinceScope
from axis.errors import AxisError, Lang
from axis.formats.days import parse_typed_date
from axis.formats.periods import parse_days
from axis.services.accounts.access_lists import describe_list, format_criteria, list_criteria
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.accounts.errors import SessionExpiredError
from axis.services.accounts.sessions import ConsoleUser
from axis.services.search.selection import SelectionResolver

FormFields = Mapping[str, Sequence[str]]


@dataclass(slots=True)
class ConsoleRequest:
    """An HTTP request to the web console.

    It has no user on pages that require no sign-in.
    """

    installation: GatewayServices
    method: str
    path: str  #: relative to the console's prefix, such as ``/search``
    now: datetime
    lang: Lang
    address: str
    secure: bool  #: whether the request arrived over TLS
    cookies: Mapping[str, str]
    query: FormFields
    form: FormFields = field(default_factory=dict)
    files: Mapping[str, UploadedFile] = field(default_factory=dict)
    names: Mapping[str, str] = field(default_factory=dict)  #: parameters in the path
    signed_in: ConsoleUser | None = None
    request_id: str = ""
    record: Callable[[DocumentAccess], Future[None]] | None = None  #: writes an access log entry
    selection: Selection | None = None  #: what the fields select, once that is known
    recorded: Future[None] | None = None  #: completes when the entry is written
    #: the province to which the user is limited; None for a national account or a viewer
    scope: ProvinceScope | None = None
    #: tells whether the routing table lets a user open a path
    is_permitted: Callable[[ConsoleUser, str], bool] | None = None
    resolver: SelectionResolver | None = None  #: see :func:`.selection.get_resolver`

    @property
    def person(self) -> ConsoleUser:
        """The signed-in user.

        Raises:
            SessionExpiredError: nobody is signed in.
        """
        if self.signed_in is None:
            raise SessionExpiredError
        return self.signed_in

    def say(self, text: str | BilingualText, /, **arguments: Any) -> str:
        """Return a label in the user's language. An English text is passed to ``localize``."""
        label = localize(text, **arguments) if isinstance(text, str) else text
        return label.in_language(self.lang)

    def require_role(self, *kinds: ConsoleAccountKind) -> ConsoleUser:
        """Return the signed-in user after checking that they have one of the given roles.

        Raises:
            SessionExpiredError: nobody is signed in.
            AxisError: ``signin.forbidden``: this user may not see the page.
        """
        user = self.person
        if not user.has_kind(*kinds):
            kind = get_label(user.kind, self.lang)
            raise AxisError("signin.forbidden", account=user.name, kind=kind)
        return user

    def may_open(self, path: str) -> bool:
        """Return whether the user may open a page, so that a link to it can be shown."""
        user = self.signed_in
        return user is not None and self.is_permitted is not None and self.is_permitted(user, path)

    def describe_access(self, *, text: str = "", form: str = "") -> DocumentAccess:
        """Return the access log entry of this request, without the documents of its answer."""
        criteria = format_criteria({"older": self.text("older")})
        criteria += list_criteria(self.selection, text=text, form=form)
        text = text or " ".join(self.texts("document", most=255)) or self.text("package")
        return DocumentAccess(
            who=self.person.name,
            action=f"/{self.path.split('/')[1]}",
            criteria=criteria,
            text=text,
        )

    def log_access(
        self, *packages: Package, delivery_ids: Sequence[UUID] = (), text: str = ""
    ) -> Future[None]:
        """Write an access log entry for each document that the response shows, or else one."""
        entry = self.describe_access(text=text)
        return self.write_access(replace(entry, packages=packages, delivery_ids=delivery_ids))

    def log_list(self, package_ids: Iterable[UUID | None], *, text: str = "") -> Future[None]:
        """Write one access log entry for a list, whose rows have these packages."""
        return self.write_access(describe_list(self.describe_access(text=text), package_ids))

    def write_access(self, entry: DocumentAccess) -> Future[None]:
        """Write an entry while the page is rendered. The response waits until it is stored."""
        assert self.record is not None  # noqa: S101  the application sets it
        self.recorded = self.record(entry)
        return self.recorded

    # --- fields ---

    def text(self, name: str, *, most: int = 200) -> str:
        """Return a text field from the form or the query string, or "" if it is missing.

        Raises:
            AxisError: ``http.parameter``: the value is too long or has control characters, or the
                query string has several values, of which one would be ignored.
        """
        values = self.form.get(name) or self.query.get(name) or [""]
        if name not in self.form and len(set(values)) > 1:
            raise AxisError("http.parameter", name=name, reason="≤ 1")
        return validate_field_value(name, values[-1], most).strip()

    def texts(self, name: str, *, most: int = 200) -> list[str]:
        """Return the distinct values of a field that can be repeated, without empty ones.

        Raises:
            AxisError: ``http.parameter``: a value is too long or has control characters.
        """
        values = self.form.get(name) or self.query.get(name) or ()
        texts = (validate_field_value(name, value, most).strip() for value in values)
        return list(dict.fromkeys(filter(None, texts)))

    def get_password(self, name: str) -> str:
        """Return a password field exactly as typed, including whitespace.

        Raises:
            AxisError: ``http.parameter``: as :meth:`text`.
        """
        return validate_field_value(name, (self.form.get(name) or [""])[-1], 256)

    def get_date(self, name: str) -> date | None:
        """Return a date field, or None if it is empty.

        Raises:
            AxisError: ``http.parameter``: it is not a date.
        """
        text = self.text(name, most=40)
        if not text:
            return None
        try:
            found = parse_typed_date(text)
        except ValueError as error:
            raise AxisError("http.parameter", name=name, reason="dd/mm/yyyy") from error
        return _check_year(name, found)

    def get_days(
        self, first: str, last: str, *, is_ahead: bool = False
    ) -> tuple[date | None, date | None]:
        """Return the days in the two fields of a period; see :func:`parse_days`.

        Raises:
            AxisError: ``http.parameter`` or ``selection.year``.
        """
        since, until = self.text(first, most=40), self.text(last, most=40)
        try:
            days = parse_days(since, until, self.now, is_ahead=is_ahead)
        except AxisError as error:
            if error.code != "selection.time":
                raise
            name = first if error.facts["text"] == since else last
            raise AxisError("http.parameter", name=name, reason="dd/mm/yyyy") from error
        return _check_year(first, days[0]), _check_year(last, days[1])

    def get_choice(self, name: str, known: Sequence[str]) -> str:
        """Return a field that must be empty or one of the allowed values.

        Raises:
            AxisError: ``http.parameter``: it is another value.
        """
        text = self.text(name, most=64)
        if text and text not in known:
            raise AxisError("http.parameter", name=name, reason=", ".join(known))
        return text

    def get_integer(self, name: str, default: int, *, most: int) -> int:
        """Return an integer field that must be between 0 and a given maximum.

        Raises:
            AxisError: ``http.parameter``: it is invalid.
        """
        text = self.text(name, most=20)
        if not text:
            return default
        if not re.fullmatch(r"[0-9]{1,9}", text, re.ASCII) or int(text) > most:
            raise AxisError("http.parameter", name=name, reason=f"0 … {most}")
        return int(text)

    def get_uuids(self, name: str, *, most: int) -> tuple[UUID, ...]:
        """Return the distinct UUIDs in a multi-valued field.

        Raises:
            AxisError: ``http.parameter``: a value is not a UUID, or there are too many.
        """
        values = self.form.get(name) or self.query.get(name) or []
        if len(values) > most:
            raise AxisError("http.parameter", name=name, reason=f"≤ {most}")
        return tuple(dict.fromkeys(parse_uuid_parameter(name, value) for value in values))

    def get_path_uuid(self, name: str) -> UUID:
        """Return a UUID parameter from the URL path.

        Raises:
            AxisError: ``http.parameter``: it is invalid.
        """
        return parse_uuid_parameter(name, self.names[name])

    @property
    def root(self) -> str:
        """The console's base URL path as seen by the browser."""
        return f"{self.installation.settings.gateway.prefix}/console"

    def build_cookie(
        self,
        name: str,
        value: str,
        *,
        strict: bool = False,
        lives_s: int | None = None,
        is_for_scripts: bool = False,
    ) -> tuple[str, str]:
        """Return a ``Set-Cookie`` header.

        If ``lives_s`` is 0, the header deletes the cookie.
        """
        words = [f"{name}={value}", f"Path={self.root}"]
        words += [f"SameSite={'Strict' if strict else 'Lax'}"]
        if not is_for_scripts:
            words.append("HttpOnly")
        if self.secure:
            words.append("Secure")
        if lives_s is not None:
            words.append(f"Max-Age={lives_s}")
        return "set-cookie", "; ".join(words)

    def link(self, path: str, /, **changes: str | int | Sequence[str] | None) -> str:
        """Build the URL of a console page from a path and query parameters.

        Empty parameters are omitted.
        """
        fields = {name: value for name, value in changes.items() if value not in (None, "", [])}
        query = urlencode(fields, doseq=True)
        return f"{self.root}{quote(path)}" + (f"?{query}" if query else "")

    def here(self, **changes: str | int | Sequence[str] | None) -> str:
        """Return the current page's URL with some query parameters changed."""
        current = {n: list(filter(None, values)) for n, values in self.query.items() if n != "lang"}
        return self.link(self.path, **(current | changes))


def parse_cookies(scope: Scope) -> dict[str, str]:
    """Parse a request's cookies, ignoring malformed ones."""
    found: dict[str, str] = {}
    for name, value in scope["headers"]:
        if name == b"cookie":
            jar: SimpleCookie = SimpleCookie()
            try:
                jar.load(value.decode("latin-1"))
            except CookieError:
                continue
            found |= {key: morsel.value for key, morsel in jar.items()}
    return found


def _check_year(name: str, day: date | None) -> date | None:
    """Return the day in a field, or raise ``http.parameter`` if its year is implausible."""
    if day and not 1990 <= day.year <= 2200:
        raise AxisError("http.parameter", name=name, reason="dd/mm/yyyy")
    return day
