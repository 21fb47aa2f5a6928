"""Hints, help texts and units name only pages and programs that a user of the package has."""

from __future__ import annotations

import re
import runpy
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymdownx.slugs import slugify

import adapters  # noqa: F401  adds its part of the catalogue
from axis import manual
from axis.commands.support.language import translate
from axis.errors import AxisError, load_error_catalogue
from axis.settings import Settings
from axis.workers.serve.prepare import write_running_settings
from tests.project import catalogue
from tests.project.pages import REFERENCE

ROOT = manual.SOURCE_FOLDER
#: The failover test needs the test dependencies, which only a checkout has.
CHECKOUT_ONLY = "pip install swift"


def iter_texts() -> Iterator[str]:
    for name in ("axis/errors.toml", "axis/error_details.toml", "adapters/errors.toml"):
        yield from re.findall(r"(?m)^[^#].* = .*", (ROOT / name).read_text())
    yield from (f"{message.id} {message.string}" for message in catalogue.read())
    for unit in (ROOT / "deploy/systemd").iterdir():
        for page in re.findall(rf"file:{manual.INSTALLED_MANUAL}/(.*)\.html", unit.read_text()):
            yield f"docs/{page}.md"


def test_every_referenced_page_and_anchor_exists() -> None:
    outside = runpy.run_path(str(ROOT / "docs/.site.py"))["OUTSIDE"]
    sources = {page: source for source, page in outside.items()}
    references = set(manual.MANUAL_REFERENCE.findall("\n".join(iter_texts())))
    assert references
    for page, anchor in references:
        path = ROOT / sources.get(page, f"docs/{page}")
        text = REFERENCE[page]() if page in REFERENCE else path.read_text()
        headings = re.findall(r"(?m)^#+ (.*)", re.sub(r"(?s)```.*?```", "", text))
        assert anchor in {"", *(f"#{slugify(case='lower')(h, '-')}" for h in headings)}, page


def test_no_text_needs_a_checkout() -> None:
    needs_checkout = re.compile(
        r"\./run\b|\bpip\b|\.md\b|constraints\.txt|(?<![\w/])(deploy|docs|tests|clients)/"
    )
    texts = (manual.MANUAL_REFERENCE.sub("", text) for text in iter_texts())
    assert not [text for text in texts if needs_checkout.search(text) and CHECKOUT_ONLY not in text]


def test_package_refers_to_its_installed_manual(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.setattr(manual, "SOURCE_FOLDER", tmp_path)
    monkeypatch.setattr(manual, "INSTALLED_MANUAL", tmp_path)
    load_error_catalogue.cache_clear()
    request.addfinalizer(load_error_catalogue.cache_clear)
    assert f"{tmp_path}/settings.html" in AxisError("settings.invalid").refusal.hint("vi")
    assert translate("See docs/audit.md#keys.") == f"See {tmp_path}/audit.html#keys."
    assert "docs/a.md" in AxisError("settings.invalid", source="docs/a.md").refusal.text()


def test_checkout_refers_to_its_sources_and_its_built_site() -> None:
    assert manual.resolve_manual_references("docs/audit.md") == "docs/audit.md"
    assert manual.resolve_manual_references("docs/limits.md").startswith("var/site/limits.html")


def test_the_settings_file_of_a_wheel_needs_no_checkout(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(manual, "SOURCE_FOLDER", tmp_path)
    text = write_running_settings(Settings(home=str(tmp_path))).read_text()
    assert "settings.html" in text
    assert "./run" not in text


def test_the_generated_reference_needs_no_checkout() -> None:
    assert [name for name, page in REFERENCE.items() if "./run docs" in page()] == []


def test_only_code_that_detects_a_checkout_names_its_script() -> None:
    exempt = ("axis/manual.py", "adapters/tools/demo/command.py")
    found = [
        str(path.relative_to(ROOT))
        for folder in ("axis", "adapters", "deploy/systemd", "deploy/nginx", "deploy/cluster")
        for path in (ROOT / folder).rglob("*")
        if path.is_file() and path.suffix != ".pyc"
        if re.search(rb"(?<!``)\./run\b", path.read_bytes())  # a docstring may quote it
    ]
    assert not [name for name in found if not name.startswith(exempt)]
