"""Serve the static files (style sheets, scripts and fonts) from the pages' own origin."""

from __future__ import annotations

import hashlib
from functools import cache
from importlib.resources import files
from typing import Final

from adapters.web.response import ConsoleResponse
from axis.errors import AxisError

#: Maps the name in a URL to the file's path and media type.
_STATIC_FILES: Final = {
    "pico.css": (("vendor", "pico.min.css"), "text/css; charset=utf-8"),
    "console.css": (("console.css",), "text/css; charset=utf-8"),
    "dashboard.css": (("dashboard.css",), "text/css; charset=utf-8"),
    "wall.css": (("wall.css",), "text/css; charset=utf-8"),
    "reach.css": (("reach.css",), "text/css; charset=utf-8"),
    "stuck.css": (("stuck.css",), "text/css; charset=utf-8"),
    "tasks.css": (("tasks.css",), "text/css; charset=utf-8"),
    "offices.css": (("offices.css",), "text/css; charset=utf-8"),
    "admin.css": (("admin.css",), "text/css; charset=utf-8"),
    "systems.css": (("systems.css",), "text/css; charset=utf-8"),
    "admin.js": (("admin.js",), "text/javascript; charset=utf-8"),
    "chart.js": (("vendor", "chart.umd.min.js"), "text/javascript; charset=utf-8"),
    "console.js": (("console.js",), "text/javascript; charset=utf-8"),
    "plots.js": (("plots.js",), "text/javascript; charset=utf-8"),
    "wall.js": (("wall.js",), "text/javascript; charset=utf-8"),
    "downloads.css": (("downloads.css",), "text/css; charset=utf-8"),
    "downloads.js": (("downloads.js",), "text/javascript; charset=utf-8"),
    "icon.svg": (("icon.svg",), "image/svg+xml"),
}
#: The font files, which PDF reports use too.
_FONTS: Final = {"roboto.ttf": "Roboto-Regular.ttf", "roboto-bold.ttf": "Roboto-Bold.ttf"}


def serve_static_file(name: str) -> ConsoleResponse:
    """Return the HTTP response for a static file.

    The file's URL contains its digest, so that browsers can cache it.

    Raises:
        AxisError: ``http.not-found``: there is no such file.
    """
    if name not in _STATIC_FILES and name not in _FONTS:
        raise AxisError("http.not-found")
    media = _STATIC_FILES[name][1] if name in _STATIC_FILES else "font/ttf"
    cache_header = ("cache-control", "public, max-age=31536000, immutable")
    return ConsoleResponse(body=_read_static_file(name), media=media, headers=(cache_header,))


@cache
def get_static_url(name: str) -> str:
    """Return the URL of a static file, relative to the root of the console."""
    return f"/static/{name}?{hashlib.sha256(_read_static_file(name)).hexdigest()[:12]}"


@cache
def _read_static_file(name: str) -> bytes:
    if name in _FONTS:
        return files("axis.formats").joinpath("fonts", _FONTS[name]).read_bytes()
    return files("adapters.web").joinpath("static", *_STATIC_FILES[name][0]).read_bytes()
