"""Protocol adapters for eOffice systems, one package for each protocol; ``axis`` imports none."""

from __future__ import annotations

from pathlib import Path

from axis.errors import register_error_catalogue

register_error_catalogue(Path(__file__).with_name("errors.toml"))
