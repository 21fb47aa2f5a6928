"""Group the files in ``outbox`` into packages and forms, and detect when they are complete.

- ``name.edxml`` (or ``.xml``) is a package.
- ``name.toml`` (or ``.json``) is a form, and other files of the same name are its attachments.
  Names are matched loosely, as a person would match them. See :func:`_list_name_variants`.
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

from adapters.agent.completeness import find_file_problem
from adapters.agent.file_names import normalize_file_name
from adapters.agent.folders import AgentFolders, is_link
from adapters.agent.notes import NOTE_SUFFIX, is_note
from axis.errors import AxisError
from axis.formats.spelling import fold_diacritics

PACKAGE_SUFFIXES: Final = frozenset({".edxml", ".xml"})
FORM_SUFFIXES: Final = frozenset({".toml", ".json"})
#: How long (s) a form may wait for its attachment before an error is reported.
ATTACHMENT_WAIT_S: Final = 60.0
#: How long (s) a file may remain unchanged before a note reports the problem.
NOTE_DELAY_S: Final = 20.0
#: How long (s) a loosely matched form and file wait for a file with exactly the same name.
_LOOSE_MATCH_WAIT_S: Final = 10.0

#: Files that operating systems and programs create automatically.
_SYSTEM_FILE_NAMES: Final = frozenset(
    {"thumbs.db", "ehthumbs.db", "desktop.ini", "__macosx", "icon\r", "@eadir", "#recycle"}
    | {"$recycle.bin", "system volume information"}
)
#: Names of the files that the agent writes in ``sent``, ``rejected`` and ``inbox``.
_AGENT_REPORT_NAMES: Final = re.compile(
    r"(?:ly-do|ket-qua|thong-tin|CANH-BAO)\.txt|trang-thai-[\w.-]+\.(?:txt|edxml)"
    r"|bien-nhan-\d+-[\w-]+\.tlog-proof"
)
#: The package in a document's folder in ``sent``.
SENT_PACKAGE_NAME: Final = "goi-tin-da-ky.edxml"
AGENT_PACKAGE_NAMES: Final = ("goi-tin.edxml", SENT_PACKAGE_NAME)
#: Suffixes that programs add to a name when they sign, copy, download or convert a file.
_ADDED_SUFFIX: Final = re.compile(
    r"[\s._-]*(?:\(\d{1,2}\)"
    r"|[\s._(\[-](?:signed|approved|(?:đã[\s_-]?)?ký[\s_-]?số|đã[\s_-]?ký"
    r"|da[\s_-]?ky(?:[\s_-]?so)?)[)\]]?"
    r"|[\s._(-](?:copy|bản sao|sao chép)\)?"
    r"|\.(?:pdf|docx?|xlsx?|pptx?|odt|ods|toml|json|edxml|chua-gui))$"
)
_COPY_PREFIX: Final = re.compile(r"^(?:copy of|bản sao của|bản sao) ")
#: Where words meet without a space: ``CV62``, ``62a``, ``baocaoFinal``, ``baocaosigned``.
_WORD_BOUNDARY: Final = re.compile(
    r"(?<=\d)(?=\D)|(?<=\D)(?=\d)|(?<=[a-z])(?=[A-Z])|(?i:(?=sign|daky|kyso)|(?<=signed))"
)
#: The letter eth looks like đ, and old programs write it instead.
_ETH_TRANSLATION: Final = str.maketrans("ðÐ", "đĐ")
_FORM_KEY: Final = re.compile(rb"\b(?:recipients|status_code|notation)\"?\s*[=:]")
_HEAD_BYTES: Final = 64 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class OutboxItem:
    """A group of outbox files that are sent together.

    The group is either one package or one form with its attachments.
    """

    name: str
    paths: tuple[Path, ...]  #: all files
    package: Path | None = None
    form: Path | None = None
    others: tuple[Path, ...] = ()  #: attachments, inline or detached
    folder: Path | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class BlockedOutboxItem:
    """A group of outbox files that cannot be sent in their current state."""

    name: str
    error: AxisError
    is_due: bool  #: blocked for long enough to notify the staff


class _OutboxFileKind(Enum):
    PACKAGE = "package"
    FORM = "form"
    MAYBE_PACKAGE = "package, unless it belongs to a form"
    MAYBE_FORM = "form, if there is no other"
    FILE = "file"


@dataclass(slots=True)
class _FileSnapshot:
    state: tuple[int, int]
    since: float
    kind: _OutboxFileKind


@dataclass(slots=True, kw_only=True)
class _FileGroup:
    """A group of outbox files that have matching names or share a subfolder."""

    name: str
    paths: list[Path]
    folder: Path | None = None
    is_similar: bool = False  #: some names match only loosely
    doubt: AxisError | None = None  #: set if staff must decide which group a file belongs to


class OutboxScanner:
    """A scanner that finds the outbox items that are ready to send."""

    def __init__(self, outbox: Path, *, settle_s: float) -> None:
        self._outbox = outbox
        self._settle_s = settle_s
        self._seen: dict[Path, _FileSnapshot] = {}

    def scan(
        self, now: float, *, busy: Collection[Path]
    ) -> tuple[list[OutboxItem], list[BlockedOutboxItem]]:
        """Return the ready and the blocked outbox items, skipping files already being sent.

        Args:
            now: the current time in seconds, from any consistent clock.
            busy: the files that are being processed.
        """
        self._update_snapshots(now)
        items: list[OutboxItem] = []
        blocked: list[BlockedOutboxItem] = []
        kinds = {path: seen.kind for path, seen in self._seen.items()}
        for group in _group_files(self._outbox, kinds):
            if any(path in busy for path in group.paths) or all(map(_is_report, group.paths)):
                continue
            age = min(now - self._seen[path].since for path in group.paths)
            if age < self._settle_s:
                continue
            found = group.doubt or _build_outbox_item(group, kinds)
            if isinstance(found, AxisError):
                blocked.append(
                    BlockedOutboxItem(name=group.name, error=found, is_due=age >= NOTE_DELAY_S)
                )
            elif age >= self._compute_wait_s(group, found):
                items.append(found)
        return items, blocked

    def _update_snapshots(self, now: float) -> None:
        found: dict[Path, _FileSnapshot] = {}
        for path in _walk_outbox(self._outbox):
            try:
                stat = path.lstat()
            except OSError:
                continue  # it has been removed
            state, seen = (stat.st_size, stat.st_mtime_ns), self._seen.get(path)
            if seen is None or seen.state != state:
                seen = _FileSnapshot(state, now, _classify_file(path))
            elif seen.kind not in (_OutboxFileKind.PACKAGE, _OutboxFileKind.FORM):
                seen.kind = _classify_file(path)  # it may have been locked at the last scan
            found[path] = seen
        self._seen = found

    def _compute_wait_s(self, group: _FileGroup, item: OutboxItem) -> float:
        """Return how many seconds to wait for further files of an outbox item.

        A status form needs no attachments and does not wait for any.
        """
        if (
            item.form is not None
            and not item.others
            and b"status_code" not in _read_head(item.form)
        ):
            return max(ATTACHMENT_WAIT_S, self._settle_s)
        return max(_LOOSE_MATCH_WAIT_S if group.is_similar else 0.0, self._settle_s)


def _build_outbox_item(
    group: _FileGroup, kinds: Mapping[Path, _OutboxFileKind]
) -> OutboxItem | AxisError:
    """Convert a file group to an outbox item, or return the error that blocks it."""
    given = _exclude_generated_files(group.paths)
    main_files = _find_main_files(given, kinds)
    others = tuple(path for path in given if path not in main_files)
    is_package = bool(main_files) and kinds[main_files[0]] in (
        _OutboxFileKind.PACKAGE,
        _OutboxFileKind.MAYBE_PACKAGE,
    )
    # A truncated package is refused later, when its XML is parsed.
    for path in others if is_package else group.paths:
        problem = find_file_problem(path)
        if problem is not None:
            return problem
    if not main_files:
        return AxisError(
            "agent.no-form",
            name=_format_file_names(others) or group.name,
            note=group.name + NOTE_SUFFIX,
        )
    beside = [path for path in others if path.parent == main_files[0].parent]
    ambiguous = _find_same_type_files(beside) if group.folder is None else []
    if len(main_files) > 1 or ambiguous:
        return AxisError(
            "agent.several",
            names=_format_file_names(main_files if len(main_files) > 1 else ambiguous),
        )
    return OutboxItem(
        name=group.name,
        paths=tuple(group.paths),
        package=main_files[0] if is_package else None,
        form=None if is_package else main_files[0],
        others=others,
        folder=group.folder,
    )


def _exclude_generated_files(paths: Sequence[Path]) -> Sequence[Path]:
    """Filter out the files that the agent generated.

    If no other file remains, all files are returned, because the package itself is to be sent.
    """
    return [path for path in paths if not is_generated_by_agent(path)] or paths


def is_generated_by_agent(path: Path) -> bool:
    """Return whether the agent generated this file for an earlier document."""
    return path.name in AGENT_PACKAGE_NAMES or _is_report(path)


def _is_report(path: Path) -> bool:
    is_named = _AGENT_REPORT_NAMES.fullmatch(path.name) is not None
    return is_named and (path.suffix != ".txt" or _read_head(path).startswith(codecs.BOM_UTF8))


def _find_main_files(paths: Collection[Path], kinds: Mapping[Path, _OutboxFileKind]) -> list[Path]:
    """Return the files in a group that could be its package or form.

    More than one result means that the group is ambiguous.
    """
    for kind in (_OutboxFileKind.PACKAGE, _OutboxFileKind.FORM):
        if found := [path for path in paths if kinds[path] is kind]:
            return found
    forms = [path for path in paths if kinds[path] is _OutboxFileKind.MAYBE_FORM]
    if len(forms) == 1:
        return forms
    return [
        path for path in paths if kinds[path] is _OutboxFileKind.MAYBE_PACKAGE and len(paths) == 1
    ]


def _find_same_type_files(paths: Iterable[Path]) -> list[Path]:
    """Return files that share an extension, such as a document and its signed copy.

    Such files are ambiguous, because only one of them can be the intended attachment.
    """
    by_type = defaultdict(list)
    for path in paths:
        by_type[path.suffix.lower()].append(path)
    return next((found for found in by_type.values() if len(found) > 1), [])


def _format_file_names(paths: Collection[Path]) -> str:
    names = [normalize_file_name(path.name) for path in paths]
    return ", ".join(names[:5]) + (", …" if len(names) > 5 else "")


def _group_files(outbox: Path, kinds: Mapping[Path, _OutboxFileKind]) -> Iterator[_FileGroup]:
    """Group the outbox files by name or by folder."""
    entries: dict[Path, list[Path]] = defaultdict(list)  # files by top-level entry of the outbox
    for path in kinds:
        entries[outbox / path.relative_to(outbox).parts[0]].append(path)
    forms: dict[str, _FileGroup] = {}
    beside: dict[Path, list[Path]] = {}  # files and folders that may belong to a form
    for path, files in entries.items():
        kind = kinds.get(path, _OutboxFileKind.FILE)
        if files != [path] and _find_main_files(_exclude_generated_files(files), kinds):
            yield _FileGroup(name=path.name, paths=files, folder=path)
        elif kind is _OutboxFileKind.PACKAGE:
            yield _FileGroup(name=_strip_extension(path), paths=files)
        elif kind is _OutboxFileKind.FORM:
            forms.setdefault(
                _list_name_variants(path)[0], _FileGroup(name=_strip_extension(path), paths=[])
            ).paths += files
        else:
            beside[path] = files
    for path in [path for path in beside if kinds.get(path) is _OutboxFileKind.MAYBE_FORM]:
        if _list_name_variants(path)[0] not in forms:
            forms[_list_name_variants(path)[0]] = _FileGroup(
                name=_strip_extension(path), paths=beside.pop(path)
            )
    # Each name variant of a form, with the number of affixes that were removed.
    known: dict[str, list[tuple[int, _FileGroup]]] = defaultdict(list)
    for group in forms.values():
        for removed_count, name in enumerate(_list_name_variants(group.paths[0])):
            known[name].append((removed_count, group))
    unmatched: dict[str, _FileGroup] = {}
    for path, files in beside.items():
        names = _list_name_variants(path)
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
            unmatched.setdefault(
                names[0], _FileGroup(name=_strip_extension(path), paths=[])
            ).paths += files
    _match_ignoring_diacritics(forms.values(), unmatched)
    _block_ambiguous_groups(forms.values(), unmatched.values())
    yield from forms.values()
    yield from unmatched.values()


def _match_ignoring_diacritics(
    forms: Iterable[_FileGroup], unmatched: dict[str, _FileGroup]
) -> None:
    """Find attachments for forms that have none by comparing file names loosely.

    The comparison ignores diacritics and punctuation.
    """

    def letters(group: _FileGroup) -> str:
        name = _list_name_variants(group.paths[0])[-1]
        return fold_diacritics(name) or name

    by_letters = defaultdict(list)
    for name, group in unmatched.items():
        by_letters[letters(group)].append(name)
    for form in forms:
        names = by_letters.get(letters(form), []) if len(form.paths) == 1 else []
        if len(names) == 1 and names[0] in unmatched:
            form.paths += unmatched.pop(names[0]).paths
            form.is_similar = True


def _block_ambiguous_groups(forms: Iterable[_FileGroup], unmatched: Iterable[_FileGroup]) -> None:
    """Block a form if an unmatched file has a similar name and might be its attachment.

    The file may be the signed copy or an annex, without which the document must not be sent. It may
    also be another document, which must not go to this form's recipients.
    """
    loose = [
        (_split_words(group.name), group)
        for group in unmatched
        if not all(map(is_generated_by_agent, group.paths))
    ]
    for form in forms if loose else ():
        name = _split_words(_strip_name_affixes(form))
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
            names = _format_file_names([path for group in related for path in group.paths])
            doubt = AxisError("agent.related-file", names=names, form=form.paths[0].name)
            for group in (form, *related):
                group.doubt = doubt


def _strip_name_affixes(form: _FileGroup) -> str:
    """Return a form's file name without automatically added text such as "(1)"."""
    names = _list_name_variants(form.paths[0])
    return form.name if len(names) == 1 else names[-1]


def _split_words(name: str) -> str:
    """Split a name into words and numbers and return them as a space-delimited string.

    Diacritics are removed. The result also starts and ends with a space.
    """
    return f" {fold_diacritics(_WORD_BOUNDARY.sub(' ', unicodedata.normalize('NFC', name)))} "


def _list_name_variants(path: Path) -> list[str]:
    """Return the normalized variants of a file name, longest first.

    Letter case, Unicode form and spaces make no difference. ``Tờ khai.signed (1)`` is also known as
    ``tờ khai.signed`` and ``tờ khai``.
    """
    stem = unicodedata.normalize("NFC", _strip_extension(path)).translate(_ETH_TRANSLATION)
    name = " ".join(stem.casefold().split())
    names = [name]
    while (shorter := _ADDED_SUFFIX.sub("", _COPY_PREFIX.sub("", name))) not in ("", name):
        name = shorter
        names.append(name)
    return names


def _strip_extension(path: Path) -> str:
    """Return a file name without its extension.

    Windows hides the last extension, so a form may have two.
    """
    if path.is_dir():
        return path.name
    stem = path.stem
    if path.suffix.lower() == ".txt":
        stem = re.sub(r"(?i)\.(?:toml|json|edxml|chua-gui)$", "", stem)
    return stem


def _classify_file(path: Path) -> _OutboxFileKind:
    if path.is_symlink() or path.is_dir():
        return _OutboxFileKind.FILE
    ending = path.suffix.lower()
    if path.name.lower().endswith(NOTE_SUFFIX):
        return _OutboxFileKind.FORM  # it is filled in
    if ending == ".txt":
        ending = Path(path.stem).suffix.lower()
        if ending not in FORM_SUFFIXES | PACKAGE_SUFFIXES:
            return (
                _OutboxFileKind.MAYBE_FORM
                if _FORM_KEY.search(_read_head(path))
                else _OutboxFileKind.FILE
            )
    match ending:
        case ".edxml":
            return _OutboxFileKind.PACKAGE
        case ".xml":
            return (
                _OutboxFileKind.PACKAGE
                if b"edXML" in _read_head(path)
                else _OutboxFileKind.MAYBE_PACKAGE
            )
        case ".toml":
            return _OutboxFileKind.FORM
        case ".json":
            return (
                _OutboxFileKind.FORM
                if _FORM_KEY.search(_read_head(path))
                else _OutboxFileKind.MAYBE_FORM
            )
        case _:
            return _OutboxFileKind.FILE


def _read_head(path: Path) -> bytes:
    """Read the start of a text file and strip the null bytes that UTF-16 encoding adds."""
    try:
        with path.open("rb") as file:
            return file.read(_HEAD_BYTES).replace(b"\0", b"")
    except OSError:
        return b""  # it is read again later, which reports the error


def _walk_files(folder: Path) -> Iterator[Path]:
    """Yield the files below a folder without following links, and each unreadable folder."""
    for path in _list_entries(folder, if_denied=[folder]):
        if path != folder and path.is_dir() and not is_link(path):
            yield from _walk_files(path)
        else:
            yield path


def _walk_outbox(outbox: Path) -> Iterator[Path]:
    """Yield every file in the outbox and every top-level folder that has no files."""
    for path in _list_entries(outbox):
        is_folder = path.is_dir() and not is_link(path)
        yield from (list(_walk_files(path)) or [path]) if is_folder else [path]


def _list_entries(folder: Path, if_denied: Sequence[Path] = ()) -> list[Path]:
    try:
        return sorted(path for path in folder.iterdir() if not is_ignored_file(path))
    except OSError as error:  # continue with the others
        return list(if_denied) if isinstance(error, PermissionError) else []


def count_folder_entries(places: AgentFolders) -> dict[str, int]:
    """Count the files and subfolders in each agent folder, except ignored files."""
    folders = (places.outbox, places.sent, places.rejected, places.inbox, places.suspect)
    return {folder.name: len(_list_entries(folder)) for folder in folders}


def is_ignored_file(path: Path) -> bool:
    """Return whether the outbox scanner ignores a file.

    It ignores system files, editors' temporary files and the agent's own explanatory notes.
    """
    name = path.name.lower()
    return (
        name in _SYSTEM_FILE_NAMES
        or name.startswith((".", "~"))
        or name.endswith("~")
        or is_note(path)
    )
