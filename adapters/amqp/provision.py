"""Plan and apply the changes that create or repair a system's RabbitMQ account.

The plan compares the current state with the desired state. Applying it again therefore changes
nothing, and permissions that were widened by hand are shown and reset.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from typing import Any, Final, Literal
from urllib.parse import quote

from adapters.amqp.management import Management
from adapters.amqp.names import (
    EVENTS,
    IN_EXCHANGE,
    PARKED,
    REQUESTS,
    SUBMIT,
    deliveries_queue,
    request_key,
)
from adapters.amqp.schemas import REQUEST_TYPES
from adapters.amqp.topology import SUBMISSIONS_BYTES
from axis.delivery.lanes import Lane

PASSWORD_BYTES: Final = 24

NOTHING: Final = "^$"


@dataclass(frozen=True, slots=True, kw_only=True)
class Grant:
    """A set of RabbitMQ permissions, as regular expressions over resource names."""

    configure: str
    write: str
    read: str


def _one_of(*names: str) -> str:
    return f"^({'|'.join(re.escape(name) for name in names)})$"


#: A system's user may publish to one exchange and consume three queues; it may configure nothing.
#: Responses use RabbitMQ's direct reply-to, which needs no permission.
SYSTEM: Final = Grant(
    configure=NOTHING,
    write=_one_of(IN_EXCHANGE),
    read=_one_of(*(deliveries_queue(lane) for lane in Lane), EVENTS),
)
#: The routing keys with which a system's user may publish.
SYSTEM_TOPICS: Final = {
    "exchange": IN_EXCHANGE,
    "write": _one_of(SUBMIT, *(request_key(name) for name in REQUEST_TYPES)),
    "read": NOTHING,
}
AXIS: Final = Grant(configure=".*", write=".*", read=".*")

#: Limits, so that one system cannot exhaust the broker's file handles or memory.
USER_LIMITS: Final[Mapping[str, int]] = {"max-connections": 16, "max-channels": 64}
VHOST_LIMITS: Final[Mapping[str, int]] = {"max-connections": 48, "max-queues": 16}


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """The current state and the planned change of one resource of a RabbitMQ account."""

    what: str
    action: Literal["create", "change", "remove", "keep"]
    was: str = ""
    will: str = ""
    method: str = ""
    path: str = ""
    body: object = field(default=None, repr=False)  #: may hold a password


@dataclass(frozen=True, slots=True, kw_only=True)
class Account:
    """The desired state of a system's RabbitMQ account."""

    name: str  #: name of the user and of its virtual host
    axis_user: str  #: the axis's own user, which serves the virtual host
    password: str | None = field(default=None, repr=False)  #: a new one; None keeps the present one
    external: bool = False  #: no password: the user authenticates with a certificate of this name


def new_password() -> str:
    """Return a new password of 192 random bits."""
    return secrets.token_urlsafe(PASSWORD_BYTES)


def has_user(management: Management, name: str) -> bool:
    """Return whether RabbitMQ has a user of this name.

    Raises:
        AxisError: ``amqp.management``: the API does not answer.
    """
    return management.get(f"/users/{_q(name)}") is not None


def plan_account(management: Management, account: Account) -> Sequence[Step]:
    """Return the steps that bring an account to the desired state, including no-op steps.

    Raises:
        AxisError: ``amqp.management``: the API does not answer.
    """
    return list(_steps(management, account))


def plan_removal(management: Management, name: str) -> Sequence[Step]:
    """Return the steps that delete an account, with the messages in its queues.

    Raises:
        AxisError: ``amqp.management``: the API does not answer.
    """
    return [
        _removal(what, path, name)
        if management.get(path) is not None
        else Step(what=what, action="keep", method="DELETE", path=path)
        for what, path in (("user", f"/users/{_q(name)}"), ("virtual host", f"/vhosts/{_q(name)}"))
    ]


def apply_steps(management: Management, steps: Sequence[Step]) -> None:
    """Apply the provisioning steps in order.

    After an interruption, a new plan completes the remaining changes.

    Raises:
        AxisError: ``amqp.management``: RabbitMQ refused a step.
    """
    for step in steps:
        if step.action == "keep":
            continue
        if step.method == "DELETE":
            management.delete(step.path)
        else:
            management.put(step.path, step.body)


def _steps(management: Management, account: Account) -> Iterator[Step]:
    name, key = account.name, _q(account.name)
    vhost = management.get(f"/vhosts/{key}")
    # The virtual host first: permissions belong to it. No user can enter it yet.
    yield _step("virtual host", f"/vhosts/{key}", None if vhost is None else name, name, {})
    yield from _user(management, account)
    rows = management.get(f"/vhosts/{key}/permissions") or []
    permissions = {row["user"]: _shown(row) for row in rows}
    for user, grant in ((account.axis_user, AXIS), (name, SYSTEM)):
        yield _step(
            f"permissions of {user}",
            f"/permissions/{key}/{_q(user)}",
            permissions.get(user),
            _shown(asdict(grant)),
            asdict(grant),
        )
    topics = {
        row["exchange"]: row
        for row in (management.get(f"/topic-permissions/{key}/{key}") or [])
        if isinstance(row, Mapping)
    }
    topic = topics.get(IN_EXCHANGE)
    enters = topic is None and management.user not in {account.axis_user, *permissions}
    if topic is None:
        yield from _exchange(key, management.user if enters and vhost is not None else None)
    yield _step(
        f"routing keys of {name}",
        f"/topic-permissions/{key}/{key}",
        "{exchange}: write {write} read {read}".format_map(topic) if topic else None,
        "{exchange}: write {write} read {read}".format_map(SYSTEM_TOPICS),
        SYSTEM_TOPICS,
    )
    yield from _foreign(management, account, permissions, entered=vhost is None or enters)
    yield from _limits(management, name)
    yield _bytes_of_queues(management, name)


def _exchange(key: str, visitor: str | None) -> Iterator[Step]:
    """Yield the steps that declare the exchange needed for topic permissions.

    RabbitMQ 4.3 refuses topic permissions on an exchange that does not exist.

    Args:
        key: the virtual host, quoted.
        visitor: the administrator, if it needs temporary access for this; removed again later.
    """
    if visitor is not None:
        path = f"/permissions/{key}/{_q(visitor)}"
        yield _step(f"permissions of {visitor}", path, None, "for the next step", asdict(AXIS))
    path, body = f"/exchanges/{key}/{IN_EXCHANGE}", {"type": "topic", "durable": True}
    yield _step(f"exchange {IN_EXCHANGE}", path, None, "topic", body)


def _user(management: Management, account: Account) -> Iterator[Step]:
    path = f"/users/{_q(account.name)}"
    user = management.get(path)
    by = "certificate" if account.external else "password"
    was = None
    if user is not None:
        tags = user.get("tags") or []
        tags = ",".join(tags) if isinstance(tags, list) else tags
        was = f"by {'password' if user.get('password_hash') else 'certificate'}"
        was += f", administers: {tags}" if tags else ""
    body: dict[str, Any] = {"tags": ""}
    if account.external:
        body["password_hash"] = ""  # an empty hash matches no password
    elif account.password is not None:
        body["password"] = account.password
    elif user is not None:
        hashing = str(user.get("hashing_algorithm") or "rabbit_password_hashing_sha256")
        body |= {"password_hash": user["password_hash"], "hashing_algorithm": hashing}
    step = _step("user", path, was, f"by {by}", body)
    if account.password is not None and step.action == "keep":
        step = replace(step, action="change", will=f"by {by}, a new one")
    yield step


def _foreign(
    management: Management, account: Account, permissions: Mapping[str, str], *, entered: bool
) -> Iterator[Step]:
    """Yield steps that revoke other users' access to a vhost and its user's access elsewhere."""
    key, own_users = _q(account.name), {account.name, account.axis_user}
    others = set(permissions) - own_users
    if entered and management.user not in own_users:
        others.add(management.user)  # RabbitMQ also gives access to the creator
    for user in sorted(others):
        was = permissions.get(user) or "who made the virtual host"
        yield _removal(f"permissions of {user}", f"/permissions/{key}/{_q(user)}", was)
    for row in management.get(f"/users/{key}/permissions") or []:
        if row["vhost"] != account.name:
            path = f"/permissions/{_q(row['vhost'])}/{key}"
            yield _removal(f"permissions in {row['vhost']}", path, _shown(row))


def _limits(management: Management, name: str) -> Iterator[Step]:
    key = _q(name)
    for kind, limits in (("user", USER_LIMITS), ("vhost", VHOST_LIMITS)):
        rows = management.get(f"/{kind}-limits/{key}") or []
        now = rows[0]["value"] if rows else {}
        for limit, value in limits.items():
            was = str(now[limit]) if limit in now else None
            path = f"/{kind}-limits/{key}/{limit}"
            yield _step(f"limit {kind} {limit}", path, was, str(value), {"value": value})


def _bytes_of_queues(management: Management, name: str) -> Step:
    """Plan a policy that limits the size in bytes of queues that have only a length limit.

    A policy also applies to existing queues, whose arguments cannot change.
    """
    path, rules = f"/policies/{_q(name)}/axis-bytes", {"max-length-bytes": SUBMISSIONS_BYTES}
    pattern = _one_of(REQUESTS, PARKED)
    policy = management.get(path)
    was = f"{policy['pattern']} {policy['definition']}" if policy is not None else None
    body = {"pattern": pattern, "definition": rules, "apply-to": "queues"}
    return _step("bytes of queues", path, was, f"{pattern} {rules}", body)


def _step(what: str, path: str, was: str | None, will: str, body: object) -> Step:
    action: Literal["create", "change", "keep"] = "create"
    if was is not None:
        action = "keep" if was == will else "change"
    return Step(
        what=what, action=action, was=was or "", will=will, method="PUT", path=path, body=body
    )


def _removal(what: str, path: str, was: str) -> Step:
    return Step(what=what, action="remove", was=was, method="DELETE", path=path)


def _shown(row: Mapping[str, Any]) -> str:
    return f"configure {row['configure']} write {row['write']} read {row['read']}"


def _q(name: str) -> str:
    return quote(name, safe="")
