"""The protocol in which one-stop systems synchronize dossiers with the Public Service Portal."""

from typing import Final

PORTAL_API_NAME: Final = "portal"
