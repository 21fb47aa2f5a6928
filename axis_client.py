"""Another name for the Python client's package and its modules, with the same objects.

The wheels install this file as a package with type stubs; see ``clients/python/aliases.py``.
"""

from adapters.client import *  # noqa: F403
from axis._moved import alias_package

alias_package(__name__, "adapters.client")
