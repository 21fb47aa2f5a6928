"""Authenticate calling systems by token, shared secret or certificate, and check their scopes.

The tables are in :mod:`axis.store.access`. A credential belongs to a system, never to an office.
The directory records the offices for which a system sends and receives.
"""

from __future__ import annotations

from axis.trust.access.credentials import Credentials
from axis.trust.access.values import Caller, Proof, Scope

__all__ = ["Caller", "Credentials", "Proof", "Scope"]
