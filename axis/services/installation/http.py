"""Shared code for outgoing HTTP requests with urllib."""

from __future__ import annotations

import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def close_on_http_error() -> Iterator[None]:
    """Close the connection if urllib raises an ``HTTPError`` inside the block."""
    try:
        yield
    except urllib.error.HTTPError as error:
        error.close()
        raise
