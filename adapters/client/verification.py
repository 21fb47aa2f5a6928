"""Verify a fetched package, and ask for the axis's trust statement if its signature is weak."""

from __future__ import annotations

import secrets
from copy import copy
from datetime import UTC, datetime
from typing import Final

from adapters.client.exchange import ClientRequest, RequestFlow
from adapters.client.log_key import LogKey
from adapters.client.state import ClientStateStore
from adapters.client.trust import Trust
from adapters.client.values import Delivery
from axis.envelope.values import Envelope
from axis.errors import AxisError, FaultCategory
from axis.trust.statement import SignedStatement, TrustStatement, verify_statement
from axis.trust.values import VerifiedSignature
from axis.trust.weaknesses import describe_weakness

#: The catalogue's hints for these errors are addressed to the sender or to the axis's operator.
_SIGNATURE_ERRORS: Final = ("signature.", "certificate.", "type.unsigned")
#: An error's ``problem`` if the settings exclude a weakness that the axis has confirmed.
WEAK_REFUSED_PROBLEM: Final = "client.weak-refused"


def fetch_trust_statement(
    key: LogKey, office: str = "", **about: str
) -> RequestFlow[TrustStatement | None]:
    """Fetch and verify a trust statement. Return None if the axis is too old to provide one.

    Raises:
        AxisError: ``certificate.statement-invalid``: the statement is not authentic.
    """
    nonce = secrets.token_hex(16)
    query = {"nonce": nonce, "office": office, **about}
    response = yield ClientRequest(
        method="GET", path="/v1/trust", query=query, expected=frozenset({404})
    )
    if response.status == 404:
        return None
    signed = response.read(SignedStatement)
    statement = verify_statement(signed, key.undated, nonce=nonce, office=office)
    key.follow(signed.note)
    return statement


def open_delivered_package(
    body: bytes, delivery: Delivery, trust: Trust, key: LogKey | None, memory: ClientStateStore
) -> RequestFlow[tuple[Envelope, VerifiedSignature]]:
    """Verify the package of a delivery, whose digest the caller has checked.

    The mailbox's ``weak`` field is not signed, so it can only lower the trust in a package. To
    accept a package that fails verification, the axis must confirm its weakness in a statement.

    Raises:
        AxisError: see :meth:`Trust.open`.
    """
    at = min(delivery.routed_at or datetime.now(UTC), datetime.now(UTC))
    try:
        envelope, signature = trust.open(body, at=at)
        return envelope, trust.apply_weakness(envelope, signature, delivery.weak)
    except AxisError as error:
        failure = copy(error)  # its traceback would form a cycle that keeps the package in memory
    refused = None
    if key is not None and (trust.tolerates(delivery.weak) or trust.refuses(delivery.weak)):
        key.follow(memory.checkpoint(key.name))
        statement = yield from fetch_trust_statement(key, delivery=str(delivery.delivery_id))
        accepted = statement.package if statement else None
        if accepted is not None and accepted.sha256 == delivery.sha256:
            try:
                if opened := trust.open_accepted(body, accepted.weak, at=at):
                    return opened
            except AxisError as error:
                failure = error
            refused = trust.find_refused_weakness(body, accepted.weak)
    if failure.fault is FaultCategory.INPUT and failure.code.startswith(_SIGNATURE_ERRORS):
        _address_to_recipient(failure, refused)
    raise failure


def _address_to_recipient(error: AxisError, refused: str | None) -> None:
    """Give an error a message and a next step for the receiving office, and keep its code."""
    error.facts.update(error.describe_cause(), problem="client.unverified")
    if refused:
        error.facts.update(
            problem=WEAK_REFUSED_PROBLEM,
            weak=str(refused),
            cause_en=describe_weakness(refused, "en"),
            cause_vi=describe_weakness(refused, "vi"),
        )
