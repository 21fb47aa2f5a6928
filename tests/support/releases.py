"""Unpack the source of an earlier release, so that a test can run it."""

import shutil
import subprocess

import pytest

from tests.support.paths import CHECKOUT


def unpack_source(commit, folder):
    """Return a folder with the files of a commit. Skip the test if Git does not have it."""
    if not shutil.which("git"):
        pytest.skip("Git is not installed")
    words = ["git", "archive", commit]
    archive = subprocess.run(words, cwd=CHECKOUT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip("the checkout lacks the project's history")
    subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)
    return folder
