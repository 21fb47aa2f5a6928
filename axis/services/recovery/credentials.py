"""Report the access that has been ended again after a restore, and the access that is valid."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText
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
#: Kind → its English and Vietnamese label, and the command that ends it. A kind without a command
#: is listed only after it has ended, because another kind covers it.
KIND_TEXTS: Final = {
    "role": ("roles", "quyền quản trị", "axis admin remove"),
    "departure": ("people who left", "người đã thôi nhiệm vụ", ""),
    "account": ("console accounts", "tài khoản", "axis console account remove"),
    "password": ("passwords", "mật khẩu", "axis console account reset"),
    "openid": ("OpenID sign-ins", "quyền đăng nhập bằng OpenID", ""),
    "request": ("requests", "yêu cầu phê duyệt", ""),
    "token": ("tokens", "mã truy cập", "axis system token revoke"),
    "secret": ("shared secrets", "khóa bí mật dùng chung", "axis system secret revoke"),
    "client-certificate": (
        "client certificates",
        "chứng thư số kết nối",
        "axis system certificate release",
    ),
    "certificate": ("certificates", "chứng thư số", "axis cert revoke"),
    "signing-right": ("rights to sign for an office", "quyền ký của cơ quan", ""),
    "signature-policy": ("signature exceptions", "ngoại lệ về chữ ký", "axis policy signing"),
    "enrollment": ("enrollment codes", "mã đăng ký kết nối", "axis enrollment reject"),
    "system": ("systems and links", "hệ thống và liên kết", "axis system set --state suspended"),
    "webhook": ("webhooks", "webhook", "axis system webhook remove"),
    "dossiers": ("dossier grants", "quyền đồng bộ hồ sơ", "axis system dossiers revoke"),
    "anchor": ("trust anchors", "chứng thư số gốc", "rm"),
    "record": ("records of revocations", "bản ghi thu hồi", ""),
}
_VIETNAMESE_STATES: Final = {
    "revoked": "đã thu hồi",
    "appointed": "mới được cấp",
    "damaged": "bị hỏng",
    "valid": "còn hiệu lực",
}
_TEXTS: Final = {
    "revoked": BilingualText(
        en="Revoked again, {label} ({count}): {names}.",
        vi="Đã thu hồi lại, {label} ({count}): {names}.",
    ),
    "appointed": BilingualText(
        en="No administrator was left on the server, so root has received that role. In the shell "
        "of `sudo su -`, appoint the present administrators with `axis admin add`.",
        vi="Máy chủ không còn quản trị viên nào nên root đã được cấp quyền này. Hãy chạy `sudo su "
        "-` rồi cấp quyền cho các quản trị viên hiện tại bằng `axis admin add`.",
    ),
    "damaged": BilingualText(
        en="These records of revocations are damaged ({count}): {names}.",
        vi="Các bản ghi thu hồi sau bị hỏng ({count}): {names}.",
    ),
    "unknown": BilingualText(
        en="Access that was ended without a surviving record is valid again (last record: {time}). "
        "Check the full list with `axis recovery status --credentials` before you resume.",
        vi="Quyền truy cập đã thu hồi mà không còn bản ghi sẽ có hiệu lực trở lại (bản ghi cuối: "
        "{time}). Trước khi cho trục hoạt động lại, hãy rà soát danh sách đầy đủ bằng "
        "`axis recovery status --credentials`.",
    ),
    "valid": BilingualText(
        en="Valid {label} ({count}): {names}. To end one, use `{command}`.",
        vi="Còn hiệu lực, {label} ({count}): {names}. Thu hồi bằng `{command}`.",
    ),
}


class ReviewedCredential(NamedTuple):
    """One row of the review after a restore."""

    state: str  #: revoked, appointed, damaged or valid
    kind: str
    name: str
    command: str = ""  #: the command that ends it

    def describe(self, lang: Lang) -> tuple[str, str, str, str]:
        """Return the row with labels for its state and its kind."""
        state = _VIETNAMESE_STATES[self.state] if lang == "vi" else self.state
        return state, KIND_TEXTS[self.kind][lang == "vi"], self.name, self.command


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
            if KIND_TEXTS[name][2]
        }
    valid["anchor"] = set(map(str, settings.path(settings.trust.anchors).glob("[!.]*")))
    for kind, names in valid.items():
        rows += [ReviewedCredential("valid", kind, n, KIND_TEXTS[kind][2]) for n in sorted(names)]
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
        en, vi, command = KIND_TEXTS.get(kind, ("", "", ""))
        shown = ", ".join(sorted(names)[:_NAMES_SHOWN]) + (
            ", …" if len(names) > _NAMES_SHOWN else ""
        )
        facts = {"label": vi if lang == "vi" else en, "count": len(names), "names": shown}
        lines.append(_TEXTS[state].in_language(lang).format(**facts, command=command, time=time))
    return lines
