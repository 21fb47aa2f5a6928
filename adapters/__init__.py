"""Protocol adapters for eOffice systems, one package for each protocol; ``axis`` imports none."""

from __future__ import annotations

from pathlib import Path

from axis._moved import install_aliases
from axis.errors import register_error_catalogue

install_aliases(__name__.partition(".")[0])  # the client's wheel has this file in another package
register_error_catalogue(Path(__file__).with_name("errors.toml"))
