"""Report the access that has been ended again after a restore, and the access that is valid."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize, untranslated
from axis.errors import Lang
from axis.services.ledger.gaps import list_gaps
from axis.services.recovery.revocations import (
    REAPPLY_ACTION,
    RECORD_FOLDER,
    get_entry_time,
    list_entries,
    read_entry,
)
from axis.settings import Settings
from axis.store.administrators import select_admin_actions
from axis.store.engine import open_read_connection
from axis.store.grants import GRANT_KINDS, format_key, select_grants

_NAMES_SHOWN: Final = 10
#: Kind → its label, and the command that ends it. A kind without a command is listed only after
#: it has ended, because another kind covers it.
_KINDS: Final = {
    "role": (localize("roles", context="credential"), "axis admin remove"),
    "departure": (localize("people who left"), ""),
    "account": (localize("console accounts"), "axis console account remove"),
    "password": (localize("passwords"), "axis console account reset"),
    "openid": (localize("OpenID sign-ins"), ""),
    "request": (localize("requests"), ""),
    "token": (localize("tokens"), "axis system token revoke"),
    "secret": (localize("shared secrets"), "axis system secret revoke"),
    "client-certificate": (
        localize("client certificates"),
        "axis system certificate release",
    ),
    "certificate": (localize("certificates"), "axis cert revoke"),
    "signing-right": (localize("rights to sign for an office"), ""),
    "signature-policy": (localize("signature exceptions"), "axis policy signing"),
    "enrollment": (localize("enrollment codes"), "axis enrollment reject"),
    "system": (localize("systems and links"), "axis system set --state suspended"),
    "webhook": (localize("webhooks"), "axis system webhook remove"),
    "dossiers": (localize("dossier grants"), "axis system dossiers revoke"),
    "anchor": (localize("trust anchors"), "rm"),
    "record": (localize("records of revocations"), ""),
}
#: Kept for programs written against 1.2.0.
KIND_TEXTS: Final = {kind: (text.en, text.vi, command) for kind, (text, command) in _KINDS.items()}
_STATES: Final = {
    "revoked": localize("revoked"),
    "appointed": localize("appointed"),
    "damaged": localize("damaged"),
    "valid": localize("valid", context="credential"),
}
_TEXTS: Final = {
    "revoked": localize("Revoked again, {label} ({count}): {names}."),
    "appointed": localize(
        "No administrator was left on the server, so root has received that role. In the shell of "
        "`sudo su -`, appoint the present administrators with `axis admin add`."
    ),
    "damaged": localize("These records of revocations are damaged ({count}): {names}."),
    "unknown": localize(
        "Access that was ended without a surviving record is valid again (last record: {time}). "
        "Check the full list with `axis recovery status --credentials` before you resume."
    ),
    "valid": localize("Valid {label} ({count}): {names}. To end one, use `{command}`."),
}


class ReviewedCredential(NamedTuple):
    """One row of the review after a restore."""

    state: str  #: revoked, appointed, damaged or valid
    kind: str
    name: str
    command: str = ""  #: the command that ends it

    def describe(self, lang: Lang) -> tuple[str, str, str, str]:
        """Return the row with labels for its state and its kind."""
        state = _STATES[self.state].in_language(lang)
        return state, _KINDS[self.kind][0].in_language(lang), self.name, self.command


def list_reapplied(engine: sa.Engine, *, with_closed: bool = False) -> list[ReviewedCredential]:
    """Return the revocations that were applied again since service last resumed, or all of them."""
    since = None if with_closed else max((gap.until for gap in list_gaps(engine)), default=None)
    with open_read_connection(engine) as connection:
        actions = select_admin_actions(connection, command=REAPPLY_ACTION, since=since, limit=None)
    return [
        ReviewedCredential(*((kind, "role") if kind == "appointed" else ("revoked", kind)), name)
        for action in actions
        for kind, names in action.arguments.items()
        for name in names
    ]


def review_credentials(
    engine: sa.Engine, settings: Settings, now: datetime, *, with_closed: bool = False
) -> list[ReviewedCredential]:
    """Return the repeated revocations, the damaged records and all valid access."""
    rows, folder = list_reapplied(engine, with_closed=with_closed), settings.path(RECORD_FOLDER)
    damaged = sorted(name for name in list_entries(folder) if not read_entry(folder / name))
    rows += [ReviewedCredential("damaged", "record", name) for name in damaged]
    with open_read_connection(engine) as connection:
        valid = {
            name: {
                " ".join(format_key(kind, key)[: kind.shown])
                for key, end in select_grants(connection, kind).items()
                if end is None or end > now
            }
            for name, kind in GRANT_KINDS.items()
            if _KINDS[name][1]
        }
    valid["anchor"] = set(map(str, settings.path(settings.trust.anchors).glob("[!.]*")))
    for kind, names in valid.items():
        rows += [ReviewedCredential("valid", kind, n, _KINDS[kind][1]) for n in sorted(names)]
    return rows


def summarize_credentials(
    rows: Sequence[ReviewedCredential], settings: Settings, lang: Lang
) -> list[str]:
    """Return one sentence for each state and kind, with its count and its first names."""
    groups: dict[tuple[str, str], set[str]] = {}
    for row in rows:
        if row.state == "valid":
            groups.setdefault(("unknown", ""), set())
        name = row.name[:-52] if row.kind.endswith("certificate") else row.name  # 12 digits suffice
        if (row.state, row.kind) == ("valid", "role"):  # one person's roles would hide the others
            name = name.rpartition(" ")[0]
        groups.setdefault((row.state, row.kind), set()).add(name)
    last = max(list_entries(settings.path(RECORD_FOLDER)), default=None)
    time = f"{get_entry_time(last).astimezone(VIETNAM_TIMEZONE):%Y-%m-%d %H:%M}" if last else "–"
    lines = []
    for (state, kind), names in groups.items():
        label, command = _KINDS.get(kind, (untranslated(""), ""))
        shown = ", ".join(sorted(names)[:_NAMES_SHOWN]) + (
            ", …" if len(names) > _NAMES_SHOWN else ""
        )
        facts = {"label": label.in_language(lang), "count": len(names), "names": shown}
        lines.append(_TEXTS[state].in_language(lang).format(**facts, command=command, time=time))
    return lines
