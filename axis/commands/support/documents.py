"""Find the one document that a command's argument names."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from axis.commands.support.authorization import log_shown_documents
from axis.commands.support.language import translate
from axis.commands.support.output import print_line, print_message, print_paragraph
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession
    from axis.delivery.selection import Selection
    from axis.delivery.values import Package
    from axis.services.search.lookup import DocumentMatches

#: A whole number with its notation, or an id.
_WHOLE_NAME: Final = re.compile(r"[^\s/]{0,99}\d[^\s/]{0,99}/\S+|[0-9a-fA-F-]{24,64}")


def split_document_names(words: Sequence[str]) -> list[str]:
    """Return several names if each argument is one, and else the arguments as one text."""
    is_each_whole = all(_WHOLE_NAME.fullmatch(word) or os.path.isfile(word) for word in words)  # noqa: PTH113
    return list(dict.fromkeys(words)) if is_each_whole else [" ".join(words)]


def replace_file_by_digest(name: str) -> str:
    """Return the digest of the file that a name stands for, or else the name."""
    if not os.path.isfile(name) or name.isdecimal():  # noqa: PTH113  Path raises for a long name
        return name
    with open(name, "rb") as file:  # noqa: PTH123
        return hashlib.file_digest(file, "sha256").hexdigest()


def find_document(
    session: CommandSession, name: str, selection: Selection | None = None
) -> DocumentMatches:
    """Return the selected document with a name, or else with those words in its subject.

    Raises:
        AxisError: ``document.unknown``, or ``document.ambiguous`` after listing the documents.
    """
    from axis.delivery.selection import Selection
    from axis.services.documents.reading import build_ambiguity_error

    lookup, text = session.resolver.lookup, replace_file_by_digest(name)
    selection = selection or Selection()
    matches = lookup.find(text, selection)
    if not matches.documents and "/" not in text and text == name:
        matches = lookup.find_by_words(text, selection)
    elif not matches.documents and (quoted := _WHOLE_NAME.search(text)) and quoted[0] != text:
        matches = lookup.find(quoted[0], selection)  # such as "công văn 12/BC ngày 15/12"
    if len(matches.documents) == 1:
        return matches
    if matches.documents:
        _print_candidates(session, matches.documents)
        if matches.is_cut:
            print_message("there are older ones too; list them with `axis search`")
        raise build_ambiguity_error(name, matches.documents)
    if selection.terms and (others := lookup.find(text).documents):
        _print_candidates(session, others)
        raise AxisError("selection.excluded", name=name, selection=selection.describe())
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


def print_other_matches(session: CommandSession, packages: Sequence[Package]) -> None:
    """Name on stderr the packages that a caller may mean instead of the one that is shown."""
    labels = session.resolver.lookup.describe(packages) if packages else []
    for package, label in zip(packages, labels, strict=True):
        text = translate("also matches: {number}, {label} (`axis status {id}`)")
        print_paragraph(text.format(number=package.sign, label=label, id=package.id), err=True)


def print_unread_count(session: CommandSession) -> None:
    """Say how many packages a search by number, words or office could not look into."""
    if count := sum(each.is_unread and each.is_open for each in session.resolver.unrouted):
        print_message(
            "{count} packages have not been read yet, so their numbers are unknown; list them "
            "with `axis search --state pending`",
            count=count,
        )
