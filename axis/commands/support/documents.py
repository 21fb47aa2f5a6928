"""Find the one document that a command's argument names."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import click

from axis.commands.support.authorization import log_shown_documents
from axis.commands.support.language import translate
from axis.commands.support.output import is_table_output, print_line, print_message, print_paragraph
from axis.commands.support.selection import replace_file_by_digest
from axis.errors import AxisError
from axis.formats import lists
from axis.formats.periods import describe_time

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession
    from axis.delivery.model.values import Package
    from axis.delivery.selection import Selection
    from axis.services.search.lookup import DocumentMatches


def split_document_names(words: Sequence[str]) -> list[str]:
    """Return several names if the arguments are numbers or files, and else one text."""
    return lists.split_document_names(words, os.path.isfile)


def find_document(
    session: CommandSession, name: str, selection: Selection | None = None
) -> DocumentMatches:
    """Return the selected document with a name, or else with those words in its subject.

    Raises:
        AxisError: ``document.unknown``, or ``document.ambiguous`` after listing the documents.
    """
    from axis.delivery.selection import Selection
    from axis.services.documents.reading import MAX_LISTED_CANDIDATES, build_ambiguity_error

    if split_document_names([name])[1:]:
        raise click.UsageError(translate("give one document here; `axis status` takes several"))
    resolver, text, selection = (
        session.resolver,
        replace_file_by_digest(name),
        selection or Selection(),
    )
    matches = resolver.lookup.find_quoted(text, selection)
    if not matches.documents and selection.offices:  # the answer says that they are no recipients
        matches = resolver.lookup.find_quoted(text, replace(selection, offices=None))
    if len(matches.documents) == 1:
        packages = [*matches.packages, *(each.package for each in matches.unrouted)]
        return replace(matches, refusals=resolver.lookup.list_refusals(packages))
    if matches.documents:
        _print_candidates(session, matches.documents)
        if matches.is_cut or len(matches.documents) > MAX_LISTED_CANDIDATES:
            print_message("there are older ones too; list them with `axis search`")
        raise build_ambiguity_error(name, matches.documents)
    if others := resolver.lookup.find_quoted(matches.name, Selection()).documents:
        _print_candidates(session, others)
        raise AxisError(
            "selection.excluded",
            name=matches.name,
            selection="; ".join(
                filter(None, (selection.describe(), name if name != matches.name else ""))
            ),
        )
    log_shown_documents(session, ())
    print_unread_count(session)
    raise AxisError("document.unknown", name=name)


def _print_candidates(session: CommandSession, packages: Sequence[Package]) -> None:
    from axis.services.documents.reading import MAX_LISTED_CANDIDATES, list_unique_names

    newest = packages[-MAX_LISTED_CANDIDATES:]
    log_shown_documents(session, newest)
    names = list_unique_names(packages)[-len(newest) :]
    labels = session.resolver.lookup.describe(newest)
    for package, name, label in zip(newest, names, labels, strict=True):
        print_line(name, err=True)
        print_paragraph(f"  {package.sign or '–'}, {label}", err=True)


def print_other_matches(session: CommandSession, matches: DocumentMatches) -> None:
    """Print notices about a match by subject, other matches and related refusals."""
    is_aside, others = not is_table_output(), matches.others
    if matches.is_by_subject:
        text = translate(
            "No document has this number or ID. This one has the words in its subject."
        )
        print_paragraph(f"! {text}", err=is_aside)
    labels = session.resolver.lookup.describe(others) if others else []
    for package, label in zip(others, labels, strict=True):
        text = translate("Also matches: {number}, {label}.").format(
            number=package.sign, label=label
        )
        print_paragraph(f"! {text} `axis status {package.id}`", err=is_aside)
    for each in matches.refusals:
        when = describe_time(each.package.decided_at, session.resolver.now, session.lang)
        text = each.describe(when, session.lang)
        print_paragraph(f"! {text} `axis status {each.package.id}`", err=is_aside)


def print_unread_count(session: CommandSession) -> None:
    """Print the number of unread packages, which a search by number or office cannot find."""
    if count := sum(each.is_unread and each.is_open for each in session.resolver.unrouted):
        print_message(
            "{count} packages have not been read yet, so their numbers are unknown; list them "
            "with `axis search --state pending`",
            count=count,
        )
