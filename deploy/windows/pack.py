"""Add the agent to a Windows Python, remove what it does not need, and list the licences.

Usage: pack.py RUNTIME_FOLDER WHEEL VERSION, from the root of the source tree.
"""

import configparser
import io
import re
import shutil
import subprocess
import sys
from importlib.metadata import distributions
from pathlib import Path
from zipfile import ZipFile

sys.path.insert(0, "deploy/debian")
from bundle import unpack_wheel
from inventory import describe_vendored_files, describe_wheel, write_inventory

UNUSED = (
    *("migrations", "distlib", "adodbapi", "isapi", "pythonwin", "win32com*", "PyWin32.chm"),
    *("pywin32_system32", "pythoncom.py", "*.pth"),
    *("win32/Demos", "win32/test", "win32/scripts", "win32/libs", "win32/include"),
    *("**/*.pyi", "**/*.pyx", "**/*.pxi", "**/*.pxd", "**/*.[ch]"),
)


def add_agent(site: Path, wheel: str, version: str) -> None:
    """Add the project's code, the Windows parts, and the launcher of the command line."""
    unpack_wheel(wheel, site)
    (site / "adapters/agent/REVISION").write_text(version.partition("-")[2])
    ignore = shutil.ignore_patterns("__pycache__")
    shutil.copytree("deploy/windows/axis_windows", site / "axis_windows", ignore=ignore)
    with ZipFile(script := io.BytesIO(), "w") as archive:
        archive.writestr("__main__.py", "from cli import main\nmain()\n")
    launcher = (site / "distlib/t64.exe").read_bytes()
    interpreter = b"#!<launcher_dir>\\..\\runtime\\python.exe\n"
    (site / "axis_windows/axis.exe").write_bytes(launcher + interpreter + script.getvalue())


def isolate_python(runtime: Path, site: Path) -> None:
    """Do without the ``site`` module, which would add the user's packages and obey pyvenv.cfg."""
    paths = "Lib DLLs Lib/site-packages Lib/site-packages/win32 Lib/site-packages/win32/lib"
    (runtime / "python311._pth").write_text(paths.replace(" ", "\n").replace("/", "\\"))
    shutil.move(site / "pywin32_system32/pywintypes311.dll", runtime)


def list_licences(runtime: Path, site: Path, version: str) -> None:
    """Write the bill of materials and the licence texts into the runtime's folder."""
    wheels = [wheel for wheel in distributions(path=[str(site)]) if wheel.name != "axis"]
    found = [*map(describe_wheel, wheels), *describe_vendored_files()]
    for folder in (runtime / "licences").iterdir():
        name, number = folder.name.rsplit("-", 1)
        if name == "libsqlite":
            (folder / "LICENSE").write_text("SQLite is in the public domain.\n")
        purl = f"pkg:conda/{name}@{number}?channel=conda-forge"
        found.append(({"name": name, "version": number, "purl": purl}, sorted(folder.iterdir())))
    nsis = re.findall(r"[\d.]+", subprocess.check_output(["makensis", "-VERSION"], text=True))[0]
    found.append(({"name": "nsis", "version": nsis}, [Path("/usr/share/doc/nsis/copyright")]))
    write_inventory("axis-agent", version, found, runtime)
    shutil.rmtree(runtime / "licences")


def remove_unused(site: Path) -> None:
    """Delete the server, which the agent's import contract names, and the libraries' extras."""
    (settings := configparser.ConfigParser()).read("setup.cfg")
    server = settings["importlinter:contract:agent"]["forbidden_modules"].replace(".", "/").split()
    for pattern in (*UNUSED, *server, *(f"{module}.py" for module in server)):
        for path in list(site.glob(pattern)):
            shutil.rmtree(path) if path.is_dir() else path.unlink()


if __name__ == "__main__":
    site_packages = Path(sys.argv[1], "Lib/site-packages")
    add_agent(site_packages, sys.argv[2], sys.argv[3])
    isolate_python(Path(sys.argv[1]), site_packages)
    list_licences(Path(sys.argv[1]), site_packages, sys.argv[3])
    remove_unused(site_packages)
