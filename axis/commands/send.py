"""``axis send``: submit packages on the axis's own host and wait for the verdicts."""

from __future__ import annotations

import sys
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from axis.commands.support.files import convert_file_error
from axis.commands.support.output import (
    json_option,
    print_json_object,
    print_message,
    print_refusal,
    print_result,
)
from axis.commands.support.selection import validate_system_option
from axis.commands.support.session import CommandSession
from axis.errors import AxisError, FaultCategory
from axis.formats.bounded import read_package

if TYPE_CHECKING:
    from axis.delivery.model.values import Package
    from axis.errors import Refusal
    from axis.services.packages.intake import SubmissionTicket

_CHUNK_BYTES: Final = 1024 * 1024

#: Digest algorithms that a package may use besides SHA-256, which is always computed.
_EXTRA_DIGEST_ALGORITHMS: Final = {"sha384": b"xmldsig-more#sha384", "sha512": b"xmlenc#sha512"}


@click.command
@click.argument(
    "files", nargs=-1, required=True, type=click.Path(exists=True, readable=False, path_type=Path)
)
@click.option(
    "--system",
    "system_id",
    callback=validate_system_option,
    help="Sending system; default: the system assigned to the office in the package's From "
    "element.",
)
@click.option(
    "--attachment",
    "attachments",
    multiple=True,
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Detached attachment to upload before sending. The package's signature covers the "
    "file, but the package does not contain it. Can be repeated.",
)
@click.option(
    "--timeout",
    "timeout_s",
    default=30.0,
    show_default=True,
    help="Number of seconds to wait for the validation results.",
)
@click.option(
    "--repair",
    "is_repair",
    is_flag=True,
    help="Only replace what a restore has lost. Recalled and failed deliveries are not reopened.",
)
@json_option
@click.pass_context
def send(
    context: click.Context,
    files: tuple[Path, ...],
    system_id: str | None,
    attachments: tuple[Path, ...],
    timeout_s: float,
    is_repair: bool,
    as_json: bool,
) -> None:
    """Send signed packages and print the result for each one.

    The result is either a receipt or a refusal.

    Files that cannot be sent are listed at the end. The remaining files are still sent.

    Exits with 0 if all packages were accepted, with 1 if any package was refused or not sent, and
    with 3 if a result is still pending.

    \b
    Examples:
      axis send bao-cao.edxml
      axis send *.edxml --system vpubnd-h49 --json
      axis send ho-so.edxml --attachment ban-ve.dwg --attachment video.mp4
    """
    from datetime import UTC, datetime

    from axis.services.packages.peer_headers import REPAIR_HEADERS
    from axis.services.packages.results import list_envelope_errors
    from axis.services.packages.sending import send_packages

    session: CommandSession = context.obj
    settings = session.settings
    senders: dict[Path, str] = {}
    unsent: dict[Path, Refusal] = {}
    limit = settings.limits.package_bytes
    piped: dict[Path, bytes] = {}

    def read(file: Path) -> bytes:
        return piped[file] if file in piped else _read_package(file, limit)

    for file in files:
        try:
            body = read(file)
            if not file.is_file():  # a pipe can be read only once
                piped[file] = body
            senders[file] = system_id or _find_sender_system(session, body)
        except AxisError as error:
            if error.fault is not FaultCategory.INPUT:
                raise
            unsent[file] = error.refusal
    if attachments:
        for sender in dict.fromkeys(senders.values()):
            _store_attachments(session, attachments, system_id=sender, packages=map(read, senders))
    results = (
        send_packages(
            session.engine,
            settings,
            [(sender, _yield_package(read, file)) for file, sender in senders.items()],
            timeout_s=timeout_s,
            clock=lambda: datetime.now(UTC),
            headers=[REPAIR_HEADERS] * len(senders) if is_repair else (),
        )
        if senders
        else []
    )
    exit_code = 1 if unsent else 0
    for file, (ticket, package) in zip(senders, results, strict=True):
        faults: Sequence[Refusal] = ()
        if package is None:
            exit_code = 3
        elif not package.accepted:
            exit_code = max(exit_code, 1)
            faults = list_envelope_errors(package, partial(read, file), package_bytes=limit)
        if as_json:
            _print_send_result_json(file, ticket, package, faults)
        else:
            _print_send_result(session, file, ticket, package, faults)
    for file, refusal in unsent.items():
        if as_json:
            print_json_object(_build_unsent_row(file, refusal))
        else:
            print_result("{file}: not sent", file=file)
            print_refusal(refusal, session.lang)
    context.exit(exit_code)


def _print_send_result(
    session: CommandSession,
    file: Path,
    ticket: SubmissionTicket,
    package: Package | None,
    faults: Sequence[Refusal],
) -> None:
    if package is None:
        print_message(
            "{file}: no result yet; check later with: axis trace {package_id}",
            file=file,
            package_id=ticket.package_id,
        )
    elif package.refusal is not None:
        print_result("{file}: refused  {package_id}", file=file, package_id=ticket.package_id)
        for fault in faults or [package.refusal]:
            print_refusal(fault, session.lang)
    else:
        print_result(
            "{file}: accepted  {sign}  {package_id}",
            file=file,
            sign=package.sign or "",
            package_id=ticket.package_id,
        )
        if package.earlier_package_id is not None:
            print_message(
                "an earlier package has the same DocumentId: {package_id}",
                package_id=package.earlier_package_id,
            )


def _print_send_result_json(
    file: Path, ticket: SubmissionTicket, package: Package | None, faults: Sequence[Refusal]
) -> None:
    print_json_object(
        {
            "file": str(file),
            "package_id": ticket.package_id,
            "sha256": ticket.digest,
            "verdict": None if package is None else "accepted" if package.accepted else "refused",
            **_serialize_refusal(package.refusal if package else None),
            "earlier_package_id": package.earlier_package_id if package else None,
            "faults": [
                {name: value for name, value in _serialize_refusal(fault).items() if name != "hint"}
                for fault in faults
            ],
        }
    )


def _build_unsent_row(file: Path, refusal: Refusal) -> dict[str, object]:
    """Build the JSON output row for a file that was not sent.

    The row has the same fields as the row for a sent file.
    """
    return {
        "file": str(file),
        "package_id": None,
        "sha256": None,
        "verdict": "not-sent",
        **_serialize_refusal(refusal),
        "earlier_package_id": None,
        "faults": [],
    }


def _serialize_refusal(refusal: Refusal | None) -> dict[str, object]:
    place = refusal.place if refusal else None
    return {
        "code": refusal.code if refusal else None,
        "text": {"en": refusal.text("en"), "vi": refusal.text("vi")} if refusal else None,
        "hint": {"en": refusal.hint("en"), "vi": refusal.hint("vi")} if refusal else None,
        "xpath": place.xpath if place else None,
        "line": place.line if place else None,
    }


def _store_attachments(
    session: CommandSession, files: Sequence[Path], *, system_id: str, packages: Iterable[bytes]
) -> None:
    """Store files as attachments on behalf of an eOffice system.

    A progress bar is shown on a terminal.

    Raises:
        AxisError: the file is not allowed.
        BodyStoreFullError, DatabaseUnavailableError: it cannot be stored now; retry.
    """
    import asyncio
    from datetime import UTC, datetime

    from axis.services.attachments.storage import store_attachment
    from axis.services.installation.resources import open_body_store

    extra_algorithms = sorted(
        {name for body in packages for name, uri in _EXTRA_DIGEST_ALGORITHMS.items() if uri in body}
    )
    bodies = open_body_store(session.settings)
    for file in files:
        size = file.stat().st_size
        with click.progressbar(
            length=size, label=file.name, file=sys.stderr, hidden=not sys.stderr.isatty()
        ) as bar:
            attachment = asyncio.run(
                store_attachment(
                    _read_chunks(file, bar.update),
                    system_id=system_id,
                    engine=session.engine,
                    bodies=bodies,
                    settings=session.settings.parts,
                    now=datetime.now(UTC),
                    also=extra_algorithms,
                )
            )
        print_message(
            "{file}: uploaded ({size_bytes} bytes, sha256 {digest})",
            file=file,
            size_bytes=attachment.size_bytes,
            digest=attachment.digest.hex()[:12],
        )


async def _yield_package(read: Callable[[Path], bytes], file: Path) -> AsyncIterator[bytes]:
    yield read(file)  # read lazily, so that not all packages are in memory at once


async def _read_chunks(file: Path, progress: Callable[[int], None]) -> AsyncIterator[bytes]:
    with file.open("rb") as opened:
        while chunk := opened.read(_CHUNK_BYTES):
            yield chunk
            progress(len(chunk))


def _read_package(file: Path, limit: int) -> bytes:
    try:
        return read_package(file, limit)
    except OSError as error:
        raise convert_file_error(error, [str(file)]) or error from error


def _find_sender_system(session: CommandSession, body: bytes) -> str:
    """Return the id of the eOffice system that acts for a package's sender.

    The sender is the office in ``From``. The relay checks this again.

    Raises:
        AxisError: the package or its sender cannot be read, or no system acts for that office.
    """
    from datetime import UTC, datetime

    from axis.envelope.limits import PackageLimits
    from axis.envelope.prescan import prescan_package
    from axis.envelope.reader import read_envelope
    from axis.envelope.schema import validate_schema
    from axis.envelope.tree import parse_tree
    from axis.services.packages.sending import get_sender_system_id

    prescan_package(body, PackageLimits(package_bytes=session.settings.limits.package_bytes))
    tree = parse_tree(body)
    validate_schema(tree)
    return get_sender_system_id(
        session.engine, read_envelope(tree).sender.organ_id, now=datetime.now(UTC)
    )
