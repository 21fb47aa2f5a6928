"""Renew the agent's token and certificate when the axis decides that they are due."""

from __future__ import annotations

import logging
from pathlib import Path

from adapters.agent.enrollment import (
    EnrollmentResponse,
    build_request_with_certificate,
    load_or_create_token,
    send_enrollment_request,
)
from adapters.agent.folders import remove_path, write_file_atomically
from adapters.agent.settings import AgentSettings, read_configured_file
from adapters.client.errors import ProblemError
from axis.services.installation.key_files import replace_private_file
from axis.trust.certificates import parse_leaf_certificate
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
    next_token = load_or_create_token(next_file)
    try:
        status = _request_renewal(
            settings, home, signer, read_configured_file(home, settings.token_file), next_token
        )
    except ProblemError as error:
        if error.code == "enrollment.unknown":
            return False
        if error.code != "access.expired":
            raise
        # The current token has expired. It may have been replaced just before a crash.
        status = _request_renewal(settings, home, signer, next_token, next_token)
    # 2. The next token is now valid. After a crash the same request gets the same response.
    is_renewed = status.state == "renewed"
    if is_renewed:
        replace_private_file(file, next_token.encode())
        remove_path(next_file)
        log.info("renewed the access token")
    received = parse_leaf_certificate(status.certificate.encode(), source=settings.url)
    current = signer.certificate
    if received.spki_sha256 != current.spki_sha256 or received.not_after <= current.not_after:
        return is_renewed
    write_file_atomically(home / settings.certificate, status.certificate.encode())
    log.info("renewed the certificate", extra={"until": received.not_after.isoformat()})
    return True


def _request_renewal(
    settings: AgentSettings, home: Path, signer: Signer, token: str, next_token: str
) -> EnrollmentResponse:
    ca = read_configured_file(home, settings.ca) if settings.ca else ""
    payload = build_request_with_certificate(token, signer, next_token)
    return send_enrollment_request(
        settings.url, payload, ca=ca, lang=settings.lang, proxy=settings.proxy
    )
