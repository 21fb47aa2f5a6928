"""The states that a VXP server is assumed to write in its lists, in lower case."""

from __future__ import annotations

from typing import Final

#: ``status`` in the received list, for a package that has been confirmed.
CONFIRMED_WORDS: Final = frozenset({"done", "fail"})
#: ``receiveStatus`` and ``sendStatus`` in the sent list.
RECEIVED_WORDS: Final = frozenset({"done", "success", "received"})
FAILED_WORDS: Final = frozenset({"fail", "failed", "error"})
#: The state of a copy that no system has confirmed.
WAITING_WORD: Final = "initial"
