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

from adapters.amqp.management import RabbitManagementClient
from adapters.amqp.names import (
    EVENTS_QUEUE,
    IN_EXCHANGE,
    PARKED_QUEUE,
    REQUESTS_QUEUE,
    SUBMIT_ROUTING_KEY,
    get_deliveries_queue,
    get_request_routing_key,
)
from adapters.amqp.schemas import REQUEST_TYPES
from adapters.amqp.topology import MAX_SUBMISSIONS_BYTES
from axis.delivery.transport.lanes import PriorityLane

PASSWORD_BYTES: Final = 24

MATCH_NOTHING: Final = "^$"


@dataclass(frozen=True, slots=True, kw_only=True)
class BrokerPermissions:
    """A user's RabbitMQ permissions, given as patterns that match resource names."""

    configure: str
    write: str
    read: str


def _build_names_pattern(*names: str) -> str:
    return f"^({'|'.join(re.escape(name) for name in names)})$"


#: A system's user may publish to one exchange and consume three queues; it may configure nothing.
#: Responses use RabbitMQ's direct reply-to, which needs no permission.
SYSTEM_PERMISSIONS: Final = BrokerPermissions(
    configure=MATCH_NOTHING,
    write=_build_names_pattern(IN_EXCHANGE),
    read=_build_names_pattern(*(get_deliveries_queue(lane) for lane in PriorityLane), EVENTS_QUEUE),
)
#: The routing keys with which a system's user may publish.
SYSTEM_TOPIC_PERMISSIONS: Final = {
    "exchange": IN_EXCHANGE,
    "write": _build_names_pattern(
        SUBMIT_ROUTING_KEY, *(get_request_routing_key(name) for name in REQUEST_TYPES)
    ),
    "read": MATCH_NOTHING,
}
AXIS_PERMISSIONS: Final = BrokerPermissions(configure=".*", write=".*", read=".*")

#: Limits, so that one system cannot exhaust the broker's file handles or memory.
USER_LIMITS: Final[Mapping[str, int]] = {"max-connections": 16, "max-channels": 64}
VHOST_LIMITS: Final[Mapping[str, int]] = {"max-connections": 48, "max-queues": 16}


@dataclass(frozen=True, slots=True, kw_only=True)
class ProvisioningStep:
    """A planned change to one RabbitMQ resource, with its current and desired state."""

    what: str
    action: Literal["create", "change", "remove", "keep"]
    was: str = ""
    will: str = ""
    method: str = ""
    path: str = ""
    body: object = field(default=None, repr=False)  #: may hold a password


@dataclass(frozen=True, slots=True, kw_only=True)
class BrokerAccountSpec:
    """The desired state of a system's RabbitMQ account."""

    name: str  #: name of the user and of its virtual host
    axis_user: str  #: the axis's own user, which serves the virtual host
    password: str | None = field(default=None, repr=False)  #: a new one; None keeps the present one
    external: bool = False  #: no password: the user authenticates with a certificate of this name


def generate_password() -> str:
    """Generate a random 192-bit password."""
    return secrets.token_urlsafe(PASSWORD_BYTES)


def has_user(management: RabbitManagementClient, name: str) -> bool:
    """Return whether a RabbitMQ user with the given name exists.

    Raises:
        AxisError: ``amqp.management``: the API does not answer.
    """
    return management.get(f"/users/{_quote_name(name)}") is not None


def plan_account(
    management: RabbitManagementClient, account: BrokerAccountSpec
) -> Sequence[ProvisioningStep]:
    """Return the steps that bring an account to the desired state, including no-op steps.

    Raises:
        AxisError: ``amqp.management``: the API does not answer.
    """
    return list(_plan_steps(management, account))


def plan_removal(management: RabbitManagementClient, name: str) -> Sequence[ProvisioningStep]:
    """Return the steps that delete an account and all its queued messages.

    Raises:
        AxisError: ``amqp.management``: the API does not answer.
    """
    return [
        _build_removal_step(what, path, name)
        if management.get(path) is not None
        else ProvisioningStep(what=what, action="keep", method="DELETE", path=path)
        for what, path in (
            ("user", f"/users/{_quote_name(name)}"),
            ("virtual host", f"/vhosts/{_quote_name(name)}"),
        )
    ]


def apply_steps(management: RabbitManagementClient, steps: Sequence[ProvisioningStep]) -> None:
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


def _plan_steps(
    management: RabbitManagementClient, account: BrokerAccountSpec
) -> Iterator[ProvisioningStep]:
    name, key = account.name, _quote_name(account.name)
    vhost = management.get(f"/vhosts/{key}")
    # The virtual host first: permissions belong to it. No user can enter it yet.
    yield _build_put_step(
        "virtual host", f"/vhosts/{key}", None if vhost is None else name, name, {}
    )
    yield from _plan_user(management, account)
    rows = management.get(f"/vhosts/{key}/permissions") or []
    permissions = {row["user"]: _format_permissions(row) for row in rows}
    for user, grant in ((account.axis_user, AXIS_PERMISSIONS), (name, SYSTEM_PERMISSIONS)):
        yield _build_put_step(
            f"permissions of {user}",
            f"/permissions/{key}/{_quote_name(user)}",
            permissions.get(user),
            _format_permissions(asdict(grant)),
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
        yield from _plan_exchange(key, management.user if enters and vhost is not None else None)
    yield _build_put_step(
        f"routing keys of {name}",
        f"/topic-permissions/{key}/{key}",
        "{exchange}: write {write} read {read}".format_map(topic) if topic else None,
        "{exchange}: write {write} read {read}".format_map(SYSTEM_TOPIC_PERMISSIONS),
        SYSTEM_TOPIC_PERMISSIONS,
    )
    yield from _plan_revocations(management, account, permissions, entered=vhost is None or enters)
    yield from _plan_limits(management, name)
    yield _plan_queue_size_policy(management, name)


def _plan_exchange(key: str, visitor: str | None) -> Iterator[ProvisioningStep]:
    """Yield the steps that declare the exchange needed for topic permissions.

    RabbitMQ 4.3 refuses topic permissions on an exchange that does not exist.

    Args:
        key: the virtual host, quoted.
        visitor: the administrator, if it needs temporary access for this; removed again later.
    """
    if visitor is not None:
        path = f"/permissions/{key}/{_quote_name(visitor)}"
        yield _build_put_step(
            f"permissions of {visitor}", path, None, "for the next step", asdict(AXIS_PERMISSIONS)
        )
    path, body = f"/exchanges/{key}/{IN_EXCHANGE}", {"type": "topic", "durable": True}
    yield _build_put_step(f"exchange {IN_EXCHANGE}", path, None, "topic", body)


def _plan_user(
    management: RabbitManagementClient, account: BrokerAccountSpec
) -> Iterator[ProvisioningStep]:
    path = f"/users/{_quote_name(account.name)}"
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
    step = _build_put_step("user", path, was, f"by {by}", body)
    if account.password is not None and step.action == "keep":
        step = replace(step, action="change", will=f"by {by}, a new one")
    yield step


def _plan_revocations(
    management: RabbitManagementClient,
    account: BrokerAccountSpec,
    permissions: Mapping[str, str],
    *,
    entered: bool,
) -> Iterator[ProvisioningStep]:
    """Yield the steps that revoke unwanted RabbitMQ permissions.

    Other users lose access to the account's virtual host. The account's user loses access to all
    other virtual hosts.
    """
    key, own_users = _quote_name(account.name), {account.name, account.axis_user}
    others = set(permissions) - own_users
    if entered and management.user not in own_users:
        others.add(management.user)  # RabbitMQ also gives access to the creator
    for user in sorted(others):
        was = permissions.get(user) or "who made the virtual host"
        yield _build_removal_step(
            f"permissions of {user}", f"/permissions/{key}/{_quote_name(user)}", was
        )
    for row in management.get(f"/users/{key}/permissions") or []:
        if row["vhost"] != account.name:
            path = f"/permissions/{_quote_name(row['vhost'])}/{key}"
            yield _build_removal_step(
                f"permissions in {row['vhost']}", path, _format_permissions(row)
            )


def _plan_limits(management: RabbitManagementClient, name: str) -> Iterator[ProvisioningStep]:
    key = _quote_name(name)
    for kind, limits in (("user", USER_LIMITS), ("vhost", VHOST_LIMITS)):
        rows = management.get(f"/{kind}-limits/{key}") or []
        now = rows[0]["value"] if rows else {}
        for limit, value in limits.items():
            was = str(now[limit]) if limit in now else None
            path = f"/{kind}-limits/{key}/{limit}"
            yield _build_put_step(f"limit {kind} {limit}", path, was, str(value), {"value": value})


def _plan_queue_size_policy(management: RabbitManagementClient, name: str) -> ProvisioningStep:
    """Plan a policy that adds a byte limit to queues that only limit their message count.

    A policy also applies to existing queues, whose arguments cannot change.
    """
    path, rules = (
        f"/policies/{_quote_name(name)}/axis-bytes",
        {"max-length-bytes": MAX_SUBMISSIONS_BYTES},
    )
    pattern = _build_names_pattern(REQUESTS_QUEUE, PARKED_QUEUE)
    policy = management.get(path)
    was = f"{policy['pattern']} {policy['definition']}" if policy is not None else None
    body = {"pattern": pattern, "definition": rules, "apply-to": "queues"}
    return _build_put_step("bytes of queues", path, was, f"{pattern} {rules}", body)


def _build_put_step(
    what: str, path: str, was: str | None, will: str, body: object
) -> ProvisioningStep:
    action: Literal["create", "change", "keep"] = "create"
    if was is not None:
        action = "keep" if was == will else "change"
    return ProvisioningStep(
        what=what, action=action, was=was or "", will=will, method="PUT", path=path, body=body
    )


def _build_removal_step(what: str, path: str, was: str) -> ProvisioningStep:
    return ProvisioningStep(what=what, action="remove", was=was, method="DELETE", path=path)


def _format_permissions(row: Mapping[str, Any]) -> str:
    return f"configure {row['configure']} write {row['write']} read {row['read']}"


def _quote_name(name: str) -> str:
    return quote(name, safe="")
