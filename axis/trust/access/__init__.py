"""Authenticate calling systems by token, shared secret or certificate, and check their scopes.

The tables are in :mod:`axis.store.access`. A credential belongs to a system, never to an office.
The directory records the offices for which a system sends and receives.
"""

from __future__ import annotations

from axis.trust.access.credentials import CredentialSnapshot
from axis.trust.access.values import AccessScope, AuthenticatedCaller, AuthenticationMethod

__all__ = ["AccessScope", "AuthenticatedCaller", "AuthenticationMethod", "CredentialSnapshot"]
