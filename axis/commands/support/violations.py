"""Print violations of the delivery invariants."""

from __future__ import annotations

from collections.abc import Iterable

import click

from axis.commands.support.output import print_paragraph
from axis.errors import Lang, Refusal
from axis.formats.spelling import capitalize_first


def print_violations(problems: Iterable[Refusal], lang: Lang) -> None:
    """Print each violation with its next step."""
    for problem in problems:
        click.echo()
        print_paragraph(f"✗ {capitalize_first(problem.text(lang))}.")
        print_paragraph(f"→ {capitalize_first(problem.hint(lang))}.")


def serialize_violation(problem: Refusal, lang: Lang) -> dict[str, object]:
    """Return the JSON fields of a violation."""
    return {
        "document": problem.facts["document"],
        "office": problem.facts["office"],
        "offices": problem.facts["count"],
        "delivery_invariant": problem.facts["invariant"],
        "text": problem.text(lang),
        "next": problem.hint(lang),
    }
