"""The interfaces and applications that are built on ``axis``, which imports none of them.

They are the protocol adapters and their gateway, the links to other axes, the web console, the
office agent, the Python client, and the tools for demos, vendor tests, benchmarks and fault
injection.
"""

from __future__ import annotations

from pathlib import Path

from axis._moved import install_aliases
from axis.errors import register_error_catalogue

install_aliases(__name__.partition(".")[0])  # the client's wheel has this file in another package
register_error_catalogue(Path(__file__).with_name("errors.toml"))
