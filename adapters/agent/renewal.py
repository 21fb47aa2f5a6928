"""Renews the agent's token and certificate in time; the axis decides when."""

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
    """Ask the axis for a new token and certificate; return whether one of them was replaced.

    An office whose token was not made by enrolling keeps what it has.

    Raises:
        ProblemError: the axis refused it.
        UnreachableError: the axis does not answer.
    """
    file = home / settings.token_file
    next_file = file.with_name(f"{file.name}.next")
    # 1. Keep the next token on the disk, before the axis hears of it.
    following = own_token(next_file)
    try:
        standing = _ask(settings, home, signer, read_text(home, settings.token_file), following)
    except ProblemError as error:
        if error.code == "enrollment.unknown":
            return False
        if error.code != "access.expired":
            raise
        # The present one has ended: perhaps it was replaced, and a crash hid the answer.
        standing = _ask(settings, home, signer, following, following)
    # 2. From here the next token counts. After a crash the same call gives the same answer.
    is_renewed = standing.state == "renewed"
    if is_renewed:
        replace_private(file, following.encode())
        remove(next_file)
        log.info("the token was renewed")
    received = read_one(standing.certificate.encode(), source=settings.url)
    present = signer.certificate
    if received.spki_sha256 != present.spki_sha256 or received.not_after <= present.not_after:
        return is_renewed
    keep(home / settings.certificate, standing.certificate.encode())
    log.info("the certificate was renewed", extra={"until": received.not_after.isoformat()})
    return True


def _ask(
    settings: AgentSettings, home: Path, signer: Signer, token: str, following: str
) -> Standing:
    ca = read_text(home, settings.ca) if settings.ca else ""
    asking = asking_with_certificate(token, signer, following)
    return ask(settings.url, asking, ca=ca, lang=settings.lang)
