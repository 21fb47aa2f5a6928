"""File and identifier helpers shared by the synchronous and asynchronous clients."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO
from uuid import UUID

from adapters.client.exchange import CHUNK_BYTES, UploadSource
from adapters.client.values import ConfirmationResult, Delivery, Received, Submission
from axis.durable import open_durably


@contextmanager
def open_for_atomic_write(path: Path) -> Iterator[IO[bytes]]:
    """Open a temporary file that atomically replaces ``path`` if the block succeeds.

    The new content is flushed to disk first.
    """
    with open_durably(path) as file:
        yield file


def iter_file_chunks(source: UploadSource) -> Iterator[bytes]:
    """Read the requested byte range of a file and yield it in chunks for upload."""
    assert isinstance(source.what, Path)  # noqa: S101  bytes in memory are sent whole
    left = source.length
    with source.what.open("rb") as file:
        file.seek(source.start)
        while left > 0 and (piece := file.read(min(CHUNK_BYTES, left))):
            left -= len(piece)
            yield piece


def get_delivery_id(delivery: Delivery | UUID) -> UUID:
    """Return the id of a delivery."""
    return delivery if isinstance(delivery, UUID) else delivery.delivery_id


def get_reporting_office(received: Received) -> str:
    """Return the code of the office that sends status reports for a received document."""
    if received.instead:
        return received.instead.served
    return received.delivery.office or received.delivery.address


def get_api_path_and_body(
    thing: Submission | Delivery | Received | ConfirmationResult,
) -> tuple[str, bytes | None]:
    """Return the API path of a package or delivery, and its content if already loaded."""
    match thing:
        case Submission():
            return f"/v1/packages/{thing.package_id}", None
        case Received():
            return f"/v1/deliveries/{thing.delivery.delivery_id}", thing.body
        case Delivery() | ConfirmationResult():
            return f"/v1/deliveries/{thing.delivery_id}", None
