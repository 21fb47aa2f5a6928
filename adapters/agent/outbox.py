"""Group the files in ``outbox`` into packages and forms, and detect when they are complete.

- ``name.edxml`` (or ``.xml``) is a package.
- ``name.toml`` (or ``.json``) is a form, and other files of the same name are its attachments.
  Names are matched loosely, as a person would match them. See :func:`_names`.
- A folder contains either a package with detached attachments, or a form with attachments, which
  may be in subfolders. A folder without either belongs to the form of the same name next to it.

A file is complete when it has not changed between two scans and is not truncated. Files that cannot
be sent in their current state are reported as blocked, with the reason.
"""

from __future__ import annotations

import codecs
import re
import unicodedata
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import Final

from adapters.agent.completeness import flaw_of
from adapters.agent.file_names import visible_name
from adapters.agent.folders import Places
from adapters.agent.notes import NOTE, is_note
from axis.errors import AxisError
from axis.formats.spelling import fold

PACKAGES: Final = frozenset({".edxml", ".xml"})
FORMS: Final = frozenset({".toml", ".json"})
#: How long (s) a form may wait for its attachment before an error is reported.
FORM_WAITS_S: Final = 60.0
#: How long (s) a file may remain unchanged before a note reports the problem.
NOTE_AFTER_S: Final = 20.0
#: How long (s) a loosely matched form and file wait for a file with exactly the same name.
_SIMILAR_WAITS_S: Final = 10.0

#: Files that operating systems and programs create automatically.
_BY_SYSTEMS: Final = frozenset(
    {"thumbs.db", "ehthumbs.db", "desktop.ini", "__macosx", "icon\r", "@eadir", "#recycle"}
    | {"$recycle.bin", "system volume information"}
)
#: Names of the files that the agent writes in ``sent``, ``rejected`` and ``inbox``.
_TEXTS_BY_AGENT: Final = re.compile(
    r"(?:ly-do|ket-qua|thong-tin)\.txt|trang-thai-[\w.-]+\.(?:txt|edxml)"
    r"|bien-nhan-\d+-[\w-]+\.tlog-proof"
)
#: The package in a document's folder in ``sent``.
SENT_PACKAGE: Final = "goi-tin-da-ky.edxml"
_PACKAGES_BY_AGENT: Final = ("goi-tin.edxml", SENT_PACKAGE)
#: Suffixes that programs add to a name when they sign, copy, download or convert a file.
_ADDED: Final = re.compile(
    r"[\s._-]*(?:\(\d{1,2}\)"
    r"|[\s._(\[-](?:signed|approved|(?:đã[\s_-]?)?ký[\s_-]?số|đã[\s_-]?ký"
    r"|da[\s_-]?ky(?:[\s_-]?so)?)[)\]]?"
    r"|[\s._(-](?:copy|bản sao|sao chép)\)?"
    r"|\.(?:pdf|docx?|xlsx?|pptx?|odt|ods|toml|json|edxml|chua-gui))$"
)
_BEFORE: Final = re.compile(r"^(?:copy of|bản sao của|bản sao) ")
#: Where words meet without a space: ``CV62``, ``62a``, ``baocaoFinal``, ``baocaosigned``.
_WORD_BOUNDARY: Final = re.compile(
    r"(?<=\d)(?=\D)|(?<=\D)(?=\d)|(?<=[a-z])(?=[A-Z])|(?i:(?=sign|daky|kyso)|(?<=signed))"
)
#: The letter eth looks like đ, and old programs write it instead.
_ETH: Final = str.maketrans("ðÐ", "đĐ")
_FORM_KEY: Final = re.compile(rb"\b(?:recipients|status_code|notation)\"?\s*[=:]")
_HEAD: Final = 64 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class Drop:
    """A group of outbox files that make up one package or one form with attachments."""

    name: str
    paths: tuple[Path, ...]  #: all files
    package: Path | None = None
    form: Path | None = None
    others: tuple[Path, ...] = ()  #: attachments, inline or detached
    folder: Path | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Held:
    """A group of outbox files that cannot be sent in their current state."""

    name: str
    error: AxisError
    is_due: bool  #: blocked for long enough to notify the staff


class _Kind(Enum):
    PACKAGE = "package"
    FORM = "form"
    MAYBE_PACKAGE = "package, unless it belongs to a form"
    MAYBE_FORM = "form, if there is no other"
    FILE = "file"


@dataclass(slots=True)
class _Seen:
    state: tuple[int, int]
    since: float
    kind: _Kind


@dataclass(slots=True, kw_only=True)
class _Group:
    """Files that belong together by their names or by their folder."""

    name: str
    paths: list[Path]
    folder: Path | None = None
    is_similar: bool = False  #: some names match only loosely
    doubt: AxisError | None = None  #: set if staff must decide which group a file belongs to


class Looks:
    """A scanner that finds the items in the outbox folder that are ready to send."""

    def __init__(self, outbox: Path, *, settle_s: float) -> None:
        self._outbox = outbox
        self._settle_s = settle_s
        self._seen: dict[Path, _Seen] = {}

    def look(self, now: float, *, busy: Collection[Path]) -> tuple[list[Drop], list[Held]]:
        """Scan the outbox and return the ready and the blocked items, skipping busy files.

        Args:
            now: the current time in seconds, from any consistent clock.
            busy: the files that are being processed.
        """
        self._update(now)
        items: list[Drop] = []
        blocked: list[Held] = []
        kinds = {path: seen.kind for path, seen in self._seen.items()}
        for group in _groups(self._outbox, kinds):
            if any(path in busy for path in group.paths) or all(map(_is_report, group.paths)):
                continue
            age = min(now - self._seen[path].since for path in group.paths)
            if age < self._settle_s:
                continue
            found = group.doubt or _drop(group, kinds)
            if isinstance(found, AxisError):
                blocked.append(Held(name=group.name, error=found, is_due=age >= NOTE_AFTER_S))
            elif age >= self._wait_s(group, found):
                items.append(found)
        return items, blocked

    def _update(self, now: float) -> None:
        found: dict[Path, _Seen] = {}
        for path in _lying(self._outbox):
            try:
                stat = path.lstat()
            except OSError:
                continue  # it has been removed
            state, seen = (stat.st_size, stat.st_mtime_ns), self._seen.get(path)
            if seen is None or seen.state != state:
                seen = _Seen(state, now, _kind(path))
            found[path] = seen
        self._seen = found

    def _wait_s(self, group: _Group, item: Drop) -> float:
        """Return how many seconds to wait for further files of an outbox item.

        A status form needs no attachments and does not wait for any.
        """
        if item.form is not None and not item.others and b"status_code" not in _head(item.form):
            return max(FORM_WAITS_S, self._settle_s)
        return max(_SIMILAR_WAITS_S if group.is_similar else 0.0, self._settle_s)


def _drop(group: _Group, kinds: Mapping[Path, _Kind]) -> Drop | AxisError:
    """Convert a file group to an outbox item, or return the error that blocks it."""
    given = _given(group.paths)
    main_files = _leads(given, kinds)
    others = tuple(path for path in given if path not in main_files)
    is_package = bool(main_files) and kinds[main_files[0]] in (_Kind.PACKAGE, _Kind.MAYBE_PACKAGE)
    # A truncated package is refused later, when its XML is parsed.
    for path in others if is_package else group.paths:
        problem = flaw_of(path)
        if problem is not None:
            return problem
    if not main_files:
        return AxisError(
            "agent.no-form", name=_listed(others) or group.name, note=group.name + NOTE
        )
    beside = [path for path in others if path.parent == main_files[0].parent]
    ambiguous = _alike(beside) if group.folder is None else []
    if len(main_files) > 1 or ambiguous:
        return AxisError("agent.several", names=_listed(main_files if len(main_files) > 1 else ambiguous))
    return Drop(
        name=group.name,
        paths=tuple(group.paths),
        package=main_files[0] if is_package else None,
        form=None if is_package else main_files[0],
        others=others,
        folder=group.folder,
    )


def _given(paths: Sequence[Path]) -> Sequence[Path]:
    """Exclude the files generated by the agent, which appear when staff copy a folder.

    If no other file remains, all files are returned, because the package itself is to be sent.
    """
    return [path for path in paths if not is_by_agent(path)] or paths


def is_by_agent(path: Path) -> bool:
    """Return whether the agent wrote a file about a document that was sent or received before."""
    return path.name in _PACKAGES_BY_AGENT or _is_report(path)


def _is_report(path: Path) -> bool:
    is_named = _TEXTS_BY_AGENT.fullmatch(path.name) is not None
    return is_named and (path.suffix != ".txt" or _head(path).startswith(codecs.BOM_UTF8))


def _leads(paths: Collection[Path], kinds: Mapping[Path, _Kind]) -> list[Path]:
    """Return the package or form among the files, or several candidates if ambiguous."""
    for kind in (_Kind.PACKAGE, _Kind.FORM):
        if found := [path for path in paths if kinds[path] is kind]:
            return found
    forms = [path for path in paths if kinds[path] is _Kind.MAYBE_FORM]
    if len(forms) == 1:
        return forms
    return [path for path in paths if kinds[path] is _Kind.MAYBE_PACKAGE and len(paths) == 1]


def _alike(paths: Iterable[Path]) -> list[Path]:
    """Return files that share an extension, such as a document and its signed copy.

    Such files are ambiguous, because only one of them can be the intended attachment.
    """
    by_type = defaultdict(list)
    for path in paths:
        by_type[path.suffix.lower()].append(path)
    return next((found for found in by_type.values() if len(found) > 1), [])


def _listed(paths: Collection[Path]) -> str:
    names = [visible_name(path.name) for path in paths]
    return ", ".join(names[:5]) + (", …" if len(names) > 5 else "")


def _groups(outbox: Path, kinds: Mapping[Path, _Kind]) -> Iterator[_Group]:
    """Group the outbox files by name or by folder."""
    entries: dict[Path, list[Path]] = defaultdict(list)  # files by top-level entry of the outbox
    for path in kinds:
        entries[outbox / path.relative_to(outbox).parts[0]].append(path)
    forms: dict[str, _Group] = {}
    beside: dict[Path, list[Path]] = {}  # files and folders that may belong to a form
    for path, files in entries.items():
        kind = kinds.get(path, _Kind.FILE)
        if files != [path] and _leads(_given(files), kinds):
            yield _Group(name=path.name, paths=files, folder=path)
        elif kind is _Kind.PACKAGE:
            yield _Group(name=_stem(path), paths=files)
        elif kind is _Kind.FORM:
            forms.setdefault(_names(path)[0], _Group(name=_stem(path), paths=[])).paths += files
        else:
            beside[path] = files
    for path in [path for path in beside if kinds.get(path) is _Kind.MAYBE_FORM]:
        if _names(path)[0] not in forms:
            forms[_names(path)[0]] = _Group(name=_stem(path), paths=beside.pop(path))
    # Each name variant of a form, with the number of affixes that were removed.
    known: dict[str, list[tuple[int, _Group]]] = defaultdict(list)
    for group in forms.values():
        for removed_count, name in enumerate(_names(group.paths[0])):
            known[name].append((removed_count, group))
    unmatched: dict[str, _Group] = {}
    for path, files in beside.items():
        names = _names(path)
        found = [
            (more + removed_count, group)
            for more, name in enumerate(names)
            for removed_count, group in known.get(name, ())
        ]
        min_difference = min((difference for difference, _ in found), default=0)
        nearest = [group for difference, group in found if difference == min_difference]
        if len(nearest) == 1:
            nearest[0].paths += files
            nearest[0].is_similar |= min_difference > 0
        else:
            unmatched.setdefault(names[0], _Group(name=_stem(path), paths=[])).paths += files
    _add_by_letters(forms.values(), unmatched)
    _mark_related(forms.values(), unmatched.values())
    yield from forms.values()
    yield from unmatched.values()


def _add_by_letters(forms: Iterable[_Group], unmatched: dict[str, _Group]) -> None:
    """Match forms that have no attachments to files, ignoring diacritics and punctuation."""

    def letters(group: _Group) -> str:
        name = _names(group.paths[0])[-1]
        return fold(name) or name

    by_letters = defaultdict(list)
    for name, group in unmatched.items():
        by_letters[letters(group)].append(name)
    for form in forms:
        names = by_letters.get(letters(form), []) if len(form.paths) == 1 else []
        if len(names) == 1 and names[0] in unmatched:
            form.paths += unmatched.pop(names[0]).paths
            form.is_similar = True


def _mark_related(forms: Iterable[_Group], unmatched: Iterable[_Group]) -> None:
    """Block a form while an unmatched file has the form's name plus unknown extra text.

    The file may be the signed copy or an annex, without which the document must not be sent. It may
    also be another document, which must not go to this form's recipients.
    """
    loose = [
        (_split_words(group.name), group)
        for group in unmatched
        if not all(map(is_by_agent, group.paths))
    ]
    for form in forms if loose else ():
        name = _split_words(_cut_additions(form))
        # A name of one or two characters occurs inside other names by chance.
        is_distinct = len(name.strip()) > 2
        has_pdf = any(path.suffix.lower() == ".pdf" for path in form.paths)
        related = [
            group
            for words, group in loose
            if (words.startswith(name) or (is_distinct and name in words))
            and not (words == name and has_pdf)
        ]
        if related and name.strip():
            names = _listed([path for group in related for path in group.paths])
            doubt = AxisError("agent.related-file", names=names, form=form.paths[0].name)
            for group in (form, *related):
                group.doubt = doubt


def _cut_additions(form: _Group) -> str:
    """Return the name of a form without the affixes that programs add, such as "(1)"."""
    names = _names(form.paths[0])
    return form.name if len(names) == 1 else names[-1]


def _split_words(name: str) -> str:
    """Return the words and numbers of a name without diacritics, each between two spaces."""
    return f" {fold(_WORD_BOUNDARY.sub(' ', unicodedata.normalize('NFC', name)))} "


def _names(path: Path) -> list[str]:
    """Return the normalized variants of a file name, longest first.

    Letter case, Unicode form and spaces make no difference. ``Tờ khai.signed (1)`` is also known as
    ``tờ khai.signed`` and ``tờ khai``.
    """
    stem = unicodedata.normalize("NFC", _stem(path)).translate(_ETH)
    name = " ".join(stem.casefold().split())
    names = [name]
    while (shorter := _ADDED.sub("", _BEFORE.sub("", name))) not in ("", name):
        name = shorter
        names.append(name)
    return names


def _stem(path: Path) -> str:
    """Return a file name without its extension.

    Windows hides the last extension, so a form may have two.
    """
    if path.is_dir():
        return path.name
    stem = path.stem
    if path.suffix.lower() == ".txt":
        stem = re.sub(r"(?i)\.(?:toml|json|edxml|chua-gui)$", "", stem)
    return stem


def _kind(path: Path) -> _Kind:
    if path.is_symlink() or path.is_dir():
        return _Kind.FILE
    ending = path.suffix.lower()
    if path.name.lower().endswith(NOTE):
        return _Kind.FORM  # it is filled in
    if ending == ".txt":
        ending = Path(path.stem).suffix.lower()
        if ending not in FORMS | PACKAGES:
            return _Kind.MAYBE_FORM if _FORM_KEY.search(_head(path)) else _Kind.FILE
    match ending:
        case ".edxml":
            return _Kind.PACKAGE
        case ".xml":
            return _Kind.PACKAGE if b"edXML" in _head(path) else _Kind.MAYBE_PACKAGE
        case ".toml":
            return _Kind.FORM
        case ".json":
            return _Kind.FORM if _FORM_KEY.search(_head(path)) else _Kind.MAYBE_FORM
        case _:
            return _Kind.FILE


def _head(path: Path) -> bytes:
    """Read the beginning of a text file, removing the zero bytes of UTF-16."""
    try:
        with path.open("rb") as file:
            return file.read(_HEAD).replace(b"\0", b"")
    except OSError:
        return b""  # it is read again later, which reports the error


def _files(folder: Path) -> Iterator[Path]:
    """Yield the files in a folder and its subfolders, without following links."""
    for path in _entries(folder):
        if path.is_dir() and not path.is_symlink():
            yield from _files(path)
        else:
            yield path


def _lying(outbox: Path) -> Iterator[Path]:
    """Yield all files in the outbox, and the top-level folders that contain no file."""
    for path in _entries(outbox):
        is_folder = path.is_dir() and not path.is_symlink()
        yield from (list(_files(path)) or [path]) if is_folder else [path]


def _entries(folder: Path) -> list[Path]:
    try:
        return sorted(path for path in folder.iterdir() if not is_ignored(path))
    except OSError:  # removed or not readable; continue with the others
        return []


def count_entries(places: Places) -> dict[str, int]:
    """Count the files and subfolders in each agent folder, except ignored files."""
    folders = (places.outbox, places.sent, places.rejected, places.inbox, places.suspect)
    return {folder.name: len(_entries(folder)) for folder in folders}


def is_ignored(path: Path) -> bool:
    """Return whether a file is a system file, an editor's temporary file or an agent's note."""
    name = path.name.lower()
    return name in _BY_SYSTEMS or name.startswith((".", "~")) or name.endswith("~") or is_note(path)
