"""Write the packages that give the client both of its names in a wheel.

The source is in ``adapters/client``. The server's wheel keeps it there and adds the alias
``axis_client``. A vendor's project may have its own ``adapters``, so the client's wheel installs
the code as ``axis_client`` and adds the alias ``adapters.client``. It has no
``adapters/__init__.py``, which would hide or overwrite the vendor's package.
"""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
SOURCE = ROOT / "adapters/client"


def write_alias_package(folder: Path, package: str) -> None:
    """Write an alias of ``package``, with a type stub for each of its modules."""
    folder.mkdir(parents=True, exist_ok=True)
    text = (ROOT / "axis_client.py").read_bytes().replace(b"adapters.client", package.encode())
    (folder / "__init__.py").write_bytes(text)
    (folder / "py.typed").touch()
    for module in SOURCE.glob("[!_]*.py"):
        (folder / f"{module.stem}.pyi").write_text(f"from {package}.{module.stem} import *\n")


def write_client_packages(site: Path) -> None:
    """Write the files of the client's wheel that depend on the package's name."""
    files = {f"axis_client/{file.name}": file for file in SOURCE.glob("*.py")} | {
        "axis_client/_catalogue.py": ROOT / "adapters/__init__.py",
        "axis_client/errors.toml": ROOT / "adapters/errors.toml",
        "axis_client/py.typed": ROOT / "adapters/py.typed",
        "axis/_moved.toml": ROOT / "axis/_moved.toml",
    }
    for name, file in files.items():
        # A quoted name at the start of a line is a former path in _moved.toml.
        text = re.sub(r'(?<!\n")adapters\.client', "axis_client", file.read_text(encoding="utf-8"))
        if name == "axis_client/__init__.py":
            text = text.replace("\nfrom axis", "\nimport axis_client._catalogue\nfrom axis", 1)
        (site / name).parent.mkdir(parents=True, exist_ok=True)
        (site / name).write_text(text, encoding="utf-8")
    write_alias_package(site / "adapters/client", "axis_client")
