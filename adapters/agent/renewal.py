"""Renew the agent's token and certificate when the axis decides that they are due."""

from __future__ import annotations

import logging
from pathlib import Path

from adapters.agent.enrollment import Standing, ask, asking_with_certificate, own_token
from adapters.agent.folders import keep, remove
from adapters.agent.settings import AgentSettings, read_text
from adapters.client.errors import ProblemError
from axis.services.installation.key_files import replace_private
from axis.trust.certificates import read_one
from axis.trust.sign import Signer

log = logging.getLogger(__name__)


def renew_credentials(settings: AgentSettings, home: Path, signer: Signer) -> bool:
    """Request a new token and certificate, and return whether either was replaced.

    If the token was not created by enrollment, the office keeps its current credentials.

    Raises:
        ProblemError: the axis refused it.
        UnreachableError: the axis does not answer.
    """
    file = home / settings.token_file
    next_file = file.with_name(f"{file.name}.next")
    # 1. Save the next token to disk before sending it to the axis.
    next_token = own_token(next_file)
    try:
        status = _ask(settings, home, signer, read_text(home, settings.token_file), next_token)
    except ProblemError as error:
        if error.code == "enrollment.unknown":
            return False
        if error.code != "access.expired":
            raise
        # The current token has expired. It may have been replaced just before a crash.
        status = _ask(settings, home, signer, next_token, next_token)
    # 2. The next token is now valid. After a crash the same request gets the same response.
    is_renewed = status.state == "renewed"
    if is_renewed:
        replace_private(file, next_token.encode())
        remove(next_file)
        log.info("the token was renewed")
    received = read_one(status.certificate.encode(), source=settings.url)
    current = signer.certificate
    if received.spki_sha256 != current.spki_sha256 or received.not_after <= current.not_after:
        return is_renewed
    keep(home / settings.certificate, status.certificate.encode())
    log.info("the certificate was renewed", extra={"until": received.not_after.isoformat()})
    return True


def _ask(
    settings: AgentSettings, home: Path, signer: Signer, token: str, next_token: str
) -> Standing:
    ca = read_text(home, settings.ca) if settings.ca else ""
    payload = asking_with_certificate(token, signer, next_token)
    return ask(settings.url, payload, ca=ca, lang=settings.lang)
