"""The synchronous and asynchronous Python client library for the HTTP API.

The library verifies a package before it returns it. It checks the digest, the signature against the
office's own trust settings, and that the sender signed this address. Receipts are checked against
the log's key and the last checkpoint seen. :class:`Client` and :class:`AsyncClient` have the same
methods. Their logic is in :mod:`.flows`, which does no I/O.
"""

from __future__ import annotations

from adapters.client.asynchronous import AsyncClient
from adapters.client.documents import Document
from adapters.client.errors import LedgerGapError, ProblemError, UnreachableError
from adapters.client.synchronous import Client
from adapters.client.trust import Trust
from adapters.client.values import Delivery, Receipt, Received, Submission
from axis.trust.sign import Signer

__all__ = [
    "AsyncClient",
    "Client",
    "Delivery",
    "Document",
    "LedgerGapError",
    "ProblemError",
    "Receipt",
    "Received",
    "Signer",
    "Submission",
    "Trust",
    "UnreachableError",
]
