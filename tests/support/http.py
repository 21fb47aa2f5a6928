"""What clients of plain HTTP give as ``verify``: the default reads 150 authorities each time."""

from __future__ import annotations

import ssl
from typing import Final

#: Trusts nobody.
PLAIN: Final = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
