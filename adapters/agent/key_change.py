"""Move an enrolled office to a key on a USB token, and back to its previous key.

The axis accepts documents only from a registered certificate, and renews the access token only
for the key that enrolled. Another key therefore needs a new bundle and the operator's approval.
Its credentials get files of their own, so that one write of the settings switches to them.
"""

from __future__ import annotations

import hashlib
import json
import time
from pathlib import Path
from typing import Any, Final

import msgspec

from adapters.agent.context import AgentContext
from adapters.agent.enrollment import (
    build_request_with_certificate,
    load_or_create_token,
    send_enrollment_request,
)
from adapters.agent.folders import write_file_atomically
from adapters.agent.pending_enrollment import ChosenTokenKey, find_chosen_token, parse_bundle
from adapters.agent.services import AgentServices
from adapters.agent.settings import (
    AgentSettings,
    find_token_login,
    open_token_signer,
    read_configured_file,
)
from adapters.agent.trust_refresh import refresh_own_trust
from adapters.client.errors import ProblemError
from adapters.web.uploads import UploadedFile
from axis.errors import AxisError
from axis.structs import prepare_struct_type
from axis.trust.sign import Signer

_KEY_SETTINGS: Final = ("certificate", "pkcs11", "token_file")


def get_previous_key_file(agent: AgentContext) -> Path:
    """Return the file that holds the previous key's settings, if there was a change."""
    return agent.places.state / "previous-key.json"


def switch_to_token(
    agent: AgentServices, choice: ChosenTokenKey, bundle: UploadedFile | None
) -> None:
    """Sign with a discovered token from now on. After an error, the current key stays in use.

    Raises:
        AxisError: ``agent.token-other-key``: it is not the enrolled key, and there is no bundle.
        AxisError: ``agent.token-waits``: call again after the operator's approval.
        AxisError: the token, the PIN or the bundle cannot be used.
    """
    token, certificate = find_chosen_token(choice)
    is_same_key = certificate.spki_sha256 == agent.certificate.spki_sha256
    if not is_same_key and bundle is None:
        raise AxisError("agent.token-other-key", office=agent.settings.office)
    find_token_login(token, certificate).log_in(choice.pin, now_s=time.monotonic())
    changes: dict[str, Any] = {"pkcs11": token}
    if not is_same_key and bundle is not None:
        changes |= _enroll_key(
            agent, open_token_signer(token, certificate, agent.places.home), bundle
        )
    _change_key(agent, changes)


def _change_key(agent: AgentServices, changes: dict[str, Any]) -> None:
    current = {name: getattr(agent.settings, name) for name in _KEY_SETTINGS}
    if current | changes != current:
        write_file_atomically(get_previous_key_file(agent), msgspec.json.encode(current))
        agent.change_settings(**changes)


def return_to_previous_key(agent: AgentServices) -> None:
    """Undo the latest change of the key, if there was one. This can be undone in turn.

    Raises:
        AxisError: ``agent.previous-key-ended``: the axis no longer accepts its access token.
        AxisError: the axis refuses its certificate, for example as revoked.
        UnreachableError: the axis cannot be asked.
    """
    if not (path := get_previous_key_file(agent)).exists():
        return
    previous = AgentContext(agent.places.home)
    values = msgspec.to_builtins(previous.settings) | json.loads(path.read_bytes())
    previous.settings = msgspec.convert(values, prepare_struct_type(AgentSettings))
    if previous.settings.token_file != agent.settings.token_file:
        system = _fetch_system_id(previous)  # the office may have moved to another system since
        if system is None or _fetch_system_id(agent) not in (None, system):
            raise AxisError("agent.previous-key-ended")
        if refusal := refresh_own_trust(previous.settings, previous.places):
            raise refusal
    agent.lock_token()
    _change_key(agent, {name: getattr(previous.settings, name) for name in _KEY_SETTINGS})


def _fetch_system_id(agent: AgentContext) -> str | None:
    try:
        with agent.open_spool() as spool, agent.create_client(spool, patience_s=0) as client:
            return client.me().system_id
    except ProblemError as error:
        if error.code.startswith("access."):
            return None
        raise


def _enroll_key(agent: AgentContext, signer: Signer, file: UploadedFile) -> dict[str, str]:
    bundle, settings, home = parse_bundle(file), agent.settings, agent.places.home
    if bundle.office != settings.office:
        raise AxisError("agent.token-other-key", office=settings.office)
    name = f"keys/usb-{hashlib.sha256(bundle.code.encode()).hexdigest()[:12]}"
    response = send_enrollment_request(
        settings.url,
        build_request_with_certificate(
            bundle.code, signer, load_or_create_token(home / f"{name}.token")
        ),
        ca=read_configured_file(home, settings.ca) if settings.ca else "",
        lang=settings.lang,
        patience_s=0,
        proxy=settings.proxy,
    )
    if not response.certificate:
        raise AxisError("agent.token-waits", fingerprint=response.fingerprint)
    write_file_atomically(home / f"{name}.pem", response.certificate.encode())
    return {"certificate": f"{name}.pem", "token_file": f"{name}.token"}
