"""Read the banner of ``axis audit verify`` and of the verifier page in the same form."""

import json
from typing import NamedTuple

import pytest

from axis.services.audit.archive.page import render_verifier_page


class Banner(NamedTuple):
    verdict: str  #: the field of the JSON output, or an error code
    answers: tuple[str, ...] = ()
    unproven: tuple[str, ...] = ()  #: in English


def ask_command(history):
    def read_banner(archive, *others, fingerprint=history.fingerprint):
        words = [word for each in others for word in ("--with", each)]
        done = history.run("audit", "verify", archive, "--key", fingerprint, "--json", *words)
        if not done.stdout:
            assert done.exit_code
            return Banner(done.exception.code)
        found = json.loads(done.stdout)
        assert (done.exit_code == 0) == found["verdict"].endswith("confirmed")
        answers = tuple(each["answer"] for each in found["answers"].values())
        return Banner(found["verdict"], answers, tuple(found["unproven"]))

    return read_banner


def ask_page(history, page):
    (history.folder / "verify.html").write_bytes(render_verifier_page())
    page.goto((history.folder / "verify.html").as_uri())
    page.click("#language")

    def read_banner(archive, *others, fingerprint=history.fingerprint):
        page.set_input_files("#archive", [])
        page.fill("#published", fingerprint)
        page.set_input_files("#references", others)
        page.set_input_files("#archive", sorted(archive.iterdir()) if archive.is_dir() else archive)
        page.wait_for_selector("#verdict:not([data-title=checking], [data-title=waiting])")
        banner, answers, unproven = page.evaluate(
            """() => [
              {...document.getElementById("verdict").dataset},
              [...document.querySelectorAll("[data-answer]")].map((each) => each.dataset.answer),
              [...document.querySelectorAll("#unproven li, [data-answer^=no] > span")]
                .map((each) => each.textContent),
            ]"""
        )
        codes = {"unverified": "audit.other-key", "noFingerprint": "audit.no-fingerprint"}
        verdict = banner["code"] or codes.get(banner["title"], banner["title"])
        is_green = verdict.endswith("confirmed") and answers[0] == "yes" and "no" not in answers
        assert (banner["state"] == "valid") == is_green
        return Banner(verdict) if banner["code"] else Banner(verdict, (*answers,), (*unproven,))

    return read_banner


#: The page takes a quarter of a second for each file, so CI leaves some of its cases to the night.
NIGHTLY_PAGE = pytest.param("page", marks=[pytest.mark.browser, pytest.mark.slow])
page_at_night = pytest.mark.parametrize("read_banner", ["command", NIGHTLY_PAGE], indirect=True)
