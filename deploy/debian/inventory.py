"""Write the CycloneDX bill of materials and the licence texts of the bundled software.

Usage: inventory.py VERSION SITE_PACKAGES OUTPUT_FOLDER
"""

import json
import re
import sys
from collections.abc import Iterator
from importlib.metadata import Distribution, distribution, distributions
from pathlib import Path
from typing import Any

from packaging.utils import canonicalize_name

Component = dict[str, Any]
COMMON = Path("/usr/share/common-licenses")
#: Libraries that are compiled into a distribution without appearing in its metadata.
UNDECLARED = {
    "lxml": "libxml2 libxslt libiconv zlib",
    "mkdocs-material": "clipboard escape-html focus-visible lunr lunr-languages rxjs tslib",
    "uvloop": "libuv",
}


def describe_wheel(wheel: Distribution) -> tuple[Component, list[Path]]:
    """Return a distribution's component, with the libraries inside it, and its licence files."""
    name, files = canonicalize_name(wheel.name), sorted({Path(f.locate()) for f in wheel.files})
    parts = [{"name": part} for part in UNDECLARED.get(name, "").split()]
    parts += [{"name": file.name} for file in files if file.parent.suffix == ".libs"]
    texts = [
        f for f in files if re.search(r"info/licenses/|/[^/]*(LICEN[CS]E|COPYING)[^/]*$", str(f))
    ]
    for bom in (json.loads(file.read_bytes()) for file in files if file.parent.name == "sboms"):
        used = [part for part in bom["components"] if part.get("scope", "required") == "required"]
        parts += [{k: p[k] for k in ("name", "version", "licenses") if k in p} for p in used]
        if not texts and "OR Apache-2.0" in str(bom["metadata"]["component"].get("licenses")):
            texts = [COMMON / "Apache-2.0"]  # the wheel offers this licence but omits its text
    classifiers = [c for c in wheel.metadata.get_all("Classifier", ()) if c.startswith("License")]
    label = wheel.metadata.get("License") or "".join(classifiers[:1]).rpartition(":: ")[2]
    expression = wheel.metadata.get("License-Expression")
    return {
        "name": name,
        "version": wheel.version,
        "purl": f"pkg:pypi/{name}@{wheel.version}",
        "licenses": [
            {"expression": expression}
            if expression
            else {"license": {"name": label or "see the licence text"}}
        ],
        "components": list({str(p): {"type": "library"} | p for p in parts}.values()),
    }, texts


def describe_assets(folder: Path, registry: str = "npm") -> Iterator[tuple[Component, list[Path]]]:
    """Yield the component and the licence file of each row in the folder's README."""
    for row in re.findall(r"^\| `.*", (folder / "README.md").read_text("utf-8"), re.MULTILINE):
        name, version, licence, file = re.search(
            r"\| `(\S+)` ([\d.]+),.*\| (\S+), `(\S+)`", row
        ).groups()
        purl = f"pkg:{registry}/{name.replace('@', '%40')}@{version}"
        yield (
            {"name": name, "version": version, "purl": purl, "licenses": [{"expression": licence}]},
            [folder / file],
        )


def describe_vendored_files() -> Iterator[tuple[Component, list[Path]]]:
    """Yield the third-party components that the project's own wheel contains."""
    yield from describe_assets(Path("adapters/web/static/vendor"))
    yield from describe_assets(Path("axis/formats/fonts"), "pypi")


def describe_server(site: str) -> list[tuple[Component, list[Path]]]:
    """Return the components of the Debian package, with their licence files."""
    wheels = [*distributions(path=[site]), distribution("mkdocs-material")]
    found = [describe_wheel(wheel) for wheel in wheels if wheel.name != "axis"]
    return [*found, *describe_vendored_files(), *describe_assets(Path("deploy/dist/theme/vendor"))]


def write_inventory(
    product: str, version: str, found: list[tuple[Component, list[Path]]], output: Path
) -> None:
    """Write both files. Exit if a component has no licence text."""
    found.sort(key=lambda pair: pair[0]["name"])
    lines = []
    for component, texts in found:
        if not texts:
            sys.exit(f"{component['name']} has no licence text, so it cannot be bundled")
        lines += [f"==== {component['name']} {component['version']} ===="]
        lines += [
            f"Includes {p['name']} {p.get('version', '')}" for p in component.get("components", ())
        ]
        lines += ["\n" + text.read_text("utf-8", "replace") for text in texts]
    for name in ("Apache-2.0", "GPL-3", "LGPL-2.1", "MPL-1.1"):
        lines += [f"==== {name}, to which software above refers ====", (COMMON / name).read_text()]
    (output / "third-party-licences.txt").write_text("\n".join(lines), "utf-8")
    axis = {"type": "application", "name": product, "version": version}
    bom = {"bomFormat": "CycloneDX", "specVersion": "1.6", "metadata": {"component": axis}}
    bom["components"] = [{"type": "library"} | component for component, _ in found]
    (output / f"{product}.cdx.json").write_text(json.dumps(bom, indent=1) + "\n")


if __name__ == "__main__":
    write_inventory("axis", sys.argv[1], describe_server(sys.argv[2]), Path(sys.argv[3]))
