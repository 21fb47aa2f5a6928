#!/bin/sh
# Usage: deploy/dist/wheel.sh OUTPUT_FOLDER, from the root of the source tree.
# Builds the server's wheel from a clean copy. In a Git checkout, only tracked files are copied.
set -eu
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
sources="LICENSE README.md adapters axis axis_client.py cli.py clients/python deploy/cluster migrations pyproject.toml setup.cfg xsd"
if [ -e .git ]; then git ls-files -z $sources; else find $sources ! -type d ! -name '*.pyc' -print0; fi >"$copy/files"
xargs -0 -a "$copy/files" cp -P --parents -t "$copy"
"${PYTHON:-.venv/bin/python}" -m pip wheel -q --no-index --no-deps --no-build-isolation -w "$1" "$copy"
