"""Run signxml in a child process with limits on CPU time and memory."""

from __future__ import annotations

from typing import Final

import msgspec

from axis.errors import AxisError
from axis.formats.parser_process import ParserProcess, serve_requests

DISAGREED: Final = "disagreed"
#: The largest package that signxml is given needs less than a second and 200 MB.
_CPU_LIMIT_S: Final = 15.0
_MEMORY_LIMIT_BYTES: Final = 1024 * 1024 * 1024


class SignxmlResult(msgspec.Struct, frozen=True):
    """The outcome for one package, with signxml's reason if it disagrees."""

    outcome: str
    reason: str = ""


def create_signxml_process() -> ParserProcess:
    """Return a process that answers each package with a :class:`SignxmlResult`."""
    return ParserProcess(__name__, "examine.unavailable", cpu_s=_CPU_LIMIT_S)


def _main() -> None:
    from axis.trust.signxml_check import check_with_signxml

    def check(body: bytes) -> SignxmlResult:
        try:
            return SignxmlResult(check_with_signxml(body))
        except AxisError as error:
            return SignxmlResult(DISAGREED, str(error.facts["reason"]))

    serve_requests(check, memory_bytes=_MEMORY_LIMIT_BYTES)


if __name__ == "__main__":
    _main()
